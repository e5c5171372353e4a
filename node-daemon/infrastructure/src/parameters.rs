//! Reads the parameters of a fence device as the agents of the fence-agents package do.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use cib_text::secret::{STORED_ELSEWHERE, has_placeholder};
use fencing::device::{Device, DeviceOptions};

/// Former names, with the present ones.
const RENAMED: [(&str, &str); 6] = [
    ("ipaddr", "ip"),
    ("ilo_hostname", "ip"),
    ("login", "username"),
    ("passwd", "password"),
    ("passwd_script", "password_script"),
    ("port", "plug"),
];
/// The agents that share the package's parser, by the start of their names after `fence_`. A site's own may accept more.
const FAMILIES: &str = "aliyun alom amt apc aws azure bladecenter brocade cdu cisco compute crosslink cyberpower docker drac \
    dummy eaton ecloud emerson eps evacuate gce hds heuristics hpblade ibm idrac ifmib ilo imm intelmodular ipdu ipmilan \
    ironic kubevirt ldom lindypdu lpar mpath netio openstack ovh powerman pve raritan rcd redfish rhevm rsa rsb sanbox2 sbd \
    scsi skalar tripplite vbox virsh vmware wti xenapi zvmip";
/// Such an agent exits with an error unless these are whole numbers.
const NUMBERS: [&str; 8] = [
    "delay",
    "ipport",
    "login_timeout",
    "power_timeout",
    "power_wait",
    "retry_on",
    "shell_timeout",
    "stonith_status_sleep",
];
/// With these, one address serves several boards or switches.
const SELECTORS: [&str; 8] =
    ["datacenter", "filter", "ipport", "managed", "suborg", "switch", "systems_uri", "target"];
/// The standard ports of SSH, Telnet, HTTP, SNMP, HTTPS and IPMI, which all lead to the same device.
const STANDARD_PORTS: [&str; 6] = ["22", "23", "80", "161", "443", "623"];
/// Besides the numbers, these do not distinguish two devices.
const INCIDENTAL: [&str; 11] = [
    "action",
    "debug_file",
    "disable_timeout",
    "method",
    "password",
    "password_script",
    "plug",
    "quiet",
    "username",
    "verbose",
    "verbose_level",
];

/// The parameters that reach the agent, under their present names.
fn all(device: &Device) -> impl Iterator<Item = (String, &str)> {
    let own =
        device.definition.parameters.iter().filter(|(name, _)| !DeviceOptions::is_hidden(name));
    own.map(|(name, value)| {
        let value = value.expose().trim();
        let unquoted = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        (present_name(name), unquoted.unwrap_or(value))
    })
}

fn present_name(name: &str) -> String {
    RENAMED
        .iter()
        .find(|(former, _)| *former == name)
        .map_or(name, |(_, present)| present)
        .replace('-', "_")
}

pub(crate) fn get<'d>(device: &'d Device, name: &str) -> Option<&'d str> {
    let wanted = present_name(name);
    all(device).filter(|(name, _)| *name == wanted).last().map(|(_, value)| value)
}

fn is_masked(value: &str) -> bool {
    value == STORED_ELSEWHERE || has_placeholder(value)
}

/// The name of a parameter whose value makes every call of the agent fail.
pub(crate) fn rejected(device: &Device) -> Option<String> {
    let agent = device.definition.agent.as_str().strip_prefix("fence_")?;
    FAMILIES.split(' ').find(|family| agent.starts_with(family))?;
    let is_invalid =
        |value: &str| !value.is_empty() && !is_masked(value) && value.parse::<i64>().is_err();
    let mut numbers = all(device).filter(|(name, _)| NUMBERS.contains(&name.as_str()));
    numbers.find(|(_, value)| is_invalid(value)).map(|(name, _)| name)
}

/// A hash that is equal for two resources that control the same hardware.
pub(crate) fn identity(device: &Device) -> u64 {
    // A secret or redacted address is only a placeholder.
    let is_address = |text: &str| {
        text.chars().all(|letter| letter.is_alphanumeric() || ".:-_[]%".contains(letter))
    };
    let has_address = get(device, "ip").is_some();
    let relevant = all(device).filter(|(name, value)| match name.as_str() {
        "ipport" => !STANDARD_PORTS.contains(value),
        name if has_address => name == "ip" || SELECTORS.contains(&name),
        name => !NUMBERS.contains(&name) && !INCIDENTAL.contains(&name),
    });
    let mut parts =
        Vec::from_iter(relevant.map(|(name, value)| match name == "ip" && !is_address(value) {
            true => device.id().to_string(),
            false => format!("{name}={value}").to_lowercase(),
        }));
    parts.extend((!has_address).then(|| device.definition.agent.to_string()));
    parts.sort();
    BuildHasherDefault::<DefaultHasher>::new().hash_one(parts)
}
