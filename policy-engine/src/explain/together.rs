//! Groups a resource's actions by cause.

use super::text::list;
use super::{ActionStory, Because, Explanation, Kind, Standing};
use std::fmt::{self, Formatter};

/// The actions of an [`Explanation`], grouped by cause.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reasons<'e> {
    /// The nodes on which the resource is probed first, because it has no history there.
    pub probed: Vec<&'e str>,
    /// The remaining actions, grouped by cause. Actions that follow only from the placement are omitted.
    pub by_cause: Vec<Reason<'e>>,
}

/// Actions with the same cause.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reason<'e> {
    /// The actions. They are either all scheduled or all blocked.
    pub actions: Vec<&'e ActionStory>,
    /// Why the actions are required or blocked, from the direct cause to the root cause.
    pub causes: &'e [Because],
}

impl Explanation {
    /// Groups the explained actions by cause.
    pub fn reasons(&self) -> Reasons<'_> {
        let mut out = Reasons::default();
        let executed = || self.actions.iter().filter(|action| action.node.is_some());
        for action in executed() {
            let causes = causes(action, &self.actions);
            match causes {
                [only] if only.kind == Kind::UnknownState => {
                    let node = action.node.as_deref().filter(|node| !out.probed.contains(node));
                    out.probed.extend(node);
                    continue;
                }
                [only] if only.kind == Kind::Placement && action.in_transition() => continue,
                _ if is_recurring(action) && executed().any(|a| starts(a, action)) => continue,
                _ => {}
            }
            let same = |reason: &&mut Reason<'_>| {
                reason.causes == causes
                    && reason.actions.iter().all(|a| a.standing == action.standing)
            };
            match out.by_cause.iter_mut().find(same) {
                Some(reason) => reason.actions.push(action),
                None => out.by_cause.push(Reason { actions: vec![action], causes }),
            }
        }
        out
    }
}

impl Reason<'_> {
    /// Lists the actions with their numbers and nodes, such as `#3 web_stop_0 on a, #4 web_start_0 on b`.
    pub fn names(&self) -> String {
        self.actions.iter().map(|action| name(action)).collect::<Vec<_>>().join(", ")
    }

    /// Whether the actions are required but unrunnable.
    pub fn is_blocked(&self) -> bool {
        self.actions.iter().any(|action| action.standing == Standing::Blocked)
    }
}

/// Writes what is done about resources, after an empty line.
pub(super) fn write(f: &mut Formatter<'_>, reasons: &Reasons<'_>) -> fmt::Result {
    if !reasons.probed.is_empty() {
        let nodes = reasons.probed.join(", ");
        writeln!(f, "\nprobed first, since its state is unknown on: {nodes}")?;
    }
    for reason in &reasons.by_cause {
        let blocked = if reason.is_blocked() { ": not possible" } else { "" };
        writeln!(f, "\n{}{blocked}", reason.names())?;
        list(f, "because", reason.causes)?;
    }
    Ok(())
}

fn name(action: &ActionStory) -> String {
    let node = action.node.as_deref().unwrap_or_default();
    format!("#{} {} on {node}", action.number, action.key)
}

/// The causes without those that lie in the order of the resource's own actions, such as the start for which it has to
/// be stopped.
fn causes<'e>(action: &'e ActionStory, all: &[ActionStory]) -> &'e [Because] {
    if action.standing == Standing::Blocked {
        return &action.blocked_by;
    }
    let is_own = |because: &&Because| {
        let cause = all.iter().find(|other| Some(other.number) == because.action);
        cause.is_some_and(|cause| cause.resource == action.resource)
    };
    let own = action.because.iter().take_while(is_own).count();
    action.because.get(own..).filter(|rest| !rest.is_empty()).unwrap_or(&action.because)
}

fn is_recurring(action: &ActionStory) -> bool {
    !action.key.ends_with("_0")
}

fn starts(other: &ActionStory, action: &ActionStory) -> bool {
    !is_recurring(other) && other.resource == action.resource && other.node == action.node
}
