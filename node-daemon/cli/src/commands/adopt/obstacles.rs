//! What a migration cannot carry over. It is refused before anything is changed.

use cib_model::Document;
use cib_model::scalar::parse_interval_ms;
use cib_model::settings::{ClusterOption, Settings};

use super::hosts::Host;
use super::migration::Migration;
use super::{Error, forecast};

/// The process groups of Pacemaker, sbd and this stack.
const OWN_GROUPS: [&str; 6] = ["attrd", "cib", "crmd", "pacemakerd", "stonith-ng", "sbd:cluster"];

/// Prints the lock spaces of the kernel, and the daemon that manages them.
const DLM: &str = "ls /sys/kernel/dlm 2>/dev/null; grep -hsx dlm_controld /proc/[0-9]*/comm; true";

/// Every reason to refuse the migration.
pub fn find(planned: &Migration, cib: &Document, hosts: &[Host]) -> Result<Vec<String>, Error> {
    let mut found = in_cib(planned, cib);
    for host in hosts {
        let name = &host.name;
        let dlm = host.run(DLM)?;
        if !dlm.trim().is_empty() {
            found.push(format!(
                "{name}: DLM is in use ({}) and its lock spaces would be abandoned; stop it and what uses it first",
                dlm.split_whitespace().collect::<Vec<_>>().join(", ")
            ));
        }
    }
    let here = hosts.iter().find(|host| host.is_local());
    let groups = here.map(|here| here.run("corosync-cpgtool")).transpose()?.unwrap_or_default();
    found.extend(foreign_groups(&groups).map(|group| {
        format!(
            "a program uses the process group {group} and would lose it; stop that program first"
        )
    }));
    let disturbed = forecast::of_move(cib, &planned.before, cluster_client::now())?;
    if !disturbed.is_empty() {
        found.push(format!(
            "afterwards {}.\n  The cluster is not idle, or only its history keeps things as they are. Wait, run \
             `crm_resource --cleanup`, disable the resource, or remove the absent node with `crm_node -R`",
            disturbed.join("; ")
        ));
    }
    Ok(found)
}

fn in_cib(planned: &Migration, cib: &Document) -> Vec<String> {
    let before = &planned.before;
    let mut found: Vec<String> = (before.failed.iter())
        .map(|id| format!("{id} has failed and is still active; recover it first"))
        .collect();
    if !Settings::at(cib, cluster_client::now()).options().flag(ClusterOption::EnableStartupProbes)
    {
        found.push(
            "enable-startup-probes is off, so running resources would be started again".into(),
        );
    }
    if cib_model::configuration::watchdog::Setting::read(cib).is_some() {
        found.push(
            "Pacemaker feeds no watchdog without sbd; run `understudy watchdog off` first".into(),
        );
    }
    let is_set = |text: &str| parse_interval_ms(text).ok() != Some(0);
    if cluster_infrastructure::fence_config::watchdog_option(cib).is_some_and(is_set) {
        let remotes = before.built_in.iter().filter(|(id, _)| {
            before.remote.contains(id) && cib.get_by_id(id).is_some_and(|e| e.name() == "primitive")
        });
        found.extend(remotes.map(|(node, _)| {
            format!("the watchdog could reset the remote node {node} while it has no connection; disable it first")
        }));
    }
    let dependents: Vec<&String> =
        planned.units.values().flat_map(|units| &units.dependents).collect();
    for primitive in cib.elements().filter(|element| element.name() == "primitive") {
        let text = |name| primitive.attribute(name).unwrap_or_default();
        let (id, agent) = (text("id"), text("type"));
        if !before.running.iter().any(|(running, _, _)| running == id) {
            continue;
        }
        let is_unit =
            |unit: &&String| *unit == agent || unit.strip_suffix(".service") == Some(agent);
        if text("provider") == "pacemaker" && agent == "controld" {
            found.push(format!(
                "{id} runs DLM, whose lock spaces would be abandoned; disable it first"
            ));
        } else if text("class") != "ocf" && dependents.iter().any(is_unit) {
            found
                .push(format!("systemd would stop {id} together with the stack; disable it first"));
        }
    }
    found
}

/// The groups of other programs in the output of `corosync-cpgtool`.
fn foreign_groups(listing: &str) -> impl Iterator<Item = &str> {
    let names = listing.lines().skip(1).filter(|line| !line.starts_with(char::is_whitespace));
    let names = names.map(|name| name.trim_end().trim_end_matches("\\x00"));
    names.filter(|name| !name.is_empty() && !OWN_GROUPS.contains(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_of_other_programs_are_found() {
        let listing = "Group Name\t       PID\t   Node ID\ncib\\x00\n\t\t       80\t         1 (10.0.0.1)\n\
                       dlm:controld\\x00\n\t\t       90\t         1 (10.0.0.1)\n";
        assert_eq!(foreign_groups(listing).collect::<Vec<_>>(), ["dlm:controld"]);
    }

    #[test]
    fn dlm_and_units_that_end_with_the_stack_are_refused() {
        let cib = Document::parse(
            "<cib><configuration><crm_config><cluster_property_set>
               <nvpair name='enable-startup-probes' value='no'/></cluster_property_set></crm_config><resources>
               <primitive id='dlm' class='ocf' provider='pacemaker' type='controld'/>
               <primitive id='idle' class='ocf' provider='pacemaker' type='controld'/>
               <primitive id='notifier' class='systemd' type='corosync-notifyd'/>
             </resources></configuration></cib>",
        );
        let mut planned = Migration::default();
        let running = |id: &str| (id.to_owned(), "Started".to_owned(), "a".to_owned());
        planned.before.running = ["dlm", "notifier"].map(running).into();
        planned.units.entry("a".into()).or_default().dependents =
            vec!["corosync-notifyd.service".into()];
        let found = in_cib(&planned, &cib.unwrap());
        let starts =
            ["enable-startup-probes is off", "dlm runs DLM", "systemd would stop notifier"];
        assert_eq!(found.len(), starts.len(), "{found:?}");
        assert!(found.iter().zip(starts).all(|(one, start)| one.starts_with(start)), "{found:?}");
    }
}
