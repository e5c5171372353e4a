//! `--cleanup`, `--refresh`, `--fail` and `--wait`.

use std::time::Duration;

use cib_model::scalar::parse_interval_ms;
use clap::ArgMatches;
use cluster_cli::local_node;
use cluster_client::{Cause, Cleaned, Cleanup, Error, ErrorKind, Pending};
use policy_engine::report::snapshot::PrimitiveStatus;

use super::changes::known_node;
use super::{Work, failed, queries, why};
use crate::pacemaker::command_line::{given, text};
use crate::pacemaker::exit;
use crate::pacemaker::output::Output;

/// The default timeout of `--wait`.
const WAIT: Duration = Duration::from_secs(60);

fn report(error: &Error, out: &mut Output) -> u8 {
    failed(out, &error.to_string(), exit::of_error(error))
}

/// `-C`, `-R`
pub fn run(
    work: &mut Work,
    matches: &ArgMatches,
    command: &str,
    resource: Option<&str>,
    out: &mut Output,
) -> u8 {
    let node = match known_node(work, matches, out) {
        Ok(node) => node,
        Err(code) => return code,
    };
    if !work.source.is_live() {
        let what = resource.unwrap_or("all nodes");
        out.line(format!("Dry run: skipping clean-up of {what} due to CIB_file"));
        return exit::OK;
    }
    let is_refresh = command == "refresh";
    let whole = resource.filter(|_| !given(matches, "force")).and_then(|id| work.top(id)?.xml_id());
    let mut cleanup = whole.or(resource).map_or_else(Cleanup::all, Cleanup::resource);
    if let Some(node) = &node {
        cleanup = cleanup.on(node);
    }
    if let Some(operation) = text(matches, "operation") {
        let interval = text(matches, "interval").and_then(|text| parse_interval_ms(text).ok());
        cleanup = cleanup.operation(operation, Duration::from_millis(interval.unwrap_or(0)));
    }
    if is_refresh {
        cleanup = cleanup.refresh();
    }
    let cleaned = match local_node::cluster("crm_resource").cleanup(cleanup) {
        Ok(cleaned) => cleaned,
        Err(error) => return report(&error, out),
    };
    match resource {
        None if is_refresh => {
            print_replies(1, out);
            return exit::OK;
        }
        None => {
            let on = node.as_deref().unwrap_or("all nodes");
            out.line(format!("Cleaned up all resources on {on}"));
        }
        Some(_) => cleaned.iter().for_each(|cleaned| print_cleaned(work, cleaned, out)),
    }
    if !out.quiet {
        print_replies(cleaned.iter().filter(|cleaned| cleaned.erased).count(), out);
    }
    exit::OK
}

fn print_cleaned(work: &Work, cleaned: &Cleaned, out: &mut Output) {
    let instances = queries::primitives(work, &cleaned.resource);
    let here = |p: &&&PrimitiveStatus| p.nodes.iter().any(|(node, ..)| *node == cleaned.node);
    let instance = instances.iter().find(here).or(instances.first());
    let name = instance.map_or(cleaned.resource.as_str(), |p| p.facts.id.as_str());
    out.line(format!("Cleaned up {name} on {}", cleaned.node));
    why::tell(work, &cleaned.resource, &instances, out);
}

fn print_replies(count: usize, out: &mut Output) {
    if count > 0 {
        let plural = if count == 1 { "reply" } else { "replies" };
        out.line(format!("Waiting for {count} {plural} from the controller"));
        (1..count).for_each(|_| out.line("... got reply"));
        out.line("... got reply (done)");
    }
}

/// `-F`
pub fn fail(work: &Work, matches: &ArgMatches, resource: &str, out: &mut Output) -> u8 {
    let node = match known_node(work, matches, out) {
        Ok(Some(node)) => node,
        Ok(None) => {
            out.error("crm_resource: Must supply a node name with -N");
            return exit::USAGE;
        }
        Err(code) => return code,
    };
    let inject = || local_node::cluster("crm_resource").inject_failure(resource, &node);
    match work.source.is_live().then(inject) {
        Some(Ok(())) => {
            print_replies(1, out);
            exit::OK
        }
        Some(Err(error)) if error.kind() != ErrorKind::NotFound => report(&error, out),
        _ => failed(out, exit::text(exit::NO_SUCH), exit::NO_SUCH),
    }
}

/// `--wait`
pub fn wait(work: &Work, matches: &ArgMatches, out: &mut Output) -> u8 {
    if !work.source.is_live() {
        // No cluster acts on a file, so waiting would change nothing.
        let pending = cluster_client::scheduled(&work.current, cluster_client::now());
        return if pending.is_empty() { exit::OK } else { timed_out(&pending, out) };
    }
    let seconds = text(matches, "timeout").and_then(|t| t.trim_end_matches('s').parse().ok());
    match local_node::cluster("crm_resource").wait_idle(seconds.map_or(WAIT, Duration::from_secs)) {
        Ok(_) => exit::OK,
        Err(error) => match error.details() {
            Some(Cause::NotIdle(pending)) => timed_out(pending, out),
            _ => failed(out, exit::text(exit::of_error(&error)), exit::of_error(&error)),
        },
    }
}

fn timed_out(pending: &[Pending], out: &mut Output) -> u8 {
    out.error("Pending actions:");
    for pending in pending {
        out.error(match pending {
            Pending::Election => "\tElection of a DC".to_owned(),
            Pending::Probes => "\tProbes at the end of maintenance".to_owned(),
            Pending::Scheduled { id, key, node: None } => format!("\tAction {id}: {key}"),
            Pending::Scheduled { id, key, node: Some(node) } => {
                format!("\tAction {id}: {key}\ton {node}")
            }
            Pending::InFlight { key, node } => format!("\tIn flight: {key}\ton {node}"),
        });
    }
    failed(out, exit::text(exit::TIMEOUT), exit::TIMEOUT)
}
