//! Validates a driver configuration without opening any socket or file.

use super::DriverConfiguration;
use crate::link::MAX_LINKS;
use crate::usable::UnusableValue;

impl DriverConfiguration {
    /// Validates value ranges, node ids and listen addresses, as [`Driver::start`](super::Driver::start) does. The
    /// error names the first invalid setting.
    pub fn check(&self) -> Result<(), UnusableValue> {
        self.check_addresses().and_then(|()| self.endpoint.check())
    }

    pub(super) fn check_addresses(&self) -> Result<(), UnusableValue> {
        let bound: Vec<u8> = self.binds.iter().map(|bind| bind.link).collect();
        for (at, link) in bound.iter().enumerate() {
            if bound[..at].contains(link) || usize::from(*link) >= MAX_LINKS {
                return Err(UnusableValue {
                    name: format!("binds[{at}].link"),
                    value: link.to_string(),
                    accepted: format!("0 to {}, each once", MAX_LINKS - 1),
                });
            }
        }
        let links = &self.endpoint.links;
        for peer in links.peers.iter().filter(|peer| peer.node != links.node) {
            if let Some(first) = peer.addresses.first()
                && !peer.addresses.iter().any(|end| bound.contains(&end.link))
            {
                return Err(UnusableValue {
                    name: "binds".to_owned(),
                    value: if bound.is_empty() {
                        "empty".to_owned()
                    } else {
                        format!("for links {bound:?}")
                    },
                    accepted: format!(
                        "a list with link {}, on which node {} is at {}",
                        first.link, peer.node, first.address
                    ),
                });
            }
        }
        Ok(())
    }
}
