//! Applies the fencing configuration: registers its fence devices and topology levels.

use std::collections::BTreeSet;

use cluster_types::log::Level;

use crate::clock::Moment;
use crate::device::{DeviceDefinition, Source};
use crate::fencer::{Configuration, Fencer};
use crate::name::{AgentName, DeviceId};
use crate::secret::Parameters;
use crate::topology::Topology;

/// A part of a [`Configuration`] that cannot work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigurationError {
    /// Two devices have the same id.
    #[error("fence device {0} is configured twice")]
    SameDevice(DeviceId),
    /// A fencing topology level is invalid; the string gives the reason.
    #[error("{0}")]
    Level(String),
}

impl Configuration {
    /// Checks for duplicate device ids and invalid topology levels. A fencer that is given an invalid configuration
    /// logs the same errors and uses the valid parts.
    pub fn check(&self) -> Result<(), ConfigurationError> {
        self.check_devices()?;
        let refused = Topology::default().replace(&self.levels).into_iter().next();
        refused.map_or(Ok(()), |level| {
            Err(ConfigurationError::Level(level.reason.unwrap_or_default()))
        })
    }

    fn check_devices(&self) -> Result<(), ConfigurationError> {
        let mut ids = BTreeSet::new();
        let twin = self.devices.iter().find(|device| !ids.insert(&device.id));
        twin.map_or(Ok(()), |device| Err(ConfigurationError::SameDevice(device.id.clone())))
    }
}

impl Fencer {
    /// Takes a whole configuration. Devices that are as before keep their state and their work;
    /// those no longer configured lose this source.
    pub(super) fn configure(&mut self, now: Moment, configuration: Configuration) {
        if let Err(error) = configuration.check_devices() {
            self.log(Level::Error, error.to_string());
        }
        let Configuration { devices, levels, attributes, node_ids, watchdog_timeout } =
            configuration;
        if node_ids.keys().any(|id| !self.node_ids.contains_key(id)) {
            // A cached list of targets would make the new node unfenceable until it expires.
            self.executor.registry.iter_mut().for_each(|device| device.listed_at = None);
        }
        self.attributes = attributes;
        self.node_ids = node_ids;
        for refused in self.topology.replace(&levels) {
            self.log(Level::Error, refused.reason.unwrap_or_default());
        }
        self.executor.registry.mark_dirty();
        self.executor.watchdog.timeout = watchdog_timeout;
        self.executor.watchdog.targets.clear();
        let explicit = devices.iter().any(|device| device.id.is_watchdog());
        for definition in devices {
            if let Err(refusal) = self.executor.register(now.elapsed, definition, Source::Cib) {
                self.log(Level::Error, refusal.to_string());
            }
        }
        if watchdog_timeout.is_some() && !explicit {
            let implicit = DeviceDefinition {
                id: DeviceId::watchdog(),
                agent: AgentName::watchdog_internal(),
                parameters: Parameters::new(),
                provides_unfencing: false,
            };
            if let Err(refusal) = self.executor.register(now.elapsed, implicit, Source::Cib) {
                self.log(Level::Error, refusal.to_string());
            }
        }
        for id in self.executor.registry.still_dirty() {
            self.executor.remove(now.elapsed, &id, Source::Cib);
        }
    }
}
