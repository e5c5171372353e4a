//! What fence agents do, as far as the configuration tells.

use fencing::agent::Metadata;
use fencing::device::{Device, DeviceOptions, HostCheck};
use fencing::executor::AgentRun;
use fencing::name::NodeName;
use policy_engine::forecast::infrastructure::Delay;

/// The prefixes of agents for the management board of a single host. They ignore the target's name.
const BOARDS: [&str; 12] = [
    "fence_alom",
    "fence_amt",
    "fence_idrac",
    "fence_ilo",
    "fence_imm",
    "fence_ipmilan",
    "fence_redfish",
    "fence_rsa",
    "fence_rsb",
    "external/ibmrsa",
    "external/ipmi",
    "external/riloe",
];
/// They have one of those prefixes, but serve a chassis.
const CHASSIS: [&str; 1] = ["fence_ilo_moonshot"];
/// They log in to the target, or run on it.
const ON_TARGET: [&str; 4] = ["external/ssh", "fence_ssh", "ssh", "suicide"];
/// With these, one address serves several boards.
const SELECTORS: [&str; 4] = ["ipport", "systems_uri", "systems-uri", "target"];
/// They do not tell two devices apart.
const INCIDENTAL: [&str; 7] = ["delay", "login", "passwd", "password", "plug", "port", "username"];

/// The standard actions that leave a node running.
const HARMLESS: [&str; 6] = ["list", "metadata", "monitor", "on", "status", "validate-all"];

/// Whether a device fences a target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// It does.
    Works,
    /// It may, for this reason.
    Unknown(String),
    /// It is tried and fails, for this reason.
    Fails(String),
    /// It does not know the target.
    Absent,
}

pub(crate) fn metadata() -> Result<Metadata, String> {
    let text = "<resource-agent><parameters><parameter name='plug'/><parameter name='port'/></parameters><actions>\
                <action name='on'/><action name='off'/><action name='reboot'/></actions></resource-agent>";
    Metadata::parse(text).map_err(|error| error.to_string())
}

/// `tested` is the result of asking the device.
pub(crate) fn reach(device: &Device, target: &NodeName, tested: Option<&Reach>) -> Reach {
    let (id, check, agent) = (device.id(), device.host_check(), &device.definition.agent);
    let is_listed = check == HostCheck::StaticList;
    if is_listed && !device.is_static_target(target) || matches!(check, HostCheck::Invalid(_)) {
        return Reach::Absent;
    }
    // A Linux-HA plugin lists the hosts of one of these parameters.
    let hosts =
        ["hostname", "hostlist"].iter().find_map(|name| device.definition.parameters.get(name));
    let hosts = hosts.filter(|_| agent.is_plugin() && check == HostCheck::DynamicList);
    match (agent.as_str(), tested, hosts) {
        ("fence_kdump", ..) => Reach::Fails(format!("{id} confirms only a kernel crash")),
        (_, Some(tested), _) => tested.clone(),
        (.., Some(hosts))
            if hosts.split([' ', ',', ':']).any(|it| it.eq_ignore_ascii_case(target.as_str())) =>
        {
            Reach::Works
        }
        (.., Some(_)) if board(device).is_some() => Reach::Absent,
        _ if has_custom_action(device) => Reach::Unknown(format!(
            "the pcmk_reboot_action or pcmk_off_action of {id} is not a standard action"
        )),
        _ if lacks_plug(device) => Reach::Unknown(format!(
            "{id} gets no plug for {target}, because its pcmk_host_argument is none"
        )),
        _ if is_listed
            || device.options.host_check == Some(HostCheck::None)
            || board(device).is_some() =>
        {
            Reach::Works
        }
        _ => Reach::Unknown(format!(
            "only {id} itself knows whether it can fence {target}; set its pcmk_host_list"
        )),
    }
}

fn has_custom_action(device: &Device) -> bool {
    let names = ["pcmk_reboot_action", "pcmk_off_action"].iter();
    let mut actions = names.filter_map(|name| device.definition.parameters.get(name));
    actions.any(|action| !matches!(action, "off" | "reboot") && !HARMLESS.contains(&action))
}

/// Only a few agents for several hosts find the target by `nodename`.
fn lacks_plug(device: &Device) -> bool {
    let parameter = |name| device.definition.parameters.get(name);
    parameter("pcmk_host_argument") == Some("none")
        && parameter("plug").or(parameter("port")).is_none()
        && device.options.host_list.as_ref().is_none_or(|hosts| hosts.len() > 1)
        && board(device).is_none()
}

/// The fencer extends the timeout by its own delays, but not by the agent's.
pub(crate) fn timed_out(device: &Device, run: &AgentRun) -> Option<Reach> {
    let (id, delay, timeout) = (device.id(), own_delay(device)?, run.timeout.0);
    (delay >= timeout)
        .then(|| Reach::Fails(format!("{id} times out within its delay of {delay} s")))
}

/// `pcmk_reboot_action` and `pcmk_off_action` can name any action. A heuristic only guards the other devices of its level.
pub(crate) fn has_effect(device: &Device, run: &AgentRun) -> bool {
    !device.definition.agent.as_str().starts_with("fence_heuristics_")
        && run.parameters.get("action").is_none_or(|action| !HARMLESS.contains(&action))
}

fn own_delay(device: &Device) -> Option<u32> {
    device.definition.parameters.get("delay")?.trim().parse().ok()
}

/// What a device switches for a target. Not `Debug`, because parameters may be secret.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outlet {
    Board(Vec<String>),
    Plug { plug: String, device: Vec<String> },
}

pub(crate) fn outlet(device: &Device, target: &NodeName) -> Outlet {
    board(device).map(Outlet::Board).unwrap_or_else(|| {
        let parameters = &device.definition.parameters;
        let argument = device.options.host_argument.as_deref();
        let names = argument.map_or(vec!["plug", "port"], |name| vec![name]);
        // The `port` of a Linux-HA plugin is a TCP port.
        let fixed = names.into_iter().find_map(|name| parameters.get(name)).filter(|plug| {
            !plug.eq_ignore_ascii_case("dynamic") && device.default_host_argument().is_some()
        });
        let plug = fixed.or(device.options.host_map.port(target)).unwrap_or(target.as_str());
        let own = parameters
            .iter()
            .filter(|(name, _)| !DeviceOptions::is_hidden(name) && !INCIDENTAL.contains(name));
        let own = own.map(|(name, value)| format!("{name}={}", value.expose()));
        Outlet::Plug {
            plug: plug.to_owned(),
            device: own.chain([device.definition.agent.to_string()]).collect(),
        }
    })
}

fn is_board(device: &Device) -> bool {
    let agent = device.definition.agent.as_str();
    !CHASSIS.contains(&agent) && BOARDS.iter().any(|prefix| agent.starts_with(prefix))
}

/// Whether a device stops answering when its target loses power.
pub(crate) fn shares_power(device: &Device) -> bool {
    is_board(device) || ON_TARGET.contains(&device.definition.agent.as_str())
}

fn board(device: &Device) -> Option<Vec<String>> {
    let parameters = &device.definition.parameters;
    let address = ["ip", "ipaddr", "ilo_hostname"]
        .iter()
        .find_map(|name| parameters.get(name))
        .filter(|_| is_board(device))?;
    // A secret or masked address is only a placeholder.
    let is_address = address.chars().all(|c| c.is_alphanumeric() || ".:-_[]%".contains(c));
    let selectors = SELECTORS.iter().filter_map(|name| parameters.get(name));
    Some(
        selectors
            .chain([if is_address { address } else { device.id().as_str() }])
            .map(str::to_lowercase)
            .collect(),
    )
}

/// The fencer's delay, and the agent's own.
pub(crate) fn delay(device: &Device, target: &NodeName) -> Delay {
    let (own, delay) =
        (u64::from(own_delay(device).unwrap_or(0)), device.options.delay(Some(target)).effective());
    Delay { min: own + u64::from(delay.base.0), max: own + u64::from(delay.max.0) }
}
