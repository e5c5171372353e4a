//! A managed unit runs on one node, whatever else tries to start it, and its parts and workers go with it.

use cluster_lab::{Lab, Machine};

use crate::setup::{self, FENCE_DEVICE, load, run_on_all};

const SLEEP: &str = "[Service]\nExecStart=/bin/sleep infinity\n";
const AT_BOOT: &str = "[Install]\nWantedBy=multi-user.target\n";
const WRAPPER: &str = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n";

/// Two nodes, and a third host with the binary and the key.
fn cluster(units: &[(&str, String)]) -> (Lab, [Machine; 3]) {
    let (lab, hosts) = setup::boot(["n1", "n2", "n3"]);
    setup::configure(&hosts, &setup::encrypted_ring(&hosts[..2]).set("quorum.two_node", 1));
    for (host, (name, text)) in hosts.iter().flat_map(|host| units.iter().map(move |it| (host, it)))
    {
        host.write(format!("/etc/systemd/system/{name}"), text);
    }
    setup::install_binary(&hosts);
    run_on_all(&hosts[..2], "systemctl enable --now understudy");
    hosts[0].until_online("n1 n2");
    (lab, hosts)
}

fn reboot(host: &Machine) {
    host.run("systemctl stop understudy-messaging understudy-remote");
    host.cut_power();
    host.power_on();
    host.wait_for_boot();
}

fn is_blocked(unit: &str) -> String {
    format!(
        "systemctl stop {unit}; systemctl start {unit}; test $(systemctl is-active {unit}) = inactive"
    )
}

#[test]
#[ignore = "needs root and systemd"]
fn only_the_holder_starts_a_unit_except_in_maintenance_or_by_force() {
    let app = format!("[Unit]\nAfter=multi-user.target\n{SLEEP}{AT_BOOT}");
    let (lab, [n1, n2, n3]) = cluster(&[("app.service", app), ("each.service", SLEEP.into())]);
    n3.run("systemctl enable --now understudy-remote");
    load(
        &n1,
        &format!(
            "{FENCE_DEVICE}
             primitive n3 ocf:pacemaker:remote op monitor interval=20s
             primitive app systemd:app op monitor interval=5s
             primitive each systemd:each
             clone all each meta target-role=Stopped
             location home app 100: n1
             location connection n3 100: n1"
        ),
    );
    n1.until("systemctl is-active app");
    for host in [&n2, &n3] {
        host.until("systemctl cat app | grep start-allowed");
        host.run(&is_blocked("app"));
    }
    n2.run(
        "systemctl enable app; systemctl start each; systemctl is-active each; systemctl stop each",
    );
    n2.exits(3, "systemctl start app; systemctl status app", "start-allowed-by-cluster");
    n1.run("systemctl restart app; systemctl is-active app");
    n1.run(
        "! systemctl show -p After multi-user.target | grep -E ' (understudy|pacemaker).service'",
    );
    n2.exits(1, "understudy force-start app", "this node is running");

    n1.run("understudy maintenance on app");
    reboot(&n2);
    n1.until_online("n1 n2 n3");
    n2.run("test $(systemctl is-active app) = inactive");
    n2.until("systemctl start app; systemctl is-active app");
    n2.run("systemctl stop app");
    n1.run("understudy maintenance off app");
    n2.until(&is_blocked("app"));

    n1.run("understudy resource stop app");
    n1.run(&is_blocked("app"));
    n2.run("systemctl stop understudy; understudy force-start app; systemctl start understudy");
    n2.until("! systemctl is-active app");
    n2.run(&is_blocked("app"));
    // No stop by the cluster ends this permit, but only the probe.
    n2.run("systemctl stop understudy; understudy force-start app; systemctl stop app; systemctl start understudy");
    n1.until_online("n1 n2 n3");
    n1.settle();
    n2.run(&is_blocked("app"));

    n1.run("crm --force configure delete home app");
    [&n1, &n2, &n3]
        .iter()
        .for_each(|it| drop(it.until("systemctl start app; systemctl is-active app")));
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn parts_workers_and_sockets_go_with_their_unit() {
    let part = format!(
        "[Unit]\nPartOf=suite.service\nBefore=suite.service\n{SLEEP}ExecStop=/bin/sleep 2\n"
    );
    let runner = "[Unit]\nAfter=pacemaker.service\n[Service]\nKillMode=process\nTimeoutStopSec=1\n\
                  ExecStart=/bin/sh -c 'echo \"a\\n\\nb\"; (trap \"\" TERM; exec sleep 4242) & exec sleep infinity'\n";
    let (lab, [n1, n2, _]) = cluster(&[
        ("suite.service", format!("[Unit]\nWants=suite@a.service\n{WRAPPER}")),
        ("suite@.service", part),
        ("hollow.service", WRAPPER.into()),
        ("hollow@.service", format!("[Unit]\nPartOf=hollow.service\n{SLEEP}")),
        ("runner.service", runner.into()),
        ("lazy.socket", "[Socket]\nListenStream=7000\n".into()),
        (
            "lazy.service",
            "[Service]\nExecStart=/bin/sh -c 'test $LISTEN_FDS && exec sleep infinity'\n".into(),
        ),
    ]);
    run_on_all(&[n1.clone(), n2.clone()], "systemctl start lazy.socket");
    load(
        &n1,
        &format!(
            "{FENCE_DEVICE}
             primitive suite systemd:suite op monitor interval=2s
             primitive runner systemd:runner
             primitive lazy systemd:lazy op monitor interval=2s
             primitive hollow systemd:hollow
             group all runner lazy suite
             location home all 100: n1"
        ),
    );
    n1.exits(0, "cibadmin -Q -o status", "use hollow@INSTANCE.service instead");
    n1.until("systemctl is-active suite@a && pgrep -f 'slee[p] 4242'");
    n1.until("! systemctl show -p Before runner | grep pacemaker.service");
    n2.until("systemctl cat suite@a | grep start-allowed");
    n2.run("systemctl start suite suite@a; ! systemctl is-active suite@a");
    n2.run("bash -c 'echo >/dev/tcp/127.0.0.1/7000' || true");
    n2.until("systemctl is-failed lazy.socket");

    n1.run("systemctl kill -s KILL suite@a");
    n1.until("cibadmin -Q -o status | grep 'its part suite@a.service is failed'");
    n1.until("systemctl is-active suite@a");

    n1.run("crm_standby -N n1 -v on");
    n2.until("systemctl is-active runner");
    n1.run("test $(systemctl is-active suite@a) = inactive; ! pgrep -f 'slee[p] 4242'");
    n2.until("systemctl is-active suite@a");
    n2.run("systemctl is-active lazy; crm_failcount -q -G -r lazy -N n2 | grep -x 0");

    n1.run("understudy maintenance on");
    n2.run("systemctl stop understudy-messaging; understudy install --remove");
    n2.run(
        "! systemctl cat suite suite@a runner lazy | grep -i -e understudy -e 'Cluster Controlled'",
    );
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_health_check_fails_a_start_only_once_it_has_passed() {
    let server = "[Service]\nExecStart=/usr/bin/openssl s_server -quiet -www -accept 8443 -cert /share/pem\n";
    let (lab, [n1, n2, _]) = cluster(&[("app.service", server.into())]);
    n1.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout - >/share/pem");
    let resource = |check: &str| {
        format!(
            "primitive app systemd:app op monitor interval=2s meta health-check=\"{check}\" health-check-startup=3s"
        )
    };
    load(
        &n1,
        &format!(
            "{FENCE_DEVICE}\n{}\nlocation home app 100: n1",
            resource("https://127.0.0.1:8443/")
        ),
    );
    n1.until("grep passed /var/lib/understudy/health-checks");

    load(&n1, &resource("command:test -e /share/well"));
    n1.until("cibadmin -Q -o status | grep 'never passed'");
    n1.run("understudy node standby n1");
    n2.run("systemctl is-active app; touch /share/well");
    n2.until("grep passed /var/lib/understudy/health-checks");

    // Only n2's disk knows of the pass now.
    run_on_all(&[n1.clone(), n2.clone()], "systemctl stop understudy-messaging");
    n1.run("rm /share/well");
    run_on_all(&[n1.clone(), n2.clone()], "systemctl start understudy");
    n1.until("crm_failcount -q -G -r app -N n2 | grep INFINITY");
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn what_surrounds_a_unit_neither_runs_twice_nor_gets_its_node_fenced() {
    let (lab, [n1, n2, _]) = cluster(&[
        ("db.service", format!("[Unit]\nRequiresMountsFor=/srv/db-1\n{SLEEP}")),
        ("side.service", format!("[Unit]\nPartOf=db.service\n{SLEEP}ExecStop=/bin/sleep 30\n")),
        ("late.service", WRAPPER.into()),
    ]);
    run_on_all(
        &[n1.clone(), n2.clone()],
        "mkdir -p /srv/db-1; echo 'tmpfs /srv/db-1 tmpfs noauto' >/etc/fstab; systemctl daemon-reload",
    );
    load(
        &n1,
        &format!(
            "{FENCE_DEVICE}
             primitive files Filesystem params device=tmpfs directory=/srv/db-1 fstype=tmpfs
             primitive db systemd:db op stop timeout=5s interval=0
             primitive late systemd:late
             group all files db late
             location home all 100: n1"
        ),
    );
    n1.until("systemctl is-active late");
    n2.until("systemctl cat db | grep start-allowed");
    n2.run("systemctl restart db; ! mountpoint /srv/db-1");

    n2.write("/etc/systemd/system/late.service", format!("[Unit]\nWants=part.service\n{WRAPPER}"));
    n2.write("/etc/systemd/system/part.service", format!("[Unit]\nPartOf=late.service\n{SLEEP}"));
    n2.run("systemctl daemon-reload; systemctl start late");
    n2.until("! systemctl is-active part");

    n1.run("understudy maintenance on");
    n2.until("test -e /run/understudy/start-*/db.service/unmanaged");
    n2.run("systemctl stop understudy");
    n2.run(&is_blocked("db"));
    n1.run("understudy maintenance off; systemctl start side; understudy resource stop db");
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_restart_is_no_failure_and_a_shutdown_moves_units_in_any_order() {
    let part = format!(
        "[Unit]\nPartOf=suite.service\nBefore=suite.service\n{SLEEP}ExecStop=/bin/sleep 3\n"
    );
    let (lab, [n1, n2, _]) = cluster(&[
        ("late.service", format!("[Unit]\nAfter=multi-user.target\n{SLEEP}")),
        ("suite.service", format!("[Unit]\nWants=part.service\n{WRAPPER}{AT_BOOT}")),
        ("part.service", part),
        ("echo.socket", "[Socket]\nListenStream=7000\nAccept=yes\n".into()),
        ("echo@.service", "[Service]\nExecStart=/bin/sleep 4343\n".into()),
    ]);
    n1.run("systemctl enable suite");
    load(
        &n1,
        &format!(
            "{FENCE_DEVICE}
             primitive late systemd:late
             primitive suite systemd:suite op monitor interval=1s
             primitive echo systemd:echo.socket
             group all late suite echo
             location home all 100: n1"
        ),
    );
    n1.until("bash -c 'echo >/dev/tcp/127.0.0.1/7000'");
    n1.until("pgrep -f 'slee[p] 4343'");
    n1.run("understudy resource restart echo; ! pgrep -f 'slee[p] 4343'");
    n1.run("systemctl restart suite; sleep 2; crm_failcount -q -G -r suite -N n1 | grep -x 0");

    n1.sh("systemctl poweroff");
    n2.until("systemctl is-active part && systemctl is-active echo.socket");
    assert_eq!(lab.fence_device().history(), []);
}
