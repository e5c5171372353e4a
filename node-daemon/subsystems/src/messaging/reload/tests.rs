//! Members on one total order, without I/O.

use super::*;

fn id(n: u32) -> NodeId {
    NodeId::new(n).unwrap()
}

fn ids(nodes: &[u32]) -> BTreeSet<NodeId> {
    nodes.iter().copied().map(id).collect()
}

fn files(subject: Subject, old: u128, new: u128) -> Option<Vote> {
    let subjects = [(subject, Fingerprint { old, new })].into();
    Some(Ok(Summary { subjects, ..Summary::default() }))
}

struct Member {
    reloads: Reloads,
    /// `None` if validation hangs.
    vote: Option<Vote>,
    failures: Vec<String>,
    commits: Vec<RoundId>,
    /// The change that it has voted for, until the decision.
    voted: Option<Change>,
    version: u64,
}

impl Member {
    fn upgrade(&mut self, now: Duration) {
        (self.voted, self.version) = (None, 1);
        self.reloads.handle(now, Input::Version(1));
    }
}

#[derive(Default)]
struct Cluster {
    members: BTreeMap<u32, Member>,
    /// Sent and not delivered, with the sender.
    queue: VecDeque<(u32, Input)>,
    answers: Vec<(Vec<u64>, Outcome)>,
    ring: u64,
    now: Duration,
}

impl Cluster {
    fn new(votes: impl IntoIterator<Item = Option<Vote>>) -> Cluster {
        let member = |(n, vote)| {
            let reloads = Reloads::new(id(n));
            let (failures, commits) = Default::default();
            (n, Member { reloads, vote, failures, commits, voted: None, version: 0 })
        };
        let members = (1..).zip(votes).map(member).collect();
        let mut cluster = Cluster { members, ..Cluster::default() };
        cluster.form_ring();
        cluster
    }

    fn alike(size: usize) -> Cluster {
        Cluster::new(vec![files(Subject::Totem, 1, 2); size])
    }

    fn feed(&mut self, n: u32, input: Input) {
        let member = self.members.get_mut(&n).unwrap();
        member.reloads.handle(self.now, input);
        while let Some(output) = member.reloads.poll_output() {
            match output {
                Output::Send(message) => self.queue.push_back((n, Input::Message(id(n), message))),
                Output::Validate(round) => {
                    if let Some(vote) = member.vote.clone() {
                        member.reloads.handle(self.now, Input::Validated(round, vote));
                    }
                }
                Output::ValidateChange(round, change) => {
                    member.voted = Some(change);
                    member
                        .reloads
                        .handle(self.now, Input::Validated(round, member.vote.clone().unwrap()));
                }
                Output::Suspend(_) => {
                    let doubt = |change: Change| Doubt { version: 1, nodes: change.required };
                    member.reloads.handle(self.now, Input::Doubt(member.voted.clone().map(doubt)));
                }
                Output::Complete => member.upgrade(self.now),
                Output::Abandon => member.voted = None,
                Output::Commit(round) => {
                    member.upgrade(self.now);
                    member.commits.push(round);
                    member.reloads.handle(self.now, Input::Applied(round, member.failures.clone()));
                }
                Output::Discard(_) => member.voted = None,
                Output::Answer(callers, outcome) => self.answers.push((callers, outcome)),
            }
        }
    }

    fn feed_all(&mut self, input: &Input) {
        for n in self.members.keys().copied().collect::<Vec<_>>() {
            self.feed(n, input.clone());
        }
    }

    fn voters(&self) -> BTreeSet<NodeId> {
        self.members.keys().copied().map(id).collect()
    }

    fn form_ring(&mut self) {
        self.ring += 4;
        self.feed_all(&Input::Regular(self.ring));
        self.feed_all(&Input::Members(self.voters()));
    }

    fn deliver(&mut self, most: usize) {
        for _ in 0..most {
            let Some((_, input)) = self.queue.pop_front() else { return };
            self.feed_all(&input);
        }
    }

    fn reload(&mut self) -> Outcome {
        self.feed(1, Input::Request(7));
        self.outcome()
    }

    fn outcome(&mut self) -> Outcome {
        self.deliver(1000);
        assert_eq!(self.answers.len(), 1, "{:?}", self.answers);
        self.answers.remove(0).1
    }

    fn commits(&self) -> Vec<usize> {
        self.members.values().map(|member| member.commits.len()).collect()
    }
}

fn committed(warnings: &[Problem], errors: &[Problem]) -> Outcome {
    Outcome::Committed { warnings: warnings.to_vec(), errors: errors.to_vec() }
}

fn differs(node: u32, subject: Subject) -> Problem {
    Problem::Differs { node: id(node), subject, coordinator: id(1) }
}

#[test]
fn every_member_with_invalid_files_is_named_and_nobody_commits() {
    let invalid = || Some(Err("syntax".to_owned()));
    let mut cluster = Cluster::new([files(Subject::Totem, 1, 2), invalid(), invalid()]);
    let problems = [2, 3].map(|n| Problem::Failed(id(n), "syntax".to_owned()));
    assert_eq!(cluster.reload(), Outcome::Refused(problems.to_vec()));
    assert_eq!(cluster.commits(), [0, 0, 0]);
}

#[test]
fn a_difference_refuses_only_a_reload_that_changes_its_subject() {
    for subject in [Subject::Key, Subject::Totem, Subject::Nodes, Subject::Quorum] {
        for (first, second) in [(2, 1), (1, 2), (2, 3)] {
            let mut cluster = Cluster::new([first, second].map(|new| files(subject, 1, new)));
            assert_eq!(cluster.reload(), Outcome::Refused(vec![differs(2, subject)]));
            assert_eq!(cluster.commits(), [0, 0]);
        }
        let mut cluster = Cluster::new([files(subject, 1, 1), files(subject, 2, 2)]);
        assert_eq!(cluster.reload(), committed(&[differs(2, subject)], &[]));
    }
    let mut cluster = Cluster::new([6, 5].map(|new| files(Subject::Version, 5, new)));
    assert_eq!(cluster.reload(), committed(&[differs(2, Subject::Version)], &[]));
    assert_eq!(cluster.commits(), [1, 1]);
}

#[test]
fn a_node_that_is_being_removed_has_no_veto() {
    let removes = || Some(Ok(Summary { removed: ids(&[3]), ..Summary::default() }));
    let mut cluster = Cluster::new([removes(), removes(), Some(Err("no file".into()))]);
    assert_eq!(cluster.reload(), committed(&[Problem::Removed(id(3))], &[]));
    assert_eq!(cluster.commits(), [1, 1, 0]);
}

#[test]
fn a_member_that_does_not_vote_is_named_and_its_late_vote_commits_nothing() {
    let mut cluster = Cluster::new([files(Subject::Totem, 1, 2), None]);
    cluster.feed(1, Input::Request(7));
    cluster.deliver(1000);
    let round = cluster.members[&2].reloads.round.as_ref().unwrap().id;
    cluster.now = cluster.members[&1].reloads.poll_timeout().unwrap();
    cluster.feed(1, Input::Timeout);
    cluster.feed(2, Input::Validated(round, files(Subject::Totem, 1, 2).unwrap()));
    assert_eq!(cluster.outcome(), Outcome::Refused(vec![Problem::Silent(id(2))]));
    assert_eq!(cluster.commits(), [0, 0]);
}

#[test]
fn a_request_times_out_while_the_members_are_unknown() {
    let mut cluster = Cluster::alike(2);
    cluster.feed_all(&Input::Regular(99));
    cluster.feed(1, Input::Request(7));
    cluster.now = TIMEOUT;
    cluster.feed(1, Input::Timeout);
    assert_eq!(cluster.outcome(), Outcome::Refused(vec![Problem::Unstable]));
}

#[test]
fn an_error_in_applying_is_reported_from_any_member() {
    let mut cluster = Cluster::alike(2);
    cluster.members.get_mut(&2).unwrap().failures.push("bind".to_owned());
    assert_eq!(cluster.reload(), committed(&[], &[Problem::Failed(id(2), "bind".to_owned())]));
}

#[test]
fn concurrent_requests_get_a_round_each() {
    let mut cluster = Cluster::alike(3);
    for (n, caller) in [(1, 10), (2, 20), (1, 11), (1, 12)] {
        cluster.feed(n, Input::Request(caller));
    }
    cluster.deliver(1000);
    cluster.answers.sort_by_key(|(callers, _)| callers.clone());
    let expected = [vec![10], vec![11, 12], vec![20]].map(|c| (c, committed(&[], &[])));
    assert_eq!(cluster.answers, expected);
    assert_eq!(cluster.commits(), [3, 3, 3]);
}

#[test]
fn survivors_agree_whenever_a_member_dies() {
    // A round of three members has seven messages.
    for (victim, regular, transitional) in
        (1..=3).flat_map(|v| (0..7).flat_map(move |r| (0..7).map(move |t| (v, r, t))))
    {
        let mut cluster = Cluster::alike(3);
        cluster.feed(1, Input::Request(7));
        cluster.deliver(regular);
        cluster.members.remove(&victim);
        cluster.feed_all(&Input::Transitional(cluster.voters()));
        cluster.deliver(transitional);
        cluster.queue.retain(|(sender, _)| *sender != victim);
        cluster.form_ring();
        cluster.deliver(1000);

        let case = format!("node {victim} dies after {regular} + {transitional} messages");
        let commits: Vec<_> = cluster.members.values().map(|member| &member.commits).collect();
        assert_eq!(commits[0], commits[1], "{case}");
        assert!(cluster.members.values().all(|member| member.reloads.round.is_none()), "{case}");
        if victim != 1 {
            assert_eq!(cluster.commits(), [1, 1], "{case}");
            let named = [
                committed(&[Problem::Left(id(victim))], &[]),
                committed(&[], &[Problem::Unconfirmed(id(victim))]),
            ];
            assert!(named.contains(&cluster.outcome()), "{case}");
        }
    }
}

fn change(trial: bool, required: &[u32]) -> Input {
    Input::RequestChange(7, Change { id: 9, trial, required: ids(required) })
}

#[test]
fn a_staged_change_needs_all_its_nodes_and_a_trial_commits_nothing() {
    let mut cluster = Cluster::alike(2);
    for (request, outcome, commits) in [
        (change(false, &[1, 2, 3]), Outcome::Refused(vec![Problem::Absent(id(3))]), 0),
        (change(true, &[1, 2]), committed(&[], &[]), 0),
        (change(false, &[1, 2]), committed(&[], &[]), 1),
    ] {
        cluster.feed(1, request);
        assert_eq!((cluster.outcome(), cluster.commits()), (outcome, vec![commits; 2]));
    }
}

#[test]
fn a_staged_change_ends_on_all_or_none_wherever_a_partition_cuts_its_round() {
    // The proposal and three votes decide. Each side receives more of them in its transitional configuration.
    for (lone, here, there) in
        (1..=3).flat_map(|l| (0..4).flat_map(move |h| (0..4).map(move |t| (l, h, t))))
    {
        let mut cluster = Cluster::alike(3);
        cluster.feed(1, change(false, &[1, 2, 3]));
        cluster.deliver(1);
        let votes: Vec<_> = cluster.queue.drain(..).collect();
        let members = [cluster.members.remove_entry(&lone).unwrap()].into();
        let mut other = Cluster { members, ring: 100, ..Cluster::default() };
        for (side, count) in [(&mut cluster, here), (&mut other, there)] {
            side.feed_all(&Input::Transitional(side.voters()));
            votes[..count].iter().for_each(|(_, vote)| side.feed_all(vote));
            side.form_ring();
            side.deliver(1000);
        }
        cluster.members.append(&mut other.members);
        cluster.answers.append(&mut other.answers);
        cluster.form_ring();

        let case = format!("node {lone} receives {there} votes, the others {here}");
        let is_confirmed = matches!(cluster.outcome(), Outcome::Committed { .. });
        assert_eq!(is_confirmed, [here, there][usize::from(lone == 1)] == 3, "{case}");
        let expected = u64::from(here == 3 || there == 3);
        for member in cluster.members.values() {
            assert_eq!((member.version, &member.voted), (expected, &None), "{case}");
        }
    }
}

#[test]
fn a_member_in_doubt_votes_for_no_other_change_until_the_members_have_answered() {
    let mut cluster = Cluster::alike(2);
    cluster.feed(1, change(false, &[1, 2]));
    cluster.feed(2, Input::Doubt(Some(Doubt { version: 1, nodes: ids(&[1, 2, 3]) })));
    assert!(matches!(cluster.outcome(), Outcome::Refused(_)));
    // Node 3 never answers, and must remain removable.
    cluster.feed(1, change(false, &[1, 2]));
    assert_eq!(cluster.outcome(), committed(&[], &[]));
}
