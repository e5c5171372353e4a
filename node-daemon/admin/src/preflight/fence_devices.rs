//! The fence devices that a node may use: agents that it cannot run, and parameters without effect.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::SystemTime;

use cib_model::{DateTime, Document};
use cluster_configuration::NodeSettings;
use fencing::device::{Device, DeviceDefinition};
use fencing::name::{AgentName, DeviceId, NameError};
use fencing::process::installed_plugins;
use fencing::secret::Parameters;
use policy_engine::fence_devices::FenceDevice;

use super::Findings;

/// Checks the devices of the node with this name, whose fence agents are in the directory `agents`.
pub fn check(cib: &Document, node: &str, agents: &Path, findings: &mut Findings) {
    check_with(cib, node, agents, &[], findings);
}

pub(super) fn check_with(
    cib: &Document,
    node: &str,
    agents: &Path,
    built_in: &[&str],
    findings: &mut Findings,
) {
    let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let now = DateTime::from_epoch(i64::try_from(since_epoch.as_secs()).unwrap_or(0), 0);
    let plugins = LazyCell::new(|| installed_plugins(agents));
    for device in policy_engine::fence_devices(cib, node, now).devices {
        let mut warn = |text: String| {
            findings.warning(format!("CIB: fence device {}: {text}", device.id));
        };
        let definition = match definition(&device) {
            Ok(definition) => definition,
            Err(error) => {
                warn(format!("it cannot fence: {error}"));
                continue;
            }
        };
        let agent = &definition.agent;
        let path = agents.join(agent.as_str());
        if agent.is_plugin() {
            if !plugins.contains(agent) {
                warn(format!(
                    "it cannot fence: the Linux-HA plugin {agent} is not installed; \
                     `stonith -L` of cluster-glue must list it"
                ));
            }
        } else if !agent.is_watchdog()
            && !built_in.contains(&agent.as_str())
            && !is_executable(&path)
        {
            warn(format!("it cannot fence: {} is not installed or not executable", path.display()));
        }
        Device::new(definition).1.into_iter().for_each(warn);
    }
}

fn definition(device: &FenceDevice) -> Result<DeviceDefinition, NameError> {
    let mut parameters = Parameters::new();
    device.parameters.iter().for_each(|(name, value)| parameters.set(name, value));
    Ok(DeviceDefinition {
        id: DeviceId::new(&device.id)?,
        agent: AgentName::new(&device.agent)?,
        parameters,
        provides_unfencing: false,
    })
}

fn is_executable(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// By default, `fence_scsi` derives a node's key from its position in the node list. After a shift it would take the disk
/// from another node than its target.
pub(super) fn shifted_keys(old: &NodeSettings, new: &NodeSettings) -> Option<String> {
    let names = |node: &NodeSettings| {
        let entries = node.map().under("nodelist.node.").filter(|(key, _)| key.ends_with(".name"));
        BTreeMap::from_iter(entries.map(|(key, name)| (name.to_string(), key.to_owned())))
    };
    let after = names(new);
    names(old).into_iter().find(|(name, key)| after.get(name).is_some_and(|now| now != key))?;
    let read = cluster_infrastructure::fence_config::read(
        &super::stored_cib(old)?,
        &old.name,
        None,
        cluster_client::now(),
    );
    let device = read.configuration.devices.into_iter().find(|device| {
        let value = |name| device.parameters.get(name);
        device.agent.as_str() == "fence_scsi"
            && value("key").is_none()
            && value("key_value") != Some("hash")
    })?;
    Some(format!(
        "this moves nodes in the node list, from which {} (fence_scsi) derives their keys, so it would fence the wrong \
         node; first set key_value=hash on it, which restarts the resources",
        device.id
    ))
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn devices_that_cannot_fence_and_parameters_without_effect_are_named() {
        let agents = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/bin/sh", agents.path().join("fence_here")).unwrap();
        let cib = Document::parse(
            "<cib><configuration><crm_config/><nodes><node id='1' uname='n1'/></nodes><resources>
               <primitive id='a-good' class='stonith' type='fence_here'><instance_attributes id='a'>
                 <nvpair id='a1' name='action' value='off'/></instance_attributes></primitive>
               <primitive id='b-agent' class='stonith' type='fence_gone'/>
               <primitive id='c-plugin' class='stonith' type='external/sbd'/>
               <primitive id='d-path' class='stonith' type='../bin/sh'/>
               <primitive id='e-option' class='stonith' type='fence_here'><instance_attributes id='e'>
                 <nvpair id='e1' name='stonith-timeout' value='9'/></instance_attributes></primitive>
               <primitive id='f-banned' class='stonith' type='fence_gone'/>
             </resources><constraints>
               <rsc_location id='l' rsc='f-banned' node='n1' score='-INFINITY'/>
             </constraints></configuration></cib>",
        );
        let mut findings = Findings::default();
        check(&cib.unwrap(), "n1", agents.path(), &mut findings);
        let expected = [
            ("b-agent", "fence_gone is not installed"),
            ("c-plugin", "external/sbd is not installed"),
            ("d-path", "has `/`"),
            ("e-option", "stonith-timeout has no effect"),
        ];
        assert_eq!(findings.warnings().len(), expected.len(), "{findings:?}");
        for (warning, (device, cause)) in findings.warnings().iter().zip(expected) {
            assert!(warning.contains(device) && warning.contains(cause), "{warning}");
        }
    }
}
