//! What fence agents do, as far as the configuration tells.

use cib_model::scalar::parse_boolean;
use fencing::agent::{Metadata, is_harmless};
use fencing::device::{Device, HostCheck};
use fencing::executor::AgentRun;
use fencing::name::NodeName;
use policy_engine::forecast::infrastructure::{Condition, Delay, Isolation, Topic};

use crate::parameters;

/// The prefixes of agents for the management board of a single host. They ignore the target's name.
const BOARDS: [&str; 13] = [
    "fence_alom",
    "fence_amt",
    "fence_drac",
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
/// They have one of those prefixes, but can serve a chassis.
const CHASSIS: [&str; 2] = ["fence_drac5", "fence_ilo_moonshot"];
const HEURISTICS: &str = "fence_heuristics_";
/// They log in to the target, or run on it.
const ON_TARGET: [&str; 4] = ["external/ssh", "fence_ssh", "ssh", "suicide"];

/// They take the shared disks away, by a reservation or at a Fibre Channel switch.
const STORAGE: [&str; 5] =
    ["fence_brocade", "fence_cisco_mds", "fence_mpath", "fence_sanbox2", "fence_scsi"];
/// They disable the target's port on an Ethernet switch, or its traffic in a cloud.
const NETWORK: [&str; 2] = ["fence_aws_vpc_net", "fence_ifmib"];

/// Whether a device fences a target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// It does.
    Works,
    /// It does if this fact, which the configuration lacks, is true.
    If(Condition),
    /// Its test gave no result, for this reason.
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
    if let Some(error) = &device.options.map_error {
        return Reach::Fails(format!("{id} has an invalid {error}"));
    }
    let is_listed = check == HostCheck::StaticList;
    if is_listed && !device.is_static_target(target) || matches!(check, HostCheck::Invalid(_)) {
        return Reach::Absent;
    }
    // A Linux-HA plugin lists the hosts of one of these parameters.
    let hosts =
        ["hostname", "hostlist"].iter().find_map(|name| device.definition.parameters.get(name));
    let hosts = hosts.filter(|_| agent.is_plugin() && check == HostCheck::DynamicList);
    if let Some(name) = parameters::rejected(device).filter(|_| tested.is_none()) {
        return Reach::Fails(format!(
            "{agent} rejects the {name} of {id}, which must be a whole number without a unit"
        ));
    }
    let about = |subject: &str, text: String, remedy: String| {
        Reach::If(Condition::missing(Topic::Fencing, text, remedy).about(subject))
    };
    let provided = |text, remedy| about(cib_text::without_number(id.as_str()), text, remedy);
    match (agent.as_str(), tested, hosts) {
        ("fence_kdump", ..) => Reach::Fails(format!("{id} confirms only a kernel crash")),
        (_, Some(tested), _) => tested.clone(),
        (.., Some(hosts))
            if hosts.split([' ', ',', ':']).any(|it| it.eq_ignore_ascii_case(target.as_str())) =>
        {
            Reach::Works
        }
        (.., Some(_)) if board(device).is_some() => Reach::Absent,
        _ if has_custom_action(device) => provided(
            format!("the custom action of {id} fences a node"),
            format!("set pcmk_reboot_action and pcmk_off_action of {id} to standard actions"),
        ),
        _ if lacks_plug(device) => provided(
            format!("{id} finds the node without a plug"),
            format!("remove pcmk_host_argument=none from {id}"),
        ),
        _ if is_only_a_plug(device, target) => provided(
            format!("{id} has a plug named {target}"),
            format!("give {target} an entry of its own in pcmk_host_map of {id}, as NODE:PLUG"),
        ),
        _ if is_listed
            || device.options.host_check == Some(HostCheck::None)
            || board(device).is_some() =>
        {
            Reach::Works
        }
        _ if fixed_plug(device).is_some() => about(
            "fencing",
            "each fence device with a fixed plug is used only for that plug's node".to_owned(),
            "set pcmk_host_list of each such device".to_owned(),
        ),
        _ => provided(
            format!("the fence device {id} knows the node"),
            format!("set pcmk_host_list or pcmk_host_map of {id}"),
        ),
    }
}

/// The fencer also accepts a node whose name is only on the right of a host map, as in a reversed one.
fn is_only_a_plug(device: &Device, target: &NodeName) -> bool {
    let map = &device.options.host_map;
    map.port(target).is_none() && map.ports().any(|plug| plug == target.as_str())
}

fn has_custom_action(device: &Device) -> bool {
    let names = ["pcmk_reboot_action", "pcmk_off_action"].iter();
    let mut actions = names.filter_map(|name| device.definition.parameters.get(name));
    actions.any(|action| !matches!(action, "off" | "reboot") && !is_harmless(action))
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
    !device.definition.agent.as_str().starts_with(HEURISTICS)
        && run.parameters.get("action").is_none_or(|action| !is_harmless(action))
}

fn own_delay(device: &Device) -> Option<u32> {
    parameters::get(device, "delay")?.parse().ok()
}

/// What a device switches for a target. Not `Debug`, because parameters may be secret.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outlet {
    Board(u64),
    Plug { plug: String, device: u64 },
}

/// A node with several power supplies has several plugs.
pub(crate) fn outlets(device: &Device, target: &NodeName) -> Vec<Outlet> {
    if let Some(board) = board(device) {
        return vec![Outlet::Board(board)];
    }
    let plugs =
        fixed_plug(device).or(device.options.host_map.port(target)).unwrap_or(target.as_str());
    let separator = parameters::get(device, "plug_separator").filter(|text| !text.is_empty());
    let plugs = plugs.split(separator.unwrap_or(",")).map(|plug| plug.trim().to_owned());
    let device = parameters::identity(device);
    plugs.map(|plug| Outlet::Plug { plug, device }).collect()
}

/// The plug that the device switches, whatever the target. The `port` of a Linux-HA plugin is a TCP port.
pub(crate) fn fixed_plug(device: &Device) -> Option<&str> {
    let argument = device.options.host_argument.as_deref().filter(|name| *name != "none");
    parameters::get(device, argument.unwrap_or("plug")).filter(|plug| {
        !plug.eq_ignore_ascii_case("dynamic") && device.default_host_argument().is_some()
    })
}

/// A node whose key has been removed from a disk cannot remove another's.
pub(crate) fn is_reservation(device: &Device) -> bool {
    matches!(device.definition.agent.as_str(), "fence_mpath" | "fence_scsi")
}

/// A node that was switched off needs no unfencing, so another agent that provides it is taken to be of this kind.
fn takes_storage(device: &Device) -> bool {
    STORAGE.contains(&device.definition.agent.as_str())
        || device.definition.provides_unfencing && !takes_network(device)
}

fn takes_network(device: &Device) -> bool {
    let option = ["network-fencing", "network_fencing"]
        .iter()
        .find_map(|it| device.definition.parameters.get(it));
    NETWORK.contains(&device.definition.agent.as_str())
        || option.is_some_and(|value| parse_boolean(value) != Some(false))
}

/// `None` unless the devices leave their target running.
pub(crate) fn isolation(used: &[&Device]) -> Option<Isolation> {
    let acting = || used.iter().filter(|it| !it.definition.agent.as_str().starts_with(HEURISTICS));
    if !acting().all(|device| takes_storage(device) || takes_network(device)) {
        return None;
    }
    let ids = Vec::from_iter(acting().map(|device| device.id().as_str()));
    let storage = acting().any(|device| takes_storage(device));
    let network = acting().any(|device| takes_network(device));
    let taken = match (storage, network) {
        (true, true) => "shared disks and the network",
        (true, false) => "shared disks",
        (false, true) => "network",
        (false, false) => return None,
    };
    let cause = format!("fencing by {} only takes the {taken} away", ids.join(" and "));
    Some(Isolation { storage, network, cause })
}

fn is_board(device: &Device) -> bool {
    let agent = device.definition.agent.as_str();
    !CHASSIS.contains(&agent) && BOARDS.iter().any(|prefix| agent.starts_with(prefix))
}

/// Whether a device stops answering when its target loses power.
pub(crate) fn shares_power(device: &Device) -> bool {
    is_board(device) || ON_TARGET.contains(&device.definition.agent.as_str())
}

fn board(device: &Device) -> Option<u64> {
    (is_board(device) && parameters::get(device, "ip").is_some())
        .then(|| parameters::identity(device))
}

/// The fencer's delay, and the agent's own.
pub(crate) fn delay(device: &Device, target: &NodeName) -> Delay {
    let (own, delay) =
        (u64::from(own_delay(device).unwrap_or(0)), device.options.delay(Some(target)).effective());
    Delay { min: own + u64::from(delay.base.0), max: own + u64::from(delay.max.0) }
}
