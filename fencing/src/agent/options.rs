//! The fence device parameters (`pcmk_*`) that the cluster interprets instead of passing them to the agent.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use crate::agent::{Action, is_harmless};
use crate::clock::Seconds;
use crate::interval;
use crate::name::NodeName;
use crate::secret::Parameters;
use crate::targets::{self, HostMap};

/// The default number of attempts to run an agent (`pcmk_ACTION_retries`).
pub const DEFAULT_TRIES: u32 = 2;

/// How a fencer finds out whether a device can fence a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HostCheck {
    /// The device can fence the nodes named in `pcmk_host_list` or `pcmk_host_map`.
    StaticList,
    /// The device can fence the nodes that the agent's `list` action prints.
    DynamicList,
    /// The agent's `status` action is run to check whether the device can fence the target.
    Status,
    /// The device is assumed to be able to fence every target.
    None,
    /// An unrecognised `pcmk_host_check` value. The device can fence no target.
    Invalid(String),
}

impl HostCheck {
    fn parse(text: &str) -> Self {
        let is = |word: &str| text.eq_ignore_ascii_case(word);
        match () {
            () if is("static-list") => Self::StaticList,
            () if is("dynamic-list") => Self::DynamicList,
            () if is("status") => Self::Status,
            () if is("none") => Self::None,
            () => Self::Invalid(text.to_owned()),
        }
    }

    /// The value as written in `pcmk_host_check`.
    pub fn as_str(&self) -> &str {
        match self {
            Self::StaticList => "static-list",
            Self::DynamicList => "dynamic-list",
            Self::Status => "status",
            Self::None => "none",
            Self::Invalid(text) => text,
        }
    }
}

/// The maximum number of actions that may run on one fence device at the same time (`pcmk_action_limit`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionLimit {
    /// At most this many commands at a time.
    AtMost(NonZeroU32),
    /// Any number (`pcmk_action_limit=-1`).
    Unlimited,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct PerAction {
    command: Option<String>,
    timeout_ms: Option<u64>,
    tries: Option<u32>,
}

/// The parsed options of a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceOptions {
    /// The nodes in `pcmk_host_list`; `None` if it is not set. Even an empty list makes `static-list` the default host
    /// check.
    pub host_list: Option<Vec<String>>,
    /// The device's port for each node (`pcmk_host_map`).
    pub host_map: HostMap,
    /// Whether `pcmk_host_map` is set, even to an empty value.
    pub has_host_map: bool,
    /// Why `pcmk_host_map` is refused. The device then fences no node.
    pub map_error: Option<String>,
    /// The value of `pcmk_host_check`, if set.
    pub host_check: Option<HostCheck>,
    /// The name of the agent parameter that receives the target node (`pcmk_host_argument`), if set.
    pub host_argument: Option<String>,
    /// How many commands of the device may run at once.
    pub action_limit: ActionLimit,
    delay_base: Option<String>,
    delay_max: Seconds,
    actions: BTreeMap<String, PerAction>,
}

/// Delay of a fencing command on a device for one target, in whole seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Delay {
    /// The fixed part of the delay (`pcmk_delay_base`).
    pub base: Seconds,
    /// The maximum total delay, fixed plus random (`pcmk_delay_max`).
    pub max: Seconds,
}

enum ActionOption {
    Command,
    Timeout,
    Tries,
}

/// Splits `pcmk_X_action`, `pcmk_X_timeout`, `pcmk_X_retries`; X is the text up to the next
/// underscore.
fn per_action(name: &str) -> Option<(&str, ActionOption)> {
    let (action, option) = name.strip_prefix("pcmk_")?.split_once('_')?;
    match option {
        "action" => Some((action, ActionOption::Command)),
        "timeout" => Some((action, ActionOption::Timeout)),
        "retries" => Some((action, ActionOption::Tries)),
        _ => None,
    }
}

/// A warning about a parameter that looks like one for the cluster, but does not do what it seems to.
fn without_effect(name: &str, value: &str) -> Option<String> {
    let why = match (name, per_action(name)) {
        ("stonith-timeout", _) => "set pcmk_reboot_timeout and pcmk_off_timeout",
        ("provides", _) => "it must be a meta-attribute",
        ("pcmk_action_limit", _) if value.trim().parse::<i64>().is_err() => "expected an integer",
        ("pcmk_host_check", _) if matches!(HostCheck::parse(value), HostCheck::Invalid(_)) => {
            return Some(format!(
                "pcmk_host_check={value} is not static-list, dynamic-list, status or none; the device fences no node"
            ));
        }
        ("pcmk_host_map", _) if targets::has_literal_backslash(value) => {
            return Some(
                "pcmk_host_map: a backslash that escapes no separator reaches the agent; Pacemaker 2.1 removes it"
                    .to_owned(),
            );
        }
        (_, Some((action, _))) if Action::from_name(action).is_none() => {
            "the actions are reboot, off, on, list, monitor and status"
        }
        _ if name.starts_with("pcmk_") && !DeviceOptions::is_hidden(name) => {
            "it is not a device option, and is only passed to the agent"
        }
        _ => return None,
    };
    Some(format!("{name} has no effect: {why}"))
}

impl DeviceOptions {
    /// Parses the options from a device's parameters. A malformed option falls back to its default, and is described by
    /// a line in the returned warnings.
    pub fn parse(parameters: &Parameters) -> (Self, Vec<String>) {
        let mut warnings = Vec::new();
        let host_list = parameters.get("pcmk_host_list").map(|text| {
            let (list, refused) = targets::parse_list(text);
            warnings.extend(refused.iter().map(|entry| {
                format!("pcmk_host_list: Ignoring '{entry}', which does not start like a node name")
            }));
            list
        });
        let map_text = parameters.get("pcmk_host_map");
        let (host_map, malformed) = map_text.map(HostMap::parse).unwrap_or_default();
        // The part may be the rest of a name, and the shortened name that of another machine.
        let map_error = malformed.first().map(|part| {
            format!(
                "pcmk_host_map: '{part}' is not NODE:PLUG, so the device fences no node; write a space in a plug as '\\ '"
            )
        });
        warnings.extend(map_error.clone());
        let mut options = Self {
            host_list,
            host_map,
            has_host_map: map_text.is_some(),
            map_error,
            host_check: parameters.get("pcmk_host_check").map(HostCheck::parse),
            host_argument: parameters.get("pcmk_host_argument").map(str::to_owned),
            action_limit: limit(parameters.get("pcmk_action_limit")),
            delay_base: parameters.get("pcmk_delay_base").map(str::to_owned),
            delay_max: parameters.get("pcmk_delay_max").map_or(Seconds::ZERO, |text| {
                let millis = interval::parse_millis(text).unwrap_or_else(|error| {
                    warnings.push(format!("pcmk_delay_max: {error}"));
                    0
                });
                truncated(millis)
            }),
            actions: BTreeMap::new(),
        };
        for (name, value) in parameters.iter() {
            warnings.extend(without_effect(name, value.expose()));
            if let Some((action, option)) = per_action(name) {
                let entry = options.actions.entry(action.to_owned()).or_default();
                let value = value.expose();
                match option {
                    ActionOption::Command => entry.command = Some(value.to_owned()),
                    ActionOption::Timeout => match interval::parse_millis(value) {
                        Ok(millis) => entry.timeout_ms = Some(millis),
                        Err(error) => warnings.push(format!("{name}: {error}")),
                    },
                    ActionOption::Tries => match value.trim().parse() {
                        Ok(tries) => entry.tries = Some(tries),
                        Err(_) => warnings.push(format!("{name}: expected a number of attempts")),
                    },
                }
            }
        }
        warnings.extend(parameters.get("action").and_then(|action| options.apply_action(action)));
        (options, warnings)
    }

    /// Gives the parameter `action` its meaning of Pacemaker 2.1: the command for `reboot` and `off`,
    /// unless `pcmk_reboot_action` or `pcmk_off_action` is set. Returns a warning if it is ignored.
    fn apply_action(&mut self, command: &str) -> Option<String> {
        if is_harmless(command) {
            // Its success would be taken for proof that the target is down.
            return Some(format!(
                "action={command} is ignored because it fences nothing; see pcmk_reboot_action and pcmk_off_action"
            ));
        }
        if !matches!(command, "" | "reboot") {
            for action in [Action::Reboot, Action::Off] {
                let entry = self.actions.entry(action.as_str().to_owned()).or_default();
                entry.command.get_or_insert_with(|| command.to_owned());
            }
        }
        None
    }

    /// Whether a device parameter is interpreted by the cluster and therefore not passed to the fence agent.
    pub fn is_hidden(name: &str) -> bool {
        matches!(
            name,
            "pcmk_host_argument"
                | "pcmk_host_map"
                | "pcmk_host_list"
                | "pcmk_host_check"
                | "pcmk_delay_max"
                | "pcmk_delay_base"
                | "pcmk_action_limit"
                | "provides"
                | "stonith-timeout"
                | "crm_feature_set"
                | "action"
        ) || name.starts_with("CRM_meta_")
            || per_action(name).is_some()
    }

    /// Command to give the agent for an action (`pcmk_ACTION_action`).
    pub fn agent_action(&self, action: Action) -> &str {
        self.per(action).and_then(|entry| entry.command.as_deref()).unwrap_or(action.as_str())
    }

    /// The configured timeout of an action (`pcmk_ACTION_timeout`), if it is set and not zero.
    pub fn timeout(&self, action: Action) -> Option<Seconds> {
        let millis = self.per(action)?.timeout_ms.filter(|millis| *millis > 0)?;
        Some(Seconds::from_millis_at_least_one(millis))
    }

    /// The maximum number of attempts of an action (`pcmk_ACTION_retries`, which counts attempts), at least one.
    pub fn tries(&self, action: Action) -> u32 {
        self.per(action).and_then(|entry| entry.tries).unwrap_or(DEFAULT_TRIES).max(1)
    }

    pub(crate) fn has_tries(&self, action: Action) -> bool {
        self.per(action).is_some_and(|entry| entry.tries.is_some())
    }

    fn per(&self, action: Action) -> Option<&PerAction> {
        self.actions.get(action.as_str())
    }

    /// The configured delay before this device fences `target` (`pcmk_delay_base` and `pcmk_delay_max`).
    pub fn delay(&self, target: Option<&NodeName>) -> Delay {
        let base =
            self.delay_base.as_deref().map_or(0, |text| targets::delay_base_millis(text, target).0);
        Delay { base: truncated(base), max: self.delay_max }
    }

    /// Mappings of `pcmk_delay_base` that are malformed, for one target.
    pub fn malformed_delays(&self, target: Option<&NodeName>) -> Vec<String> {
        let text = self.delay_base.as_deref();
        text.map(|text| targets::delay_base_millis(text, target).1).unwrap_or_default()
    }
}

impl Delay {
    /// The effective base and maximum delay, after correcting a maximum that is missing or below the base.
    pub fn effective(self) -> Self {
        match self {
            Self { base, max: Seconds(0) } => Self { base, max: base },
            Self { base, max } => Self { base: base.min(max), max },
        }
    }

    /// The longest possible delay: the maximum if one is set, otherwise the base.
    pub fn longest(self) -> Seconds {
        if self.max > Seconds::ZERO { self.max } else { self.base }
    }
}

fn truncated(millis: u64) -> Seconds {
    Seconds(u32::try_from(millis / 1000).unwrap_or(u32::MAX))
}

fn limit(text: Option<&str>) -> ActionLimit {
    let number = text.and_then(|text| text.trim().parse::<i64>().ok()).unwrap_or(1);
    if number < 0 {
        return ActionLimit::Unlimited;
    }
    let number = u32::try_from(number).unwrap_or(u32::MAX);
    ActionLimit::AtMost(NonZeroU32::new(number).unwrap_or(NonZeroU32::MIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(parameters: &[(&str, &str)]) -> DeviceOptions {
        let mut set = Parameters::new();
        parameters.iter().for_each(|(name, value)| set.set(*name, *value));
        DeviceOptions::parse(&set).0
    }

    #[test]
    fn per_action_options() {
        let options = options(&[
            ("pcmk_reboot_action", "off"),
            ("pcmk_off_timeout", "1499ms"),
            ("pcmk_list_timeout", "20ms"),
            ("pcmk_status_timeout", "0"),
            ("pcmk_on_timeout", "later"),
            ("pcmk_off_retries", "5"),
            ("pcmk_on_retries", "0"),
        ]);
        assert_eq!(options.agent_action(Action::Reboot), "off");
        assert_eq!(options.agent_action(Action::Off), "off");
        assert_eq!(options.timeout(Action::Off), Some(Seconds(1)));
        assert_eq!(options.timeout(Action::List), Some(Seconds(1)));
        assert_eq!(options.timeout(Action::Status), None);
        assert_eq!(options.timeout(Action::On), None);
        assert_eq!(options.tries(Action::Off), 5);
        assert_eq!(options.tries(Action::On), 1);
        assert_eq!(options.tries(Action::Reboot), DEFAULT_TRIES);
    }

    #[test]
    fn action_means_what_it_does_in_pacemaker_2_1() {
        for (parameters, commands) in [
            (&[("action", "off")][..], ["off", "off", "on"]),
            (&[("action", "reboot")], ["reboot", "off", "on"]),
            (&[("action", "")], ["reboot", "off", "on"]),
            (&[("action", "cycle")], ["cycle", "cycle", "on"]),
            (&[("action", "off"), ("pcmk_reboot_action", "cycle")], ["cycle", "off", "on"]),
            (&[("action", "OFF"), ("pcmk_off_action", "down")], ["OFF", "down", "on"]),
            (&[("action", "status")], ["reboot", "off", "on"]),
            (&[("action", " List-Status")], ["reboot", "off", "on"]),
        ] {
            let options = options(parameters);
            let actions = [Action::Reboot, Action::Off, Action::On];
            assert_eq!(actions.map(|action| options.agent_action(action)), commands);
        }
    }

    #[test]
    fn parameters_without_effect_are_named() {
        let warnings = |name, value| DeviceOptions::parse(&Parameters::new().with(name, value)).1;
        for (name, value) in [
            ("action", "on"),
            ("stonith-timeout", "60"),
            ("provides", "unfencing"),
            ("pcmk_poweroff_action", "off"),
            ("pcmk_reboot_cmd", "off"),
            ("pcmk_arg_map", "domain:uname"),
            ("pcmk_hosts_list", "n1"),
            ("pcmk_host_check", "static"),
            ("pcmk_action_limit", "many"),
            ("pcmk_host_map", r"n1:site\vm"),
        ] {
            let found = warnings(name, value);
            assert!(matches!(&found[..], [one] if one.starts_with(name)), "{name}: {found:?}");
        }
        for (name, value) in [("action", "off"), ("pcmk_on_retries", "3"), ("ip", "x")] {
            assert_eq!(warnings(name, value), [""; 0]);
        }
    }

    #[test]
    fn action_limits() {
        let at_most = |n| ActionLimit::AtMost(NonZeroU32::new(n).unwrap());
        for (text, expected) in [
            ("3", at_most(3)),
            ("0", at_most(1)),
            ("many", at_most(1)),
            ("-1", ActionLimit::Unlimited),
        ] {
            assert_eq!(options(&[("pcmk_action_limit", text)]).action_limit, expected, "{text}");
        }
        assert_eq!(options(&[]).action_limit, at_most(1));
    }

    #[test]
    fn hidden_names() {
        for name in ["pcmk_host_map", "pcmk_off_timeout", "pcmk_x_retries", "provides", "action"] {
            assert!(DeviceOptions::is_hidden(name), "{name}");
        }
        for name in ["ip", "pcmk_", "pcmk_a_b_timeout", "timeout", "plug"] {
            assert!(!DeviceOptions::is_hidden(name), "{name}");
        }
    }

    #[test]
    fn delays() {
        let delay = |base: &str, max: &str| {
            options(&[("pcmk_delay_base", base), ("pcmk_delay_max", max)]).delay(None)
        };
        let pair = |delay: Delay| (delay.base.0, delay.max.0);
        assert_eq!(pair(delay("2", "0").effective()), (2, 2));
        assert_eq!(pair(delay("2", "1").effective()), (1, 1));
        assert_eq!(pair(delay("1", "2900ms").effective()), (1, 2));
        assert_eq!(delay("2", "1").longest(), Seconds(1));
        assert_eq!(delay("2", "0").longest(), Seconds(2));
    }

    #[test]
    fn malformed_options_are_told() {
        let parameters = Parameters::new()
            .with("pcmk_host_map", "n1:1;oops")
            .with("pcmk_host_list", "?x")
            .with("pcmk_off_timeout", "later");
        let (_, warnings) = DeviceOptions::parse(&parameters);
        assert!(warnings.iter().any(|it| it.starts_with("pcmk_host_map: 'oops' is not NODE:PLUG")));
        assert_eq!(warnings.len(), 3, "{warnings:?}");
    }
}
