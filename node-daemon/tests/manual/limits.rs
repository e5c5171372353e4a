//! The numbers in the tables of docs/reference/limits.md are those of the code. Most constants are private, so they are
//! read from the source.

use super::source;

/// A file, and the text after which the value follows. `NAME:` stands for the constant of that name.
type Constant = (&'static str, &'static str);

const ADMISSION: &str = "node-daemon/ipc/src/server/admission.rs";
const ARBITER: &str = "quorum/src/device/net/server/mod.rs";
const ATTRIBUTES: &str = "cib-model/src/attribute_table/manager.rs";
const CALLS: &str = "node-daemon/subsystems/src/messaging/calls/mod.rs";
const CREDENTIALS: &str = "node-daemon/page/src/credentials.rs";
const FILES: &str = "node-daemon/policy/src/limits.rs";
const JOINS: &str = "node-daemon/cli/src/join_channel/listener.rs";
const OUTBOX: &str = "node-daemon/ipc/src/server/outbox.rs";
const MEMBERS: &str = "node-daemon/policy/src/input/members.rs";
const PARSER: &str = "cib-model/src/document/guard.rs";
const HEALTH: &str = "node-daemon/subsystems/src/messaging/driver/health.rs";

/// A row's first cell, and the constants behind the numbers in its second cell.
#[rustfmt::skip]
const ROWS: &[(&str, &[Constant])] = &[
    ("nodes in one ring", &[("cpg/src/wire/mod.rs", "MAX_NODES:")]),
    ("links", &[("cpg/src/link/mod.rs", "MAX_LINKS:")]),
    ("message of a process group (`cpg`)", &[("cpg/src/group/mod.rs", "MAX_MESSAGE:")]),
    ("envelope between subsystems or nodes", &[("node-daemon/messages/src/frame.rs", "MAX_FRAME:")]),
    ("process groups' clients at a node", &[("cpg/src/group/mod.rs", "MAX_CLIENTS:")]),
    ("clients of corosync's services at a node", &[("node-daemon/ipc/src/memory.rs", "MAX_SHARING:")]),
    ("members of a group, for `libcpg`", &[("node-daemon/subsystems/src/messaging/services/groups/messages.rs", "MAX_MEMBERS:")]),
    ("messages that wait for the ring", &[
        ("node-daemon/subsystems/src/messaging/mod.rs", "MAX_WAITING:"),
        ("node-daemon/subsystems/src/messaging/waiting.rs", "MAX_WAITING_BYTES:"),
    ]),
    ("clients of the control socket", &[
        ("node-daemon/subsystems/src/messaging/driver/control.rs", "MAX_CONNECTIONS:"),
        ("node-daemon/subsystems/src/messaging/driver/control.rs", "MAX_PENDING:"),
        ("node-daemon/ipc/src/control/server.rs", "CLIENT_TIMEOUT:"),
    ]),
    ("calls between nodes", &[("node-daemon/ipc/src/control/calls.rs", "MAX_PAYLOAD:"), (CALLS, "MAX_MADE:"), (CALLS, "MAX_SERVED:")]),
    ("nodes connected to an arbiter", &[(ARBITER, "MAX_NODES:"), (ARBITER, "MAX_CLUSTER_NODES:")]),
    ("handshakes at an arbiter", &[
        (ARBITER, "MAX_PENDING:"),
        ("quorum/src/device/net/server/machine.rs", "HANDSHAKE_TIMEOUT:"),
    ]),
    ("unread events of a group member", &[("cpg/src/group/inbox.rs", "INBOX_BYTES:")]),
    ("unread messages of a subsystem", &[
        ("node-daemon/subsystems/src/transport/outgoing.rs", "MAX_WAITING:"),
        ("node-daemon/subsystems/src/transport/outgoing.rs", "MAX_WAITING_BYTES:"),
    ]),
    ("valid join tokens of a node", &[(JOINS, "MAX_TOKENS:")]),
    ("connections for a join that have not shown a token", &[(JOINS, "MAX_UNAUTHENTICATED:"), (JOINS, "HELLO_TIMEOUT:")]),
    ("file that a join copies; all of them, in base64", &[
        ("node-daemon/cli/src/commands/join/admit.rs", "MAX_FILE:"),
        ("node-daemon/cli/src/join_channel/channel.rs", "MAX_MESSAGE:"),
    ]),
    ("socket buffers", &[("cpg/src/driver/load.rs", "SOCKET_BUFFER:")]),
    ("CIB document", &[
        (PARSER, "ParseLimits { bytes: "), (PARSER, ", depth: "), (PARSER, ", nodes: "),
        (PARSER, ", attributes_per_element: "),
    ]),
    ("CIB file for `simulate`, `survey`, `page`, `status` and `CIB_file`", &[
        ("node-daemon/policy/src/input/file.rs", "LARGEST:"),
        ("node-daemon/policy/src/input/cib.rs", " nodes: "),
    ]),
    ("any file or policy", &[(FILES, "MAX_NODES:"), (FILES, "MAX_ID:"), (FILES, "MAX_INSTANCES:"), (FILES, "MAX_PROBES:")]),
    ("pcs commands or crmsh's text", &[
        ("node-daemon/policy/src/input/commands/mod.rs", "MAX_TEXT:"),
        ("node-daemon/policy/src/input/commands/shell.rs", "MAX_WORDS:"),
        ("node-daemon/policy/src/input/commands/rule.rs", "MAX_DEPTH:"),
    ]),
    ("scheduler inputs, CIBs and records in a report", &[(MEMBERS, "MAX_INPUTS:"), (MEMBERS, "MAX_BYTES:")]),
    ("all files of a report, unpacked", &[(MEMBERS, "MAX_MEMBERS:"), (MEMBERS, "MAX_UNPACKED:")]),
    ("expansion of a report", &[(MEMBERS, "MAX_RATIO:"), (MEMBERS, "MAX_BYTES:")]),
    ("time to read a report", &[(MEMBERS, "MAX_TIME:")]),
    ("archives within archives", &[(MEMBERS, "MAX_NESTING:")]),
    ("folders of an unpacked report", &[(MEMBERS, "MAX_DEPTH:")]),
    ("memory of an xz decoder", &[("node-daemon/policy/src/input/compression.rs", "MAX_XZ_MEMORY:")]),
    ("instances of a clone; replicas of a bundle", &[
        ("policy-engine/src/cluster/input/resources/clone.rs", "MAX_INSTANCES:"),
        ("policy-engine/src/cluster/input/bundle_description.rs", "MAX_REPLICAS:"),
    ]),
    ("XPath query", &[("cib-model/src/xpath/mod.rs", "MAX_VISITS:")]),
    ("rule", &[("cib-model/src/rule/mod.rs", "MAX_CONDITIONS:"), ("cib-model/src/rule/mod.rs", "MAX_DEPTH:")]),
    ("paths through colocations of one resource", &[("policy-engine/src/placement/colocation/merge.rs", "MOST_SOURCES:")]),
    ("CIB changes in flight on a node", &[("cib-model/src/manager/state.rs", "MAX_IN_FLIGHT:")]),
    ("transient attributes", &[(ATTRIBUTES, "    max_attributes: "), (ATTRIBUTES, "    max_nodes: ")]),
    ("time to calculate a transition", &[("node-daemon/controller/src/leader/schedule.rs", "WAIT_LIMIT:")]),
    ("operations that wait for one resource", &[("lrm/src/executor/mod.rs", "    max_queue: ")]),
    ("output of a resource agent", &[("lrm/src/driver/process.rs", "LIMIT:")]),
    ("watched processes at a node", &[("lrm/src/driver/watch/pidfds.rs", "MAX_PIDFDS:")]),
    ("watched daemons of a resource without a pid file", &[("lrm/src/driver/watch/daemons.rs", "MAX_DAEMONS:")]),
    ("early monitors of a resource", &[("lrm/src/watch/alarm.rs", "BURST:"), ("lrm/src/watch/alarm.rs", "SPACING:")]),
    ("fencing operations that a node owns", &[("fencing/src/fencer/mod.rs", "MAX_OWNED:")]),
    ("fencing history", &[("fencing/src/history/mod.rs", "MAX_RECORDS:")]),
    ("levels of a fencing topology", &[("fencing/src/topology.rs", "MAX_LEVEL:")]),
    ("output of a fence agent", &[("fencing/src/outcome.rs", "MAX_OUTPUT:")]),
    ("clients of Pacemaker's services at a node", &[("node-daemon/ipc/src/server/mod.rs", "MAX_CONNECTIONS:")]),
    ("connections of unprivileged users", &[(ADMISSION, "MAX_PER_USER:"), (ADMISSION, "MAX_UNPRIVILEGED:")]),
    ("memory for all clients together", &[("node-daemon/subsystems/src/clients/server.rs", "MAX_MEMORY:")]),
    ("text of a client", &[("node-daemon/ipc/src/parts.rs", "MAX_TEXT:")]),
    ("pending requests of one client, or of one unprivileged user", &[("node-daemon/subsystems/src/clients/mod.rs", "MAX_PENDING:")]),
    ("answers and events that a client does not read", &[(OUTBOX, "MAX_FRAMES:"), (OUTBOX, "MAX_BYTES:")]),
    ("clients on the remote nodes that one node is connected to", &[("node-daemon/subsystems/src/executor/proxied_clients.rs", "MOST:")]),
    ("key for remote nodes", &[("lrm/src/remote/key.rs", "MAX_KEY:")]),
    ("token of the web UI; its certificate or key", &[(CREDENTIALS, "MAX_TOKEN:"), (CREDENTIALS, "MAX_PEM:")]),
    ("log lines that wait to be written", &[("node-daemon/src/logging/writer.rs", "MAX_WAITING:")]),
    ("restarts of a failing subsystem", &[("node-daemon/src/supervisor/restarts.rs", "MAX_RESTARTS:")]),
    ("time that a subsystem may be unresponsive", &[(HEALTH, "IDLE:"), (HEALTH, "STARTING:"), (HEALTH, "SILENT:")]),
];

fn value_of((file, marker): Constant) -> u64 {
    let text = source(file);
    let rest = match marker.strip_suffix(':') {
        Some(name) => {
            text.split_once(&format!("const {name}:")).and_then(|(_, it)| it.split_once('='))
        }
        None => text.split_once(marker),
    };
    let (_, rest) = rest.unwrap_or_else(|| panic!("{file} has no `{marker}`"));
    evaluate(rest.split([';', ',', '}']).next().unwrap())
}

/// Evaluates a sum or difference of products and shifts.
fn evaluate(expression: &str) -> u64 {
    let apply = |operator, operation: fn(u64, u64) -> u64| {
        let (left, right) = expression.rsplit_once(operator)?;
        Some(operation(evaluate(left), evaluate(right)))
    };
    let operand = || match expression
        .replace("Duration::from_secs", "")
        .replace(['(', ')', '_', ' '], "")
        .as_str()
    {
        "MAXTEXT" => cluster_ipc::parts::MAX_TEXT as u64,
        number => number.parse().unwrap_or_else(|_| panic!("cannot evaluate `{expression}`")),
    };
    apply("+", |a, b| a + b)
        .or_else(|| apply("-", |a, b| a - b))
        .or_else(|| apply("<<", |a, b| a << b))
        .or_else(|| apply("*", |a, b| a * b))
        .unwrap_or_else(operand)
}

/// The numbers in a cell, with their units applied.
fn numbers(cell: &str) -> Vec<u64> {
    let text = cell.replace([',', ';'], "");
    let words: Vec<&str> = text.split_whitespace().chain([""]).collect();
    let number = |pair: &[&str]| {
        let unit = match pair[1] {
            "KiB" => 1 << 10,
            "MiB" => 1 << 20,
            "GiB" => 1 << 30,
            "million" => 1_000_000,
            _ => 1,
        };
        pair[0].parse::<u64>().ok().map(|number| number * unit)
    };
    words.windows(2).filter_map(number).collect()
}

#[test]
fn the_limits_in_the_manual_are_those_of_the_code() {
    let page = source("docs/reference/limits.md");
    let disagreement = |(row, constants): &(&str, &[Constant])| {
        let cell = page
            .lines()
            .find_map(|line| line.strip_prefix(&format!("| {row} | "))?.split('|').next());
        let (shown, actual) =
            (cell.map(numbers), constants.iter().copied().map(value_of).collect::<Vec<_>>());
        (shown.as_ref() != Some(&actual))
            .then(|| format!("{row}: the manual has {shown:?}, the code {actual:?}"))
    };
    let disagreements: Vec<String> = ROWS.iter().filter_map(disagreement).collect();
    assert!(disagreements.is_empty(), "{}", disagreements.join("\n"));
}
