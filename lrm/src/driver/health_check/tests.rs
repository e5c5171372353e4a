use std::io::{Read, Write};
use std::net::TcpListener;

use super::*;

const OK: &str = "HTTP/1.1 200 OK\r\n\r\nfine";
const LONG: Duration = Duration::from_secs(60);

/// A monitor's check of a service that has passed it.
fn proven(listener: &TcpListener, timeout: Duration) -> HealthCheck {
    let address = listener.local_addr().unwrap();
    proven_check(&format!("http://{address}/up?token=secret"), timeout)
}

fn proven_check(text: &str, timeout: Duration) -> HealthCheck {
    let check = Check::parse(text).unwrap();
    let history = History { proven: Some((check.clone(), timeout)), ..History::default() };
    HealthCheck {
        check,
        record: Record::Untried,
        timeout,
        accepts_late_answers: true,
        startup: LONG,
        is_start: false,
        history: Arc::new(Mutex::new(history)),
    }
}

fn listener() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

fn answer(listener: &TcpListener, response: &str) {
    let (mut stream, _) = listener.accept().unwrap();
    assert!(stream.read(&mut [0; 1024]).unwrap() > 0);
    stream.write_all(response.as_bytes()).unwrap();
}

/// The result without the target.
fn run(check: &HealthCheck, age: Option<Duration>) -> String {
    let health = check.run(Duration::MAX, Duration::ZERO, || ServiceRun { error: None, age });
    format!("{health:?}").replace(&format!("{}: ", check.check), "")
}

fn run_with(check: &HealthCheck, listener: &TcpListener, response: &str, age: u64) -> String {
    std::thread::scope(|scope| {
        scope.spawn(|| answer(listener, response));
        run(check, Some(Duration::from_secs(age)))
    })
}

#[test]
fn only_a_success_or_redirect_is_healthy() {
    for (response, expected) in [
        (OK, "Healthy"),
        ("HTTP/1.1 103 Hints\r\nLink: a\r\n\r\nHTTP/1.0 302\r\n\r\n", "Healthy"),
        ("HTTP/1.1 503 Busy\r\n\r\n", r#"Failed("HTTP status 503")"#),
        ("SSH-2.0\r\n", r#"Failed("the response is not HTTP")"#),
        ("", r#"Failed("no HTTP response")"#),
    ] {
        let listener = listener();
        assert_eq!(run_with(&proven(&listener, LONG), &listener, response, 99), expected);
    }
}

#[test]
fn a_late_answer_is_degraded_unless_the_user_has_set_the_timeout() {
    let silent = r#"Failed("no answer within 0.1 s")"#;
    for (accepts_late_answers, expected) in
        [(true, r#"Degraded("answers take longer than 0.1 s")"#), (false, silent)]
    {
        let listener = listener();
        let check =
            HealthCheck { accepts_late_answers, ..proven(&listener, Duration::from_millis(100)) };
        assert_eq!([run(&check, None), run(&check, None)], [silent; 2]);
        answer(&listener, OK);
        assert_eq!([run(&check, None), run(&check, None)], [expected, silent]);
    }
}

#[test]
fn a_check_cannot_fail_before_it_has_passed() {
    let (listener, sick) = (listener(), "HTTP/1.1 503 Busy\r\n\r\n");
    let changed = HealthCheck { timeout: LONG * 2, ..proven(&listener, LONG) };
    assert!(run_with(&changed, &listener, sick, 99).contains("never passed"));
    assert_eq!(run_with(&changed, &listener, OK, 99), "Healthy");
    assert!(run_with(&changed, &listener, sick, 99).starts_with("Failed"));
}

#[test]
fn only_a_run_that_began_after_the_last_success_gets_time_to_come_up() {
    let (listener, sick) = (listener(), "HTTP/1.1 503 Busy\r\n\r\n");
    let check = proven(&listener, LONG);
    assert_eq!(run_with(&check, &listener, OK, 0), "Healthy");
    assert!(run_with(&check, &listener, sick, 0).contains("was restarted"));
    assert!(run_with(&check, &listener, sick, 59).starts_with("Failed"));
}

#[test]
fn a_lookup_that_hangs_is_no_failure_and_is_not_repeated() {
    let listener = listener();
    let target = Target::parse("http://shop.invalid/").unwrap();
    let check = HealthCheck { check: Check::Connect(target.clone()), ..proven(&listener, LONG) };
    let (sender, lookup) = channel();
    check.history.lock().unwrap().lookup = Some((target, lookup));
    let health = check.run(Duration::from_millis(20), Duration::ZERO, ServiceRun::default);
    assert!(matches!(&health, Health::Degraded(text) if text.contains("lookup")), "{health:?}");
    sender.send(Ok(vec![listener.local_addr().unwrap()])).unwrap();
    assert_eq!(run_with(&check, &listener, OK, 99), "Healthy");
}

#[test]
fn only_a_check_that_has_passed_in_the_cluster_fails_a_start() {
    let short = Duration::from_millis(1);
    for (record, startup, expected) in [
        (Record::Passed, short, "Failed"),
        (Record::Untried, short, "never passed"),
        (Record::Failing, Duration::MAX, "never passed"),
    ] {
        let (check, history) = (proven_check("command:false", LONG), Arc::default());
        let result = run(&HealthCheck { record, startup, is_start: true, history, ..check }, None);
        assert!(result.contains(expected), "{record:?}: {result}");
    }
}

#[test]
fn a_command_has_the_rules_of_a_request_and_no_privileges() {
    for (line, expected) in [
        ("test $(id -u) != 0 && head -c 1000000 /dev/zero", "Healthy"),
        ("echo secret; exit 3", r#"Failed("exit status 3")"#),
        ("/nonexistent", r#"Degraded("could not be made: the command was not found")"#),
    ] {
        assert_eq!(run(&proven_check(&format!("command:{line}"), LONG), None), expected);
    }
    let hung = proven_check("command:sleep 1000", Duration::from_millis(100));
    assert_eq!(run(&hung, None), r#"Failed("no answer within 0.1 s")"#);
}
