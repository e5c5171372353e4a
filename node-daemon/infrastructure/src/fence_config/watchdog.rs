//! Whether a node's watchdog suits a CIB.

use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cib_model::{DateTime, Document, Element};
use fencing::clock::Moment;
use fencing::device::{Device, HostCheck};
use fencing::fencer::{Fencer, Input};
use fencing::name::NodeName;
use fencing::watchdog::{WatchdogMismatch, WatchdogOption, check_own_watchdog};

/// Checks the timeout for watchdog fencing against `own`, the timeout of this node's watchdog if its host's
/// settings name one, or else against the watchdog that the CIB has it arm.
///
/// # Errors
/// If other nodes would rely on a watchdog that this one lacks, or would not wait long enough for it.
pub fn check_watchdog(
    cib: &Document,
    node: &str,
    own: Option<Duration>,
) -> Result<(), WatchdogMismatch> {
    let own = own.or_else(|| Some(Setting::read(cib)?.timeout));
    let checked = check_own_watchdog(crate::fence_config::watchdog_option(cib), own);
    if checked.is_ok() || covered(cib, node, own, vec![node]).is_empty() { Ok(()) } else { checked }
}

/// The remote nodes on whose sbd the cluster node `node` relies. Guests are fenced by stopping them.
pub fn remotes_with_watchdog<'c>(cib: &'c Document, node: &str) -> Vec<&'c str> {
    if WatchdogOption::parse(crate::fence_config::watchdog_option(cib)) == WatchdogOption::Off
        || Setting::read(cib).is_some()
    {
        return Vec::new();
    }
    let connections = cib.elements().filter(|element| {
        let template = element.attribute("template").and_then(|id| cib.get_by_id(id));
        element.name() == "primitive"
            && template.unwrap_or(*element).attribute("type") == Some("remote")
    });
    // Any timeout will do: it only gives a negative option a value.
    covered(
        cib,
        node,
        Some(Duration::from_secs(1)),
        connections.filter_map(Element::xml_id).collect(),
    )
}

/// The targets on whose watchdogs the fencer of `node` relies.
fn covered<'t>(
    cib: &Document,
    node: &str,
    own: Option<Duration>,
    mut targets: Vec<&'t str>,
) -> Vec<&'t str> {
    let (Ok(name), false) = (NodeName::new(node), targets.is_empty()) else { return targets };
    let configuration =
        crate::fence_config::read(cib, node, own, DateTime::from_epoch(0, 0)).configuration;
    let mut fencer = Fencer::new(name, "", 0);
    fencer.handle(Moment::default(), Input::Configure(configuration));
    targets.retain(|target| {
        NodeName::new(target).is_ok_and(|target| fencer.executor().watchdog.covers(&target))
    });
    targets
}

/// Whether the fencer of `node` has a device, other than a watchdog, that may be able to fence `target`.
pub fn has_device(cib: &Document, node: &str, target: &str, now: DateTime) -> bool {
    let Ok(target) = NodeName::new(target) else { return false };
    let definitions =
        crate::fence_config::read(cib, node, None, now).configuration.devices.into_iter();
    definitions.filter(|definition| !definition.agent.is_watchdog()).any(|definition| {
        let (device, _) = Device::new(definition);
        match device.host_check() {
            _ if device.options.map_error.is_some() => false,
            HostCheck::StaticList => device.is_static_target(&target),
            check => !matches!(check, HostCheck::Invalid(_)),
        }
    })
}
