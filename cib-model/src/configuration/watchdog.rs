//! The set of cluster options that `understudy watchdog on` writes. It is a record, which `apply` leaves alone.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::records;
use crate::Document;
use crate::scalar::{is_true, parse_interval_ms};
use crate::settings::Settings;

/// The id of the set.
pub const ID: &str = "understudy-watchdog";
/// The transient attribute of a node that watchdog fencing should cover, but whose watchdog is not armed.
pub const UNARMED: &str = "#watchdog-unarmed";
/// The longest timeout.
pub const MAX_TIMEOUT: Duration = Duration::from_secs(3600);

/// The watchdog that a node arms unless its host's settings name one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Setting {
    /// The path of the device.
    pub device: String,
    /// As `SBD_WATCHDOG_TIMEOUT`, in whole seconds.
    pub timeout: Duration,
    /// Whether to load the `softdog` module where the device is missing.
    pub softdog: bool,
}

impl Default for Setting {
    /// The timeout outlasts a network outage of 5 s, and recovers from a power loss within 30 s.
    fn default() -> Setting {
        Setting { device: "/dev/watchdog".into(), timeout: Duration::from_secs(10), softdog: false }
    }
}

impl Setting {
    /// Reads a CIB or its `configuration`. An invalid timeout means the default.
    pub fn read(cib: &Document) -> Option<Setting> {
        let set = records::find_in(cib.root().child("configuration").unwrap_or(cib.root()), ID)?;
        let default = Setting::default();
        let seconds = parse_interval_ms(records::value(set, "timeout")?).map_or(0, |ms| ms / 1000);
        let is_valid = (1..=MAX_TIMEOUT.as_secs()).contains(&seconds);
        Some(Setting {
            device: records::value(set, "device").map_or(default.device, str::to_owned),
            timeout: if is_valid { Duration::from_secs(seconds) } else { default.timeout },
            softdog: is_true(records::value(set, "softdog")),
        })
    }

    /// The set. With `wait`, the nodes also rely on each other's watchdogs.
    pub fn to_set(&self, wait: Option<Duration>) -> Document {
        let seconds = |time: Duration| format!("{}s", time.as_secs());
        let pairs = [
            ("timeout", seconds(self.timeout)),
            ("device", self.device.clone()),
            ("softdog", self.softdog.to_string()),
        ];
        let mut set = records::new(ID, pairs);
        if let Some(wait) = wait {
            let (pair, name) =
                (set.append_element(set.root_id(), "nvpair"), "stonith-watchdog-timeout");
            set.set_attribute(pair, "id", &format!("{ID}-{name}"));
            set.set_attribute(pair, "name", name);
            set.set_attribute(pair, "value", &seconds(wait));
        }
        set
    }
}

/// Whether the nodes have the set, and rely on their watchdogs. Reads a CIB or its `configuration`.
pub fn is_on(cib: &Document) -> bool {
    let configuration = cib.root().child("configuration").unwrap_or(cib.root());
    records::find_in(configuration, ID).is_some()
        && wait(cib).is_some_and(|(_, time)| !matches!(parse_interval_ms(time), Ok(0)))
}

/// The name and value of the timeout for watchdog fencing. Rules are not evaluated for it, because no clock may decide
/// whether the nodes rely on each other's watchdogs: a value under a rule counts if there is no other.
pub fn wait(cib: &Document) -> Option<(&'static str, &str)> {
    const NAMES: [&str; 2] = ["fencing-watchdog-timeout", "stonith-watchdog-timeout"];
    let anywhere = |name| {
        let pair = cib.root().descendants().find(|pair| pair.attribute("name") == Some(name))?;
        Some((name, pair.attribute("value")?))
    };
    let options = Settings::unconditional(cib).options();
    options.configured(NAMES[0]).or_else(|| NAMES.into_iter().find_map(anywhere))
}

/// Adds the default set to a simulated CIB that has none.
pub fn assume(cib: &mut Document) {
    let section = cib.root().child("configuration").and_then(|all| all.child("crm_config"));
    if let (Some(section), None) = (section, records::find(cib, ID)) {
        let setting = Setting::default();
        cib.copy_subtree(section.id(), setting.to_set(Some(setting.timeout * 2)).root());
    }
}
