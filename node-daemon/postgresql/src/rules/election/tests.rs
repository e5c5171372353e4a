//! The cases that the search does not draw.

use super::*;
use crate::rules::history::History;
use crate::rules::record::Promotion;

/// `a` was promoted to timeline 2, at position 8.
fn recorded(standbys: Standbys) -> Past {
    Past::Recorded(Record::first(
        1,
        History::parse(2, "1 0/8"),
        8,
        Quorum { primary: "a".into(), standbys },
    ))
}

/// Each letter is a node that streams.
fn asynchronous(streaming: &str) -> Past {
    recorded(Standbys::Asynchronous {
        of: 2,
        streaming: streaming.chars().map(Node::from).collect(),
    })
}

/// A vote is `NODE` for an empty directory, or `NODE:TIMELINE:END`, with `!` after a manual promotion, and `+` after service
/// by hand, and `?` on a reinstalled host.
fn parse_votes(votes: &str) -> Votes {
    let parse = |text: &str| {
        let integrity = match (text.contains('!'), text.contains('?')) {
            (true, _) => Integrity::Foreign,
            (_, true) => Integrity::Restored,
            _ => Integrity::Intact,
        };
        let copy =
            text[1..].trim_matches([':', '!', '+', '?']).split_once(':').map(|(timeline, end)| {
                let history =
                    History::parse(3, "1 0/8\n2 0/20").up_to(timeline.parse().unwrap()).unwrap();
                Vote {
                    system: 1,
                    wal: Wal { history, end: end.parse().unwrap() },
                    integrity,
                    serves: true,
                    by_hand: text.contains('+'),
                    is_unknown: text.contains('?'),
                }
            });
        (text[..1].to_owned(), copy)
    };
    votes.split(' ').map(parse).collect()
}

/// The first vote is the candidate's. A final `*` means that it has stayed in the cluster.
fn decide(past: &Past, votes: &str, is_forced: bool) -> String {
    let present = &Nodes::from_iter(votes.ends_with('*').then(|| votes[..1].to_owned()));
    let election =
        Election { past, votes: &parse_votes(votes.trim_end_matches('*')), copies: 3, present };
    match election.decide(&votes[..1], is_forced) {
        Decision::Promote { .. } => "promote".to_owned(),
        Decision::Fetch(node) => format!("fetch from {node}"),
        Decision::Wait(obstacle) => obstacle.to_string(),
    }
}

#[test]
fn each_kind_of_past_waits_for_the_right_copies() {
    let legacy = Past::Legacy(Promotion::parse("1:2:a").unwrap());
    let (open, lossy) = (recorded(Standbys::Any { count: 1, of: 2 }), asynchronous(""));
    let only_b = recorded(Standbys::Named { count: 1, of: ["b".into()].into() });
    let mut stopped = asynchronous("b").record().unwrap().clone();
    stopped.close(11, true);
    let forced =
        Record { unverified: ["b".into(), "c".into()].into(), ..open.record().unwrap().clone() };
    let forced = Past::Recorded(forced);
    for (past, votes, expected) in [
        (&Past::Nothing, "a:1:5 b", "needs 3 nodes"),
        (&Past::Nothing, "a:1:5 b c", "promote"),
        (&legacy, "a:2:9 b*", "promote"),
        (&legacy, "a:2:9 b", "may have taken over"),
        (&only_b, "b:2:9*", "promote"),
        (&only_b, "b:2:9", "may have taken over"),
        (&only_b, "a:2:9*", "promote"),
        (&only_b, "a:2:9 c", "may be only on"),
        (&only_b, "b:2:9 a:2:12", "promote"),
        (&only_b, "b:2:9 a:2:12+", "fetch from a"),
        (&only_b, "a:2:12+ b:2:9", "promote"),
        (&only_b, "b:2:32 a:2:33 c:3:40!+", "c has been a primary outside the cluster"),
        (&asynchronous("b"), "b:2:9*", "promote"),
        (&asynchronous("b"), "c:2:9*", "may be only on a, b"),
        (&asynchronous("bc"), "c:2:9*", "promote"),
        (&Past::Recorded(stopped), "b:2:10 c:2:9", "may be only on a"),
        (&legacy, "b:2:9 c", "must compare 2 copies"),
        (&legacy, "b:2:9 c:3:99!", "must compare 2 copies"),
        (&legacy, "b:1:7 c:2:9", "fetch from c"),
        (&open, "b:2:9", "may be only on"),
        (&open, "a:2:9", "may be only on"),
        (&open, "b:2:9 c:2:10", "fetch from c"),
        // The primary's whole host was rolled back.
        (&open, "b:2:10 a:2:9", "may be only on"),
        (&only_b, "a:2:9 c:2:9", "may be only on b"),
        (&only_b, "a:2:9 c:2:9 b", "promote"),
        // Others have had a promotion with the timeline and position of the forced one.
        (&forced, "b:2:20 c:2:20", "has missed a forced promotion"),
        (&forced, "a:2:9 b:2:20 c:2:20", "promote"),
        // All hosts were reinstalled.
        (&open, "a:2:9? b:2:9? c:2:9?", "promote"),
        (&open, "a:2:9? b:2:9? c:1:20?", "promote"),
        (&open, "a:2:9? b:2:9?", "was restored"),
        (&open, "a:2:9? b:2:10? c:2:9?", "fetch from b"),
        (&open, "a:1:7? b:1:7? c:1:7?", "was restored"),
        (&open, "b:3:40!+? a:3:40? c:2:32?", "promote"),
        (&open, "b:3:40!+? a:2:33? c:2:32?", "has been a primary outside"),
        // The CIB was rolled back.
        (&open, "a:2:99 b:3:40", "fetch from b"),
        (&open, "a:2:32 b:3:40! c:3:41!", "b, c have replicated a manual promotion"),
        (&lossy, "b:2:10 c:2:9", "promote"),
        (&lossy, "b:2:10 c:2:9 a:2:11", "fetch from a"),
        (&recorded(Standbys::None), "b:2:10 c:2:9", "may be only on a"),
    ] {
        let decision = decide(past, votes, false);
        assert!(decision.contains(expected), "{votes}: {decision}");
        assert_eq!(decide(past, votes, true), "promote");
    }
    assert_eq!(decide(&open, "a b:2:9 c:2:9", true), "this copy is incomplete");
}

#[test]
fn a_copy_with_all_acknowledged_commits_replaces_a_source_that_fails() {
    let open = recorded(Standbys::Any { count: 1, of: 2 });
    let lossy = asynchronous("");
    let votes = parse_votes("a:2:11 b:2:9 c:2:10");
    for (past, expected) in [(&open, "ac"), (&lossy, "a"), (&Past::Nothing, "a")] {
        let election = Election { past, votes: &votes, copies: 3, present: &Nodes::new() };
        assert_eq!(election.sources_in_turn("b", "a").concat(), expected);
    }
}

#[test]
fn without_a_record_equal_timelines_with_different_beginnings_elect_nobody() {
    let mut votes = parse_votes("a:3:40 b:3:50 c:2:9");
    votes.get_mut("a").unwrap().as_mut().unwrap().wal.history = History::parse(3, "1 0/8\n2 0/21");
    let election =
        Election { past: &Past::Nothing, votes: &votes, copies: 3, present: &Nodes::new() };
    assert_eq!(
        election.decide("b", false),
        Decision::Wait(Obstacle::Diverged("b".into(), "a".into()))
    );
}
