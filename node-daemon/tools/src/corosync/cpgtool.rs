//! `corosync-cpgtool`: the process groups.

use std::fmt::Write;

use cluster_client::control::RingReport;

use super::{Said, Words, escaped, printed};

/// What it answers with these options.
pub(super) fn answer(report: &RingReport, words: &Words) -> Said {
    printed(groups(report, words))
}

fn groups(report: &RingReport, words: &Words) -> String {
    let shown =
        |name: &str| if words.has('e') { name.to_owned() } else { escaped(name.as_bytes()) };
    let delimiter = words.value('d');
    if words.has('n') {
        let names: Vec<String> = report.groups.iter().map(|group| shown(&group.name)).collect();
        return match delimiter {
            Some(delimiter) => {
                names.iter().fold(String::new(), |all, name| all + name + delimiter) + "\n"
            }
            None => names.iter().fold(String::new(), |all, name| all + name + "\n"),
        };
    }
    let mut out = match delimiter {
        Some(delimiter) => format!("GRP_NAME{delimiter}PID{delimiter}NODEID\n"),
        None => "Group Name\t       PID\t   Node ID\n".to_owned(),
    };
    for group in &report.groups {
        let name = shown(&group.name);
        if delimiter.is_none() {
            let _ = writeln!(out, "{name}");
        }
        for (node, process) in &group.members {
            let _ = match delimiter {
                Some(delimiter) => writeln!(out, "{name}{delimiter}{process}{delimiter}{node}"),
                None => {
                    let known = report.nodes.iter().find(|known| known.node == *node);
                    let known = known.map_or(&[][..], |known| &known.addresses);
                    let addresses: Vec<&str> = known.iter().map(|(_, ip)| ip.as_str()).collect();
                    let addresses = addresses.join(" ");
                    writeln!(out, "\t\t{process:>10}\t{node:>10} ({addresses})")
                }
            };
        }
    }
    out
}
