//! The votes of a cluster, and the quorum of its partitions.

use cib_model::Document;
use cib_model::configuration::{self, KeyPath, QuorumAlgorithm};
use cluster_types::corosync_conf::WrittenAddress;
use policy_engine::forecast::infrastructure::{
    Answer, Condition, Decision, Partition, Topic, cluster_nodes,
};
use quorum::device::{Algorithm, Arbiter, Heuristics, Sighting};
use quorum::memory::{LastQuorate, Memory};
use quorum::options::{Entry, NodeVotes, TieBreaker};
use quorum::votes::{Mandate, Roll, Rules, judge};
use quorum::{NodeId, RingId, Section, Settings};

const ASSUMED: &str = "[assume]";
pub(crate) const SUPPLY_VOTES: &str =
    "pass --corosync-conf FILE, or set assume.two-node or assume.quorum-device in a policy file";

/// A node of the node list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    /// `nodeid`.
    pub id: NodeId,
    /// Without one, it has the name of the CIB's node with its id.
    pub name: Option<String>,
    /// `quorum_votes`.
    pub votes: u32,
}

/// The quorum settings of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Votes {
    /// Such as `the running node`; `None` if they are a guess.
    source: Option<String>,
    /// By ascending id. With multicast there need be no node list, and the voters are then the nodes of the CIB.
    voters: Vec<Voter>,
    settings: Settings,
    /// `None` if there is no quorum device, or if it is down.
    arbiter: Option<(Algorithm, TieBreaker)>,
}

impl Votes {
    /// Reads the keys of `corosync.conf` that start with `quorum.`.
    ///
    /// # Errors
    /// If a node would not start with them.
    pub fn new<'k>(
        source: &str,
        keys: impl IntoIterator<Item = (&'k str, &'k str)>,
        voters: Vec<Voter>,
    ) -> Result<Votes, String> {
        let entries = keys.into_iter().filter_map(|(key, value)| {
            Some(Entry { key: key.strip_prefix("quorum.")?, value, line: 0 })
        });
        let section = Section::parse(entries)
            .map_err(|error| format!("quorum.{} must be {}", error.key, error.accepted))?;
        Votes::of_section(Some(source), &section, voters)
    }

    fn of_section(
        source: Option<&str>,
        section: &Section,
        mut voters: Vec<Voter>,
    ) -> Result<Votes, String> {
        voters.sort_by_key(|voter| voter.id);
        let nodes: Vec<_> =
            voters.iter().map(|it| NodeVotes { id: it.id, votes: it.votes }).collect();
        let first =
            nodes.first().map(|node| node.id).or(section.expected_votes.and(NodeId::new(1)));
        let first = first.ok_or("it has neither a node list nor quorum.expected_votes")?;
        let (settings, _) =
            Settings::start(first, section, &nodes).map_err(|error| error.to_string())?;
        let net = |key: &str| {
            section.device_extra.iter().rfind(|(name, _)| name == key).map(|(_, value)| &**value)
        };
        let algorithm = match net("net.algorithm") {
            None | Some("ffsplit") => Algorithm::FiftyFifty,
            Some("lms") => Algorithm::LastManStanding,
            Some(_) => {
                return Err("the quorum device's algorithm must be ffsplit or lms".to_owned());
            }
        };
        let tie_breaker = TieBreaker::parse(net("net.tie_breaker").unwrap_or("lowest"))
            .ok_or("the quorum device's tie-breaker must be lowest, highest or a node id")?;
        let arbiter = settings.device.is_some().then_some((algorithm, tie_breaker));
        Ok(Votes { source: source.map(str::to_owned), voters, settings, arbiter })
    }

    /// Takes over what has changed on a running node since it read its configuration.
    #[must_use]
    pub fn with_state(mut self, expected: u32, device_casts: bool) -> Votes {
        self.settings.expected_votes = expected;
        Votes { arbiter: self.arbiter.filter(|_| device_casts), ..self }
    }

    /// The votes of a policy's `assume` table; `None` if it says nothing about them.
    ///
    /// # Errors
    /// If it names an unknown node, or a node would not start with these settings.
    pub fn assumed(
        assume: &configuration::Assumptions,
        cib: &Document,
    ) -> Result<Option<Votes>, configuration::Error> {
        let configuration::Assumptions { two_node, quorum_device, tie_breaker, votes, .. } = assume;
        if two_node.is_none()
            && quorum_device.is_none()
            && tie_breaker.is_none()
            && votes.is_empty()
        {
            return Ok(None);
        }
        let (path, mut voters) = (KeyPath::default().key("assume"), voters_of(cib));
        for voter in &mut voters {
            let own = votes.iter().find(|(name, _)| voter.is(name)).map(|(_, votes)| votes);
            voter.votes = *own.or(votes.get("*")).unwrap_or(&1);
        }
        let id_of = |key, name: &str| {
            let found =
                voters.iter().find(|voter| voter.is(name)).map(|voter| voter.id.to_string());
            found.ok_or_else(|| path.key(key).error(format!("{name} is not a cluster node")))
        };
        votes
            .keys()
            .filter(|name| *name != "*")
            .try_for_each(|name| id_of("votes", name).map(drop))?;
        let favoured = tie_breaker.as_ref().map(|name| id_of("tie-breaker", name)).transpose()?;
        let mut section = Section { two_node: *two_node == Some(true), ..Section::default() };
        if section.two_node && (voters.len() != 2 || favoured.is_some()) {
            return Err(path
                .key("two-node")
                .error("it needs exactly two cluster nodes, and no `tie-breaker`"));
        }
        if let Some(algorithm) = quorum_device {
            section.device_model = Some("net".to_owned());
            section.device_votes = (*algorithm == QuorumAlgorithm::FiftyFifty).then_some(1);
            section.device_extra.push(("net.algorithm".to_owned(), algorithm.as_str().to_owned()));
            section.device_extra.extend(favoured.map(|id| ("net.tie_breaker".to_owned(), id)));
        } else {
            (section.auto_tie_breaker, section.auto_tie_breaker_node) =
                (favoured.is_some(), favoured);
        }
        let votes = Votes::of_section(Some(ASSUMED), &section, voters)
            .map_err(|reason| path.error(reason))?;
        if section.auto_tie_breaker && votes.settings.tie_breaker.is_none() {
            return Err(path.key("tie-breaker").error("it needs an even number of votes"));
        }
        Ok(Some(votes))
    }

    /// The reverse of [`Votes::assumed`]. It returns false, and leaves the table alone, if that cannot express them.
    pub fn describe(&self, cib: &Document, assume: &mut configuration::Assumptions) -> bool {
        let Votes { voters, settings, arbiter, .. } = self.clone().named_by(cib);
        let mut table = assume.clone();
        let weighted = voters.iter().filter(|voter| voter.votes != 1);
        table.votes.extend(weighted.filter_map(|voter| Some((voter.name.clone()?, voter.votes))));
        table.quorum_device = arbiter.as_ref().map(|(algorithm, _)| match algorithm {
            Algorithm::FiftyFifty => QuorumAlgorithm::FiftyFifty,
            Algorithm::LastManStanding => QuorumAlgorithm::LastManStanding,
        });
        table.two_node = (voters.len() == 2 && arbiter.is_none()).then_some(settings.two_node);
        let favoured =
            arbiter.map(|(_, rule)| rule).or(settings.tie_breaker).and_then(|rule| match rule {
                TieBreaker::Lowest => voters.first(),
                TieBreaker::Highest => voters.last(),
                TieBreaker::List(ids) => {
                    ids.iter().find_map(|id| voters.iter().find(|voter| voter.id == *id))
                }
            });
        table.tie_breaker = favoured.and_then(|voter| voter.name.clone());
        let same =
            Votes::assumed(&table, cib).map(|votes| votes.unwrap_or_else(|| Votes::guess(cib)));
        let is_exact =
            same.is_ok_and(|same| same.settings.expected_votes == settings.expected_votes);
        if is_exact {
            *assume = table;
        }
        is_exact
    }

    /// One vote for each node, and `two_node` for two.
    pub(crate) fn guess(cib: &Document) -> Votes {
        let mut voters = voters_of(cib);
        if voters.is_empty() {
            voters.extend(NodeId::new(1).map(|id| Voter { id, name: None, votes: 1 }));
        }
        let section = Section { two_node: voters.len() == 2, ..Section::default() };
        Votes::of_section(None, &section, voters).expect("single votes are always valid")
    }

    pub(crate) fn named_by(mut self, cib: &Document) -> Votes {
        let mut configured = voters_of(cib);
        // Without `nodeid`, corosync 2 derives the ids from the addresses.
        let is_anonymous = |voter: &Voter| {
            voter.name.is_none()
                && voter.votes == self.settings.votes
                && configured.iter().all(|node| node.id != voter.id)
        };
        if [0, configured.len()].contains(&self.voters.len())
            && self.voters.iter().all(is_anonymous)
        {
            configured.sort_by_key(|voter| voter.id);
            configured.iter_mut().for_each(|voter| voter.votes = self.settings.votes);
            return Votes { voters: configured, ..self };
        }
        for voter in self.voters.iter_mut().filter(|voter| voter.name.is_none()) {
            voter.name =
                configured.iter().find(|it| it.id == voter.id).and_then(|it| it.name.clone());
        }
        self
    }

    /// Names the nodes that are not among `names` by their ids, as messaging does for a node without a `name`.
    #[must_use]
    pub fn known_as(mut self, names: &[String]) -> Votes {
        for voter in &mut self.voters {
            if !names.iter().any(|name| voter.is(name)) {
                voter.name = Some(voter.id.to_string());
            }
        }
        self
    }

    /// Whether they come from a policy.
    pub fn are_assumed(&self) -> bool {
        self.source.as_deref() == Some(ASSUMED)
    }

    /// Whether the CIB has exactly these nodes.
    pub fn are_of(&self, cib: &Document) -> bool {
        let configured = voters_of(cib);
        configured.len() == self.voters.len()
            && configured
                .iter()
                .flat_map(|it| &it.name)
                .all(|name| self.voters.iter().any(|voter| voter.is(name)))
    }

    /// Whether both sides of a split keep quorum.
    pub(crate) fn are_shared(&self) -> bool {
        self.settings.two_node
    }

    /// Whether a partition has quorum.
    pub fn quorum(&self, partition: &Partition<'_>) -> Answer {
        let (mut roll, before) = (self.roll(partition.members), self.roll(partition.before));
        let present = before.votes.iter().copied().fold(0, u32::saturating_add);
        roll.device_casts = self.gets_device(&roll.ids, &self.roll(partition.rivals).ids);
        let last =
            LastQuorate { ring: None, members: before.ids.into_iter().zip(before.votes).collect() };
        let memory =
            Memory { confirmed: partition.had_quorum.then_some(last), attempts: Vec::new() };
        let mandate = if partition.had_quorum { Mandate::Held } else { Mandate::Sought };
        // The expected votes rise to those that were present.
        let verdict = judge(
            &Rules::of(&self.settings),
            &roll,
            self.settings.expected_votes.max(present),
            &memory,
            mandate,
        );
        let unlisted =
            partition.members.iter().find(|name| !self.voters.iter().any(|it| it.is(name)));
        let is_down = self.settings.device.is_some() && self.arbiter.is_none();
        let decision = match (&self.source, unlisted) {
            (Some(source), Some(name)) => Decision::Unknown(format!("{source} has no node {name}")),
            _ if !verdict.quorate => Decision::No(format!(
                "{} of the {} votes needed would remain{}",
                verdict.total,
                verdict.quorum,
                match (is_down, self.voters.len(), roll.ids.len()) {
                    (true, ..) => "; the quorum device does not vote",
                    (_, 2, 1) if !self.settings.two_node && self.arbiter.is_none() =>
                        "; there is neither two_node nor a quorum device",
                    _ => "",
                }
            )),
            (None, _) if self.are_shared() && roll.ids.len() == 1 => {
                Decision::If(vec![Condition::missing(
                    Topic::Quorum,
                    "two_node is set (or a quorum device votes)",
                    SUPPLY_VOTES,
                )])
            }
            _ => Decision::Yes,
        };
        let mut assumed = vec![match &self.source {
            Some(source) => format!("the votes are those of {source}"),
            None if self.are_shared() => "each node has one vote".to_owned(),
            None => "each node has one vote, and there is no quorum device".to_owned(),
        }];
        assumed.extend(roll.device_casts.then(|| "the quorum device stays reachable".to_owned()));
        Answer { decision, assumed }
    }

    fn roll(&self, names: &[String]) -> Roll {
        let present = self.voters.iter().filter(|voter| names.iter().any(|name| voter.is(name)));
        let (ids, votes) = present.map(|voter| (voter.id, voter.votes)).unzip();
        Roll { ids, votes, device_casts: false }
    }

    fn gets_device(&self, members: &[NodeId], rivals: &[NodeId]) -> bool {
        let (Some((algorithm, tie_breaker)), Some(first)) = (self.arbiter.clone(), members.first())
        else {
            return false;
        };
        let mut arbiter =
            Arbiter::new(algorithm, tie_breaker, self.voters.iter().map(|voter| voter.id));
        // The members report first, so that the arbiter need not wait for the rivals to give the votes back.
        for side in [members, rivals] {
            for node in side {
                let ring = RingId { sequence: 1, representative: side[0] };
                arbiter.report(
                    *node,
                    Sighting { ring, members: side.to_vec(), heuristics: Heuristics::Disabled },
                );
            }
        }
        arbiter.answer(*first).is_some_and(|answer| answer.cast)
    }
}

impl Voter {
    fn is(&self, name: &str) -> bool {
        self.name.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(name))
    }
}

/// Nodes are numbered by their position unless all ids are numbers.
fn voters_of(cib: &Document) -> Vec<Voter> {
    let ids: Option<Vec<NodeId>> =
        cluster_nodes(cib).map(|node| NodeId::new(node.xml_id()?.parse().ok()?)).collect();
    let ids = ids.into_iter().flatten().chain((1..).filter_map(NodeId::new));
    let names =
        cluster_nodes(cib).map(|node| node.attribute("uname").or(node.xml_id()).map(str::to_owned));
    names.zip(ids).map(|(name, id)| Voter { id, name, votes: 1 }).collect()
}

/// The nodes in the keys of a `corosync.conf`.
pub fn node_list(keys: &[(&str, &str)]) -> Vec<Voter> {
    let keys = std::collections::BTreeMap::from_iter(keys.iter().copied());
    let entries = (0..).map_while(|position: u32| {
        let get = |key| keys.get(&*format!("nodelist.node.{position}.{key}")).copied();
        ["nodeid", "name", "ring0_addr"].into_iter().find_map(get)?;
        let number = |key| get(key)?.parse().ok();
        let name = get("name").or_else(|| WrittenAddress::parse(get("ring0_addr")?).name());
        Some(Voter {
            id: number("nodeid").and_then(NodeId::new).or(NodeId::new(position + 1))?,
            name: name.map(str::to_owned),
            votes: number("quorum_votes").unwrap_or(1),
        })
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair_with_device(algorithm: &str) -> Result<Votes, String> {
        let voters = ["1", "2"].map(|id| Voter { id: id.parse().unwrap(), name: None, votes: 1 });
        let keys = [
            ("quorum.device.model", "net"),
            ("quorum.device.votes", "1"),
            ("quorum.device.net.algorithm", algorithm),
        ];
        Votes::new("a file", keys, voters.into())
    }

    #[test]
    fn a_quorum_device_counts_only_while_it_casts_its_vote() {
        let votes = pair_with_device("ffsplit").unwrap();
        assert!(votes.clone().with_state(3, true).arbiter.is_some());
        assert!(votes.with_state(3, false).arbiter.is_none());
    }

    #[test]
    fn an_unknown_algorithm_is_refused() {
        assert!(pair_with_device("coin").unwrap_err().contains("ffsplit or lms"));
    }
}
