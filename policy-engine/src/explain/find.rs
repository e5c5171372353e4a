//! Looks up the explanation for a resource or action.

use super::{ActionStory, Placement, Record, Standing};

/// The scheduler's explanation for a requested resource or action.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Explanation {
    /// The placement of the requested resource, and of its instances or members.
    pub placements: Vec<Placement>,
    /// The requested actions, or all scheduled and required actions of the requested resources.
    pub actions: Vec<ActionStory>,
}

impl Explanation {
    /// A one-sentence summary of the main reason for the resource's placement, or for the action.
    pub fn reason(&self) -> Option<String> {
        if let Some(placement) = self.placements.first() {
            return placement.reason().map(str::to_owned);
        }
        let needed = self.actions.iter().find(|action| action.standing != Standing::NotNeeded);
        needed.or(self.actions.first()).map(super::reason::of_action)
    }
}

/// Why an explanation is not available.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExplainError {
    /// The plan was computed without [`Options::explain`](crate::Options::explain).
    #[error("no explanations were recorded: plan with the option 'explain'")]
    NotRecorded,
    /// No resource or action has the requested name.
    #[error(
        "unknown resource or action '{id}': give a resource (like {resource}), an action key (like {action}) or an action number"
    )]
    Unknown {
        /// The id as the caller gave it.
        id: String,
        /// An example of a valid resource id, for the error message.
        resource: String,
        /// An example of a valid action key, for the error message.
        action: String,
    },
}

impl Record {
    /// Explains a resource (id, or id without instance number), an action key (optionally
    /// `KEY@NODE`), or an action number (optionally `#NUMBER`).
    pub fn explain(&self, id: &str) -> Result<Explanation, ExplainError> {
        let wanted = self.family(id);
        let mut placements: Vec<Placement> = wanted.iter().map(|p| (*p).clone()).collect();
        if let Some(first) = placements.first_mut()
            && let Some(clone) = self.subject(id).filter(|whole| whole.resource != first.resource)
        {
            first.remarks.splice(0..0, clone.remarks.first().cloned());
        }
        let actions: Vec<ActionStory> = if placements.is_empty() {
            self.named_actions(id)
        } else {
            let about = |a: &&ActionStory| {
                let names = |p: &Placement| a.resource.as_deref() == Some(p.resource.as_str());
                let is_blocked = a.standing == Standing::Blocked && a.node.is_some();
                (a.in_transition() || is_blocked) && placements.iter().any(names)
            };
            self.actions.iter().filter(about).cloned().collect()
        };
        if placements.is_empty() && actions.is_empty() {
            let first = |text: Option<&String>| text.cloned().unwrap_or_else(|| "-".to_owned());
            let acting = self.actions.iter().find(|a| a.in_transition());
            return Err(ExplainError::Unknown {
                id: id.to_owned(),
                resource: first(self.placements.first().map(|p| &p.resource)),
                action: first(acting.or(self.actions.first()).map(|a| &a.key)),
            });
        }
        Ok(Explanation { placements, actions })
    }

    /// A one-sentence summary of the main reason for a resource's placement; `None` if there is no such resource.
    pub fn reason(&self, id: &str) -> Option<&str> {
        self.subject(id)?.reason()
    }

    /// The resource with this id; for an id that several instances share, their clone.
    fn subject(&self, id: &str) -> Option<&Placement> {
        let at = self.placements.iter().position(|p| p.resource == id || p.base_id == id)?;
        let (before, named) = (&self.placements[..at], &self.placements[at]);
        let is_whole = |p: &&Placement| matches!(p.variant, "clone" | "bundle");
        if named.resource == id { Some(named) } else { before.iter().rfind(is_whole) }
    }

    /// The named resources and everything below them.
    fn family(&self, id: &str) -> Vec<&Placement> {
        let mut names: std::collections::BTreeSet<&str> = std::collections::BTreeSet::new();
        let mut out = Vec::new();
        for p in &self.placements {
            if p.resource == id || p.base_id == id || names.contains(p.resource.as_str()) {
                names.extend(p.parts.iter().map(String::as_str));
                out.push(p);
            }
        }
        out
    }

    fn named_actions(&self, id: &str) -> Vec<ActionStory> {
        let number = id.strip_prefix('#').unwrap_or(id).parse::<u32>().ok();
        let (key, node) = match id.rsplit_once('@') {
            Some((key, node)) => (key, Some(node)),
            None => (id, None),
        };
        let is = |a: &&ActionStory| {
            number == Some(a.number)
                || (a.key == key && (node.is_none() || a.node.as_deref() == node))
                || a.key == id
        };
        self.actions.iter().filter(is).cloned().collect()
    }
}
