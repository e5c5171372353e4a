//! The page of a running node.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::bed::Bed;

#[allow(dead_code, reason = "the page's own tests use the rest")]
#[path = "../../../page/tests/browser/devtools.rs"]
mod devtools;

#[test]
#[ignore = "needs root, curl and chromium"]
fn the_what_if_of_a_remote_node_comes_true() {
    let mut cluster = super::remote::with_machine();
    cluster.run("crm_attribute --type rsc_defaults --name resource-stickiness --update 1");
    cluster.settle();
    let node = cluster.machine("node1");
    node.spawn("page", "node-daemon page");
    let url = "http://127.0.0.1:7680/";
    cluster.wait("the web UI answers", || {
        node.sh(&format!("curl --silent --noproxy 127.0.0.1 {url}api/state"))
            .stdout
            .contains("node4")
    });
    let mut shell = Command::new("nsenter");
    shell.args(["--net", "--target", &node.pid().unwrap().to_string(), "sh"]);
    let mut browser = devtools::Browser::start_with(shell);
    let shows = |selector: &str, text: &str| {
        format!(
            r"document.querySelector('{selector}').innerText.replace(/\s+/g, ' ').includes('{text}')"
        )
    };
    browser.open(&format!("{url}#id=node4"));
    browser.wait_for(&shows("#why .lead", "It is connected"));
    browser.open(&format!("{url}#view=survival"));
    browser.wait_for("([...document.querySelectorAll('#singles a')].find((it) => it.textContent === 'node4').click(), true)");
    browser.wait_for(&shows("#outcome", "node4 Is fenced"));
    let predicted = browser.evaluate(
        r"document.querySelector('#outcome').innerText.match(/\br\s+Moves\s+node4\s+(\w+)/)[1]",
    );
    assert_eq!(browser.errors(), Vec::<String>::new());
    drop(browser);

    cluster.mark();
    cluster.kill("node4");
    cluster.wait("its service is started elsewhere", || !cluster.did("r", "start").is_empty());
    assert_eq!(cluster.fenced(), ["node4"]);
    assert_eq!(predicted, cluster.did("r", "start")[0].node);
    cluster.finish();
}

#[test]
#[ignore = "needs root, curl and Debian's pacemaker"]
fn the_clusters_group_reads_advice_until_access_control_is_on() {
    let hasty = "<primitive id='hasty' class='ocf' provider='heartbeat' type='Dummy'><operations>
        <op id='hasty-start' name='start' interval='0' timeout='7s'/></operations></primitive>";
    let resources = Some((hasty.to_owned(), String::new()));
    let cluster = Bed { resources, ..Bed::three() }.dark();
    cluster.start_all();
    cluster.settle();

    let node = cluster.machine("node1");
    node.run("useradd --gid haclient member; useradd stranger");
    node.spawn("page", "node-daemon page");
    let advice = |user: &str| {
        let ask = "curl --silent --noproxy 127.0.0.1 http://127.0.0.1:7680/api/advice";
        node.sh(&format!("setpriv --reuid {user} {ask}")).stdout
    };

    cluster.wait("the member is told of the time-out", || advice("member").contains("hasty"));
    assert!(advice("stranger").contains("token"));
    cluster.run("crm_attribute --name enable-acl --update true");
    cluster.wait("the member is refused", || advice("member").contains("token"));
    assert!(advice("hacluster").contains("hasty"));
    cluster.finish();
}

#[test]
#[ignore = "needs curl"]
fn the_demo_opens_the_web_ui_of_its_cluster() {
    // `true` stands in for a browser.
    let mut demo = Command::new(env!("CARGO_BIN_EXE_node-daemon"))
        .args(["demo", "--page", "--token", "3000"])
        .env("BROWSER", "true")
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines().map(Result::unwrap);
    let url = lines.find_map(|line| Some(line.split_once("The web UI is at ")?.1.to_owned()));
    let state = |url: &str| {
        let curl = Command::new("curl")
            .args(["--silent", "--noproxy", "*"])
            .arg(format!("{url}api/state"))
            .output();
        String::from_utf8(curl.unwrap().stdout).unwrap()
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    let is_shown = url.as_ref().is_some_and(|url| {
        while !state(url).contains("DemoService") && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(50));
        }
        Instant::now() < deadline
    });
    kill_process(Pid::from_child(&demo), Signal::INT).unwrap();
    let rest: Vec<String> = lines.collect();
    demo.wait().unwrap();
    assert!(is_shown, "{url:?}: {rest:?}");
    assert_eq!(state(&url.unwrap()), "", "the web UI outlives the demo");
}
