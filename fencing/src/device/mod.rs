//! A fencer's state for each fence device.

mod offer;
mod registry;

pub use crate::agent::options::{ActionLimit, DEFAULT_TRIES, Delay, DeviceOptions, HostCheck};
pub use offer::{ActionTerms, Offer};
pub use registry::{Registration, Registry, Source};

use std::sync::Arc;
use std::time::Duration;

use crate::agent::{Action, Metadata};
use crate::clock::Seconds;

use crate::name::{AgentName, DeviceId, NodeName};
use crate::secret::Parameters;

/// How long the output of a fence agent's `list` action is cached.
pub const LIST_LIFETIME: Duration = Duration::from_secs(60);

/// A device as it is configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceDefinition {
    /// The device id, by which topology levels and requests refer to it.
    pub id: DeviceId,
    /// The name of the device's fence agent.
    pub agent: AgentName,
    /// All device parameters, both the `pcmk_*` options and the agent's own.
    pub parameters: Parameters,
    /// Whether the device's resource has `provides=unfencing`.
    pub provides_unfencing: bool,
}

impl DeviceDefinition {
    /// Whether `other` defines the same device, so that registering it would change nothing. Ids, agent names and
    /// parameter values are compared ignoring ASCII case.
    pub fn is_duplicate_of(&self, other: &Self) -> bool {
        self.id.as_str().eq_ignore_ascii_case(other.id.as_str())
            && self.agent.as_str().eq_ignore_ascii_case(other.agent.as_str())
            && self.parameters.same_device_settings(&other.parameters)
    }
}

/// The state of retrieving a fence agent's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgentKnowledge {
    /// The agent was asked for its metadata; queries about the device wait for the answer.
    Asked,
    /// The agent's metadata has been retrieved.
    Known(Arc<Metadata>),
    /// Retrieving the metadata failed, and will be retried after a pause.
    Failed {
        /// Pause before the next attempt.
        pause: Duration,
    },
    /// The device uses the built-in watchdog agent, which has no metadata.
    Internal,
}

/// A fence device registered with this fencer, with its runtime state.
#[derive(Debug, Clone)]
pub struct Device {
    /// The device's configuration.
    pub definition: DeviceDefinition,
    /// The parsed `pcmk_*` options.
    pub options: DeviceOptions,
    /// The agent's metadata, or the state of its retrieval.
    pub knowledge: AgentKnowledge,
    /// Whether the device was registered from the cluster configuration (CIB).
    pub cib_registered: bool,
    /// Whether the device was registered by a client request.
    pub api_registered: bool,
    /// Set when the fencer starts applying a new configuration, and cleared when the device is found in that
    /// configuration.
    pub dirty: bool,
    /// Whether a `list`, `status` or `monitor` action has succeeded on this node since the device was registered.
    pub verified: bool,
    /// Whether the device has permanently switched to `pcmk_host_check=status`, because the check was not configured
    /// and `list` never succeeded.
    pub fell_back_to_status: bool,
    /// The nodes that the device can fence: the configured static list, or the latest output of the agent's `list`
    /// action.
    pub targets: Option<Vec<String>>,
    /// When the `list` action last succeeded.
    pub listed_at: Option<Duration>,
}

impl Device {
    /// Builds a device from its definition.
    pub fn new(definition: DeviceDefinition) -> (Self, Vec<String>) {
        let (mut options, mut warnings) = DeviceOptions::parse(&definition.parameters);
        if definition.agent.is_plugin() {
            // The target is an argument of `stonith`; a plugin's `port` means something else.
            let argument = options.host_argument.take();
            let has_argument = argument.is_some_and(|name| !name.eq_ignore_ascii_case("none"));
            let has = |name| definition.parameters.get(name).is_some();
            let ignored = [("pcmk_host_argument", has_argument), ("stonith", has("stonith"))];
            warnings.extend(
                ignored
                    .iter()
                    .filter(|(_, is_set)| *is_set)
                    .map(|(name, _)| format!("{name} has no effect on a Linux-HA plugin")),
            );
        }
        let knowledge = if definition.agent == AgentName::watchdog_internal() {
            AgentKnowledge::Internal
        } else if definition.agent.is_plugin() {
            AgentKnowledge::Known(Arc::new(Metadata::of_plugin(&definition.agent)))
        } else {
            AgentKnowledge::Asked
        };
        let mut device = Self {
            definition,
            options,
            knowledge,
            cib_registered: false,
            api_registered: false,
            dirty: false,
            verified: false,
            fell_back_to_status: false,
            targets: None,
            listed_at: None,
        };
        device.targets = device.static_targets();
        (device, warnings)
    }

    /// The device id, by which topology levels and requests refer to it.
    pub fn id(&self) -> &DeviceId {
        &self.definition.id
    }

    /// Configured targets and mapped ports, if the check is by static list; otherwise nothing.
    fn static_targets(&self) -> Option<Vec<String>> {
        if self.host_check() != HostCheck::StaticList {
            return None;
        }
        let mut targets = self.options.host_list.clone().unwrap_or_default();
        targets.extend(self.options.host_map.ports().map(str::to_owned));
        Some(targets)
    }

    fn metadata(&self) -> Option<&Metadata> {
        match &self.knowledge {
            AgentKnowledge::Known(metadata) => Some(metadata),
            _ => None,
        }
    }

    /// Whether the fence agent's metadata lists this action.
    pub fn supports(&self, action: Action) -> bool {
        match &self.knowledge {
            AgentKnowledge::Internal => action.is_fencing() || action == Action::On,
            _ => self.metadata().is_some_and(|metadata| metadata.action(action.as_str()).is_some()),
        }
    }

    /// Whether nodes must be unfenced with this device before they run resources.
    pub fn is_automatic_unfencing(&self) -> bool {
        self.definition.provides_unfencing
            || self
                .metadata()
                .and_then(|metadata| metadata.action("on"))
                .is_some_and(|on| on.automatic)
    }

    /// Whether only the target itself may run the action.
    pub fn runs_on_target(&self, action: Action) -> bool {
        self.metadata()
            .and_then(|metadata| metadata.action(action.as_str()))
            .is_some_and(|action| action.on_target)
    }

    /// The agent parameter that receives the target if `pcmk_host_argument` is not set.
    pub fn default_host_argument(&self) -> Option<&'static str> {
        let agent = &self.definition.agent;
        if agent.is_plugin() || agent.as_str() == "fence_legacy" {
            return None;
        }
        // `port` is the older name of `plug`, and Pacemaker 2.1's default even where the metadata
        // lacks it. Setting `plug` beside a configured `port` would give the agent two targets.
        let is_set = |name| self.definition.parameters.get(name).is_some();
        let declared = self.metadata().into_iter().flat_map(|metadata| &metadata.parameters);
        let declares = |name| declared.clone().any(|parameter| parameter.name == name);
        let uses_port = declares("port") && is_set("port") && !is_set("plug");
        Some(if declares("plug") && !uses_port { "plug" } else { "port" })
    }

    /// The method for checking whether this device can fence a node: `pcmk_host_check` if set, else the static list if
    /// a host list or map is set, else a method that the agent supports.
    pub fn host_check(&self) -> HostCheck {
        if let Some(check) = &self.options.host_check {
            check.clone()
        } else if self.options.host_list.is_some() || self.options.has_host_map {
            HostCheck::StaticList
        } else if self.fell_back_to_status {
            HostCheck::Status
        } else if self.supports(Action::List) {
            HostCheck::DynamicList
        } else if self.supports(Action::Status) {
            HostCheck::Status
        } else {
            HostCheck::None
        }
    }

    /// The action that the agent is run with: the requested action, except that `reboot` becomes `off` if the agent
    /// does not support `reboot`.
    pub fn effective_action(&self, action: Action) -> Action {
        match action {
            Action::Reboot if !self.supports(Action::Reboot) => Action::Off,
            action => action,
        }
    }

    /// The timeout of an action: the device's configured timeout, or else that of the request.
    pub fn timeout(&self, action: Action, requested: Seconds) -> Seconds {
        self.options.timeout(self.effective_action(action)).unwrap_or(requested)
    }

    /// Whether the local node may execute the action. Some agents run only on the target itself; others run there only
    /// if the request allows self-fencing. The watchdog device needs no such permission, because a member keeps feeding
    /// its watchdog unless it is asked to self-fence.
    pub fn may_execute(
        &self,
        action: Action,
        target: Option<&NodeName>,
        local: &NodeName,
        allow_self: bool,
    ) -> bool {
        let is_target = target == Some(local);
        let allow_self = allow_self || self.definition.agent.is_watchdog();
        if self.runs_on_target(action) { is_target } else { !is_target || allow_self }
    }

    /// Whether `target`, by name or by its `pcmk_host_map` alias, is in this device's list of nodes that it can fence.
    pub fn knows_target(&self, target: &NodeName) -> bool {
        let alias = self.options.host_map.port(target).unwrap_or(target.as_str());
        self.targets
            .as_ref()
            .is_some_and(|targets| targets.iter().any(|known| known.eq_ignore_ascii_case(alias)))
    }

    /// Whether `target` appears in `pcmk_host_list` or `pcmk_host_map`.
    pub fn is_static_target(&self, target: &NodeName) -> bool {
        self.options.host_map.port(target).is_some()
            || self.targets.as_ref().is_some_and(|targets| {
                targets.iter().any(|known| known.eq_ignore_ascii_case(target.as_str()))
            })
    }

    /// Describes this device for a reply to a device query. For a reboot it includes the settings of `off` and `on`,
    /// because all devices of a topology level are turned off before any is turned on.
    pub fn offer(
        &self,
        action: Action,
        target: Option<&NodeName>,
        local: &NodeName,
        allow_self: bool,
    ) -> Offer {
        let terms = |action: Action, allow_self: bool| {
            let run = self.effective_action(action);
            let delay =
                if run.is_fencing() { self.options.delay(target) } else { Delay::default() };
            ActionTerms {
                required: run == Action::On && self.is_automatic_unfencing(),
                disallowed: !self.may_execute(action, target, local, allow_self),
                timeout: self.options.timeout(run).unwrap_or_default(),
                delay,
            }
        };
        let phases = action == Action::Reboot;
        Offer {
            device: self.id().clone(),
            verified: self.verified,
            supports_on: self.supports(Action::On),
            supports_reboot: self.supports(Action::Reboot),
            automatic_unfencing: self.is_automatic_unfencing(),
            requested: terms(action, allow_self),
            off: phases.then(|| terms(Action::Off, allow_self)),
            on: phases.then(|| terms(Action::On, false)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(parameters: &[(&str, &str)], actions: &[&str]) -> Device {
        let mut set = Parameters::new();
        parameters.iter().for_each(|(name, value)| set.set(*name, *value));
        let definition = DeviceDefinition {
            id: DeviceId::new("d").unwrap(),
            agent: AgentName::new("fence_test").unwrap(),
            parameters: set,
            provides_unfencing: false,
        };
        let mut device = Device::new(definition).0;
        let actions: String =
            actions.iter().map(|name| format!("<action name='{name}'/>")).collect();
        let text = format!("<resource-agent><actions>{actions}</actions></resource-agent>");
        device.knowledge = AgentKnowledge::Known(Arc::new(Metadata::parse(&text).unwrap()));
        device
    }

    #[test]
    fn host_check_chain() {
        let all = ["list", "status", "off"];
        for (parameters, actions, expected) in [
            (vec![("pcmk_host_check", "None"), ("pcmk_host_list", "a")], &all[..], HostCheck::None),
            (vec![("pcmk_host_list", "a")], &all[..], HostCheck::StaticList),
            (vec![("pcmk_host_map", "a:1")], &all[..], HostCheck::StaticList),
            (vec![], &all[..], HostCheck::DynamicList),
            (vec![], &all[1..], HostCheck::Status),
            (vec![], &all[2..], HostCheck::None),
            (vec![("pcmk_host_check", "x")], &all[..], HostCheck::Invalid("x".into())),
        ] {
            assert_eq!(device(&parameters, actions).host_check(), expected, "{parameters:?}");
        }
    }

    #[test]
    fn mapped_ports_are_targets_too() {
        let device = device(&[("pcmk_host_map", "n2:3")], &[]);
        for (name, known) in [("n2", true), ("N2", true), ("3", true), ("n3", false)] {
            assert_eq!(device.is_static_target(&NodeName::new(name).unwrap()), known, "{name}");
        }
    }

    #[test]
    fn the_target_goes_into_plug_unless_port_is_configured_or_plug_is_unknown() {
        let both = "<resource-agent><parameters><parameter name='plug'/><parameter name='port'/>\
                    </parameters></resource-agent>";
        for (parameters, argument) in [
            (&[("ip", "x")][..], "plug"),
            (&[("port", "5")], "port"),
            (&[("port", "dynamic")], "port"),
            (&[("port", "5"), ("plug", "6")], "plug"),
        ] {
            let mut device = device(parameters, &[]);
            device.knowledge = AgentKnowledge::Known(Arc::new(Metadata::parse(both).unwrap()));
            assert_eq!(device.default_host_argument(), Some(argument), "{parameters:?}");
        }
        assert_eq!(device(&[], &["off"]).default_host_argument(), Some("port"), "undeclared");
    }

    #[test]
    fn who_may_execute() {
        let local = NodeName::new("n1").unwrap();
        let other = NodeName::new("n2").unwrap();
        let device = device(&[], &["off"]);
        assert!(device.may_execute(Action::Off, Some(&other), &local, false));
        assert!(!device.may_execute(Action::Off, Some(&local), &local, false));
        assert!(device.may_execute(Action::Off, Some(&local), &local, true));
    }

    #[test]
    fn a_reboot_without_reboot_is_off() {
        let device = device(&[("pcmk_off_timeout", "7"), ("pcmk_reboot_timeout", "9")], &["off"]);
        assert_eq!(device.effective_action(Action::Reboot), Action::Off);
        assert_eq!(device.timeout(Action::Reboot, Seconds(60)), Seconds(7));
        let local = NodeName::new("n1").unwrap();
        let offer = device.offer(Action::Reboot, None, &local, false);
        assert_eq!(offer.requested.timeout, Seconds(7));
    }
}
