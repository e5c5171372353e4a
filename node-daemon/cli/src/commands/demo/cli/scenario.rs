//! The demo scenario.

use std::net::SocketAddr;
use std::time::{Duration, Instant};
use std::{io, thread};

use anstream::println;
use clap::builder::styling::{AnsiColor, Style};

use super::{Arguments, Interrupted};
use crate::commands::demo::client::{Answers, Client};
use crate::commands::demo::observer::View;
use crate::commands::demo::page::WebUi;
use crate::commands::demo::{Cluster, observer};

/// What went well.
const GOOD: Style = AnsiColor::Green.on_default().bold();
/// What went wrong, or is made to.
const BAD: Style = AnsiColor::Red.on_default().bold();

/// How long any one step may take.
const TIMEOUT: Duration = Duration::from_secs(25);

/// Between the start of the web UI and the failure.
const TIME_TO_LOOK: Duration = Duration::from_secs(8);

struct Scenario<'t> {
    /// Dropped before the cluster that it shows.
    web_ui: Option<WebUi>,
    cluster: Cluster,
    interrupted: &'t Interrupted,
    began: Instant,
    shown: String,
}

/// Runs the scenario; returns true if it succeeded. `links` are the names of the CLI tools that this binary implements.
pub fn run(
    arguments: &Arguments,
    links: &[&str],
    cluster: Cluster,
    interrupted: &Interrupted,
) -> io::Result<bool> {
    let addresses: Vec<SocketAddr> = cluster
        .nodes
        .iter()
        .filter_map(|node| format!("{}:{}", node.address, cluster.port).parse().ok())
        .collect();
    let (began, shown) = (Instant::now(), String::new());
    let mut scenario = Scenario { web_ui: None, cluster, interrupted, began, shown };
    let client = Client::start(addresses);
    let good = scenario.play(&client, arguments.page)?;
    if (arguments.keep || arguments.page) && !interrupted.is_set() {
        scenario.explain(links)?;
        while !interrupted.is_set() {
            scenario.show_change();
            thread::sleep(Duration::from_millis(300));
        }
    }
    println!("\nCleaning up.");
    Ok(good)
}

impl Scenario<'_> {
    fn report(&self, text: &str) {
        println!("[{:5.1} s] {text}", self.began.elapsed().as_secs_f64());
    }

    fn report_success(&self, text: &str) {
        self.report(&format!("{GOOD}{text}{GOOD:#}"));
    }

    /// Starts the web UI, and leaves time to look at the healthy cluster.
    fn open_web_ui(&mut self) -> io::Result<()> {
        let web_ui = WebUi::start(&self.cluster)?;
        self.report_success(&format!("The web UI is at {}", web_ui.address));
        if let Err(error) = web_ui.open_in_browser() {
            self.report(&format!("Open that address in a browser ({error})."));
        }
        self.web_ui = Some(web_ui);
        self.report(&format!("A node will be killed in {} seconds.", TIME_TO_LOOK.as_secs()));
        self.pause(TIME_TO_LOOK);
        Ok(())
    }

    fn play(&mut self, client: &Client, with_web_ui: bool) -> io::Result<bool> {
        let count = self.cluster.nodes.len();
        self.report(&format!("Starting {count} nodes."));
        for index in 0..count {
            self.cluster.start(index)?;
        }
        let ready = |view: &View, answers: &Answers| {
            view.is_idle() && view.online() == count && !answers.instances.is_empty()
        };
        if !self.wait(client, ready) {
            return Ok(self.fail("the cluster failed to start"));
        }
        self.report_success(
            "All nodes are online and all resources are started. The service answers.",
        );
        self.show_change();
        if with_web_ui {
            self.open_web_ui()?;
        } else {
            self.pause(Duration::from_millis(1500));
        }
        let answers = client.answers();
        let Some(victim) =
            answers.last().map(|who| who.split(' ').next().unwrap_or(who).to_owned())
        else {
            return Ok(self.fail("no node answers"));
        };
        let Some(index) = self.cluster.nodes.iter().position(|node| node.name == victim) else {
            return Ok(self.fail("an unknown node answers"));
        };
        let before = answers.instances.len();
        let killed_at = jiff::Timestamp::now().as_millisecond();
        let processes = self.cluster.kill(index);
        self.report(&format!(
            "{BAD}SIGKILL to all {processes} processes of {victim}, where the service runs.{BAD:#}"
        ));
        let moved = |_: &View, answers: &Answers| answers.instances.len() > before;
        if !self.wait(client, moved) {
            return Ok(self.fail("the service did not recover"));
        }
        self.report_success("The service answers again.");
        let settled = |view: &View, _: &Answers| view.is_idle() && view.online() == count - 1;
        let settled = self.wait(client, settled);
        self.timeline(&victim, killed_at);
        if !settled {
            return Ok(self.fail("the cluster did not become idle"));
        }
        self.show_change();
        self.report(&format!("Starting {victim} again."));
        self.cluster.start(index)?;
        let whole = |view: &View, _: &Answers| view.is_idle() && view.online() == count;
        if !self.wait(client, whole) {
            return Ok(self.fail("the node did not rejoin"));
        }
        self.report_success(&format!("{victim} is back."));
        self.pause(Duration::from_millis(500));
        Ok(self.summarize(&client.answers()))
    }

    fn pause(&self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end && !self.interrupted.is_set() {
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn fail(&self, why: &str) -> bool {
        if !self.interrupted.is_set() {
            println!("\n{BAD}FAILED: {why}.{BAD:#} The logs:");
            for node in &self.cluster.nodes {
                let text = std::fs::read_to_string(node.log()).unwrap_or_default();
                let lines: Vec<&str> = text.lines().collect();
                println!("--- {} ({} lines)", node.name, lines.len());
                lines.iter().rev().take(15).rev().for_each(|line| println!("{line}"));
            }
        }
        false
    }

    /// What some node sees, preferably the DC.
    fn view(&self) -> Option<View> {
        let views = self
            .cluster
            .nodes
            .iter()
            .filter_map(|node| Some((node.name.clone(), View::of(&node.state())?)));
        let mut any = None;
        for (name, view) in views {
            if view.dc.as_deref() == Some(name.as_str()) {
                return Some(view);
            }
            any.get_or_insert(view);
        }
        any
    }

    fn show_change(&mut self) -> Option<View> {
        let view = self.view()?;
        let listing = view.listing();
        if listing != self.shown {
            println!("{listing}");
            self.shown = listing;
        }
        Some(view)
    }

    /// Waits until a condition is met.
    fn wait(&mut self, client: &Client, met: impl Fn(&View, &Answers) -> bool) -> bool {
        let end = Instant::now() + TIMEOUT;
        while Instant::now() < end && !self.interrupted.is_set() {
            if let Some(view) = self.view()
                && met(&view, &client.answers())
            {
                return true;
            }
            thread::sleep(Duration::from_millis(50));
        }
        false
    }

    fn timeline(&self, victim: &str, since: i64) {
        println!("\n  Milliseconds after the kill:");
        let mut lines = Vec::new();
        for node in self.cluster.nodes.iter().filter(|node| node.name != victim) {
            lines.extend(observer::events(&node.state(), since));
        }
        lines.sort_by_key(|line| line.at);
        let mut known = Vec::new();
        for line in lines {
            // Every node records it; the first one counts.
            if !known.contains(&line.text) {
                println!("  {:>6}  {}", line.at - since, line.text);
                known.push(line.text);
            }
        }
        println!();
    }

    fn summarize(&self, answers: &Answers) -> bool {
        println!("\n  Who answered, asked {} times:", answers.rounds);
        for (who, first, last, count) in &answers.instances {
            let at =
                |instant: &Instant| instant.saturating_duration_since(self.began).as_secs_f64();
            let name = who.split(' ').next().unwrap_or(who);
            println!(
                "  {name:<8} {count:>6} times, from {:6.3} s to {:6.3} s",
                at(first),
                at(last)
            );
        }
        let outage = answers.longest_gap().unwrap_or_default();
        println!("\n  Outage: {} ms without an answer.", outage.as_millis());
        let good = answers.double == 0 && !answers.overlap();
        if good {
            println!("  {GOOD}Never did two nodes answer at the same time.{GOOD:#}");
        } else {
            println!("  {BAD}WRONG: more than one node answered {} times.{BAD:#}", answers.double);
        }
        good
    }

    fn explain(&self, links: &[&str]) -> io::Result<()> {
        println!(
            "\n  The cluster keeps running until Ctrl-C. In another terminal, paste this line:"
        );
        println!("    . {}", self.cluster.write_environment(links)?.display());
        println!("  Then try:");
        println!("    crm_mon -1                         # the cluster as node1 sees it");
        println!("    crm_resource -r service --move     # the service goes to another node");
        println!("    ask                                # who answers?");
        for node in &self.cluster.nodes {
            if let Some(leader) = node.process_group() {
                println!("    kill -9 -- -{leader:<22} # {} dies", node.name);
            }
        }
        if let Some(web_ui) = &self.web_ui {
            println!("  The web UI, as node1 sees the cluster: {}", web_ui.address);
        }
        println!("  Logs and configuration: {}", self.cluster.directory.display());
        Ok(())
    }
}
