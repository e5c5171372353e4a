//! The record of events on a real node: its files, and the events that only the ring's driver can see.

use std::collections::BTreeSet;
use std::{fs, io};

use cluster_incident::event::Event;
use cluster_incident::files;
use cluster_types::log;
use cpg::driver::Driver;

use super::claims_file::BOOT_ID;
use super::{NodeSettings, directories};
use crate::messaging::Messaging;

/// Gives messaging the node's stored record.
pub(super) fn open(messaging: Messaging, node: &NodeSettings) -> io::Result<Messaging> {
    let boot = fs::read_to_string(BOOT_ID).unwrap_or_default();
    // A container has its host's boot id, but an empty `/run` after each of its own starts.
    let mark = directories::runtime(&node.state, &node.ipc).join("boot");
    let same_boot =
        !boot.is_empty() && fs::read_to_string(&mark).is_ok_and(|marked| marked == boot);
    if let Err(error) = fs::write(&mark, boot) {
        log::warn!(
            "failed to write {}: {error}; `why` may mistake a restart for a reboot",
            mark.display()
        );
    }
    let journal = files::open(&node.state.join(files::DIRECTORY))?;
    Ok(messaging.with_journal(journal, fastrand::u32(..), same_boot))
}

/// Records the changes of links.
#[derive(Default)]
pub(super) struct LinkWatch {
    /// The driver's counters of links that came up and went down. They spare each turn a look at every link.
    counted: (u64, u64),
    up: BTreeSet<(cpg::NodeId, u8)>,
}

impl LinkWatch {
    /// To be called after each turn of the driver.
    pub fn turned(&mut self, driver: &Driver, messaging: &mut Messaging) {
        let endpoint = driver.endpoint();
        let counters = endpoint.link_statistics();
        if self.counted != (counters.link_up, counters.link_down) {
            self.counted = (counters.link_up, counters.link_down);
            for (peer, links) in endpoint.link_states() {
                let working = links.iter().filter(|link| link.connected).count();
                for state in links {
                    let (link, up) = (state.link, state.connected);
                    if if up { self.up.insert((peer, link)) } else { self.up.remove(&(peer, link)) }
                    {
                        messaging.record(Event::Link {
                            peer: messaging.name_of(peer.get()),
                            link,
                            up,
                            working,
                        });
                    }
                }
            }
        }
        messaging.watch_ring(endpoint.node(), driver.now());
    }
}
