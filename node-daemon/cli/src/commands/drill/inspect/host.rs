//! Inspects the node itself.

use std::collections::BTreeMap;
use std::path::Path;

use cluster_admin::calls::Here;
use cluster_admin::calls::agents::{Terms, read};
use cluster_admin::preflight::Environment;
use cluster_admin::systemd::UNIT;
use cluster_admin::{preflight, processes};
use cluster_client::control::{self, Control, RingReport};
use cluster_configuration::settings::{LogSettings, Places};
use cluster_configuration::{NodeSettings, drift};
use cluster_incident::event::{Entry, Event};
use cluster_incident::exchange::Record;
use cluster_incident::files;
use cluster_ipc::endpoint::DIRECTORY_VARIABLE;
use cluster_policy::drill::answer::{Fencing, Host, Votes};
use cpg::configuration::{ConfigurationMap, Crypto};
use quorum::votes::NodeState;

use super::{needs, sockets, unit};

/// Keys of `corosync.conf` that may differ between nodes.
const LOCAL_KEYS: [&str; 5] = ["logging.", "system.", "qb.", "uidgid.", "totem.keyfile"];
/// With these bounds, the answer fits into a call.
const MAX_FENCINGS: usize = 64;
const MAX_OPERATION_BYTES: usize = 96 << 10;

pub(super) fn inspect(here: &Here, terms: &Terms) -> Result<Host, control::Error> {
    let ring = Control::at(&here.state).status()?;
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let remote_key =
        variable("PCMK_authkey_location").unwrap_or_else(|| lrm::remote::KEY_FILE.to_owned());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let action_limit =
        variable("PCMK_node_action_limit").and_then(|it| it.parse().ok()).filter(|it| *it > 0);
    let mut host = Host {
        remote_key: read(remote_key).map(|key| terms.fingerprint(key)),
        token_ms: ring.tolerance().map_or(0, cluster_incident::millis),
        action_limit: action_limit.unwrap_or(2 * cores),
        listeners: sockets::of_node(),
        ..Host::default()
    };
    host.settings.insert("the release".to_owned(), env!("CARGO_PKG_VERSION").to_owned());
    let node = NodeSettings::read(&places(here));
    match &node {
        Ok(node) => configuration(node, here, &ring, terms, &mut host),
        Err(error) => host.faults.push(format!("the node would not start again: {error}")),
    }
    host.votes = votes(&ring, node.as_ref().ok());
    daemons(here, &mut host);
    if unit::runs_but_is_disabled(terms, UNIT) {
        host.faults.push(format!(
            "{UNIT} is disabled at boot, so the node would not rejoin after fencing"
        ));
    }
    for directory in [&here.state, Path::new("/run"), Path::new("/var/log"), Path::new("/tmp")] {
        let fault = needs::unwritable(directory);
        host.faults.extend(
            fault.map(|fault| format!("the file system of {} {fault}", directory.display())),
        );
    }
    let (streams, _) = files::read(&here.state.join(files::DIRECTORY));
    recorded_times(
        &Record::from_stored(&streams).map(|record| record.entries).unwrap_or_default(),
        &mut host,
    );
    host.proofs = crate::commands::drill::proofs::load(&here.state);
    host.fencings.extend(host.proofs.iter().filter(|proof| proof.holds).filter_map(|proof| {
        let (target, device) = (proof.target.clone(), proof.method.devices.last()?.clone());
        let wall_ms = proof.time.unsigned_abs().saturating_mul(1000);
        Some(Fencing { target, device, duration_ms: proof.duration_ms, wall_ms })
    }));
    Ok(host)
}

fn setting<'r>(ring: &'r RingReport, key: &str) -> Option<&'r str> {
    ring.map.iter().find(|(name, ..)| name == key).map(|(.., value)| value.as_str())
}

fn places(here: &Here) -> Places {
    Places {
        config: here.configuration.clone(),
        name: Some(here.node.clone()),
        state: here.state.clone(),
        ocf_root: here.ocf_root.clone(),
        fence_agents: here.fence_agents.clone(),
        ipc_directory: std::env::var_os(DIRECTORY_VARIABLE).map(Into::into),
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    }
}

/// The files on disk decide whether a node rejoins after it was fenced.
fn configuration(
    node: &NodeSettings,
    here: &Here,
    ring: &RingReport,
    terms: &Terms,
    host: &mut Host,
) {
    let mut findings = preflight::check(node, &Environment::of_unit());
    preflight::check_log_files(node, &mut findings);
    host.faults.extend(
        findings.errors().iter().map(|error| format!("the node would not start again: {error}")),
    );
    host.faults.extend(preflight::service_warnings(node));
    let in_effect = ring.map.iter().map(|(key, _, value)| (&**key, &**value)).collect();
    if let Ok((_, mut restart)) = drift::differences(&here.configuration, &in_effect) {
        restart.retain(|key| !is_local(key));
        if !restart.is_empty() {
            host.faults
                .push(format!("after a restart the node would use another {}", restart.join(", ")));
        }
    }
    host.configuration =
        Some(shared_keys(node.map()).map(|(key, value)| (key, terms.fingerprint(value))).collect());
    if let Crypto::On { key_file, inline_key: None, .. } = &node.cluster().crypto {
        host.settings.extend(
            read(key_file).map(|key| ("the ring's key".to_owned(), terms.fingerprint(key))),
        );
    }
}

fn is_local(key: &str) -> bool {
    LOCAL_KEYS.iter().any(|local| key.starts_with(local)) || key.ends_with(".bindnetaddr")
}

/// The order of the node list does not matter, so a node is named by its id instead of its position.
fn shared_keys(map: &ConfigurationMap) -> impl Iterator<Item = (String, String)> {
    map.iter().filter(|(key, _)| !is_local(key)).map(|(key, value)| {
        let renamed = key.strip_prefix("nodelist.node.").and_then(|rest| {
            let (position, name) = rest.split_once('.')?;
            let id = ["nodeid", "ring0_addr"]
                .iter()
                .find_map(|it| map.get(&format!("nodelist.node.{position}.{it}")))?;
            Some(format!("{name} of node {id}"))
        });
        (renamed.unwrap_or_else(|| key.to_owned()), value.to_string())
    })
}

fn votes(ring: &RingReport, node: Option<&NodeSettings>) -> Option<Votes> {
    let status = ring.quorum.as_ref()?;
    let members = || status.nodes.iter().filter(|node| node.state == NodeState::Member);
    let name = |id: quorum::id::NodeId| {
        let known = ring.nodes.iter().find(|node| node.node == id.get());
        known.map_or_else(|| id.get().to_string(), |node| node.name.clone())
    };
    let ids: Vec<_> = members().map(|node| node.id).collect();
    let settings = node.and_then(|node| node.votes().ok()).map(|(settings, _)| settings);
    let tie_breaker =
        settings.and_then(|it| it.tie_breaker).filter(|_| status.flags.auto_tie_breaker);
    let is_outvoted = |id: &&_| {
        let others: Vec<_> = ids.iter().filter(|other| other != id).copied().collect();
        tie_breaker.as_ref().is_some_and(|rule| rule.favours(&others, &ids))
    };
    let cast = status.device.as_ref().map(|device| if device.casts { device.votes } else { 0 });
    Some(Votes {
        members: members().map(|node| (name(node.id), node.votes)).collect(),
        needed: status.quorum,
        expected: status.expected,
        device: cast.or(setting(ring, "quorum.device.model").map(|_| 0)),
        outvoted: ids.iter().filter(is_outvoted).map(|id| name(*id)).collect(),
        is_shared: status.flags.two_node && !status.flags.auto_tie_breaker,
    })
}

fn daemons(here: &Here, host: &mut Host) {
    let Ok(supervisor) = processes::supervisor(&here.state) else { return };
    if let Ok(Some(path)) = processes::replaced_binary([supervisor].into_iter()) {
        host.faults.push(format!("{path} was replaced or removed since the node started"));
    }
    let watchdog = processes::watchdog(supervisor).ok();
    let timeout = watchdog
        .and_then(|watchdog| processes::watchdog_timeout(&here.state, supervisor, &watchdog));
    let timeout = timeout.map(cluster_incident::millis);
    host.watchdog_ms = timeout.filter(|_| !processes::is_always_fed());
    host.settings.extend(timeout.map(|ms| ("the watchdog timeout".to_owned(), ms.to_string())));
}

fn recorded_times(entries: &[Entry], host: &mut Host) {
    let (mut started, mut lost) = (BTreeMap::new(), None);
    let since = |first: &Entry, last: &Entry| {
        last.uptime_ms.checked_sub(first.uptime_ms).filter(|_| first.run == last.run)
    };
    for entry in entries {
        match &entry.event {
            Event::FenceAgentStarted { target, device } => {
                started.entry(target).or_insert((entry, device)).1 = device
            }
            Event::Fenced { target, ok, .. } => {
                let first = started.remove(target).filter(|_| *ok);
                host.fencings.extend(first.and_then(|(first, device)| {
                    let (target, device, duration_ms) =
                        (target.clone(), device.clone(), since(first, entry)?);
                    Some(Fencing { target, device, duration_ms, wall_ms: entry.wall_ms })
                }));
            }
            Event::Started { .. } => started.clear(),
            Event::Ring(ring) => lost = (!ring.left.is_empty()).then_some(entry),
            Event::Quorum { quorate: true, .. } => {
                host.quorum_ms = lost.take().and_then(|ring| since(ring, entry)).or(host.quorum_ms);
            }
            _ => {}
        }
    }
    host.fencings.drain(..host.fencings.len().saturating_sub(MAX_FENCINGS));
    let mut bytes = 0;
    for entry in entries.iter().rev() {
        if let Event::Operation(operation) = &entry.event
            && let (None, Some(ms), true) =
                (operation.failure, operation.duration_ms, bytes < MAX_OPERATION_BYTES)
        {
            let actions = host.operations.entry(operation.resource.clone()).or_default();
            actions.entry(operation.action.clone()).or_insert_with(|| {
                // The rest is the number and JSON's punctuation.
                bytes += operation.resource.len() + operation.action.len() + 16;
                ms
            });
        }
    }
}
