//! Each command, on files.

use std::fs;
use std::process::{Command, Stdio};

const POLICY: &str = r#"nodes = ["anna", "bert", "cleo"]
[resource.power]
agent = "stonith:fence_lab"
params = { pcmk_host_list = "anna bert cleo" }
[resource.web]
agent = "systemd:web"
monitor = "10s"
prefers = { bert = 50 }
[[expect]]
survives = "web"
"#;

/// A directory with `policy.toml`, and its cluster as `cib.xml`.
struct Files(tempfile::TempDir);

impl Files {
    fn new() -> Files {
        let files = Files(tempfile::tempdir().unwrap());
        fs::write(files.0.path().join("policy.toml"), POLICY).unwrap();
        files.expect("simulate policy.toml --save-input cib.xml", 0, "Started bert");
        files
    }

    /// With a leftover ban and a node in standby, for which `understudy` suggests its own commands.
    fn with_findings() -> Files {
        let files = Files::new();
        let ban =
            r#"<rsc_location id="cli-ban-web-on-anna" rsc="web" node="anna" score="-INFINITY"/>"#;
        files.edit("cib.xml", "</constraints>", &format!("{ban}</constraints>"));
        let standby = r#"uname="anna"><instance_attributes id="a">
            <nvpair id="s" name="standby" value="on"/></instance_attributes></node>"#;
        files.edit("cib.xml", r#"uname="anna"/>"#, standby);
        files
    }

    fn edit(&self, name: &str, old: &str, new: &str) {
        let path = self.0.path().join(name);
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains(old), "{text}");
        fs::write(path, text.replace(old, new)).unwrap();
    }

    /// A word with `=` sets an environment variable. `CIB_file` keeps the command away from any real cluster.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_understudy-policy"));
        command.current_dir(&self.0).stdin(Stdio::null()).env("CIB_file", "cib.xml");
        command.envs(line.split(' ').filter_map(|word| word.split_once('=')));
        command.args(line.split(' ').filter(|word| !word.contains('=')));
        command
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, wanted: &str) -> String {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains(wanted), "{text}");
        assert_suggests_no_daemon(&text);
        text
    }
}

#[track_caller]
fn assert_suggests_no_daemon(text: &str) {
    for command in ["understudy ", "node-daemon", "`drill", "`rollback", "`status"] {
        assert!(!text.contains(command), "{command} in {text}");
    }
}

#[test]
fn every_recipe_is_listed_and_passes_a_strict_check() {
    let files = Files::new();
    let list = files.expect("example", 0, "web          nginx on every node");
    let recipes = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/recipes")).unwrap();
    assert_eq!(list.lines().count(), recipes.count());
    for name in list.lines().filter_map(|line| line.split(' ').next()) {
        let printed = files.command(&format!("example {name}")).output().unwrap();
        fs::write(files.0.path().join("recipe.toml"), printed.stdout).unwrap();
        files.expect("verify --strict --no-agents recipe.toml", 0, "survives any 1 node failure");
    }
    files.expect("example postgres", 2, "'postgresql'");
    files.expect("example redis", 2, "possible values: service, web, postgresql, shared-disk");
}

#[test]
fn help_and_errors_have_the_name_of_the_binary() {
    let files = Files::new();
    files.expect("--version", 0, concat!("understudy-policy ", env!("CARGO_PKG_VERSION")));
    files.expect("--help", 0, "Usage: understudy-policy");
    files.expect("survey --help", 0, "understudy-policy survey cib.xml");
    for (name, code) in
        [("simulate", 65), ("survey", 65), ("export", 1), ("verify", 1), ("plan", 1), ("apply", 1)]
    {
        files.expect(&format!("{name} absent.xml"), code, &format!("understudy-policy {name}: "));
    }
}

#[test]
fn failures_are_simulated() {
    let files = Files::new();
    files.expect("simulate cib.xml -f bert --explain web", 0, "web moves from bert");
    files.expect("simulate -L -f bert --output-as xml", 0, r#"<status code="0" message="OK"/>"#);
    files.expect("survey --single cib.xml", 0, "3 without harm");
    files.expect("verify --no-agents policy.toml", 0, "1 of 1 expectation met");
}

#[test]
fn a_change_is_planned_applied_to_cib_file_and_exported() {
    let files = Files::new();
    files.edit("policy.toml", "bert = 50", "cleo = 500");
    files.expect(
        "plan --no-agents policy.toml --against cib.xml --detailed-exitcode",
        2,
        "move web from bert to cleo",
    );
    files.expect("apply --no-agents policy.toml", 1, "not confirmed");
    files.expect("export -L", 0, "web-on-bert");
    files.expect("apply --no-agents --yes policy.toml", 0, "Applied.");
    files.expect("export cib.xml", 0, "web-on-cleo");
}

#[test]
fn no_cib_variable_is_ignored() {
    let files = Files::new();
    files.expect("CIB_file=absent.xml export -L", 1, "CIB_file=absent.xml: No such file");
    files.expect("CIB_shadow=draft export -L", 1, "CIB_shadow is not supported");
    files.edit("policy.toml", "[[expect]]", "[options]\nenable-acl = true\n[[expect]]");
    files.expect("apply --no-agents --yes policy.toml", 0, "Applied.");
    files.expect("CIB_user=nobody export -L", 1, "Permission denied");
    files.expect("CIB_user=nobody simulate cib.xml", 66, "Permission denied");
    files.expect("CIB_user=nobody export cib.xml", 0, "note: CIB_user");
    if cfg!(unix) {
        let acls = r#"<acls><acl_role id="r"><acl_permission id="p" kind="read" xpath="/cib"/></acl_role>
            <acl_group id="daemon"><role id="r"/></acl_group></acls></configuration>"#;
        files.edit("cib.xml", "</configuration>", acls);
        files.expect("CIB_user=daemon simulate -L", 0, "Started bert");
    }
}

#[test]
fn findings_suggest_pacemakers_tools() {
    let files = Files::with_findings();
    for command in ["verify cib.xml", "verify --json cib.xml", "plan --json cib.xml"] {
        files.expect(&format!("{command} --no-agents"), 0, "crm_resource --clear --resource web");
    }
}

#[cfg(feature = "page")]
#[test]
fn page_serves_a_file_on_loopback() {
    use std::io::{self, BufRead, BufReader, Write};

    let files = Files::with_findings();
    files.expect("page absent.xml --listen 0.0.0.0:0", 1, "not a loopback address");
    let mut command = files.command("page cib.xml --listen 127.0.0.1:0");
    let mut server = command.stdout(Stdio::piped()).spawn().unwrap();
    let url = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let address = url.split('/').nth(2).unwrap();
    let token = url.split_once('=').map_or("", |(_, token)| token);
    let answers = ["state", "health"].map(|path| {
        let mut stream = std::net::TcpStream::connect(address)?;
        write!(
            stream,
            "GET /api/{path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\r\n"
        )?;
        io::read_to_string(stream)
    });
    server.kill().unwrap();
    server.wait().unwrap();
    let answers = answers.map(Result::unwrap).concat();
    for wanted in
        [r#""source":"file""#, "anna is in standby", "crm_resource --clear --resource web"]
    {
        assert!(answers.contains(wanted), "{answers}");
    }
    assert_suggests_no_daemon(&answers);
}

#[test]
fn a_plan_between_two_files_states_what_it_assumes() {
    let files = Files::new();
    let clone =
        "[resource.all]\nclone = 'db'\nmeta.promotable = true\n[resource.db]\nagent = 'ocf:x:db'\n";
    files.edit("policy.toml", "[[expect]]", &format!("{clone}[[expect]]"));
    fs::copy(files.0.path().join("policy.toml"), files.0.path().join("old.toml")).unwrap();
    files.edit("policy.toml", r#""cleo"]"#, r#""cleo", "dora"]"#);
    files.edit("policy.toml", "bert cleo", "bert cleo dora");
    let plan = "plan --no-agents policy.toml --against old.toml";
    assert!(files.expect(plan, 0, "dora is a new node").contains("assume.promotion"));
    files.edit("policy.toml", "[[expect]]", "[assume.promotion.db]\nanna = 5\n[[expect]]");
    assert!(!files.expect(plan, 0, "dora is a new node").contains("assume.promotion"));
}

#[test]
fn a_resource_that_waits_for_another_starts_after_it_and_outlives_it() {
    let files = Files::new();
    let app = "[resource.app]\nagent = 'systemd:app'\nmonitor = '10s'\navoids = 'bert'\nwaits-for = 'web'\n";
    let expect = "[[expect]]\nuntouched-by-others = 'app'\n";
    files.edit("policy.toml", "[[expect]]", &format!("{app}{expect}[[expect]]"));
    files.edit(
        "policy.toml",
        "[resource.power]",
        "resource-defaults.resource-stickiness = 1\n[resource.power]",
    );
    let verified = files.expect("verify --no-agents policy.toml", 0, "ok: app");
    assert!(!verified.contains("order-without-colocation"), "{verified}");

    files.edit("policy.toml", "prefers = { bert = 50 }", "avoids = ['anna', 'bert', 'cleo']");
    files.expect("simulate policy.toml", 0, "(systemd:app):\t Stopped");
}
