//! The recipe `service` under faults, with a real unit and no command after the setup. With `--no-capture`, the tests
//! print the times of the manual's table.

use std::thread::sleep;
use std::time::{Duration, Instant};

use cluster_lab::recipe::{FLOATING_ADDRESS, Site};
use cluster_lab::{FenceMode, Machine, run_on_all, wait_until};

use crate::setup::BINARY;

/// `/share/away` stands for an unreachable database, and `/damaged` for a fault of one node.
const UNIT: &str = r#"[Unit]
StartLimitIntervalSec=1h
StartLimitBurst=2
[Service]
Type=simple
PIDFile=
ExecStartPre=
ExecStart=
ExecStart=/bin/sh -c 'test -e /share/away || { nginx; sleep 3; }; \
    until test -e /share/away -o -e /damaged; do sleep .2; done; echo cannot reach the database; exit 3'
ExecStop=
ExecStop=/bin/sh -c 'test ! -e /share/slow || sleep 30'
TimeoutStopSec=40
"#;
const ALERT: &str = r#"[alert.file]
path = "/usr/share/understudy/alerts/alert_file"
meta.summary = true
recipients = [{ value = "/share/alerts" }]"#;

fn site() -> Site {
    let site = Site::formed(BINARY);
    site.lab.fence_device().set_boot_delay(None);
    for node in &site.nodes {
        node.run("mkdir -p /etc/systemd/system/nginx.service.d; hostname >/var/www/html/node");
        node.write("/etc/systemd/system/nginx.service.d/test.conf", UNIT);
    }
    site.follow("service", "Set up");
    site
}

fn apply(site: &Site, edit: &str) {
    site.nodes[0].run(&format!("cd /root; {edit}; understudy apply service.toml --yes"));
}

/// Prints the time until a client gets an answer, from any node but `former`.
fn measure(site: &Site, fault: &str, former: Option<&Machine>) {
    let (started, former) = (Instant::now(), former.map_or("", Machine::name));
    site.client.until(&format!(
        "curl -sf --max-time .5 http://{FLOATING_ADDRESS}/node | grep -vx '{former}'"
    ));
    println!("{fault}: {:.1} s", started.elapsed().as_secs_f32());
}

#[test]
#[ignore = "needs root and systemd"]
fn an_outage_of_its_database_passes_and_is_reported() {
    let site = site();
    let anna = &site.nodes[0];
    anna.exits(1, "understudy alert test", "no alert is configured");
    apply(&site, &format!("install -m 666 /dev/null /share/alerts; echo '{ALERT}' >>service.toml"));
    anna.exits(
        0,
        "understudy alert test; grep -c 'a test' /share/alerts; : >/share/alerts",
        "\n3\n",
    );

    anna.run("touch /share/away");
    sleep(Duration::from_secs(45));
    anna.until("(understudy status --json || true) | grep 'The next attempt is in'");
    anna.run("rm /share/away");
    measure(&site, "after the database was away for 45 s", None);
    let error = "nginx.service exited with status 3";
    anna.exits(0, "understudy why shop", &format!("(?s){error}.*Log of nginx.*cannot reach the"));
    anna.exits(1, "cibadmin -Q | grep 'cannot reach'", "");
    anna.until("grep 'is back' /share/alerts");
    anna.exits(
        0,
        "grep -v ' Cluster shop: ' /share/alerts",
        &format!(r"\A\S+ shop is down: .*{error}\n\S+ shop is back on \w+\n\z"),
    );

    let damaged = site.address_holder();
    damaged.run("touch /damaged");
    measure(&site, "it crashes on one node, 3 s after each start", Some(damaged));
    assert_eq!(site.lab.fence_device().targets(), [""; 0]);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_slow_stop_is_awaited_and_a_silent_service_moves() {
    let site = site();
    let holder = site.address_holder();
    holder.run("touch /share/slow; understudy resource restart shop-web; rm /share/slow");

    apply(
        &site,
        r#"sed -i '/^meta.health-check/a meta.health-check-startup = "10s"' service.toml"#,
    );
    holder.run("chmod 0 /var/www/html");
    holder.until("(understudy status --json || true) | grep 'degraded.*HTTP status 403'");
    measure(&site, "it returns errors, from the first failed check", Some(holder));
    assert_eq!(site.lab.fence_device().targets(), [""; 0]);

    apply(&site, r#"sed -i '/^meta.health-check =/a op.stop.timeout = "20s"' service.toml"#);
    let short = "stop of shop-web has a timeout of 20 s, but its unit may take 40 s";
    holder.until(&format!("understudy check 2>&1 | grep '{short}'"));
    holder.exits(0, "! understudy drill --json", short);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_pulled_cable_and_an_absent_fence_device() {
    let site = site();
    site.follow("service", "Move it");
    run_on_all(
        &site.nodes,
        "ip link add svc up type veth peer cable; ip link set cable up; ip address add 198.51.100.1/24 dev svc",
    );
    apply(
        &site,
        r#"sed -i 's/"shop-ip"]/"shop-ip", "second"]/' service.toml
        printf '%s\n' '[resource.second]' 'agent = "ocf:heartbeat:IPaddr2"' 'params.ip = "198.51.100.10"' 'monitor = "10s"' >>service.toml"#,
    );
    let unplugged = site.address_holder();
    unplugged.run("ip link set cable down");
    measure(&site, "its cable is pulled", Some(unplugged));
    unplugged.until("understudy why second | grep 'Cause: link check of second .* svc is down'");

    let (lost, device) = (site.address_holder(), site.lab.fence_device());
    device.set_mode(FenceMode::Fails);
    lost.cut_power();
    sleep(Duration::from_secs(60));
    unplugged
        .until("(understudy status --json || true) | grep 'is fenced[^\"]*The next attempt is in'");
    device.set_mode(FenceMode::Works);
    measure(&site, "after the fence device was away for 60 s", Some(lost));
    assert_ne!(site.address_holder().name(), unplugged.name());
}

#[test]
#[ignore = "needs root and systemd"]
fn a_process_that_outlives_the_stop_gets_its_node_fenced() {
    let site = site();
    let holder = site.address_holder();
    let unit =
        "[Service]\nTimeoutStopSec=1\nKillMode=control-group\nKillSignal=SIGCONT\nSendSIGKILL=no\n";
    holder.write("/etc/systemd/system/nginx.service.d/unkillable.conf", unit);
    holder.run(&format!("crm_standby -N {} -v on", holder.name()));
    wait_until("another node runs the unit", || {
        site.nodes.iter().any(|node| {
            node.name() != holder.name() && node.sh("systemctl is-active nginx").succeeded()
        })
    });
    assert!(!holder.is_on());
}

#[test]
#[ignore = "needs root and systemd"]
fn cancelled_waits_for_health_share_one_startup_time() {
    let site = site();
    let holder = site.address_holder();
    apply(
        &site,
        r#"sed -i '/^meta.health-check/a meta.health-check-startup = "30s"' service.toml"#,
    );
    holder.run("chmod 0 /var/www/html; systemctl kill nginx");
    // Each edit cancels the wait.
    holder.until(&format!(
        "crm_resource -r shop-ip --meta -p note -v $(date +%s); sleep 3
         crm_failcount -q -G -r shop-web -N {} | grep INFINITY",
        holder.name()
    ));
    holder.run("journalctl -u understudy | grep 'no longer waiting for shop-web'");
    assert_eq!(site.lab.fence_device().targets(), [""; 0]);
}

#[test]
#[ignore = "needs root and systemd"]
fn the_unit_is_stopped_only_where_that_can_help() {
    let site = site();
    let holder = site.address_holder();
    let stops = "journalctl -u understudy | grep -c 'shop-web stop' || true";
    let degraded = |text: &str| {
        holder.until(&format!("(understudy status --json || true) | grep 'degraded.*{text}'"));
    };
    let edit = "[Service]\nRestart=always\nExecStartPre=/bin/sleep 25\n";
    holder.write("/etc/systemd/system/nginx.service.d/zz-edited.conf", edit);
    holder.exits(0, "systemctl daemon-reload; systemctl show nginx -p Restart", "Restart=no");
    holder.run("systemctl restart --no-block nginx");
    degraded("nginx.service is activating");
    holder.until("understudy status");

    let wrong = "cd /root; sed -i 's|127.0.0.1/|127.0.0.1:81/|' service.toml; understudy apply service.toml --yes";
    site.nodes[0].exits(1, wrong, "degraded with its new health check");
    sleep(Duration::from_secs(25));
    assert_eq!(holder.run(stops).trim(), "0");
    apply(&site, "sed -i 's|:81/|/|' service.toml");

    // The unit is stopped beside a frozen bus, and is not started on a node without one.
    holder.run("systemctl kill -s STOP dbus");
    degraded("does not answer over D-Bus");
    let other = site.nodes.iter().find(|node| node.name() != holder.name()).unwrap();
    other.run("systemctl mask --now dbus.socket dbus.service");
    other.exits(1, &format!("understudy resource move shop {}", other.name()), "cannot run units");
    wait_until("the third node runs the unit", || {
        let running =
            site.nodes.iter().filter(|node| node.sh("systemctl is-active nginx").succeeded());
        matches!(Vec::from_iter(running)[..], [node] if ![holder.name(), other.name()].contains(&node.name()))
    });
    assert_eq!(site.lab.fence_device().targets(), [""; 0]);
}
