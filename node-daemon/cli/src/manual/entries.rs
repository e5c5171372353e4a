//! The exit statuses, files and examples of each command. Examples of subcommands omit the binary's name.

type Rows = &'static [(&'static str, &'static str)];

pub(super) struct Entry {
    pub exit_statuses: Rows,
    pub files: Rows,
    pub examples: Rows,
}

const SUCCESS: (&str, &str) = ("0", "Success.");
const FAILURE: (&str, &str) = ("1", "Failure; the reason is on standard error.");
const USAGE: (&str, &str) = ("2", "The command line is invalid.");
const USUAL: Rows = &[SUCCESS, FAILURE, USAGE];
const DAEMON: Rows = &[
    ("0", "The node shut down cleanly."),
    ("1", "The node failed, and may be restarted."),
    USAGE,
    ("74", "Logging cannot be started."),
    ("78", "The configuration cannot be used."),
    ("100", "A restart would fail again, or a node already uses this state directory."),
    ("101", "This host must be rebooted."),
    ("102", "The connection to messaging was lost."),
];
const REMOTE: Rows = &[
    ("0", "The remote node shut down cleanly."),
    ("1", "The remote node failed, and may be restarted."),
    USAGE,
    ("74", "Logging cannot be started."),
    ("100", "A restart would fail again, or a node already uses this state directory."),
];
const PACEMAKER: Rows = &[
    SUCCESS,
    ("1", "An error that has no status of its own."),
    ("64", "The command line is invalid."),
    ("102", "The cluster is not reachable."),
    ("105", "The object does not exist."),
    ("other", "As in Pacemaker; crm_error -X STATUS explains it."),
];

const CONF: (&str, &str) = ("/etc/corosync/corosync.conf", "Nodes, links, quorum and logging.");
const KEY: (&str, &str) = ("/etc/corosync/authkey", "The key that all cluster nodes share.");
const REMOTE_KEY: (&str, &str) =
    ("/etc/pacemaker/authkey", "The key for connections to remote nodes.");
const STATE: (&str, &str) = ("/var/lib/understudy/", "The node's state and sockets.");
const CIB: (&str, &str) =
    ("/var/lib/pacemaker/cib/", "The saved configuration of the cluster. Do not edit it.");
const INPUTS: (&str, &str) = ("/var/lib/pacemaker/pengine/", "The saved scheduler inputs.");
const VARIABLES: (&str, &str) = ("/etc/default/pacemaker", "Environment variables of the node.");
const AGENTS: (&str, &str) = ("/usr/lib/ocf/resource.d/", "Resource agents.");
const CIB_FILE: (&str, &str) =
    ("$CIB_file", "If set, the file that is used instead of the running cluster's CIB.");

/// The entry of a subcommand, or of the binary itself for an empty name.
#[rustfmt::skip]
pub(super) fn of_subcommand(name: &str) -> Entry {
    let (exit_statuses, files, examples): (Rows, Rows, Rows) = match name {
        "" => (&[SUCCESS, USAGE, ("other", "See the page of the subcommand.")], &[CONF, KEY, VARIABLES, STATE], &[
            ("Show the health of the cluster", "status"),
            ("Check whether this node can start", "check"),
        ]),
        "status" => (&[
            ("0", "OK: nothing needs attention."),
            ("1", "WARNING: redundancy or protection is reduced."),
            ("2", "CRITICAL: a resource or this node is down, or the cluster cannot recover from a failure."),
            ("3", "UNKNOWN: something could not be checked, or the command line is invalid."),
        ], &[CONF, STATE, CIB_FILE], &[
            ("Show what needs attention", "status"),
            ("Follow a failover", "status --watch"),
            ("Assess a saved CIB, for a script", "status cib.xml --json"),
        ]),
        "resource" => (USUAL, &[STATE], &[
            ("Show what would stop with web", "resource stop web --dry-run"),
            ("Start it again", "resource start web"),
            ("Restart one instance of a clone", "resource restart db --node bert"),
            ("Move a resource, or switch its primary", "resource move db bert"),
            ("Undo a move with --pin", "resource clear db"),
            ("Try again after a repair", "resource cleanup web"),
        ]),
        "node" => (USUAL, &[STATE], &[
            ("Empty a node", "node standby bert"),
            ("Let it run resources again", "node online bert"),
            ("Test its fence device", "node fence bert"),
            ("Go on without a node that is powered off", "node confirm-down bert"),
        ]),
        "watchdog" => (USUAL, &[STATE], &[
            ("Check the nodes' devices, and show the costs", "watchdog on --dry-run"),
            ("Turn it on for hosts without a hardware watchdog", "watchdog on --softdog"),
        ]),
        "maintenance" => (USUAL, &[STATE], &[
            ("Work on a resource by hand", "maintenance on web"),
            ("Show what ending the cluster's maintenance would do", "maintenance off --dry-run"),
        ]),
        "cluster" => (USUAL, &[STATE], &[
            ("Stop everything before the power is cut", "cluster stop"),
            ("Wait up to half an hour for all hosts, and start the resources", "cluster start --timeout 30m"),
        ]),
        "self-healing" => (USUAL, &[STATE], &[
            ("Show whether recorded failures would move a resource", "self-healing on --dry-run"),
        ]),
        "alert" => (USUAL, &[STATE], &[("Check that every node can notify you", "alert test")]),
        "agent" => (USUAL, &[AGENTS], &[
            ("List the fence agents", "agent list stonith:"),
            ("Show the parameters of an agent", "agent describe IPaddr2"),
        ]),
        "arbiter" => (USUAL, &[
            ("/var/lib/understudy-arbiter/", "The certificate authority, the server's key, and the enrolled clusters."),
            ("/etc/default/understudy-arbiter", "ARBITER_OPTIONS, for understudy-arbiter.service."),
        ], &[
            ("Become the arbiter of the cluster of node anna", "arbiter --join anna TOKEN"),
            ("Show which nodes have the vote", "arbiter status"),
            ("Stop serving a cluster", "arbiter forget shop"),
            ("Begin to serve a corosync cluster", "arbiter authority >ca.crt"),
            ("Certify a corosync cluster", "arbiter sign qdevice-net-node.crq >cluster.crt"),
        ]),
        "why" => (USUAL, &[STATE], &[("Show the last incident of a node or resource", "why node2")]),
        "history" => (USUAL, &[INPUTS], &[]),
        "report" => (PACEMAKER, &[CONF, INPUTS], &[("Collect everything since a date", "report --from 2030-01-31 incident")]),
        "simulate" => (&[SUCCESS, USAGE, ("other", "As for crm_simulate; crm_error -X STATUS explains it.")],
            &[INPUTS, CIB_FILE], &[]),
        "survey" => (&[SUCCESS, FAILURE, USAGE, ("other", "The input cannot be used; crm_error -X STATUS explains it.")],
            &[CIB_FILE], &[]),
        "drill" => (&[
            ("0", "No fault was found. Some checks may have the result unknown."),
            ("1", "Failover may work, but there is a fault to fix."),
            ("2", "A failover would fail, or a node cannot be fenced."),
            ("3", "The drill could not run, or the command line is invalid."),
        ], &[STATE, ("/var/lib/pacemaker/drill/last.json", "The result of the last drill, on every node.")], &[
            ("Check every single node failure", "drill"),
            ("Prove fencing by fencing each node in turn", "drill --fence"),
            ("Read the result of the last drill in a script", "drill --last --json"),
        ]),
        "save-agents" => (USUAL, &[AGENTS, CIB_FILE], &[
            ("Save the metadata of a policy's agents beside it", "save-agents cluster.toml"),
        ]),
        "example" => (USUAL, &[], &[
            ("List the recipes", "example"),
            ("Start a policy file for a web server", "example web >web.toml"),
        ]),
        "export" => (USUAL, &[CIB_FILE], &[
            ("Save the running cluster's configuration", "export -L --no-run-time-state >cluster.toml"),
        ]),
        "verify" => (&[SUCCESS, ("1", "The file has an error, or an expectation does not hold."), USAGE], &[AGENTS], &[
            ("Check a file on a host without agents", "verify --no-agents cluster.toml"),
        ]),
        "plan" => (&[
            SUCCESS,
            ("1", "The change adds an error, or an expectation does not hold."),
            ("2", "With --detailed-exitcode, there are changes; or the command line is invalid."),
        ], &[AGENTS, CIB_FILE], &[
            ("Show the effect on the running cluster", "plan cluster.toml"),
            ("Show the effect on a saved CIB", "plan cluster.toml --against cib.xml"),
        ]),
        "apply" => (&[("0", "The cluster has the configuration, and runs as predicted."), FAILURE, USAGE],
            &[AGENTS, CIB_FILE], &[
            ("Apply a file after confirmation", "apply cluster.toml"),
            ("Apply it on trial", "apply --try 60s cluster.toml"),
        ]),
        "rollback" => (USUAL, &[CIB, AGENTS], &[
            ("Show who changed what and when", "rollback"),
            ("Undo the last change after confirmation", "rollback previous"),
            ("Show the effect of restoring a version", "rollback 0.42 --dry-run"),
            ("Start what an interrupted apply has stopped", "rollback --unfinished"),
        ]),
        "page" => (USUAL, &[STATE, INPUTS], &[]),
        "demo" => (USUAL, &[("$TMPDIR", "Holds the temporary directory with the nodes' files.")], &[
            ("Watch a failover, and keep the cluster running afterwards", "demo --keep"),
            ("Watch it in the web UI", "demo --page"),
        ]),
        "ring" => (&[SUCCESS, FAILURE, ("2", "For status, there is no quorum; or the command line is invalid.")],
            &[CONF, STATE], &[
            ("Show members, links and votes", "ring status"),
            ("Apply a changed corosync.conf on all nodes", "ring reload"),
            ("Set the expected votes", "ring expected 3"),
            ("Add a second link on all nodes", "ring add-link anna=10.1.0.1 bert=10.1.0.2"),
            ("Shut a node down and remove it", "ring remove-node cleo"),
        ]),
        "claims" => (USUAL, &[STATE], &[
            ("List the claims", "claims list"),
            ("Release a claim, after checking that web is stopped on node1", "claims release web node1 --force"),
        ]),
        "force-start" => (USUAL, &[], &[("Start nginx here, after checking that no other node runs it", "force-start nginx")]),
        "roll" => (&[
            ("0", "The roll has finished; with --status also if it is in progress."),
            ("1", "It was refused, has stopped or was aborted, or the cluster cannot be reached."),
            USAGE,
        ], &[("/var/lib/understudy/roll/", "The command, its output and its exit status on this node.")], &[
            ("Show the order of the nodes, and what would move", "roll --dry-run -- reboot"),
            ("Upgrade and reboot every node", "roll -- 'apt-get -y upgrade && systemctl reboot'"),
            ("Run the command again where it failed, and go on", "roll --resume --retry"),
        ]),
        "install" => (USUAL, &[
            ("/usr/sbin/", "The binary and the links to it."),
            ("/usr/lib/systemd/system/", "The units."),
            ("/usr/share/man/man8/", "The manual pages."),
        ], &[("List what would be installed", "install --dry-run"), ("Uninstall", "install --remove")]),
        "init" => (USUAL, &[CONF, KEY, STATE], &[
            ("Create a cluster", "init --name shop"),
            ("Create one with two links", "init --name shop --address 192.0.2.1 --address 198.51.100.1"),
        ]),
        "join" => (USUAL, &[CONF, KEY, REMOTE_KEY, STATE], &[
            ("Join the cluster of anna", "join anna TOKEN"),
            ("Read the token from standard input, to keep it out of the process list", "join anna -"),
        ]),
        "token" => (USUAL, &[STATE], &[
            ("Print the command for one new node", "token"),
            ("Print three tokens for a script", "token --count 3 --valid-for 5m --quiet"),
        ]),
        "adopt" => (USUAL, &[CONF, CIB], &[("Check that all nodes are ready", "adopt --dry-run")]),
        "release" => (USUAL, &[CONF, CIB], &[("Check that all nodes are ready", "release --dry-run")]),
        "keygen" => (USUAL, &[KEY], &[("Create the key, to be copied to all nodes", "keygen")]),
        "check" => (&[("0", "The node can start."), USAGE, ("78", "The node cannot start.")],
            &[CONF, KEY, VARIABLES, CIB], &[
            ("Check this node", "check"),
            ("Print a corosync.conf to start from", "check --example"),
        ]),
        "run" => (DAEMON, &[CONF, KEY, VARIABLES, STATE, CIB, INPUTS, AGENTS], &[
            ("Run a node in the foreground, with a detailed log", "run --log-level debug"),
            ("Run messaging and quorum only", "run --messaging-only"),
        ]),
        "remote" => (REMOTE, &[REMOTE_KEY, VARIABLES, STATE, AGENTS], &[
            ("Accept connections on one address", "remote --address 192.0.2.7"),
        ]),
        _ => (USUAL, &[STATE], &[]),
    };
    Entry { exit_statuses, files, examples }
}

/// The entry of a command that has the name of one of Pacemaker's or corosync's.
#[rustfmt::skip]
pub(super) fn of_tool(name: &str) -> Entry {
    let examples: Rows = match name {
        "attrd_updater" => &[("Set a transient attribute of this node", "attrd_updater --name site --update north")],
        "cibadmin" => &[("Save the CIB", "cibadmin --query >cib.xml")],
        "cibsecret" => &[("Move a password out of the CIB", "cibsecret stash power1 password")],
        "corosync" => &[("Test the configuration", "corosync -t")],
        "crm_attribute" => &[("Enter maintenance mode", "crm_attribute --name maintenance-mode --update true")],
        "crm_diff" => &[("Compare two CIBs", "crm_diff --original old.xml --new new.xml")],
        "crm_error" => &[("Explain an exit status", "crm_error -X 105")],
        "crm_failcount" => &[("Show a fail count on this node", "crm_failcount --query --resource web")],
        "crm_master" => &[("In an agent, set the promotion score", "crm_master --lifetime reboot --update 100")],
        "crm_mon" => &[("Show the status once, with inactive resources", "crm_mon -1 -r")],
        "crm_node" => &[("List the nodes", "crm_node --list")],
        "crm_report" => &[("Collect logs and inputs since a date", "crm_report --from 2030-01-31 report")],
        "crm_resource" => &[
            ("Move a resource", "crm_resource --move --resource web --node node2"),
            ("Clear its failures", "crm_resource --cleanup --resource web"),
        ],
        "crm_rule" => &[("Check whether a rule is in effect", "crm_rule --check --rule office-hours")],
        "crm_shadow" => &[("Try changes on a copy of the CIB", "crm_shadow --create trial")],
        "crm_simulate" => &[("Show the scores of the running cluster", "crm_simulate -L -s")],
        "crm_standby" => &[("Put a node in standby", "crm_standby --node node2 --update on")],
        "crm_ticket" => &[("List the tickets", "crm_ticket --info")],
        "crm_verify" => &[("Check the running cluster's configuration", "crm_verify --live-check")],
        "crmadmin" => &[("Show the DC", "crmadmin -D")],
        "iso8601" => &[("Add a duration to a date", "iso8601 --date 2030-01-31 --duration P1M")],
        "pacemakerd" => &[("Show the version and features", "pacemakerd --features")],
        "pacemaker-remoted" => &[("Listen on another port", "pacemaker-remoted --port 3122")],
        "pacemaker_remoted" => &[("Listen on another port", "pacemaker_remoted --port 3122")],
        "stonith_admin" => &[("Show the fencing history of a node", "stonith_admin --history node2")],
        _ => &[],
    };
    let (exit_statuses, files): (Rows, Rows) = match name {
        "corosync" => (&[SUCCESS, ("1", "It was called without -t."), ("8", "The configuration cannot be used.")], &[CONF, KEY]),
        "pacemaker-remoted" | "pacemaker_remoted" => (REMOTE, of_subcommand("remote").files),
        "cibsecret" => (PACEMAKER, &[("/var/lib/pacemaker/lrm/secrets/", "The secret parameters.")]),
        "crm_report" => (PACEMAKER, &[CONF, INPUTS]),
        "crm_shadow" => (PACEMAKER, &[("/var/lib/pacemaker/cib/shadow.NAME", "A copy of the CIB."), CIB_FILE]),
        "crm_diff" | "crm_error" | "iso8601" => (PACEMAKER, &[("none", "It reads only what its arguments name.")]),
        "attrd_updater" | "crm_node" | "crmadmin" | "pacemakerd" | "stonith_admin" => {
            (PACEMAKER, &[("$UNDERSTUDY_IPC_DIRECTORY", "If set, the directory with the node's sockets.")])
        }
        _ => (PACEMAKER, &[CIB, CIB_FILE]),
    };
    Entry { exit_statuses, files, examples }
}
