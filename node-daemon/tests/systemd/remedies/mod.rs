//! Each command that `status` prints resolves its finding, or shows the cause.

mod case;

use std::collections::BTreeSet;

use cluster_lab::{Kind, Lab, Machine};
use policy_engine::lint::Code;

use self::case::{Case, case, check_all, perform};
use crate::setup;

/// Its monitor is too rare to react to what the cases do.
const WEB: &str = r#"add <primitive id="web" class="ocf" provider="lab" type="App"><operations>
    <op id="web-monitor" name="monitor" interval="1h"/>
    <op id="web-stop" name="stop" interval="0" timeout="120s" on-fail="block"/></operations></primitive>"#;
const DB: &str = r#"add <clone id="dbs"><primitive id="db" class="ocf" provider="lab" type="App"><operations>
    <op id="db-monitor" name="monitor" interval="2s" on-fail="standby"/></operations></primitive></clone>"#;

/// Two nodes with `web`, which prefers n2, and the clone `dbs`.
#[rustfmt::skip]
fn of_resources() -> Vec<Case> {
    vec![
        case("no-fencing fencing", "agent list", "").shows("fence_lab"),
        case("unfenceable-node n2", "stonith_admin", "device n1")
            .first("crm_resource -r power -p pcmk_host_list -v n1,n2; settle").shows("power").then("healthy"),
        case("fence-device power", "resource start", "meta power target-role Stopped; settle"),
        case("fencing-disabled fencing", "crm_attribute", "option stonith-enabled false"),
        case("fencing-failed n2", "--cleanup", "fencing fails; ! stonith_admin --reboot n2 --timeout 3").first("fencing works"),
        case("maintenance cluster", "maintenance off", "option maintenance-mode true"),
        case("maintenance n2", "maintenance off", "crm_attribute -N n2 -n maintenance -v true"),
        case("stop-all-resources cluster", "cluster start", "option stop-all-resources true"),
        case("node-standby n2", "node online", "crm_standby -N n2 -v on"),
        case("node-standby n2", "node online", "crm_standby -N n2 -v on -l reboot").then("settle"),
        case("node-standby n2", "resource cleanup", "@n2 agent db stop").first("settle"),
        case("node-unhealthy n1", "cibadmin", "option node-health-strategy migrate-on-red; attrd_updater -n '#health-disk' -U red")
            .shows("#health-disk.*red").then("attrd_updater -n '#health-disk' -D; healthy"),
        case("leftover-constraint cli-ban-web-on-n1", "resource clear", "crm_resource -r web --ban -N n1"),
        case("leftover-constraint cli-prefer-web", "resource clear", "settle; crm_resource -r web --move -N n1"),
        case("resource-disabled web", "resource start", "meta web target-role Stopped"),
        // Another agent makes `apply` stop `web` first. A policy from a pipe cannot be applied again.
        case("apply-unfinished cluster", "--unfinished", "settle; hold web.stop; understudy export | sed s/lab:App/lab:Service/ \
            | understudy apply - --yes --force >/dev/null 2>&1 & echo $! >/run/apply.pid; \
            until test -e /share/delayed/web.stop; kill -KILL $(</run/apply.pid); repair web.stop; settle").then("settle; healthy"),
        case("agent-degraded db", "crm_resource", "fail db.monitor 190").shows("rc=190").then("repair db.monitor; healthy"),
        case("agent-outage db", "crm_mon", "attrd_updater -n db-outage -U stuck").shows("stuck").then("attrd_updater -n db-outage -D; healthy"),
        case("agent-waiting db", "crm_mon", "attrd_updater -n db-waiting -U copying").shows("copying").then("attrd_updater -n db-waiting -D; healthy"),
        case("agent-stuck db", "ps", r#"cibadmin -C -o status -X '<understudy_stuck_agent id="stuck" subject="db" node="n2" text="monitor"/>'"#)
            .on("n2").shows("WCHAN").then("cibadmin -D --xpath //understudy_stuck_agent; healthy"),
        case("disk-failing n2", "journalctl", r#"cibadmin -C -o status -X '<understudy_disk_failure id="disk" node="n2"/>'"#)
            .on("n2").shows("pacemaker-controld").then("cibadmin -D --xpath //understudy_disk_failure; healthy"),
        case("alert-failed chat", "alert test", r#"cibadmin -C -o configuration -X '<alerts><alert id="chat" path="/share/chat"/></alerts>'; ! understudy alert test"#)
            .first("ln -s /bin/true /share/chat").then("delete chat"),
        case("address-link-down ip", "ip link", "ip link add svc up type veth peer cable; ip address add 198.51.100.1/24 dev svc; \
            crm_attribute -n stop-all-resources -v true; add <primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\">\
            <instance_attributes id=\"ip-i\"><nvpair id=\"ip-ip\" name=\"ip\" value=\"198.51.100.10\"/></instance_attributes></primitive>")
            .shows("NO-CARRIER").then("delete ip; settle; crm_resource --cleanup; option stop-all-resources false; settle; healthy"),
        case("no-promotable-replica pair", "crm_mon", "add <clone id=\"pair\"><meta_attributes id=\"pair-m\"><nvpair id=\"pair-p\" name=\"promotable\" value=\"true\"/>\
            </meta_attributes><primitive id=\"half\" class=\"ocf\" provider=\"lab\" type=\"App\"/></clone>; attrd_updater -n master-half -U 5; exclude pair n2; settle")
            .shows("master-half").then("understudy node standby n1 --dry-run --force; ! understudy node standby n1; delete not-n2; delete pair; settle; healthy"),
        case("no-self-healing cluster", "self-healing on", "").then("understudy self-healing off; ! cibadmin -Q | grep migration-threshold"),
        case("resource-disabled dbs", "resource start", "meta dbs target-role Stopped"),
        case("resource-unmanaged web", "maintenance off", "meta web is-managed false"),
        case("resource-unmanaged dbs", "maintenance off", "meta dbs maintenance true"),
        case("configuration-error cluster", "crm_verify", "meta web requires luck").shows("luck").then("meta web requires fencing"),
        case("resource-stopped web", "resource clear", "exclude web n1; crm_resource -r web --ban -N n2; settle"),
        case("resource-stopped web", "--explain", "exclude web n2; settle").shows("not-n2"),
        case("resource-stopped web", "--wait", "hold web.start; delete not-n2").first("repair web.start").then("delete not-n1"),
        case("transition cluster", "--wait", "hold web.stop; exclude web n2").first("repair web.stop")
            .then("meta web target-role Stopped; delete not-n2; settle"),
        case("resource-stopped web", "resource cleanup", "fail web.start 1; meta web target-role Started; settle")
            .first("repair web.start").then("healthy; settle"),
        case("operation-failed web", "resource cleanup", "crm_resource -r web --fail -N n2").first("settle").then("settle"),
        case("resource-blocked web", "resource cleanup", "fail web.stop 1; meta web target-role Stopped")
            .first("repair web.stop; @n2 agent web stop").then("meta web target-role Started; healthy; settle"),
        // An unmanaged resource is not recovered, so only the command can resolve these two.
        case("resource-failed web", "resource cleanup", "meta web is-managed false; crm_resource -r web --fail -N n2").then("settle"),
        case("resource-multiple-active web", "resource cleanup", "agent web start; crm_resource -r web --refresh -N n1")
            .first("agent web stop").then("meta web is-managed true; healthy; settle"),
        case("resource-blocked web", "resource cleanup", "meta web multiple-active block; agent web start; crm_resource -r web --refresh -N n1")
            .first("agent web stop").then("meta web multiple-active stop_start; healthy"),
        case("resource-degraded dbs", "--explain", "exclude dbs n1; settle").shows("not-n1").then("delete not-n1"),
        case("resource-not-promoted dbs", "--explain", "meta dbs promotable true; settle")
            .shows("promotion score").then("meta dbs promotable false; meta dbs target-role Stopped; settle"),
        // Nothing may run on n1 now: without its agent it could not be stopped, and n1 would be fenced.
        case("drill-alarm cluster", "drill", "rm /usr/lib/ocf/resource.d/lab/App; ! understudy drill")
            .first("cp /share/ocf/resource.d/lab/App /usr/lib/ocf/resource.d/lab; crm_resource --cleanup; settle").then("healthy"),
        case("roll-unfinished cluster", "roll", "! understudy roll --node n1 -- 'exit 3'")
            .shows("status 3").then("understudy roll --abort; healthy; settle"),
        // n2 leaves with `web` running, and its history is lost, so the start gate refuses the start on n1.
        case("resource-stopped web", "claims release", "fencing fails; meta web is-managed false; @n2 stop; \
            cibadmin -D --xpath '//node_state[@uname=\"n2\"]/lrm'; meta web is-managed true").first("@n2 agent web stop"),
    ]
}

/// Three nodes with two links, a fence device, and `web`, which prefers n2.
#[rustfmt::skip]
fn of_nodes() -> Vec<Case> {
    vec![
        case("link-down link 1", "ping", "@n2 link 1 down").shows(r"(?s)10\.78\.1\.2.*100% packet loss").then("@n2 link 1 up"),
        // After its restart n2 is not the DC, whose log has more.
        case("node-pending n2", "", "@n2 stop; @n2 start; healthy; settle; @n2 clear log; hold web.stop; \
            @n2 systemctl stop --no-block understudy; until test -e /share/delayed/web.stop")
            .on("n2").shows("stop.* web|web.*Stopping").then("repair web.stop; @n2 systemctl stop understudy"),
        case("node-offline n2", "systemctl", "").on("n2").then("healthy"),
        case("quorum-at-risk quorum", "ring status", "@n3 stop").shows(r"Total votes: +2\s+Quorum: +2"),
        case("no-quorum quorum", "journalctl", "@n3 understudy keygen --force; @n3 start")
            .seen_by("@n3 understudy status").on("n3").shows("another key").then("@n3 stop; @n3 cp /share/key /etc/corosync/authkey"),
        case("no-quorum quorum", "ring status", "@n2 stop").seen_by("cibadmin -Q | understudy status -").shows("Total votes: +1"),
        case("no-quorum quorum", "systemctl", "").on("n2"),
        case("node-offline n3", "systemctl", "").on("n3").then("healthy"),
        case("node-unclean n3", "journalctl", "option stonith-enabled false; @n3 supervisor STOP; @n3 crash controller")
            .first("@n3 supervisor CONT; until understudy status | grep '3 of 3 nodes'").on("n3").shows("controller.*(signal|KILL)")
            .then("settle; option stonith-enabled true"),
        case("membership-forming quorum", "ring status", "fencing waits; @n3 firewall").shows(r"node 3 .*DISCONNECTED").then("@n3 off"),
        case("node-unclean n3", "--history", "until ls /share/power/*.request").shows("n3.*pending"),
        case("node-unclean n3", "confirm-down", "option stonith-max-attempts 1; fencing fails"),
        case("node-unclean n2", "ring status", "@n2 off").shows("Total votes: +1"),
    ]
}

/// Three hosts with only the binary. n3 becomes the arbiter of the others, and then their remote node.
#[rustfmt::skip]
fn of_hosts() -> Vec<Case> {
    vec![
        case("not-running node", "init", "understudy check 2>&1 | grep 'understudy init.*understudy join'").shows("--name")
            .then("understudy init --token-timeout 2s --name shop --address 10.78.0.1; device n1,n2,n3"),
        case("not-running node", "systemctl", "stop"),
        case("not-running node", "systemctl", "systemctl stop understudy"),
        case("not-enabled n1", "systemctl", "systemctl disable understudy"),
        case("reload-due corosync.conf", "reload", r"sed -i '/^totem {/a max_messages: 20' /etc/corosync/corosync.conf"),
        case("restart-due corosync.conf", "systemctl", r"systemctl reset-failed; sed -i '/^totem {/a ip_dscp: 10' /etc/corosync/corosync.conf"),
        case("restart-due binary", "systemctl", "cd /usr/sbin && cp node-daemon new && echo >>new && mv new node-daemon"),
        case("dlm-cannot-fence dlm", "check", "mount -t tmpfs none /sys/kernel; mkdir -p /sys/kernel/config/dlm/cluster; \
            printf libstonithd.so.99 >/usr/sbin/dlm_stonith").shows("libstonithd99").then("umount /sys/kernel; rm /usr/sbin/dlm_stonith"),
        case("check-failed fencing history", "journalctl", "supervisor STOP; crash fencer")
            .first("supervisor CONT; healthy").shows("fencer.*(signal|KILL)"),
        case("not-running node", "arbiter status", "understudy token --quiet >/share/token; @n2 understudy join n1 $(</share/token); \
            understudy token --quiet >/share/token; @n3 understudy arbiter --join n1 $(</share/token); @n3 understudy status; healthy")
            .seen_by("@n3 understudy status").on("n3").shows("shop"),
        case("quorum-device quorum device", "journalctl", "@n3 systemctl stop understudy-arbiter").shows(r"quorum device.*10\.78\.0\.3"),
        case("not-running arbiter", "systemctl", "").seen_by("@n3 understudy status").on("n3").then("healthy"),
        case("late-token ring", "set-token", "record late token").then("healthy"),
        // The disabled connection has a finding of its own.
        case("node-offline n3", "systemctl", "@n3 systemctl start understudy-remote; \
            add <primitive id=\"n3\" class=\"ocf\" provider=\"pacemaker\" type=\"remote\"/>; settle; \
            meta n3 target-role Stopped; settle; @n3 systemctl stop understudy-remote")
            .first("meta n3 target-role Started").on("n3").then("healthy; meta n3 target-role Stopped; settle"),
        // A node without a watchdog stops unless the device leaves it out.
        case("watchdog watchdog", "", "add <primitive id=\"watchdog\" class=\"stonith\" type=\"fence_watchdog\"/>; \
            crm_resource -r watchdog -p pcmk_host_list -v n3; option stonith-watchdog-timeout 10s"),
        case("no-dc cluster", "journalctl", "option dc-deadtime 60s; @n2 stop; stop; @n3 off; start").shows("(?s)not quorate.*S_STARTING -> S_PENDING"),
    ]
}

/// `key` is one of `corosync.conf`.
fn cluster(names: &[&str], key: &str, value: u32) -> Lab {
    let lab = Lab::with_links(2);
    let nodes: Vec<Machine> = names.iter().map(|name| lab.add(name, Kind::Systemd)).collect();
    nodes.iter().for_each(Machine::wait_for_boot);
    let file = nodes.iter().fold(setup::encrypted_ring(&nodes), |file, node| {
        file.set(&format!("nodelist.node#{}.ring1_addr", node.number()), node.address_on(1))
    });
    setup::configure_as_pacemaker(&nodes, &file.set(key, value));
    setup::install_binary(&nodes);
    setup::run_on_all(&nodes, "systemctl start understudy");
    nodes[0].until_online(&names.join(" "));
    perform(&lab, WEB);
    nodes[0].run(r#"cibadmin -C -o constraints -X '<rsc_location id="home" rsc="web" node="n2" score="10"/>'"#);
    lab
}

#[test]
#[ignore = "needs root and systemd"]
fn for_resources_and_settings() {
    let lab = cluster(&["n1", "n2"], "quorum.two_node", 1);
    perform(&lab, DB);
    // A drill reports a node that would not rejoin after a reboot.
    perform(&lab, "systemctl enable understudy; @n2 systemctl enable understudy");
    check_all(&lab, &of_resources());
}

#[test]
#[ignore = "needs root and systemd"]
fn for_nodes_and_quorum() {
    // `membership-forming` lasts this long, and one `status` can take seconds on a busy host.
    let lab = cluster(&["n1", "n2", "n3"], "totem.consensus", 20_000);
    perform(&lab, "device n1,n2,n3; settle; healthy");
    check_all(&lab, &of_nodes());
}

#[test]
#[ignore = "needs root and systemd"]
fn for_hosts() {
    let (lab, hosts) = setup::boot(["n1", "n2", "n3"]);
    setup::install_binary(&hosts);
    setup::run_on_all(
        &hosts,
        "seq 100 | install -m 640 -g haclient /dev/stdin /etc/pacemaker/authkey",
    );
    check_all(&lab, &of_hosts());
}

/// The findings about a configuration or a forecast. Their remedy is an edit, for which `status` prints no command.
const WITHOUT_COMMAND: &str = "unknown-option unknown-meta-attribute unknown-agent unknown-parameter unknown-operation unknown-node \
    unknown-attribute invalid-value missing-parameter duplicate-resource duplicate-setting \
    ineffective-setting former-name short-timeout duplicate-operation invalid-fencing-level no-monitor \
    ineffective-constraint contradiction dependency-cycle order-without-colocation not-promotable \
    no-node quorum-ignored scheduler wrong-fence-target fence-race any-instance no-notify misread-number \
    invalid-calendar parameter-type unexpanded-variable ring-address other-cluster missing-agent \
    unsupported-setting power-loss service-down broken-expectation unconfirmed";

#[test]
fn every_code_has_a_case() {
    let cases = [of_resources(), of_nodes(), of_hosts()];
    let run = cases.iter().flatten().map(|case| case.finding.split(' ').next().unwrap());
    let covered = BTreeSet::from_iter(run.chain(WITHOUT_COMMAND.split(' ')));
    assert_eq!(BTreeSet::from_iter(Code::ALL.iter().map(|code| code.as_str())), covered);
}
