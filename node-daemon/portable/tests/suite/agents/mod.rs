//! `save-agents`, and the commands that read its file. The scripts in this folder stand for a node's tools.

use std::fs;
use std::process::{Command, Stdio};

const BINARY: &str = env!("CARGO_BIN_EXE_understudy-policy");
const FILE: &str = "agent-metadata.xml";
const POLICY: &str = r#"nodes = ["anna", "bert", "cleo"]
[resource.db]
agent = "ocf:shop:pgsql"
params = { port = "many", pin = "sesame" }
monitor = { interval = "10s", timeout = "5s" }
"#;
const FINDING: &str = "port of db should be a whole number";

struct Node(tempfile::TempDir);

impl Node {
    /// With `policy.toml`, its cluster as `cib.xml`, and its agents saved.
    fn new() -> Node {
        let node = Node(tempfile::tempdir().unwrap());
        node.write("policy.toml", POLICY);
        node.expect("simulate policy.toml --save-input cib.xml", "db");
        node.expect("save-agents policy.toml", "names of 3 agents, and the metadata of 1,");
        node
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn saved(&self) -> String {
        fs::read_to_string(self.0.path().join(FILE)).unwrap()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(BINARY);
        command.args(line.split(' ')).current_dir(&self.0).stdin(Stdio::null()).env_clear();
        command.env("PATH", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suite/agents"));
        command
    }

    fn passes(&self, line: &str) -> bool {
        self.command(line).output().unwrap().status.success()
    }

    #[track_caller]
    fn expect(&self, line: &str, wanted: &str) -> String {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(wanted), "{text}");
        text
    }
}

/// Later releases must read this.
const FORMAT_1: &str = r#"<agent-metadata format="1">
  <agent name="ocf:shop:cache"/>
  <agent name="ocf:shop:mute"/>
  <agent name="ocf:shop:pgsql">
    <resource-agent name="x">
      <parameters>
        <parameter name="port">
          <content type="integer"/>
        </parameter>
        <parameter name="pin" private="1"/>
      </parameters>
      <actions>
        <action name="monitor" timeout="77s"/>
      </actions>
    </resource-agent>
  </agent>
</agent-metadata>
"#;

#[test]
fn the_file_is_sorted_and_survives_a_failed_save() {
    let node = Node::new();
    node.expect("save-agents -o -", FORMAT_1);
    let all = node.expect("save-agents --all -o all.xml", "metadata of 2,");
    assert!(all.contains("ocf:shop:mute is not saved"), "{all}");
    node.write("broken", "");
    assert!(!node.passes("save-agents policy.toml"));
    assert_eq!(node.saved(), FORMAT_1);
}

#[test]
fn the_file_replaces_the_installed_agents() {
    let node = Node::new();
    fs::remove_file(node.0.path().join(FILE)).unwrap();
    let installed = node.expect("verify policy.toml", FINDING);
    node.write("broken", "");
    node.expect("verify policy.toml", "parameters were not checked for ocf:shop:pgsql");
    node.expect("export cib.xml", "may be shown for ocf:shop:pgsql");

    node.write(FILE, &format!("\u{feff}{}", FORMAT_1.replace('\n', "\r\n")));
    let note = "note: using the agents in agent-metadata.xml\n";
    assert_eq!(node.expect("verify policy.toml", note).replace(note, ""), installed);
    assert!(!node.expect("export cib.xml", note).contains("sesame"));
    let text = node.expect("verify policy.toml --no-agents", "error");
    assert!(!text.contains(FINDING) && !text.contains(note), "{text}");
}

#[test]
fn an_agent_without_metadata_is_neither_missing_nor_passed() {
    let node = Node::new();
    let strict = "verify other.toml --strict --suppress no-fencing:fencing";
    let with = |agent| POLICY.replace("many", "1").replace("5s", "77s").replace("pgsql", agent);
    node.write("other.toml", &with("pgsql"));
    assert!(node.passes(strict), "{}", node.expect(strict, "note"));
    node.write("other.toml", &with("cache"));
    let text = node.expect(strict, "not checked for ocf:shop:cache: agent-metadata.xml lacks");
    assert!(!text.contains("unknown-agent") && !node.passes(strict), "{text}");
    assert!(!node.expect("export other.toml", "pin").contains("sesame"));
    node.write("other.toml", &with("pgsqlms"));
    assert!(!node.expect(strict, "unknown-agent").contains("did you mean"));
}

#[test]
fn on_a_running_cluster_the_installed_agents_take_precedence() {
    let node = Node::new();
    node.write("policy.toml", &POLICY.replace("resource.db", "resource.new"));
    node.write(FILE, &FORMAT_1.replace("integer", "boolean"));
    node.expect("plan policy.toml", "should be a whole number");
    node.expect("plan policy.toml --against cib.xml", "should be true or false");
    node.write("broken", "");
    node.expect("plan policy.toml", "should be true or false");
}

#[test]
fn a_new_agent_that_this_node_lacks_is_an_error() {
    let node = Node::new();
    for (agent, is_missing) in [
        ("ocf:shop:Cache", true),
        ("systemd:wbe", true),
        ("ocf:shop:cache", false),
        ("systemd:web.service", false),
        ("systemd:pool@1", false),
        ("lsb:unlisted", false),
    ] {
        node.write(
            "new.toml",
            &format!("options.fencing-enabled = false\n{POLICY}[resource.new]\nagent = '{agent}'"),
        );
        let plan = node.expect("plan new.toml", "start new");
        assert_eq!(plan.contains("error[missing-agent]"), is_missing, "{plan}");
    }
}

#[test]
fn an_invalid_file_is_refused() {
    let node = Node::new();
    let many = String::from_iter((0..4096).map(|n| format!("<agent name='stonith:{n}'/>")));
    for (text, error) in [
        (FORMAT_1.replace("format=\"1\"", "format=\"2\""), "it has format '2'"),
        (FORMAT_1.replace("mute", "cache"), "line 3: ocf:shop:cache is listed twice"),
        (FORMAT_1.replace("ocf:shop:mute", "mute"), "line 3: expected an <agent>"),
        (FORMAT_1.replacen('\n', &many, 1), "line 1: the limit is 4096 agents"),
        (FORMAT_1[..200].to_owned(), "not a file of `save-agents`"),
        ("<cib/>".to_owned(), "not a file of `save-agents`"),
    ] {
        node.write("bad.xml", &text);
        node.expect("verify policy.toml --agents bad.xml", &format!("bad.xml: {error}"));
    }
    assert!(!node.passes("export cib.xml --agents absent.xml"));
}

#[test]
#[ignore = "needs Pacemaker's crm_resource, and Debian's agents"]
fn real_agents_give_the_same_findings_through_the_file() {
    let node = Node(tempfile::tempdir().unwrap());
    let shop = include_str!("../../../../examples/shop.toml");
    node.write("shop.toml", &shop.replace("{ ip =", "{ ipp ="));
    let run = |line| node.command(line).env("PATH", "/usr/sbin:/usr/bin").output().unwrap();
    let verify = || String::from_utf8(run("verify shop.toml").stdout).unwrap();
    let installed = verify();
    assert_eq!(installed.matches("unknown-parameter").count(), 2, "{installed}");
    assert!(run("save-agents shop.toml").status.success());
    assert_eq!(verify().replace("note: using the agents in agent-metadata.xml\n", ""), installed);
}

#[cfg(feature = "page")]
mod page {
    use std::io::{self, BufRead, BufReader, Write};

    use super::*;

    /// `TOKEN` in a path stands for the query of the printed URL.
    fn answers<const N: usize>(command: &mut Command, paths: [&str; N]) -> [String; N] {
        let mut server = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let url = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let (address, query) = url.trim_start_matches("http://").split_once('/').unwrap();
        let answers = paths.map(|path| {
            let mut stream = std::net::TcpStream::connect(address)?;
            let path = path.replace("TOKEN", query.trim_start_matches('?'));
            let (method, body) = if path.starts_with("export") || path.starts_with("policy") {
                ("POST", "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}")
            } else {
                ("GET", "\r\n")
            };
            write!(stream, "{method} /api/{path} HTTP/1.1\r\nHost: {address}\r\n{body}")?;
            io::read_to_string(stream)
        });
        server.kill().unwrap();
        server.wait().unwrap();
        answers.map(Result::unwrap)
    }

    #[test]
    fn it_takes_timeouts_and_secrets_from_the_file() {
        let node = Node::new();
        let paths = ["advice?TOKEN", "why?id=db&TOKEN", "export?TOKEN", "policy?TOKEN"];
        let [advice, others @ ..] =
            answers(&mut node.command("page cib.xml --listen 127.0.0.1:0"), paths);
        assert!(advice.contains("at least 77 s"), "{advice}");
        for answer in others {
            assert!(answer.contains("many") && !answer.contains("sesame"), "{answer}");
        }
    }

    #[test]
    #[ignore = "needs root, for a mount namespace"]
    fn without_proc_it_admits_only_the_printed_url() {
        let node = Node::new();
        let script = "mount -t tmpfs none /proc && exec \"$0\" page cib.xml --listen 127.0.0.1:0";
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", script, BINARY]).current_dir(&node.0);
        let answers = answers(&mut command, ["state?TOKEN", "state", "state?TOKEN0"]);
        assert_eq!(answers.each_ref().map(|it| &it[9..12]), ["200", "403", "403"]);
    }
}
