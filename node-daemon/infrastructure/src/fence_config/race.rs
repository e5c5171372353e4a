//! Decides the fence race of two nodes that both keep quorum in a split.

use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document, Element};

/// The lead of the node whose name sorts first, in seconds.
#[derive(Debug, Clone, Copy, Default)]
pub struct RaceDelay(u16);

impl RaceDelay {
    /// Reads a CIB or its `configuration`. Any other fencing delay turns this one off, because they could cancel out.
    pub fn read(document: &Document, now: DateTime) -> RaceDelay {
        let settings = Settings::at(document, now);
        let options = settings.options();
        let seconds = |key: ClusterOption| options.time(key).unwrap_or_default().as_secs();
        if seconds(ClusterOption::FenceRaceDelay) == 0
            || seconds(ClusterOption::PriorityFencingDelay) > 0
            || has_delay(document, &settings)
        {
            return RaceDelay(0);
        }
        RaceDelay(seconds(ClusterOption::FenceRaceDelay).try_into().unwrap_or(u16::MAX))
    }

    /// The seconds that `node`, alone with `two_node`, waits before it fences the other cluster node.
    pub fn before(self, node: &str, target: &str) -> u16 {
        if target.to_ascii_lowercase() < node.to_ascii_lowercase() { self.0 } else { 0 }
    }
}

/// Whether a fence device has a delay on any node.
fn has_delay(cib: &Document, settings: &Settings<'_>) -> bool {
    let named = |name| cib.root().descendants().filter(move |element| element.name() == name);
    let nodes = Vec::from_iter(named("node").map(Element::xml_id).chain([None]));
    let devices = named("primitive").filter(|primitive| {
        let template = primitive.attribute("template").and_then(|id| cib.get_by_id(id));
        template.unwrap_or(*primitive).attribute("class") == Some("stonith")
    });
    let ids = devices.filter_map(Element::xml_id);
    ids.flat_map(|id| nodes.iter().map(move |node| settings.parameters(id, *node))).any(
        |parameters| {
            let delays =
                ["pcmk_delay_base", "pcmk_delay_max", "delay"].map(|name| parameters.get(name));
            delays.iter().any(|delay| !matches!(delay, None | Some("" | "0" | "0s")))
        },
    )
}
