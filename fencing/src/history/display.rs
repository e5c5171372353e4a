//! Filters the fencing history for status displays.

use crate::message::{HistoryEntry, State};
use crate::name::NodeName;

/// Which node later succeeded in a fencing action that had failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LaterSuccess<'a> {
    /// The same node that executed the failed attempt succeeded later.
    Same,
    /// A different node executed the later, successful attempt; `None` if its name is unknown.
    By(Option<&'a NodeName>),
}

/// For the failed operation `entries[at]`, returns which node later repeated the fencing successfully, or `None` if
/// none did. `entries` must be ordered as by [`History::entries`](crate::history::History::entries).
pub fn later_success(entries: &[HistoryEntry], at: usize) -> Option<LaterSuccess<'_>> {
    let failed = entries.get(at).filter(|entry| entry.state == State::Failed)?;
    let later: Vec<&HistoryEntry> = entries[..at]
        .iter()
        .filter(|entry| entry.state == State::Done && entry.completed > failed.completed)
        .filter(|entry| entry.target == failed.target && entry.action == failed.action)
        .collect();
    let first = later.first()?;
    let same = failed.delegate.is_none() || later.iter().any(|e| e.delegate == failed.delegate);
    Some(if same { LaterSuccess::Same } else { LaterSuccess::By(first.delegate.as_ref()) })
}

/// The history without redundant completed entries. An entry is redundant if an earlier one in the list has the same
/// target, action and state and, for failures, the same delegate.
pub fn reduced(entries: &[HistoryEntry]) -> Vec<&HistoryEntry> {
    let mut kept: Vec<&HistoryEntry> = Vec::new();
    for entry in entries {
        let repeats = |other: &&HistoryEntry| {
            other.target == entry.target
                && other.action == entry.action
                && other.state == entry.state
                && (entry.state == State::Done || other.delegate == entry.delegate)
        };
        if entry.state.is_pending() || !kept.iter().any(repeats) {
            kept.push(entry);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Action;
    use crate::name::OperationId;
    use std::time::Duration;

    fn entry(state: State, completed: u64, delegate: Option<&str>) -> HistoryEntry {
        let node = |name: &str| NodeName::new(name).unwrap();
        HistoryEntry {
            operation: OperationId([0; 16]),
            target: node("t"),
            action: Action::Off,
            originator: node("o"),
            delegate: delegate.map(node),
            client: "c.1".into(),
            state,
            completed: Duration::from_secs(completed),
            outcome: None,
        }
    }

    #[test]
    fn a_failure_is_excused_by_a_later_success() {
        let entries = [
            entry(State::Done, 9, Some("a")),
            entry(State::Done, 8, Some("b")),
            entry(State::Failed, 7, Some("b")),
            entry(State::Failed, 6, Some("c")),
            entry(State::Failed, 5, None),
            entry(State::Failed, 9, Some("a")),
        ];
        let by = NodeName::new("a").unwrap();
        assert_eq!(later_success(&entries, 0), None, "no failure");
        assert_eq!(later_success(&entries, 2), Some(LaterSuccess::Same));
        assert_eq!(later_success(&entries, 3), Some(LaterSuccess::By(Some(&by))));
        assert_eq!(later_success(&entries, 4), Some(LaterSuccess::Same), "of nobody in particular");
        assert_eq!(later_success(&entries, 5), None, "nothing is later");
    }

    #[test]
    fn repetitions_are_left_out() {
        let entries = [
            entry(State::Exec, 0, None),
            entry(State::Exec, 0, None),
            entry(State::Done, 9, Some("a")),
            entry(State::Done, 8, Some("b")),
            entry(State::Failed, 7, Some("a")),
            entry(State::Failed, 6, Some("a")),
            entry(State::Failed, 5, Some("b")),
        ];
        let kept: Vec<u64> = reduced(&entries).iter().map(|e| e.completed.as_secs()).collect();
        assert_eq!(kept, [0, 0, 9, 7, 5]);
    }
}
