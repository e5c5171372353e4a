use std::sync::Arc;
use std::time::Duration;

use super::target::Setting;
use super::*;
use crate::executor::{
    Config, EventKind, Executor, Input, Now, Output, RunEnd, RunId, Started, Task,
};
use crate::operation::{Action, ClientId, Interval, Parameters, Request, Resource, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

const HOUR: u32 = 3_600_000;

fn id() -> ResourceId {
    ResourceId::new("r").unwrap()
}

/// An executor and a watcher with one resource. Inspections find `finding`; agent runs last until `finish`.
struct Harness {
    executor: Executor,
    watcher: Watcher,
    parameters: Parameters,
    now: Duration,
    finding: Finding,
    watch: Option<WatchId>,
    inspections: Vec<Target>,
    running: Option<RunId>,
    /// The start time in milliseconds and the key of each run.
    runs: Vec<(u128, String)>,
    /// The exit code of the latest reported result.
    reported: Option<OcfExit>,
}

impl Harness {
    /// A resource whose hourly monitor has passed once.
    fn new(agent: &str, parameters: &[(&str, &str)]) -> Self {
        let mut this = Self::unmonitored(agent, parameters);
        this.request("monitor", HOUR);
        this.finish(OcfExit::Ok);
        this.runs.clear();
        this
    }

    fn unmonitored(agent: &str, parameters: &[(&str, &str)]) -> Self {
        let mut this = Self {
            executor: Executor::new(Config::default()),
            watcher: Watcher::default(),
            parameters: Parameters::from_pairs(parameters.iter().copied()).unwrap(),
            now: Duration::ZERO,
            finding: Finding::Present,
            watch: None,
            inspections: Vec::new(),
            running: None,
            runs: Vec::new(),
            reported: None,
        };
        this.executor.track_monitors();
        let agent = Arc::new(agent.parse().unwrap());
        this.executor.register(this.clock(), Resource { id: id(), agent, drop_recurring: true });
        this
    }

    fn with_pid_file() -> Self {
        Self::new("ocf:p:T", &[("pidfile", "/p")])
    }

    fn clock(&self) -> Now {
        Now { monotonic: self.now, epoch: 0 }
    }

    fn request(&mut self, action: &str, interval: u32) {
        let request = Request::once(id(), Action::new(action).unwrap(), Duration::from_secs(20));
        let request = request.every(Interval::from_millis(interval)).with(self.parameters.clone());
        self.executor.execute(self.clock(), ClientId(1), request).unwrap();
        self.drain();
    }

    fn finish(&mut self, exit: OcfExit) {
        let end = RunEnd::Answered(Outcome::new(exit, ExecStatus::Done, ""));
        let run = self.running.take().expect("an agent is running");
        self.executor.handle(self.clock(), Input::Ended { run, end });
        self.drain();
    }

    fn change(&mut self, finding: Finding) {
        self.finding = finding;
        self.watcher.changed(self.watch.unwrap());
        self.drain();
    }

    fn kill(&mut self, afterwards: Finding) {
        self.finding = afterwards;
        self.watcher.exited(self.now, self.watch.unwrap(), 7);
        self.drain();
    }

    /// Lets time pass, in which every run succeeds immediately.
    fn wait(&mut self, ms: u64) {
        self.wait_with(ms, OcfExit::Ok);
    }

    fn wait_with(&mut self, ms: u64, exit: OcfExit) {
        let end = self.now + Duration::from_millis(ms);
        loop {
            while self.running.is_some() {
                self.finish(exit);
            }
            let timers = [self.watcher.poll_timeout(), self.executor.poll_timeout()];
            let Some(at) = timers.into_iter().flatten().min().filter(|at| *at <= end) else {
                break;
            };
            self.now = at;
            self.watcher.handle_timeout(at);
            self.executor.handle_timeout(self.clock());
            self.drain();
        }
        self.now = end;
    }

    fn times(&self) -> Vec<u128> {
        self.runs.iter().map(|(at, _)| *at).collect()
    }

    fn keys(&self) -> Vec<&str> {
        self.runs.iter().map(|(_, key)| key.as_str()).collect()
    }

    fn drain(&mut self) {
        loop {
            if let Some(output) = self.executor.poll_output() {
                if let Output::Event(event) = &output
                    && let EventKind::Completed(result) = &event.kind
                {
                    self.reported = Some(result.outcome.exit);
                }
                let Output::Start(start) = output else { continue };
                let Task::Resource { key, .. } = start.task else { continue };
                self.runs.push((self.now.as_millis(), key.to_string()));
                self.running = Some(start.run);
                let started = Input::Started { run: start.run, what: Started::Service };
                self.executor.handle(self.clock(), started);
            } else if let Some(command) = self.watcher.poll_command() {
                match command {
                    Command::Monitor(id) => self.executor.run_monitor_now(self.clock(), &id),
                    Command::Release(_) => {}
                    Command::Inspect(watch, _, target) => {
                        self.watch = Some(watch);
                        self.inspections.push(target);
                        self.watcher.inspected(self.now, watch, self.finding.clone());
                    }
                }
            } else if let Some(id) = self.executor.poll_monitor_change() {
                self.watcher.update(self.now, &id, self.executor.monitored(&id));
            } else {
                return;
            }
        }
    }
}

fn dead() -> Finding {
    Finding::Lost(Loss::Process(7))
}

fn no_pid_file() -> Finding {
    Finding::Missing(Loss::PidFile("gone".into()))
}

#[test]
fn an_exit_runs_the_monitor_at_once_and_a_failure_ends_the_watch() {
    let mut it = Harness::with_pid_file();
    it.kill(dead());
    it.finish(OcfExit::NotRunning);
    it.kill(dead());
    it.wait(60_000);
    assert_eq!(it.times(), [0]);
    assert!(!it.watcher.is_watching(&id()));
    it.finding = Finding::Present;
    it.wait(HOUR.into());
    assert!(it.watcher.is_watching(&id()));
}

#[test]
fn an_exit_that_the_agent_does_not_see_gets_a_bounded_number_of_monitors() {
    for (agent, afterwards) in [("ocf:p:anything", dead()), ("lsb:T", Finding::Present)] {
        let mut it = Harness::new(agent, &[]);
        it.kill(afterwards);
        it.wait(u64::from(HOUR) + 60_000);
        assert_eq!(it.times(), [0, 100, 400, 1400, 4400, 3_600_000], "{agent}");
    }
}

#[test]
fn follow_ups_end_when_the_pid_file_names_a_running_process() {
    let mut it = Harness::with_pid_file();
    it.kill(dead());
    it.finding = Finding::Present;
    it.wait(60_000);
    assert_eq!(it.times(), [0]);
}

#[test]
fn an_exit_during_a_monitor_runs_another_afterwards() {
    let mut it = Harness::unmonitored("ocf:p:T", &[("pid", "/p")]);
    it.request("monitor", HOUR);
    it.kill(dead());
    assert_eq!(it.runs.len(), 1);
    it.finish(OcfExit::Ok);
    assert_eq!(it.runs.len(), 2);
}

#[test]
fn a_successor_and_unrelated_events_cause_no_monitor() {
    let mut it = Harness::with_pid_file();
    it.kill(Finding::Present);
    it.change(Finding::Present);
    assert_eq!(it.watcher.poll_timeout(), None);
    assert_eq!(it.times(), []);
}

#[test]
fn a_clean_exit_counts_only_if_it_lasts() {
    let mut it = Harness::with_pid_file();
    it.change(no_pid_file());
    it.wait(999);
    it.finding = Finding::Present;
    it.wait(10_001);
    assert_eq!(it.times(), []);
    it.change(no_pid_file());
    it.wait(60_000);
    assert_eq!(it.times(), [12_000]);
}

#[test]
fn only_a_crash_runs_a_monitor_early_whose_failure_is_more_than_a_restart() {
    let unit = |state: &str| Loss::Unit { name: "u".into(), state: state.into() };
    let policies =
        [("CRM_meta_on_fail", "restart"), ("CRM_meta_on_fail", "fence"), (LAST_CHANCE, "true")];
    for (loss, expected) in [
        (Loss::Process(7), [true; 3]),
        (unit("failed"), [true; 3]),
        (unit("inactive"), [true, false, false]),
        (Loss::PidFile("gone".into()), [true, false, false]),
        (Loss::Mount("/m".into()), [true, false, false]),
        (Loss::Address([192, 0, 2, 1].into()), [true, false, false]),
        (Loss::Link("eth0".into()), [false; 3]),
    ] {
        let ran = policies.map(|policy| {
            let mut it = Harness::new("ocf:p:T", &[("pid", "/p"), policy]);
            it.change(Finding::Lost(loss.clone()));
            it.wait(60_000);
            !it.runs.is_empty()
        });
        assert_eq!(ran, expected, "{loss}");
    }
}

#[test]
fn only_the_regular_monitor_reports_a_hard_error() {
    for exit in [OcfExit::InvalidParameter, OcfExit::NotInstalled, OcfExit::NotConfigured] {
        let mut it = Harness::with_pid_file();
        it.kill(dead());
        it.wait_with(u64::from(HOUR) - 1, exit);
        assert_eq!((it.runs.len(), it.reported), (5, Some(OcfExit::Ok)));
        it.wait_with(1, exit);
        assert_eq!(it.reported, Some(exit));
    }
}

/// An early monitor has failed `lead` milliseconds before the regular one, and `action` is running.
fn recovering(lead: u32, action: &str) -> Harness {
    let mut it = Harness::with_pid_file();
    it.wait((HOUR - lead).into());
    it.kill(dead());
    it.finish(OcfExit::NotRunning);
    it.request("stop", 0);
    if action != "stop" {
        it.finish(OcfExit::Ok);
        it.request(action, 0);
    }
    it.reported = None;
    it
}

#[test]
fn an_early_recovery_fails_only_when_the_regular_monitor_is_due_or_its_time_is_up() {
    for action in ["start", "stop"] {
        for (lead, fails_after) in [(7000, 7000), (HOUR, 15_000)] {
            let mut it = recovering(lead, action);
            it.wait_with(fails_after - 1, OcfExit::Error);
            assert_eq!(it.reported, None, "{action}");
            it.wait_with(1, OcfExit::Error);
            assert_eq!(it.reported, Some(OcfExit::Error), "{action}");
        }
    }
}

#[test]
fn retries_end_with_a_successful_start() {
    let mut it = recovering(HOUR, "start");
    it.finish(OcfExit::NotInstalled);
    it.wait(3000);
    assert_eq!(it.reported, Some(OcfExit::Ok));
    it.request("stop", 0);
    it.finish(OcfExit::Error);
    assert_eq!(it.reported, Some(OcfExit::Error));
}

#[test]
fn a_start_is_not_retried_after_a_later_stop() {
    let mut it = recovering(HOUR, "start");
    it.finish(OcfExit::Error);
    it.request("stop", 0);
    it.wait_with(3000, OcfExit::Error);
    it.wait(60_000);
    assert_eq!(it.keys()[2..], ["r_start_0", "r_start_0", "r_stop_0", "r_stop_0"]);
}

#[test]
fn the_rate_is_bounded_across_restarts() {
    let mut it = Harness::with_pid_file();
    while it.now < Duration::from_secs(60) {
        it.kill(dead());
        if it.running.is_some() {
            it.finish(OcfExit::NotRunning);
            it.finding = Finding::Present;
            it.request("stop", 0);
            it.request("start", 0);
            it.request("monitor", HOUR);
            let early = it.runs.len() - 1;
            it.wait(0);
            it.runs.truncate(early);
        }
        it.now += Duration::from_millis(100);
    }
    let times = it.times();
    assert_eq!(times[..12], [0, 100, 200, 300, 400, 500, 600, 700, 800, 900, 5000, 10_000]);
    assert_eq!(times.len(), 21);
}

#[test]
fn only_a_recurring_monitor_that_passed_is_watched() {
    let mut it = Harness::unmonitored("ocf:p:T", &[]);
    for action in ["start", "monitor"] {
        it.request(action, 0);
        it.finish(OcfExit::Ok);
    }
    assert_eq!(it.inspections, []);

    it.request("monitor", HOUR);
    it.finish(OcfExit::NotRunning);
    it.kill(dead());
    assert_eq!(it.running, None);
}

#[test]
fn no_monitor_runs_early_after_a_cancel_or_a_change_of_state() {
    for action in ["cancel", "stop", "promote", "demote", "migrate_to", "reload"] {
        let mut it = Harness::with_pid_file();
        // The alarm waits for the notification, and so does the action.
        it.request("notify", 0);
        it.kill(dead());
        if action == "cancel" {
            let (monitor, hourly) = (Action::new("monitor").unwrap(), Interval::from_millis(HOUR));
            it.executor.cancel(it.clock(), &id(), &monitor, hourly).unwrap();
        } else {
            it.request(action, 0);
        }
        it.wait(1000);
        it.kill(dead());
        it.wait(60_000);
        assert!(!it.keys().iter().any(|key| key.contains("monitor")), "{action}: {:?}", it.runs);
    }
}

#[test]
fn the_most_frequent_monitor_of_the_current_role_runs_early() {
    let mut it = Harness::with_pid_file();
    it.request("promote", 0);
    it.finish(OcfExit::Ok);
    for interval in [3 * HOUR, 2 * HOUR] {
        it.request("monitor", interval);
        it.finish(OcfExit::Promoted);
    }
    it.runs.clear();
    it.kill(dead());
    it.finish(OcfExit::FailedPromoted);
    it.wait(60_000);
    assert_eq!(it.keys(), ["r_monitor_7200000"]);
}

#[test]
fn a_missing_pid_file_is_looked_for_again_but_daemons_are_not() {
    let mut it = Harness::unmonitored("ocf:p:T", &[("pid", "/p")]);
    it.finding = Finding::Unavailable;
    it.request("monitor", 1000);
    it.wait(2500);
    let file = Target::PidFile(PidFile::At("/p".into()));
    assert_eq!(it.inspections, [file.clone(), Target::Daemons, file.clone(), file.clone(), file]);
    it.finding = no_pid_file();
    it.wait(1000);
    it.finding = Finding::Present;
    it.wait(1000);
    assert!(it.watcher.is_watching(&id()));
    assert_eq!(it.times(), [0, 1000, 2000, 3000, 4000]);
}

#[test]
fn targets_follow_from_agent_and_parameters() {
    let daemons = "the processes that its agent started";
    let file = |path: &str| format!("the process in {path}, {daemons}");
    type Pairs<'a> = &'a [(&'a str, &'a str)];
    let cases: [(&str, Pairs, String); 16] = [
        ("systemd:web", &[], "unit web.service".into()),
        ("service:web", &[], format!("unit web.service, {daemons}")),
        ("lsb:web", &[("pid", "/p")], daemons.into()),
        ("stonith:fence_x", &[(SETTING, "/p")], String::new()),
        ("ocf:heartbeat:IPaddr2", &[("ip", "2001:DB8:0::1")], "address 2001:db8::1".into()),
        ("ocf:heartbeat:IPaddr2", &[("ip", "nonsense")], String::new()),
        ("ocf:heartbeat:Filesystem", &[("directory", "/srv")], "mount point /srv".into()),
        ("ocf:heartbeat:anything", &[], file("/var/run/anything_r.pid")),
        ("ocf:heartbeat:mysql", &[("pid", "/p")], file("/p")),
        ("ocf:heartbeat:pgsql", &[("pgdata", "/d/")], file("/d/postmaster.pid")),
        ("ocf:heartbeat:nginx", &[], file("the pid file of /etc/nginx/nginx.conf")),
        ("ocf:p:T", &[("named_pidfile", "/p"), ("rapid", "/x"), ("pid", "relative")], file("/p")),
        ("ocf:p:T", &[("pid_file", "/p"), (SETTING, "Off")], String::new()),
        ("ocf:p:T", &[("pid_file", "/p"), (SETTING, "/Q")], "the process in /Q".into()),
        ("ocf:p:T", &[("pid_file", "/p"), (SETTING, "yes")], file("/p")),
        ("ocf:p:T", &[("pid_file", "/p"), (SETTING, "run/p")], file("/p")),
    ];
    for (agent, pairs, expected) in cases {
        let parameters = Parameters::from_pairs(pairs.iter().copied()).unwrap();
        let targets = Setting::of(&parameters).targets(&id(), &agent.parse().unwrap(), &parameters);
        let shown: Vec<String> = targets.iter().map(Target::to_string).collect();
        assert_eq!(shown.join(", "), expected, "{agent} {pairs:?}");
    }
    let invalid = Parameters::from_pairs([(SETTING, "run/p")]).unwrap();
    assert_eq!(Setting::of(&invalid), Setting::Invalid("run/p".into()));
}

#[test]
fn pid_files_are_read_as_they_are_saved() {
    for text in ["42", "42\n", "\u{feff}42\r\n", "        42\n", "42\n/data\n1700000000\n", "42\0"]
    {
        assert_eq!(pid_in(text), Some(42), "{text:?}");
    }
    for text in ["", "\n", "0", "1", "-42", "42x", "4 2", "99999999999999999999"] {
        assert_eq!(pid_in(text), None, "{text:?}");
    }
}

#[test]
fn web_servers_name_their_pid_file_in_their_configuration() {
    let (nginx, apache) = (PidFile::Nginx("/c".into()), PidFile::Apache("/c".into()));
    for (file, text, expected) in [
        (&nginx, "# pid /old;\r\nuser www;  pid\t\"/a b\"; # here\r\n", Some("/a b")),
        (&nginx, "\u{feff}pid /a;", Some("/a")),
        (&nginx, "events {}\n", Some("/run/nginx.pid")),
        (&apache, "#PidFile /old\n  pidfile \"/a\"\r\n", Some("/a")),
        (&apache, "PidFile ${APACHE_PID_FILE}\n", None),
        (&apache, "PidFile /run/apache2$SUFFIX/pid\n", None),
    ] {
        assert_eq!(file.path(|_| Ok(text.into())).ok(), expected.map(Into::into), "{text:?}");
    }
}

#[test]
fn mount_points_are_unescaped() {
    let table =
        b"22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 0:5 / /a\\040b\\134\xff rw - tmpfs x rw\n\\";
    assert_eq!(Vec::from_iter(mount_points(table)), [&b"/"[..], b"/a b\\\xff"]);
}
