//! The steps of `drill --fence`: in place of a command, the drained node is fenced by one method after the other.
//!
//! The node first stops its resource manager cleanly. Otherwise the cluster would fence it too, and it would be unclear what
//! has reset it.

use std::convert::Infallible;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use cluster_admin::calls::{Call, Here};
use cluster_admin::systemd::UNIT;
use cluster_admin::{calls, systemd};
use cluster_client::control::Control;
use cluster_client::{Cluster, Fence, NodeState, Place};
use cluster_policy::drill::question::DeviceQuestion;
use cluster_policy::drill::{Method, Proof};
use fencing::watchdog::{FeedingPlan, HardwareWatchdog, Watchdog, least_wait};
use serde::{Deserialize, Serialize};

use super::calls::ask;
use super::files::{COMMAND, Files};
use super::record::{Record, Step};
use super::view::View;
use super::{POLL, host, store};
use crate::commands::drill::inspect::Switch;
use crate::commands::drill::proofs::Store;

/// For the resource manager of a drained node to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest that a call may take.
const AGENT_TIMEOUT: Duration = cluster_client::control::MAX_TIMEOUT;
/// How long a host may still run after its device has reported success.
const POWER_LAG: Duration = Duration::from_secs(2);

/// Asks for the name of the host's boot.
#[derive(Serialize, Deserialize)]
pub(crate) struct Boot;

impl Call for Boot {
    const NAME: &'static str = "roll-boot";
    type Answer = String;
    type Error = Infallible;

    fn answer(self, _: &Here) -> Result<String, Infallible> {
        Ok(host::boot())
    }
}

/// Tells a node that waits for its fencing to start its resource manager again.
#[derive(Serialize, Deserialize)]
pub(crate) struct Cancel {
    roll: u64,
    attempt: u32,
}

fn cancel_file(attempt: u32) -> String {
    format!("cancelled-{attempt}")
}

impl Call for Cancel {
    const NAME: &'static str = "roll-cancel";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        Files::of(&here.state, self.roll).write(&cancel_file(self.attempt), &())
    }
}

/// The target's part. It returns only if the host was not reset.
pub(super) fn await_reset(
    state: &Path,
    files: &Files,
    attempt: u32,
    method: &Method,
    terminated: &AtomicBool,
) -> io::Result<()> {
    if method.takes_disks {
        return Ok(());
    }
    // A device that hits the driver's node leaves nobody to cancel.
    let members = || Some(Control::at(state).status().ok()?.ring?.members.len());
    let before = members();
    let has_lost_member = || members().is_some_and(|now| Some(now) < before);
    let wait = |limit: Duration| {
        let began = Instant::now();
        let is_cancelled =
            || files.path(&cancel_file(attempt)).exists() || !files.path(COMMAND).exists();
        while began.elapsed() < limit
            && !terminated.load(Ordering::Relaxed)
            && !is_cancelled()
            && !has_lost_member()
        {
            thread::sleep(POLL);
        }
    };
    let armed =
        cluster_admin::watchdog::Host::new(state, &Place::from_environment()).record().settings();
    if method.devices.is_empty() && armed.is_none() {
        return Err(io::Error::other("the node has not armed a watchdog"));
    }
    rustix::fs::sync();
    // A device may cut the power before the stop has returned.
    systemd::run(if method.devices.is_empty() {
        &["stop", UNIT]
    } else {
        &["stop", "--no-block", UNIT]
    })?;
    let starve = |armed: cluster_configuration::WatchdogSettings| {
        let device = HardwareWatchdog::arm(&armed.device, FeedingPlan::new(armed.timeout).device)?;
        wait(least_wait(cluster_admin::watchdog::Host::guaranteed_timeout(&armed)));
        device.disarm()
    };
    let waited = match armed.filter(|_| method.devices.is_empty()) {
        Some(armed) => starve(armed).map_err(io::Error::other),
        None => {
            wait(AGENT_TIMEOUT);
            Ok(())
        }
    };
    if !terminated.load(Ordering::Relaxed) {
        systemd::run(&["start", UNIT])?;
    }
    waited
}

/// The driver's part of one test.
pub(super) struct Test<'t> {
    pub state: &'t Path,
    pub record: &'t Record,
    pub step: &'t Step,
    pub method: &'t Method,
    /// From before the test.
    pub view: &'t View,
}

impl Test<'_> {
    /// A node that misses it gets the proof from the others, in the next drill.
    pub fn store_proof(&self, holds: bool) {
        let (target, method) = (self.step.node.clone(), self.method.clone());
        let duration_ms = self.step.fenced_in_ms.unwrap_or(0);
        let proof = Proof { target, method, time: self.view.now.epoch(), duration_ms, holds };
        let call = Store(proof);
        self.view.members().iter().for_each(|node| drop(ask(self.state, node, &call)));
    }

    /// The boot of each member.
    pub fn boots(&self) -> Result<Vec<(String, String)>, calls::CallError> {
        let boot = |node: String| ask(self.state, &node, &Boot).map(|boot| (node, boot));
        self.view.members().into_iter().map(boot).collect()
    }

    /// Runs the devices once the target's part has begun. Returns their time, or what has failed.
    pub fn run_devices(&self, boots: &[(String, String)]) -> Result<u64, String> {
        let result =
            if self.method.takes_disks { self.take_disks() } else { self.cut_power(boots) };
        if result.is_err() {
            let cancel = Cancel { roll: self.record.id, attempt: self.step.attempt };
            // Without this, the node starts again after its own timeout.
            let _ = ask(self.state, &self.step.node, &cancel);
        }
        result
            .map_err(|reason| format!("fencing of {} by {}: {reason}", self.step.node, self.method))
    }

    /// Each device with a member that may use it.
    fn devices(&self) -> Result<Vec<(String, DeviceQuestion)>, String> {
        if store::load().ok().flatten().as_ref() != Some(self.record) {
            return Err("the roll was interrupted".to_owned());
        }
        let (View { cib, now, .. }, members) = (self.view, self.view.members());
        let users = self.method.users(cib, *now, &self.step.node).into_iter();
        let chosen = users.map(|users| users.into_iter().find(|(node, _)| members.contains(node)));
        chosen.collect::<Option<_>>().ok_or_else(|| "no other node may use the device".to_owned())
    }

    fn switch(
        &self,
        (node, device): &(String, DeviceQuestion),
        action: &str,
        target: &str,
    ) -> Result<bool, String> {
        let call =
            Switch { device: device.clone(), action: action.to_owned(), target: target.to_owned() };
        calls::ask(self.state, node, &call, AGENT_TIMEOUT)
            .map_err(|error| format!("`{action}` failed on {node}: {error}"))
    }

    fn switch_all(
        &self,
        devices: &[(String, DeviceQuestion)],
        action: &str,
    ) -> Result<u64, String> {
        let began = Instant::now();
        devices
            .iter()
            .try_for_each(|device| self.switch(device, action, &self.step.node).map(drop))?;
        Ok(cluster_incident::millis(began.elapsed()))
    }

    fn cut_power(&self, boots: &[(String, String)]) -> Result<u64, String> {
        let target = &self.step.node;
        let has_stopped = |status: &cluster_client::Status| {
            status.node(target).is_some_and(|node| node.state == NodeState::Offline)
        };
        cluster()
            .wait_until(STOP_TIMEOUT, has_stopped)
            .map_err(|_| "the node did not stop cleanly")?;
        let devices = self.devices()?;
        let switched = self.switch_all(&devices, if devices.len() > 1 { "off" } else { "reboot" });
        let runs = |(node, boot): &&(String, String)| {
            ask(self.state, node, &Boot).is_ok_and(|now| now == *boot)
        };
        thread::sleep(POWER_LAG);
        let is_running = boots.iter().filter(|(node, _)| node == target).any(|it| runs(&it));
        let hit = boots.iter().filter(|(node, _)| node != target).find(|it| !runs(it));
        let switched_off = devices.iter().filter(|_| devices.len() > 1);
        let restored = Vec::from_iter(switched_off.map(|device| self.switch(device, "on", target)));
        if let Some((other, _)) = hit {
            return Err(format!("{other} went down; check the addresses and plugs of the devices"));
        }
        let took = switched?;
        match is_running {
            true => Err("it reported success, but the node kept running".to_owned()),
            false => restored.into_iter().find_map(Result::err).map_or(Ok(took), Err),
        }
    }

    /// Each node that the devices report as cut off is unfenced again, whatever the result.
    fn take_disks(&self) -> Result<u64, String> {
        let (devices, target) = (self.devices()?, &self.step.node);
        let cut_off = || -> Result<Vec<String>, String> {
            let mut nodes = Vec::new();
            for node in self.view.members() {
                let states = devices.iter().map(|device| self.switch(device, "status", &node));
                nodes.extend(
                    states.collect::<Result<Vec<_>, _>>()?.contains(&false).then_some(node),
                );
            }
            Ok(nodes)
        };
        if let Some(node) = cut_off()?.first() {
            return Err(format!("it reports that {node} has no access even now"));
        }
        let (switched, hit) = (self.switch_all(&devices, "off"), cut_off());
        for node in hit.iter().flatten().filter(|node| *node != target).chain([target]) {
            cluster().fence(Fence::on(node)).map_err(|error| error.to_string())?;
        }
        match (switched?, &hit?[..]) {
            (took, [only]) if only == target => Ok(took),
            (_, []) => Err("it reported success, but the node kept its disks".to_owned()),
            (_, nodes) => Err(format!("it took the disks from {}", nodes.join(" and "))),
        }
    }
}

fn cluster() -> Cluster {
    Cluster::at(Place::from_environment()).with_name("drill")
}
