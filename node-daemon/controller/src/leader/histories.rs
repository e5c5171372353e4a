//! What the operation history in a CIB shows of each resource on each node.

use cib_model::elements::TransitionKey;
use cib_model::{Document, Element};
use cib_text::without_number;
use lrm::outcome::OcfExit;

/// One `lrm_resource`.
#[derive(Clone, Copy)]
pub(super) struct History<'d> {
    pub node: &'d str,
    pub id: &'d str,
    pub element: Element<'d>,
}

pub(super) fn histories(cib: &Document) -> impl Iterator<Item = History<'_>> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    states.flat_map(|state| {
        let lists = state.children_named("lrm").flat_map(Element::children);
        let node = state.attribute("uname");
        let elements = lists.flat_map(Element::children);
        elements.filter_map(move |element| {
            Some(History { node: node?, id: element.xml_id()?, element })
        })
    })
}

impl<'d> History<'d> {
    /// The id without an instance number.
    pub fn base(self) -> &'d str {
        without_number(self.id)
    }

    /// The node and the id.
    pub fn place(self) -> (String, String) {
        (self.node.to_owned(), self.id.to_owned())
    }

    /// Whether the resource is neither a fence device nor the connection to a remote node, which only the cluster runs.
    pub fn is_service(self) -> bool {
        let text = |name| self.element.attribute(name).unwrap_or_default();
        let provider = self.element.attribute("provider");
        text("class") != "stonith"
            && !cluster_messages::is_connection(text("class"), provider, text("type"))
    }

    /// The entry of the last operation that does not recur.
    pub fn last(self) -> Option<Element<'d>> {
        let once = self.element.children().filter(|entry| entry.attribute("interval") == Some("0"));
        // A pending operation has the call id -1.
        once.max_by_key(|entry| {
            entry.attribute("call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX)
        })
    }

    /// The name and the exit status of that operation.
    pub fn last_result(self) -> Option<(&'d str, &'d str)> {
        let last = self.last()?;
        last.attribute("operation").zip(last.attribute("rc-code"))
    }

    pub fn last_key(self) -> Option<TransitionKey> {
        TransitionKey::parse(self.last()?.attribute("transition-key")?)
    }

    /// The entries of recurring operations that the last operation has ended.
    pub fn ended_monitors(self) -> impl Iterator<Item = Element<'d>> {
        let call = |entry: Element<'_>| entry.attribute("call-id")?.parse::<u32>().ok();
        let last = self
            .last()
            .filter(|last| last.attribute("operation") != Some("monitor"))
            .and_then(call);
        self.element.children().filter(move |entry| {
            entry.attribute("interval") != Some("0")
                && entry.xml_id().is_some_and(|id| !id.ends_with("_last_failure_0"))
                && call(*entry).zip(last).is_some_and(|(own, last)| own < last)
        })
    }

    pub fn is_pending(self) -> bool {
        self.last().is_some_and(|entry| entry.attribute("op-status") == Some("-1"))
    }

    pub fn may_be_active(self) -> bool {
        self.last_result().is_some_and(|it| !matches!(it, ("stop", "0") | ("monitor", "5" | "7")))
    }

    pub fn has_failed_stop(self) -> bool {
        !self.is_pending()
            && self.last_result().is_some_and(|(name, exit)| name == "stop" && exit != "0")
    }

    /// Whether a probe has found the resource running, and the cluster has not monitored it since.
    pub fn was_only_found(self) -> bool {
        self.last_result() == Some(("monitor", "0"))
            && self.last_key().is_some_and(|key| key.target_rc == OcfExit::NotRunning.code())
            && self.element.children().all(|entry| entry.attribute("interval") == Some("0"))
    }
}
