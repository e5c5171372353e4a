//! Decides the fence race of two nodes that both keep quorum in a split.

use cib_model::document::References;
use cib_model::scalar::parse_interval_ms;
use cib_model::{DateTime, Document, Element};

use crate::Reader;

const OPTION: &str = "understudy-fence-race-delay";

/// The lead of the node whose name sorts first, in seconds.
#[derive(Debug, Clone, Copy, Default)]
pub struct RaceDelay(u16);

impl RaceDelay {
    /// Reads a CIB or its `configuration`. Any other fencing delay turns this one off, because they could cancel out.
    pub fn read(document: &Document, now: DateTime) -> RaceDelay {
        let configuration = document.root().child("configuration").unwrap_or(document.root());
        let has_option =
            |it: &Element<'_>| it.descendants().any(|it| it.attribute("name") == Some(OPTION));
        let Some(section) = configuration.child("crm_config").filter(has_option) else {
            return RaceDelay(0);
        };
        let reader = Reader { configuration, references: References::new(document), now };
        let options = reader.values(section, "cluster_property_set");
        let seconds =
            |name| options.get(name).and_then(|it| parse_interval_ms(it).ok()).unwrap_or(0) / 1000;
        let is_device = |it: &Element<'_>| {
            let template = it.attribute("template").and_then(|id| document.get_by_id(id));
            template.unwrap_or(*it).attribute("class") == Some("stonith")
        };
        let mut parameters =
            configuration.descendants().filter(is_device).flat_map(Element::descendants);
        if seconds("priority-fencing-delay") > 0 || parameters.any(is_delay) {
            return RaceDelay(0);
        }
        RaceDelay(seconds(OPTION).try_into().unwrap_or(u16::MAX))
    }

    /// The seconds that `node`, alone with `two_node`, waits before it fences the other cluster node.
    pub fn before(self, node: &str, target: &str) -> u16 {
        if target.to_ascii_lowercase() < node.to_ascii_lowercase() { self.0 } else { 0 }
    }
}

fn is_delay(pair: Element<'_>) -> bool {
    matches!(pair.attribute("name"), Some("pcmk_delay_base" | "pcmk_delay_max" | "delay"))
        && !matches!(pair.attribute("value"), None | Some("" | "0" | "0s"))
}
