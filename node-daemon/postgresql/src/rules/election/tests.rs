//! The cases that the search does not draw.

use super::*;
use crate::rules::history::History;
use crate::rules::record::Promotion;

/// `a` was promoted to timeline 2, at position 8.
fn recorded(standbys: Standbys) -> Past {
    Past::Recorded(Record::first(
        1,
        History::parse(2, "1 0/8"),
        Quorum { primary: "a".into(), standbys },
    ))
}

/// A vote is `NODE` for an empty directory, or `NODE:TIMELINE:END`, with `!` after a manual promotion.
fn parse_votes(votes: &str) -> Votes {
    let parse = |text: &str| {
        let integrity = if text.ends_with('!') { Integrity::Foreign } else { Integrity::Intact };
        let copy = text[1..].trim_matches([':', '!']).split_once(':').map(|(timeline, end)| {
            let history =
                History::parse(3, "1 0/8\n2 0/20").up_to(timeline.parse().unwrap()).unwrap();
            Vote {
                system: 1,
                wal: Wal { history, end: end.parse().unwrap() },
                integrity,
                serves: true,
            }
        });
        (text[..1].to_owned(), copy)
    };
    votes.split(' ').map(parse).collect()
}

/// The first vote is the candidate's.
fn decide(past: &Past, votes: &str, is_forced: bool) -> String {
    let election = Election { past, votes: &parse_votes(votes), copies: 3 };
    match election.decide(&votes[..1], is_forced) {
        Decision::Promote { .. } => "promote".to_owned(),
        Decision::Fetch(node) => format!("fetch from {node}"),
        Decision::Wait(obstacle) => obstacle.to_string(),
    }
}

#[test]
fn each_kind_of_past_waits_for_the_right_copies() {
    let legacy = Past::Legacy(Promotion::parse("1:2:a").unwrap());
    let (open, lossy) =
        (recorded(Standbys::Any { count: 1, of: 2 }), recorded(Standbys::Asynchronous { of: 2 }));
    for (past, votes, expected) in [
        (&Past::Nothing, "a:1:5 b", "needs 3 nodes"),
        (&Past::Nothing, "a:1:5 b c", "promote"),
        (&legacy, "a:2:9 b", "promote"),
        (&legacy, "b:2:9 c", "must compare 2 copies"),
        (&legacy, "b:2:9 c:3:99!", "must compare 2 copies"),
        (&legacy, "b:1:7 c:2:9", "fetch from c"),
        (&open, "b:2:9", "may be only on"),
        (&open, "a:2:9", "may be only on"),
        (&open, "b:2:9 c:2:10", "fetch from c"),
        // The primary's whole host was rolled back.
        (&open, "b:2:10 a:2:9", "may be only on"),
        // The CIB was.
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
    let lossy = recorded(Standbys::Asynchronous { of: 2 });
    let votes = parse_votes("a:2:11 b:2:9 c:2:10");
    for (past, expected) in [(&open, "ac"), (&lossy, "a"), (&Past::Nothing, "a")] {
        let election = Election { past, votes: &votes, copies: 3 };
        assert_eq!(election.sources_in_turn("b", "a").concat(), expected);
    }
}
