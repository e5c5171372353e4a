//! The driver on real sockets and files.

use super::*;
use crate::protocol::{Fault, Trouble};

#[test]
fn flow_control_never_exceeds_the_socket_buffer() {
    let limits = FlowLimits { rotation: 384, visit: 256, accelerated: 128, bytes: 544 << 10 };
    for (granted, rotation, visit, bytes) in
        [(8 << 20, 384, 256, 544 << 10), (425_984, 184, 184, 257_600), (4096, 16, 16, 22_400)]
    {
        let mut fitted = limits;
        fit_to_buffer(&mut fitted, granted);
        assert_eq!((fitted.rotation, fitted.visit, fitted.bytes), (rotation, visit, bytes));
        assert!(fitted.accelerated <= fitted.visit);
    }
}

/// A node whose only peer is at an address that its socket cannot send to.
fn lonely_configuration(state: &std::path::Path) -> DriverConfiguration {
    let address = |link, ip: [u8; 4], port| crate::link::LinkAddress {
        link,
        address: std::net::SocketAddr::from((ip, port)),
    };
    let ids: Vec<crate::NodeId> = (1..=2).filter_map(crate::NodeId::new).collect();
    let peers = vec![
        crate::link::Peer { node: ids[0], addresses: vec![address(0, [127, 0, 0, 1], 0)] },
        crate::link::Peer { node: ids[1], addresses: vec![address(0, [192, 0, 2, 1], 5405)] },
    ];
    let token = Duration::from_millis(200);
    let mut ring = RingConfiguration::new(ids[0], ids.clone());
    ring.timing = crate::ring::Timing::from_token(token);
    let links = LinkConfiguration::new(ids[0], peers, token);
    DriverConfiguration {
        endpoint: EndpointConfiguration { ring, links, keyring: None },
        binds: vec![LinkBind::unicast(0, std::net::SocketAddr::from(([127, 0, 0, 1], 0)))],
        state_directory: state.to_owned(),
        socket_buffer: 1 << 18,
    }
}

fn until(driver: &mut Driver, what: &str, wanted: impl Fn(&Trouble) -> bool) {
    let end = std::time::Instant::now() + Duration::from_secs(60);
    loop {
        driver.turn(Some(Duration::from_millis(20))).unwrap();
        while let Some(event) = driver.poll_event() {
            if matches!(&event, NodeEvent::Trouble(trouble) if wanted(trouble)) {
                return;
            }
        }
        assert!(std::time::Instant::now() < end, "{what}: not told within a minute");
    }
}

#[test]
fn a_node_that_cannot_send_or_does_not_run_says_so() {
    let state = std::env::temp_dir().join(format!("cpg-lonely-{}", std::process::id()));
    std::fs::create_dir_all(&state).unwrap();
    let mut driver = Driver::start(lonely_configuration(&state)).unwrap();
    let sends = Trouble::CannotForm(Fault::SendFailures);
    until(&mut driver, "nothing can be sent", |trouble| *trouble == sends);
    let away = Duration::from_millis(300);
    std::thread::sleep(away); // longer than four fifths of the token timeout of 200 ms
    let missed = |trouble: &Trouble| matches!(trouble, Trouble::NotScheduled(m) if m.delay >= away);
    until(&mut driver, "it did not run", missed);
    assert!(driver.schedule_misses().any(|miss| miss.delay >= away));
    std::fs::remove_dir_all(&state).unwrap();
}

#[test]
fn a_configuration_that_cannot_work_is_refused_by_name() {
    type Change = fn(&mut DriverConfiguration);
    let cases: [(&str, Change); 8] = [
        (
            "binds is empty; expected a list with link 0, on which node 2 is at 192.0.2.1:5405",
            |c| c.binds.clear(),
        ),
        ("binds is for links [1];", |c| c.binds[0].link = 1),
        ("links.node is 2; expected 1,", |c| c.endpoint.links.node = c.endpoint.ring.peers[1]),
        ("ring.payload is 0; expected 64 to 60000", |c| c.endpoint.ring.payload = 0),
        ("ring.limits.rotation is 0;", |c| c.endpoint.ring.limits.rotation = 0),
        ("ring.limits.visit is 0;", |c| c.endpoint.ring.limits.visit = 0),
        ("links.silence is 0ns;", |c| c.endpoint.links.silence = Duration::ZERO),
        ("binds[0].link is 8; expected 0 to 7, each once", |c| c.binds[0].link = 8),
    ];
    for (text, change) in cases {
        let mut configuration = lonely_configuration(&std::env::temp_dir());
        change(&mut configuration);
        assert!(configuration.check().unwrap_err().to_string().starts_with(text));
        let error = Driver::start(configuration).map(drop).unwrap_err().to_string();
        assert!(error.starts_with(text), "{error}");
    }
}

#[test]
fn a_state_directory_that_is_missing_is_told_at_the_start() {
    let state = std::env::temp_dir().join(format!("cpg-missing-{}", std::process::id()));
    let error = Driver::start(lonely_configuration(&state)).map(drop).unwrap_err();
    assert!(matches!(error, DriverError::Store(_)), "{error}");
}

/// Forms more rings than numbers are reserved for.
fn form_rings(driver: &mut Driver) {
    for _ in 0..600 {
        driver.act(|node, now| node.force_gather(now)).unwrap();
        let end = std::time::Instant::now() + Duration::from_secs(60);
        while driver.endpoint().node().protocol().ring().is_none() {
            driver.turn(Some(Duration::from_millis(1))).unwrap();
            assert!(std::time::Instant::now() < end, "the ring waits");
        }
        while driver.poll_event().is_some() {}
    }
}

#[test]
fn a_disk_that_refuses_ring_numbers_ends_no_ring() {
    let state = std::env::temp_dir().join(format!("cpg-refused-{}", std::process::id()));
    std::fs::create_dir_all(&state).unwrap();
    let mut driver = Driver::start(lonely_configuration(&state)).unwrap();
    std::fs::remove_file(state.join("ringid_1")).unwrap();
    // Directories are where the number is to be written.
    for name in ["ringid_1", "ringid_1.new"] {
        std::fs::create_dir(state.join(name)).unwrap();
    }
    form_rings(&mut driver);
    std::fs::remove_dir_all(&state).unwrap();
}

#[test]
fn a_disk_that_never_answers_holds_up_no_ring() {
    let state = std::env::temp_dir().join(format!("cpg-stuck-{}", std::process::id()));
    std::fs::create_dir_all(&state).unwrap();
    let mut driver = Driver::start(lonely_configuration(&state)).unwrap();
    std::fs::remove_file(state.join("ringid_1")).unwrap();
    // Whoever opens a pipe to write waits until somebody reads.
    for name in ["ringid_1", "ringid_1.new"] {
        nix::unistd::mkfifo(&state.join(name), nix::sys::stat::Mode::S_IRWXU).unwrap();
    }
    form_rings(&mut driver);
    std::fs::remove_dir_all(&state).unwrap();
}

/// The numbers of a node rise over all its starts, also when it was killed in between.
#[test]
fn a_start_goes_on_above_all_numbers_that_were_used() {
    let state = std::env::temp_dir().join(format!("cpg-numbers-{}", std::process::id()));
    std::fs::create_dir_all(&state).unwrap();
    let path = state.join("ringid_1");
    std::fs::write(&path, 5_000_000_u64.to_ne_bytes()).unwrap(); // as a release without reservations leaves it
    let mut last = 5_000_000;
    for _ in 0..3 {
        let mut driver = Driver::start(lonely_configuration(&state)).unwrap();
        let first = driver.endpoint().node().protocol().ring().unwrap().0.sequence;
        assert!(first > last, "{first} after {last}");
        driver.act(|node, now| node.force_gather(now)).unwrap();
        last = driver.endpoint().node().protocol().ring().unwrap().0.sequence;
        let stored = u64::from_ne_bytes(std::fs::read(&path).unwrap().try_into().unwrap());
        assert!(stored >= last, "{last} is used, {stored} stored");
    }
    std::fs::remove_dir_all(&state).unwrap();
}
