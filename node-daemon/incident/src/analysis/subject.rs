//! Resolves the name that `why` was given.

use cib_text::without_number;

use super::timeline::Timeline;
use crate::event::{Collective, Event};

pub(super) struct Subject<'s> {
    /// Empty for the whole cluster.
    name: &'s str,
    /// Its latest recorded definition.
    pub collective: Option<&'s Collective>,
}

impl<'s> Subject<'s> {
    pub fn new(timeline: &Timeline<'s>, name: &'s str) -> Subject<'s> {
        let collective = timeline.iter().rev().find_map(|(_, entry)| match &entry.event {
            Event::Collective(collective) if collective.id == name => Some(collective),
            _ => None,
        });
        Subject { name, collective }
    }

    pub fn has_node(&self, node: &str) -> bool {
        self.name.is_empty() || self.name == node
    }

    pub fn has_resource(&self, resource: &str) -> bool {
        // Instances of a globally unique clone are `NAME:NUMBER`.
        let id = without_number(resource);
        ["", resource, id].contains(&self.name)
            || self.collective.is_some_and(|it| {
                it.primitives.iter().any(|member| member == id)
                    || it.is_bundle && id.strip_prefix(self.name).is_some_and(is_replica_suffix)
            })
    }
}

/// What follows a bundle's id in the ids of its addresses, containers and connections.
fn is_replica_suffix(suffix: &str) -> bool {
    let kind = suffix.trim_end_matches(|c: char| c.is_ascii_digit());
    suffix.starts_with("-ip-") || ["-", "-docker-", "-podman-"].contains(&kind)
}
