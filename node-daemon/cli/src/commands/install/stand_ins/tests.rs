//! Runs the agents as the executor would, with scripts in place of the tools that they call.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};

use lrm::metadata::AgentMetadata;
use tempfile::TempDir;

use super::*;

/// Stores node attributes as files, and answers pings except for hosts named `down*`.
const TOOL: &str = r#"#!/bin/sh
case ${0##*/} in ping) for host; do :; done; case $host in down*) exit 1 ;; esac; exit 0 ;; esac
name=promotion-score
while [ $# -gt 0 ]; do
    case $1 in
    -n) name=$2; shift ;;
    -U | -B | -v) task=set value=$2; shift ;;
    -d) echo "$2" >"$HA_VARRUN/../delay"; shift ;;
    -D) task=delete ;;
    -Q) task=query ;;
    esac
    shift
done
file=$HA_VARRUN/attribute-$name
case $task in
set) echo "$value" >"$file" ;;
delete) rm -f "$file" ;;
query) [ -f "$file" ] && echo "name=\"$name\" host=\"n1\" value=\"$(cat "$file")\"" ;;
esac
"#;

/// Records the options of a ping, answers it for hosts named `up?`, and reports 30% idle CPU time without waiting.
const RECORDER: &str = r#"#!/bin/sh
line=${0##*/} status=1
case $line in
*ping)
    for word; do
        case $word in
        up?) echo "$word is alive"; status=0 ;;
        up* | down) ;;
        *) line="$line ${word#0}" ;;
        esac
    done
    [ $status != 0 ] || echo "$line" >"$HA_VARRUN/command"
    exit $status ;;
sleep) case $1 in [0-9]*) ;; *) exit 1 ;; esac ;;
top) printf '%%Cpu(s): 70.0 us,  0.0 sy,  0.0 ni, %s id,  0.0 wa\n' 30.0 30.0 ;;
head)
    [ "$3" = /proc/stat ] || exec /usr/bin/head "$@"
    echo >>"$0.calls"
    calls=$(wc -l <"$0.calls")
    echo "cpu $((calls * 70)) 0 0 $((calls * 30)) 0 0 0 0" ;;
esac
"#;

/// An agent, a parameter, and values between bars with which Pacemaker's agent has a usable result.
const VALUES: &[(&str, &str, &str)] = &[
    ("ping", "host_list", "| |up1,up2|up1, up2|up1 up1"),
    ("ping", "multiplier", "|0|010|08| 2 |10000000000"),
    ("ping", "attempts", "|08| 2 "),
    ("ping", "timeout", "|0|08|-2|2S|5 s|500ms|2500msec|1min|1M|1h|400|PT5S|never"),
    ("ping", "failure_score", "|01|+2|1.5|INFINITY"),
    ("ping", "use_fping", "|True|ja|Yes|ON|On|2|No"),
    ("ping", "debug", "|verbose|TRUE|loud"),
    ("ping", "dampen", "|0|1 min"),
    ("ping", "name", "|a b"),
    ("ping", "options", "-I lo"),
    ("ping", "pidfile", "|a b"),
    ("HealthCPU", "yellow_limit", "|30|31|040| +40 |-2|40.5"),
    ("HealthCPU", "red_limit", "|60|low"),
    ("HealthCPU", "dampening", "soon"),
    ("HealthCPU", "state", "|a b"),
    ("attribute", "name", "|a b"),
    ("attribute", "active_value", "|0|-1"),
    ("attribute", "inactive_value", "|Off"),
    ("attribute", "state", "|relative"),
    ("Dummy", "op_sleep", "|1s|-1|soon"),
    ("Dummy", "fail_start_on", "no host"),
    ("Dummy", "fake", "*"),
    ("Dummy", "passwd", "a 'b"),
    ("Dummy", "envfile", "missing/file"),
    ("Dummy", "state", "|a b"),
    ("Stateful", "notify_delay", "|1s|soon"),
    ("Stateful", "envfile", "missing/file"),
    ("Stateful", "state", "|a b"),
];

/// An agent, its parameters, and lines of `ACTION EXIT-STATUS FILES` in the order in which the actions run.
type Script = (&'static str, &'static [(&'static str, &'static str)], &'static [&'static str]);

const SCRIPTS: [Script; 8] = [
    (
        "Dummy",
        &[],
        &[
            "monitor 7",
            "start 0 Dummy-r.state=",
            "monitor 0 Dummy-r.state=",
            "reload-agent 0 Dummy-r.state=",
            "migrate_to 0",
            "migrate_from 0 Dummy-r.state=",
            "stop 0",
            "stop 0",
            "promote 3",
        ],
    ),
    ("Dummy", &[("state", "/no/such/directory/state")], &["start 1", "monitor 7", "stop 0"]),
    (
        "Stateful",
        &[],
        &[
            "promote 7",
            "start 0 Stateful-r.state=Unpromoted attribute-promotion-score=5",
            "promote 0 Stateful-r.state=Promoted attribute-promotion-score=10",
            "monitor 8 Stateful-r.state=Promoted attribute-promotion-score=10",
            "demote 0 Stateful-r.state=Unpromoted attribute-promotion-score=5",
            "monitor 0 Stateful-r.state=Unpromoted attribute-promotion-score=5",
            "stop 0",
        ],
    ),
    (
        "attribute",
        &[("name", "a"), ("active_value", "up and \"on\"")],
        &[
            "monitor 7",
            "start 0 attribute-a=up and \"on\" opa-r.state=",
            "monitor 0 attribute-a=up and \"on\" opa-r.state=",
            "stop 0 attribute-a=0",
            "monitor 7 attribute-a=0",
        ],
    ),
    ("attribute", &[("inactive_value", "1")], &["validate-all 6"]),
    (
        "HealthCPU",
        &[("red_limit", "0"), ("yellow_limit", "101")],
        &[
            "monitor 7",
            "start 0 HealthCPU-r.state=",
            "monitor 0 HealthCPU-r.state= attribute-#health-cpu=yellow",
            "stop 0 attribute-#health-cpu=yellow",
        ],
    ),
    (
        "ping",
        &[("host_list", "a down b"), ("multiplier", "100"), ("use_fping", "0")],
        &[
            "monitor 7",
            "start 0 attribute-pingd=200 ping-pingd=",
            "monitor 0 attribute-pingd=200 ping-pingd=",
            "stop 0",
        ],
    ),
    (
        "ping",
        &[("host_list", "down"), ("name", "n"), ("failure_score", "1"), ("use_fping", "0")],
        &["start 1 attribute-n=0 ping-n=", "monitor 1 attribute-n=0 ping-n=", "stop 0"],
    ),
];

struct Host(TempDir);

impl Host {
    fn new() -> Host {
        let host = Host(tempfile::tempdir().unwrap());
        fs::create_dir(host.path("run")).unwrap();
        for item in agents() {
            if let Content::Script(script) = item.content {
                host.install(&host.path(&item.path), script);
            }
        }
        for tool in ["attrd_updater", "crm_attribute", "ping"] {
            host.install(&host.path("bin").join(tool), TOOL.as_bytes());
        }
        host
    }

    fn path(&self, path: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(path.as_ref().strip_prefix("/").unwrap_or(path.as_ref()))
    }

    /// By another process, so that no child of this one inherits the file open for writing.
    fn install(&self, path: &Path, script: &[u8]) {
        fs::write(self.path("script"), script).unwrap();
        let status = Command::new("install").arg("-D").arg(self.path("script")).arg(path).status();
        assert!(status.unwrap().success());
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env_clear().stdin(Stdio::null()).current_dir(self.path("run"));
        command.env("PATH", format!("{}:/usr/bin:/bin", self.path("bin").display()));
        command.env("HA_SBIN_DIR", self.path("bin")).env("HA_VARRUN", self.path("run"));
        command.env("OCF_ROOT", "/usr/lib/ocf").env("OCF_RESOURCE_INSTANCE", "r:1");
        command.env("OCF_RESKEY_CRM_meta_timeout", "20000");
        command.env("OCF_RESKEY_CRM_meta_globally_unique", "false");
        command
    }

    /// A host whose tools are [`RECORDER`].
    fn recording() -> Host {
        let host = Host::new();
        for tool in ["ping", "fping", "sleep", "top", "head", "logger"] {
            host.install(&host.path("bin").join(tool), RECORDER.as_bytes());
        }
        host
    }

    fn reset(&self) {
        fs::remove_dir_all(self.path("run")).unwrap();
        fs::create_dir(self.path("run")).unwrap();
    }

    /// Runs an action, and describes its result as a line of a [`Script`].
    fn act(&self, agent: &Path, parameters: &[(&str, &str)], action: &str) -> String {
        let parameters = parameters.iter().map(|(key, value)| (format!("OCF_RESKEY_{key}"), value));
        let output = self.command(agent).envs(parameters).arg(action).output().unwrap();
        fs::write(self.path("stderr"), output.stderr).unwrap();
        let describe = |file: io::Result<fs::DirEntry>| {
            let file = file.unwrap();
            let text = fs::read_to_string(file.path()).unwrap();
            format!(" {}={}", file.file_name().display(), text.trim())
        };
        let mut files: Vec<_> = fs::read_dir(self.path("run")).unwrap().map(describe).collect();
        files.sort_unstable();
        format!("{action} {}{}", output.status.code().unwrap(), files.concat())
    }

    fn metadata(&self, agent: &Path) -> AgentMetadata {
        let output = self.command(agent).arg("meta-data").output().unwrap();
        AgentMetadata::from_xml(&String::from_utf8(output.stdout).unwrap()).unwrap()
    }

    fn alert(&self, name: &str, recipient: &str, more: &[(&str, &str)]) -> Output {
        let mut command = self.command(&self.path("usr/share/understudy/alerts").join(name));
        command.env("CRM_alert_recipient", recipient).env("CRM_alert_kind", "attribute");
        command.env("CRM_alert_node", "n1").env("CRM_alert_attribute_name", "a");
        command.envs(more.iter().copied()).output().unwrap()
    }
}

/// Plays the scripts. `directory` chooses whose agent runs the action of each index.
fn play(directory: impl Fn(&Host, usize) -> PathBuf) {
    for (agent, parameters, lines) in SCRIPTS {
        let host = Host::new();
        for (index, line) in lines.iter().enumerate() {
            let (agent, action) = (directory(&host, index).join(agent), line.split(' ').next());
            let result = host.act(&agent, parameters, action.unwrap());
            assert_eq!(result, *line, "{}", agent.display());
        }
    }
}

fn need_pacemakers_agents() {
    let is_theirs = |name| Path::new(OCF_LINKS).join(name).symlink_metadata().unwrap().is_file();
    assert!(OCF.iter().all(|(name, _)| is_theirs(name)), "see node-daemon/tests/install.sh");
}

#[test]
#[ignore = "slow"]
fn agents_keep_their_state_files_and_attributes() {
    play(|host, _| host.path(OCF_AGENTS));
}

#[test]
#[ignore = "needs Debian's pacemaker and pacemaker-resource-agents"]
fn a_resource_survives_a_change_of_agents_before_any_action() {
    need_pacemakers_agents();
    for turn in [0, 1] {
        play(
            |host, index| if index % 2 == turn { OCF_LINKS.into() } else { host.path(OCF_AGENTS) },
        );
    }
}

#[test]
#[ignore = "needs Debian's pacemaker and pacemaker-resource-agents"]
fn parameters_and_actions_are_pacemakers() {
    need_pacemakers_agents();
    let host = Host::new();
    let interface = |agent: PathBuf| {
        let metadata = host.metadata(&agent);
        let mut actions: Vec<_> = metadata.actions.iter().map(|it| it.name.clone()).collect();
        actions.sort_unstable();
        // Pacemaker 2.1 lacks this one.
        let names = metadata.parameters.iter().map(|it| &it.name).filter(|it| *it != "dampening");
        let names: Vec<_> = names.collect();
        let digested = (metadata.restart_parameters(), metadata.private_parameters());
        format!("{names:?} {actions:?} {:?} {digested:?}", metadata.reload())
    };
    for (name, _) in OCF {
        let theirs = interface(Path::new(OCF_LINKS).join(name));
        assert_eq!(interface(host.path(OCF_AGENTS).join(name)), theirs, "{name}");
    }
}

#[test]
#[ignore = "needs Debian's pacemaker and pacemaker-resource-agents"]
fn each_value_has_the_same_result_as_with_pacemakers_agent() {
    need_pacemakers_agents();
    let host = Host::recording();
    for &(agent, name, values) in VALUES {
        let others = match agent {
            "Stateful" => "reload-agent promote notify demote",
            "Dummy" => "reload-agent reload migrate_to migrate_from",
            "attribute" => "reload migrate_to stop migrate_from",
            _ => "reload-agent",
        };
        let actions = format!("validate-all start monitor {others} stop");
        for value in values.split('|') {
            let parameters = [("host_list", "up1 down"), (name, value)];
            let [ours, theirs] = [host.path(OCF_AGENTS), OCF_LINKS.into()].map(|directory| {
                host.reset();
                let act = |action| host.act(&directory.join(agent), &parameters, action);
                actions.split(' ').map(act).collect::<Vec<_>>()
            });
            // Our validation may accept more.
            let from = usize::from(ours[0] == "validate-all 0");
            assert_eq!(ours[from..], theirs[from..], "{agent} {name}={value:?}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn an_unusable_value_is_a_warning_and_fails_at_most_the_validation() {
    let host = Host::recording();
    for (agent, name, value, validation, effect) in [
        ("Dummy", "op_sleep", "soon", 6, "Dummy-r.state"),
        ("Stateful", "notify_delay", "soon", 0, "Unpromoted"),
        ("HealthCPU", "red_limit", "low", 6, "cpu=yellow"),
        ("HealthCPU", "dampening", "5 days", 0, "cpu=yellow"),
        ("ping", "host_list", "", 6, "pingd=0"),
        ("ping", "host_list", "up1,up2 -f up3", 0, "pingd=1"),
        ("ping", "attempts", "0", 0, "-r 3"),
        ("ping", "attempts", "2\n2", 0, "-r 3"),
        ("ping", "multiplier", "1.5", 0, "pingd=1"),
        ("ping", "multiplier", "99999999999999999999", 0, "pingd=1"),
        ("ping", "failure_score", "high", 0, "pingd=1"),
        ("ping", "timeout", "3.5", 0, "-t 1000"),
        ("ping", "use_fping", "perhaps", 0, "command=ping"),
        ("ping", "debug", "loud", 0, "pingd=1"),
    ] {
        host.reset();
        let path = host.path(OCF_AGENTS).join(agent);
        let expect = |action, status| {
            let result = host.act(&path, &[("host_list", "up1"), (name, value)], action);
            assert!(result.starts_with(&format!("{action} {status}")), "{name}={value}: {result}");
            result
        };
        expect("validate-all", validation);
        expect("monitor", 7);
        expect("start", 0);
        let result = expect(if agent == "Stateful" { "notify" } else { "monitor" }, 0);
        assert!(result.contains(effect), "{name}={value}: {result}");
        let log = fs::read_to_string(host.path("stderr")).unwrap();
        assert!(log.starts_with("WARNING: ") && log.contains(name), "{name}={value}: {log}");
        expect("reload-agent", 0);
        expect("stop", 0);
    }
}

#[test]
fn an_unusable_state_file_fails_the_start_but_not_the_stop() {
    let host = Host::new();
    for agent in ["Dummy", "Stateful", "HealthCPU", "attribute", "ping"] {
        let parameters = [("host_list", "a"), ("state", "."), ("pidfile", ".")];
        let act = |action| host.act(&host.path(OCF_AGENTS).join(agent), &parameters, action);
        assert_eq!(
            ["start", "monitor", "stop"].map(act),
            ["start 1", "monitor 7", "stop 0"],
            "{agent}"
        );
    }
}

#[test]
fn an_ambiguous_use_fping_takes_the_tool_that_accepts_the_options() {
    let host = Host::recording();
    host.install(&host.path("bin/ping"), b"#!/bin/sh\nexit 2");
    let parameters = [("host_list", "up1"), ("use_fping", "Yes")];
    let result = host.act(&host.path(OCF_AGENTS).join("ping"), &parameters, "start");
    assert!(result.starts_with("start 0 attribute-pingd=1 command=fping"), "{result}");
}

#[test]
fn dampening_delays_the_cpu_health() {
    let host = Host::recording();
    let agent = host.path(OCF_AGENTS).join("HealthCPU");
    host.act(&agent, &[], "start");
    for (value, delay) in
        [("", "30s"), ("0", "0"), ("2min", "2min"), ("PT5S", "PT5S"), ("x", "30s")]
    {
        host.act(&agent, &[("dampening", value)], "monitor");
        assert_eq!(fs::read_to_string(host.path("delay")).unwrap().trim(), delay);
    }
}

/// The operation history records both lists.
#[test]
fn the_restart_and_secret_parameters_are_those_of_earlier_releases() {
    let host = Host::new();
    for (agent, secrets) in [("Dummy", &["passwd"][..]), ("HealthCPU", &[])] {
        let metadata = host.metadata(&host.path(OCF_AGENTS).join(agent));
        assert_eq!(metadata.restart_parameters().unwrap(), ["state"]);
        assert_eq!(metadata.private_parameters(), secrets);
    }
}

#[test]
fn the_watchdog_agent_has_metadata_and_never_claims_to_have_fenced() {
    let host = Host::new();
    let agent = host.path("/usr/libexec/understudy/fence_watchdog");
    let run = |action| host.command(&agent).args(["-o", action]).output().unwrap();
    let text = String::from_utf8(run("metadata").stdout).unwrap();
    assert_eq!(AgentMetadata::from_xml(&text).unwrap().name, "fence_watchdog");
    assert!(!run("off").status.success());
}

#[test]
fn the_file_alert_writes_one_line_per_event() {
    let host = Host::new();
    let log = host.path("alerts log");
    for value in ["1", "two\nlines %s \\n"] {
        let value = [("CRM_alert_attribute_value", value), ("CRM_alert_timestamp", "noon")];
        assert!(host.alert("alert_file", log.to_str().unwrap(), &value).status.success());
    }
    let numbered = [("debug_exec_order", "true"), ("CRM_alert_node_sequence", "7")];
    assert!(host.alert("alert_file", log.to_str().unwrap(), &numbered).status.success());
    assert_eq!(
        fs::read_to_string(log).unwrap(),
        "noon Attribute a of n1 is now '1'\nnoon Attribute a of n1 is now 'two lines %s \\n'\n\
         #7 Attribute a of n1 is now ''\n"
    );
    assert!(!host.alert("alert_file", "", &[]).status.success());
}

/// Answers one request, and returns its head and body.
fn serve(listener: &TcpListener, status: u16) -> (String, Vec<u8>) {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let mut head = String::new();
    while stream.read_line(&mut head).unwrap() > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    write!(stream.get_mut(), "HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n").unwrap();
    (head, body)
}

#[test]
#[ignore = "needs curl"]
fn the_webhook_posts_json_and_reports_failures_without_secrets() {
    let host = Host::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/secret?a[]=1", listener.local_addr().unwrap());
    let token = host.path("token");
    fs::write(&token, "\u{feff}secret-token\r\n").unwrap();
    let value: String = ('\u{1}'..='\u{80}').chain("é€😀\\n\n".chars()).collect();
    let settings =
        [("CRM_alert_attribute_value", &*value), ("webhook_token_file", token.to_str().unwrap())];
    let server =
        std::thread::spawn(move || (serve(&listener, 204), serve(&listener, 500), listener));

    let sent = host.alert("alert_webhook", &url, &settings);
    assert!(sent.status.success(), "{sent:?}");
    let rejected = host.alert("alert_webhook", &url, &settings);
    let ((head, body), _, _silent) = server.join().unwrap();
    assert!(head.starts_with("POST /secret?a[]=1 "), "{head}");
    assert!(head.contains("Authorization: Bearer secret-token\r\n"), "{head}");
    let event: serde_json::Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(event["attribute_value"], value);
    assert_eq!(event["text"], format!("attribute n1 a {value}"));

    let unanswered = host.alert("alert_webhook", &url, &[("webhook_timeout", "1")]);
    for (output, cause) in [(rejected, "HTTP status 500"), (unanswered, "no answer within 1 s")] {
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && message.contains(cause), "{message}");
        assert!(!message.contains("secret"), "{message}");
    }
}
