//! Each changing command arrives in the middle of each other, which may have been killed. A request that exits with 0
//! stays in force unless a later one asks otherwise, and its summary agrees with the agents' calls.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cib_model::settings::{MetaAttribute, NodeAttribute, Settings};
use cluster_lab::{Daemon, Fault, Signal, TIMEOUT};

use crate::bed::{Bed, Cluster};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    Stopped,
    Standby,
    Maintenance,
    Pinned,
    OtherAgent,
}

#[derive(Debug)]
struct Command {
    line: &'static str,
    /// The command that gives this one something to do, if it comes first.
    after: Option<&'static Command>,
    /// The action of `app` during which the second command arrives.
    during: &'static str,
    asks: Option<(Fact, bool)>,
}

const fn command(line: &'static str, asks: Option<(Fact, bool)>) -> Command {
    Command { line, after: None, during: "app.stop", asks }
}

const fn undoing(earlier: &'static Command, line: &'static str, during: &'static str) -> Command {
    Command { line, after: Some(earlier), during, asks: Some((earlier.asks.unwrap().0, false)) }
}

const STOP: Command = command("node-daemon resource stop app", Some((Fact::Stopped, true)));
const STANDBY: Command = command("node-daemon node standby node2", Some((Fact::Standby, true)));
const MAINTENANCE: Command =
    command("node-daemon maintenance on app", Some((Fact::Maintenance, true)));
const PIN: Command =
    command("node-daemon resource move app node1 --pin", Some((Fact::Pinned, true)));
const APPLY: Command =
    command("node-daemon apply -y --no-agents /run/other.toml", Some((Fact::OtherAgent, true)));

const COMMANDS: [Command; 15] = [
    STOP,
    undoing(&STOP, "node-daemon resource start app", "app.start"),
    STANDBY,
    undoing(&STANDBY, "node-daemon node online node2", "app.stop"),
    MAINTENANCE,
    undoing(&MAINTENANCE, "node-daemon maintenance off app", "app.monitor"),
    PIN,
    undoing(&PIN, "node-daemon resource clear app", "app.stop"),
    APPLY,
    undoing(&APPLY, "node-daemon rollback -y --no-agents $(cat /run/version)", "app.stop"),
    command(
        "node-daemon apply -y --no-agents --try 3s /run/away.toml",
        Some((Fact::OtherAgent, false)),
    ),
    command("node-daemon resource restart app", None),
    command("crm_resource --restart -r app --timeout 8", None),
    Command {
        during: "app.monitor",
        ..command("node-daemon resource cleanup app --refresh", None)
    },
    command("node-daemon roll --timeout 8s --node node2 -- true", None),
];

/// Ends whatever a killed or failed command has left. None of this may undo another request.
const TIDY: &str =
    "node-daemon roll --abort; node-daemon rollback --unfinished; crm_resource --wait";

fn holds(cib: &Document, fact: Fact) -> bool {
    let settings = Settings::at(cib, cluster_client::now());
    match fact {
        Fact::Stopped => settings
            .meta("app")
            .get("target-role")
            .is_some_and(|role| role.eq_ignore_ascii_case("stopped")),
        Fact::Standby => settings.node("node2").flag(NodeAttribute::Standby),
        Fact::Maintenance => settings.meta("app").flag(MetaAttribute::Maintenance),
        Fact::Pinned => cib.get_by_id("cli-prefer-app").is_some(),
        Fact::OtherAgent => settings.agent("app").unwrap().agent != "Service",
    }
}

/// A command in progress, and the number of calls before it.
struct Run(Daemon, usize);

impl Run {
    fn start(cluster: &Cluster, name: &str, command: &Command) -> Run {
        let earlier = cluster.agents().calls().len();
        Run(cluster.nodes()[0].spawn(name, command.line), earlier)
    }

    fn has_exited(&self) -> bool {
        !self.0.is_running()
    }

    /// Whether the command has succeeded. Each claim of its last line must then have been true while it ran.
    fn finish(&self, cluster: &Cluster) -> bool {
        let status = self.0.wait(TIMEOUT);
        let (log, mut calls) =
            (self.0.log(), cluster.agents().calls().into_iter().enumerate().collect::<Vec<_>>());
        println!("{log}exit status {status:?}");
        assert!(self.has_exited() && !log.contains("panicked"));
        calls.retain(|(_, call)| matches!(&*call.action, "start" | "stop"));
        // The last call before the command gives the state in which it began.
        let own = &calls[calls.iter().rposition(|(index, _)| *index < self.1).unwrap()..];
        let had = |action: &str, node: &str| {
            own.iter().any(|(_, call)| call.action == action && call.node.starts_with(node))
        };
        let last = log.lines().last().unwrap_or_default();
        for node in ["node1", "node2"].into_iter().filter(|_| status == Some(0)) {
            let claims = [
                (format!("app is running on {node}"), had("start", node)),
                (format!("app was stopped on {node}"), had("stop", node)),
                (format!("app was restarted on {node}"), had("stop", node) && had("start", node)),
                ("app is not running".to_owned(), had("stop", "")),
                ("Restarted".to_owned(), had("stop", "") && had("start", "")),
                ("fenced".to_owned(), false),
            ];
            for (claim, is_true) in claims {
                assert!(is_true || !last.contains(&claim), "{claim}: {own:#?}");
            }
            // A command that has shown a stop must have announced it, or name it at the end.
            let is_named = ["stop", "restart", "move"].iter().any(|verb| {
                log.lines().any(|line| line.split_whitespace().take(2).eq([verb, "app"]))
            });
            let has_shown = log.contains(&format!("app on {node}: Started -> Stopped"))
                && own[0].1.action == "start";
            assert!(!has_shown || is_named || last.contains("Not announced"));
        }
        status == Some(0)
    }
}

fn play(cluster: &Cluster, name: &str, [first, second]: [&Command; 2], is_killed: bool) {
    println!("==== {name}: `{}`, then `{}`; killed: {is_killed}", first.line, second.line);
    let node = &cluster.nodes()[0];
    node.run(
        "cibadmin --replace -o configuration -x /run/original.xml && crm_resource --wait && \
         cibadmin -Q -n | sed -n 's/.* epoch=.\\([0-9]*\\).*/\\1/p' >/run/version",
    );
    first.after.inspect(|earlier| drop(node.run(earlier.line)));
    cluster.agents().inject(first.during, Fault::Hold);
    let one = Run::start(cluster, &format!("{name}-first"), first);
    cluster.wait("the first is in flight", || {
        cluster.agents().is_delayed(first.during) || one.has_exited()
    });
    if is_killed && !one.has_exited() {
        one.0.signal(Signal::KILL);
    }
    let before = cluster.configuration();
    let two = Run::start(cluster, &format!("{name}-second"), second);
    // Some commands wait without a change.
    cluster_lab::poll(Duration::from_secs(2), || {
        (two.has_exited() || cluster.configuration() != before).then_some(())
    });
    cluster.agents().clear(first.during);

    let mut expected = BTreeMap::new();
    for (run, command) in [(one, first), (two, second)] {
        match (run.finish(cluster), command.asks) {
            (true, Some((fact, value))) => drop(expected.insert(fact, value)),
            // A failed request may or may not have been committed.
            (false, Some((fact, value))) => {
                expected.retain(|other, wanted| *other != fact || *wanted == value)
            }
            (_, None) => {}
        }
    }
    node.sh(TIDY);
    let cib = Document::parse(&node.run("cibadmin -Q")).unwrap();
    let places = cluster.agents().places("app");
    for (fact, value) in expected {
        assert_eq!(holds(&cib, fact), value, "{fact:?}");
        match (fact, value && !holds(&cib, Fact::Maintenance)) {
            (Fact::Stopped, true) => assert_eq!(places, [""; 0]),
            (Fact::Standby | Fact::Pinned, true) => assert_ne!(places, ["node2"]),
            _ => {}
        }
    }
}

/// Plays the histories whose numbers `is_chosen` accepts.
fn play_all(is_chosen: impl Fn(usize) -> bool) {
    let home = "<rsc_location id='home' rsc='app' node='node2' score='10'/>\
                <rsc_location id='F-home' rsc='F' node='node1' score='10'/>";
    let resources = Some((Bed::service("app", "", 3600), home.to_owned()));
    let cluster = Bed { resources, ..Bed::of(2).corosync("quorum.two_node", 1) }.dark();
    cluster.start_all();
    cluster.until("app runs", |status| status.places("app") == ["node2"]);
    cluster.settle();
    cluster.edit_policy("other", "s/lab:Service/lab:App/");
    cluster.edit_policy("away", r"s/node2 = 10/node2 = -10/; /node = .node2/,/score/s/10/-10/");
    cluster.run("cibadmin -Q -o configuration >/run/original.xml");
    let pairs =
        COMMANDS.iter().flat_map(|first| COMMANDS.iter().map(move |second| [first, second]));
    let histories = pairs.flat_map(|pair| [(pair, false), (pair, true)]).enumerate();
    for (number, (pair, is_killed)) in histories.filter(|(number, _)| is_chosen(*number)) {
        play(&cluster, &number.to_string(), pair, is_killed);
    }
    assert_eq!(cluster.fenced(), [""; 0]);
    cluster.finish();
}

/// Each command comes first and second at least once.
#[test]
#[ignore = "needs root"]
fn some_pairs_of_commands_keep_each_others_requests() {
    play_all(|number| number % 17 == 0 || matches!(number, 240 | 424));
}

#[test]
#[ignore = "needs root"]
fn all_pairs_of_commands_keep_each_others_requests() {
    const CLUSTERS: usize = 5;
    std::thread::scope(|scope| {
        for share in 0..CLUSTERS {
            scope.spawn(move || play_all(|number| number % CLUSTERS == share));
        }
    });
}
