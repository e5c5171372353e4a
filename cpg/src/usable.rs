//! Validates settings that would stop a node from working. Errors name the setting and its valid range. Where no error
//! can be returned, the nearest valid value is used.

use cluster_types::log;

use crate::endpoint::EndpointConfiguration;
use crate::link::{LinkConfiguration, Probing};
use crate::ring::{FlowLimits, Reconfiguration, RingConfiguration, Timing};
use crate::window::LARGEST_ROTATION;
use std::fmt::Debug;
use std::time::Duration;

/// An invalid setting that would make a node hang, panic or never send.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name} is {value}; expected {accepted}")]
#[non_exhaustive]
pub struct UnusableValue {
    /// The name of the setting, for example `ring.payload`.
    pub name: String,
    /// The value that was given, as text.
    pub value: String,
    /// A description of the valid values.
    pub accepted: String,
}

/// Shortest timeout that is one.
const SHORTEST: Duration = Duration::from_micros(1);
/// Longest that can be reckoned with.
const LONGEST: Duration = Duration::from_secs(365 * 86_400);
/// Least payload of which every packet carries something.
const SMALLEST_PAYLOAD: usize = 64;
const LARGEST_PAYLOAD: usize = 60_000;

/// What was found while values were made to fit.
#[derive(Debug, Default)]
struct Fitting(Vec<UnusableValue>);

impl Fitting {
    fn within<T: PartialOrd + Copy + Debug>(
        &mut self,
        name: &str,
        value: &mut T,
        least: T,
        most: T,
    ) {
        let fitted = match () {
            () if *value < least => least,
            () if *value > most => most,
            () => return,
        };
        self.0.push(UnusableValue {
            name: name.to_owned(),
            value: format!("{value:?}"),
            accepted: format!("{least:?} to {most:?}"),
        });
        *value = fitted;
    }

    fn timing(&mut self, timing: &mut Timing) {
        self.within("ring.timing.token", &mut timing.token, 2 * SHORTEST, LONGEST);
        // A token that rests for longer is lost.
        let most = timing.token - SHORTEST;
        self.within("ring.timing.hold", &mut timing.hold, SHORTEST, most);
        for (name, value) in [
            ("token_retransmit", &mut timing.token_retransmit),
            ("join", &mut timing.join),
            ("consensus", &mut timing.consensus),
            ("merge", &mut timing.merge),
        ] {
            self.within(&format!("ring.timing.{name}"), value, SHORTEST, LONGEST);
        }
    }

    fn limits(&mut self, limits: &mut FlowLimits) {
        self.within("ring.limits.rotation", &mut limits.rotation, 1, LARGEST_ROTATION);
        self.within("ring.limits.visit", &mut limits.visit, 1, u32::MAX);
    }

    fn probing(&mut self, name: &str, probing: &mut Probing) {
        self.within(&format!("{name}.interval"), &mut probing.interval, SHORTEST, LONGEST);
        self.within(&format!("{name}.timeout"), &mut probing.timeout, SHORTEST, LONGEST);
    }

    fn first(self) -> Result<(), UnusableValue> {
        self.0.into_iter().next().map_or(Ok(()), Err)
    }

    fn tell(self) {
        for unusable in self.0 {
            log::error!("invalid setting: {unusable}; using the nearest valid value");
        }
    }
}

impl EndpointConfiguration {
    /// Checks that all ring and link settings are in range, and that both name the same local node.
    pub fn check(&self) -> Result<(), UnusableValue> {
        if self.links.node != self.ring.node {
            return Err(UnusableValue {
                name: "links.node".to_owned(),
                value: self.links.node.to_string(),
                accepted: format!("{}, as ring.node", self.ring.node),
            });
        }
        self.ring.validate().and(self.links.validate())
    }
}

impl RingConfiguration {
    /// Checks that all ring settings are in range. [`crate::node::Node::new`] replaces invalid ones with the nearest
    /// valid value.
    pub fn validate(&self) -> Result<(), UnusableValue> {
        self.clone().fit().first()
    }

    fn fit(&mut self) -> Fitting {
        let mut fitting = Fitting::default();
        fitting.within("ring.payload", &mut self.payload, SMALLEST_PAYLOAD, LARGEST_PAYLOAD);
        fitting.within("ring.queue_bytes", &mut self.queue_bytes, 1, usize::MAX);
        fitting.timing(&mut self.timing);
        fitting.limits(&mut self.limits);
        fitting
    }

    /// With the nearest values that work. The others are logged.
    pub(crate) fn fitted(mut self) -> RingConfiguration {
        self.fit().tell();
        self
    }
}

impl Reconfiguration {
    /// With the nearest values that work. The others are logged.
    pub(crate) fn fitted(mut self) -> Reconfiguration {
        let mut fitting = Fitting::default();
        fitting.timing(&mut self.timing);
        fitting.limits(&mut self.limits);
        fitting.tell();
        self
    }
}

impl LinkConfiguration {
    /// Checks that all link settings are in range. [`crate::link::Links::new`] replaces invalid ones with the nearest
    /// valid value.
    pub fn validate(&self) -> Result<(), UnusableValue> {
        self.clone().fit().first()
    }

    fn fit(&mut self) -> Fitting {
        let mut fitting = Fitting::default();
        fitting.within("links.silence", &mut self.silence, 8 * SHORTEST, LONGEST);
        fitting.probing("links.probing", &mut self.probing);
        for (link, probing) in &mut self.link_probing {
            fitting.probing(&format!("links.link_probing[{link}]"), probing);
        }
        fitting
    }

    /// With the nearest values that work. The others are logged.
    pub(crate) fn fitted(mut self) -> LinkConfiguration {
        self.fit().tell();
        self
    }
}
