//! The policies and timers that a random cluster may set.

use std::collections::BTreeMap;

use fastrand::Rng;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setting {
    NoQuorumPolicy,
    DcDeadtime,
    ElectionTimeout,
    JoinIntegrationTimeout,
    JoinFinalizationTimeout,
    ClusterDelay,
    ShutdownEscalation,
    /// Of all operations.
    Timeout,
    /// Of `b`.
    Requires,
    /// Of `b`.
    MultipleActive,
    /// Of the monitor of `b`.
    OnFail,
    /// Of the stop of `b`.
    OnFailStop,
    /// Of the monitor of the promoted instance.
    OnFailPromoted,
}
use Setting::*;

/// Each setting is drawn for one cluster in so many, from these values.
const CHOICES: [(Setting, u8, &[&str]); 13] = [
    (NoQuorumPolicy, 3, &["freeze", "demote"]),
    (DcDeadtime, 2, &["2s", "5s"]),
    (ElectionTimeout, 5, &["10s"]),
    (JoinIntegrationTimeout, 5, &["10s"]),
    (JoinFinalizationTimeout, 5, &["10s"]),
    (ClusterDelay, 5, &["5s"]),
    (ShutdownEscalation, 5, &["10s"]),
    (Timeout, 2, &["60s"]),
    (Requires, 4, &["quorum", "nothing"]),
    (MultipleActive, 4, &["block", "stop_only", "stop_unexpected"]),
    (OnFail, 3, &["ignore", "block", "stop", "standby", "fence"]),
    (OnFailStop, 6, &["ignore", "block"]),
    (OnFailPromoted, 4, &["demote"]),
];

impl Setting {
    pub const CLUSTER_OPTIONS: [Setting; 7] = [
        NoQuorumPolicy,
        DcDeadtime,
        ElectionTimeout,
        JoinIntegrationTimeout,
        JoinFinalizationTimeout,
        ClusterDelay,
        ShutdownEscalation,
    ];

    pub fn name(self) -> String {
        serde_json::to_string(&self).unwrap().replace('"', "")
    }
}

/// A setting that is missing has its default.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Settings(pub BTreeMap<Setting, String>);

impl Settings {
    /// Only a pair of nodes may ignore quorum: a larger cluster that does promises nothing.
    pub fn drawn(random: &mut Rng, is_pair: bool) -> Settings {
        let mut settings = BTreeMap::new();
        for (setting, rarity, values) in CHOICES {
            if random.u8(0..rarity) == 0 {
                settings.insert(setting, values[random.usize(0..values.len())].to_owned());
            }
        }
        if is_pair && random.u8(0..3) == 0 {
            settings.insert(NoQuorumPolicy, "ignore".to_owned());
        }
        Settings(settings)
    }

    pub fn get(&self, setting: Setting) -> Option<&str> {
        self.0.get(&setting).map(String::as_str)
    }

    pub fn ignores_quorum(&self) -> bool {
        self.get(NoQuorumPolicy) == Some("ignore")
    }
}
