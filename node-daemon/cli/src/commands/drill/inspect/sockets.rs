//! Finds listening sockets, and the resources to which they belong.

use std::collections::BTreeMap;
use std::fs;

use cluster_admin::preflight;
use cluster_policy::drill::answer::{Listener, Need};

use super::known::Known;
use super::read_text;

/// For the whole node, and for one resource.
const MAX_LISTENERS: usize = 600;
const MAX_OWN: usize = 16;
/// The kernel's tables, each with the state of a listening socket.
const TABLES: [(&str, &str, &str); 4] =
    [("tcp", "TCP", "0A"), ("tcp6", "TCP", "0A"), ("udp", "UDP", "07"), ("udp6", "UDP", "07")];

/// Each listening socket, with the processes that have it open.
pub(super) type Sockets = Vec<(Listener, Vec<u32>)>;

/// This walks through all connections and all open files of the host.
fn listening() -> Sockets {
    let mut sockets = BTreeMap::new();
    for (table, protocol, state) in TABLES {
        // Listening TCP sockets come first, so the bound on the size of a file loses none.
        let text = read_text(format!("/proc/net/{table}"));
        let lines = text.lines().filter(|line| line.split_whitespace().nth(3) == Some(state));
        for (address, inode) in lines.filter_map(preflight::socket) {
            let listener = Listener {
                protocol: protocol.to_owned(),
                address,
                process: "the kernel".to_owned(),
            };
            sockets.insert(format!("socket:[{inode}]"), (listener, Vec::new()));
        }
    }
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    for pid in processes.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok()) {
        let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        for target in descriptors.filter_map(|descriptor| descriptor.path().read_link().ok()) {
            if let Some((listener, holders)) = sockets.get_mut(&*target.to_string_lossy()) {
                listener.process = of_process(pid, "comm").trim().to_owned();
                holders.push(pid);
            }
        }
    }
    sockets.into_values().collect()
}

fn of_process(pid: u32, file: &str) -> String {
    read_text(format!("/proc/{pid}/{file}"))
}

fn held_by(
    sockets: &[(Listener, Vec<u32>)],
    is_own: impl Fn(&Listener, u32) -> bool,
) -> Vec<Listener> {
    let own = sockets
        .iter()
        .filter(|(listener, holders)| holders.iter().any(|pid| is_own(listener, *pid)));
    own.map(|(listener, _)| listener.clone()).take(MAX_OWN).collect()
}

pub(super) fn of_node() -> Vec<Listener> {
    let mut all: Vec<Listener> = listening().into_iter().map(|(listener, _)| listener).collect();
    all.sort_by_key(|listener| listener.address.port());
    all.dedup();
    all.truncate(MAX_LISTENERS);
    all
}

pub(super) fn of_control_group(known: &mut Known, group: &str) -> Vec<Listener> {
    held_by(known.sockets.get_or_insert_with(listening), |_, pid| {
        let groups = of_process(pid, "cgroup");
        !group.is_empty()
            && groups
                .lines()
                .any(|line| line.ends_with(group) || line.contains(&format!("{group}/")))
    })
}

/// A process belongs to the resource if the agent's environment, a pid file or its command line shows so. Its name counts
/// only if there is no such process, since the host may run another instance of the same server.
pub(super) fn of_agent(
    known: &mut Known,
    id: &str,
    kind: &str,
    parameters: &[(&str, &str)],
    needs: &[Need],
) -> Vec<Listener> {
    let pid_files = needs.iter().filter(|need| need.name.to_ascii_lowercase().contains("pid"));
    let pids: Vec<u32> = pid_files
        .filter_map(|need| read_text(&need.value).lines().next()?.trim().parse().ok())
        .collect();
    let variable = format!("OCF_RESOURCE_INSTANCE={id}");
    let sockets = known.sockets.get_or_insert_with(listening);
    let own = held_by(sockets, |_, pid| {
        let command = of_process(pid, "cmdline").replace('\0', " ");
        let arguments = command.split_once(' ').map_or("", |(_, arguments)| arguments);
        let is_given = |(name, value): &(&str, &str)| {
            let is_specific = ["conf", "data", "options"].iter().any(|part| name.contains(part));
            is_specific && value.contains(['/', ' ']) && arguments.contains(value)
        };
        pids.contains(&pid)
            || parameters.iter().any(is_given)
            || of_process(pid, "environ").split('\0').any(|it| it == variable)
    });
    if own.is_empty() { held_by(sockets, |listener, _| listener.process == kind) } else { own }
}
