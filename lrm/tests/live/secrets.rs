//! A secret parameter on the way of an operation: it shows in no event, log, debug output, journal
//! or process list, whether it is kept in the configuration or in a file of its own. An OCF agent
//! gets its parameters in its environment, which only its own user may read.

use std::collections::BTreeSet;
use std::sync::{Mutex, Once};
use std::time::{Duration, Instant};

use lrm::executor::EventKind;
use lrm::operation::{PRIVATE_PARAMETERS, Parameters};

use crate::rig::{Rig, ms, request};

static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// A log that keeps every line.
struct Record;

impl log::Log for Record {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        LINES.lock().unwrap().push(record.args().to_string());
    }

    fn flush(&self) {}
}

fn record_the_log() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        log::set_logger(&Record).unwrap();
        log::set_max_level(log::LevelFilter::Trace);
    });
}

/// Stores a secret of the resource `r`, as `cibsecret` does.
fn store(rig: &Rig, name: &str, secret: &str) {
    let file = rig.scratch.path().join("secrets/r").join(name);
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(file.with_extension("sign"), lrm::digest::md5_hex(secret.as_bytes())).unwrap();
    std::fs::write(file, secret).unwrap();
}

/// Runs operations that work, fail, are repeated, cancelled and too late, with these parameters, and
/// says where a text showed meanwhile.
fn places(parameters: &[(&str, &str)], secret: &str) -> Vec<&'static str> {
    record_the_log();
    let mut rig = Rig::with(|config, scratch| {
        config.journal = Some(scratch.join("runs"));
        config.secrets = Some(scratch.join("secrets"));
    });
    store(&rig, "token", secret);
    let dir = rig.dir();
    let with = |how: &'static str| {
        let mut all = vec![("how", how), ("dir", dir.as_str()), ("token", "lrm://")];
        all.extend(parameters);
        all
    };
    let mut shown = Vec::new();
    let mut see = |place, text: &str| {
        if text.contains(secret) {
            shown.push(place);
        }
    };
    rig.register("r", "ocf:test:Misbehave");
    let mut late = request("r_promote_0", &with("secret_hang"));
    late.timeout = ms(3_000);
    let requests = [
        request("r_start_0", &with("secret")),
        request("r_monitor_0", &with("two_reasons")),
        late,
        request("r_monitor_200", &with("secret")),
    ];
    for request in requests {
        see("request", &format!("{request:?} {:?}", rig.driver.executor()));
        rig.execute(request).unwrap();
        let wait_limit = Instant::now() + Duration::from_secs(90);
        'run: loop {
            assert!(Instant::now() < wait_limit, "no result");
            rig.driver.turn(Some(ms(20))).unwrap();
            see(
                "journal",
                &String::from_utf8_lossy(&std::fs::read(rig.scratch.path().join("runs")).unwrap()),
            );
            for process in std::fs::read_dir("/proc").unwrap().flatten() {
                let line = std::fs::read(process.path().join("cmdline")).unwrap_or_default();
                see("process list", &String::from_utf8_lossy(&line));
            }
            while let Some(event) = rig.driver.poll_event() {
                see("event", &format!("{event:?}"));
                if matches!(event.kind, EventKind::Completed(_)) {
                    break 'run;
                }
            }
        }
    }
    // The agent had it.
    let received = rig.read("token");
    assert_eq!(received.lines().collect::<BTreeSet<_>>(), BTreeSet::from([secret]));
    rig.cancel("r_monitor_200").unwrap();
    rig.unregister("r");
    rig.seen.iter().for_each(|event| see("event", &format!("{event:?}")));
    LINES.lock().unwrap().iter().for_each(|line| see("log", line));
    shown.sort_unstable();
    shown.dedup();
    shown
}

#[test]
fn a_secret_shows_nowhere_but_to_its_agent() {
    assert_eq!(places(&[("passwd", "xyzzy-plugh-43")], "xyzzy-plugh-43"), [] as [&str; 0]);
    assert!(
        LINES.lock().unwrap().iter().any(|line| line.contains("r start (call")),
        "no log to look at"
    );
}

#[test]
#[ignore = "ten seconds of real time"]
fn a_secret_that_is_given_away_is_seen() {
    // As a parameter whose name does not say that it is one.
    assert_eq!(places(&[("colour", "planted-one")], "planted-one"), ["event", "request"]);
    // By the agent, to a program that it calls. What the agent prints is masked.
    assert_eq!(places(&[("tell", "1")], "planted-two"), ["process list"]);
}

#[test]
fn what_an_agent_prints_is_logged_and_reported_without_its_secrets() {
    record_the_log();
    let private = [("pin", "xyzzy-44"), (PRIVATE_PARAMETERS, "code pin")];
    // This password is part of `ocf-exit-reason:`.
    for (password, pin) in [("reason", &private[..]), ("xyzzy-45", &[("pin", "lrm://")])] {
        let mut rig = Rig::with(|config, scratch| config.secrets = Some(scratch.join("secrets")));
        store(&rig, "pin", "xyzzy-46");
        rig.register("r", "ocf:test:Misbehave");
        rig.run("r_start_0", &[&[("how", "loud"), ("password", password)], pin].concat());
        let result = rig.result("r_start_0");
        assert_eq!(result.outcome.reason.as_deref(), Some("rejected ****"));
        assert!(result.output.as_ref().unwrap().contains("cannot log in with **** or ****\n"));
    }
    let log = LINES.lock().unwrap().join("\n");
    assert!(log.contains("cannot log in with **** or ****") && !log.contains("xyzzy-4"), "{log}");
}

#[test]
fn values_that_cannot_be_passed_on_are_not_shown() {
    let error = Parameters::from_pairs([("passwd", "abc\0def")]).unwrap_err();
    assert_eq!(error.to_string(), "parameter `passwd` contains a NUL byte");
}
