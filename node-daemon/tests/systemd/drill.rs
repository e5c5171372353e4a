//! `drill` with real agents: on a healthy cluster, with planted faults, and against real failovers.

use std::time::Instant;

use cluster_lab::{Lab, Machine, wait_until};
use regex::Regex;
use serde_json::Value;

use crate::setup::{self, load, run_on_all};

/// The effective timeout with three nodes.
const TOKEN_SECONDS: f64 = 3.65;
const FENCING_SECONDS: f64 = 8.0;

/// shop runs on n1, data on n2, and jobs on n3. The second choice of each is the next node.
const RESOURCES: &str = r#"op_defaults timeout=60s
    primitive power stonith:fence_board params pcmk_host_map="n1:1;n2:2;n3:3" password="lrm://"
    primitive ip IPaddr2 params ip=10.78.0.100 cidr_netmask=24 nic=eth0
    primitive www Filesystem params device=/share/san/www directory=/srv/www fstype=none options=bind
    primitive web nginx params configfile=/etc/nginx/shop.conf
    primitive worker anything params binfile=/opt/shop/worker
    group shop ip www web worker
    primitive files Filesystem params device=/share/san/data directory=/srv/data fstype=none options=bind
    primitive db pgsql params pgctl=PG_CTL pgdata=/srv/data/db monitor_user=postgres monitor_password="lrm://"
    group data files db
    primitive job systemd:job op stop timeout=100s interval=0
    primitive tick lsb:tick
    group jobs job tick
    primitive cache ocf:heartbeat:Stateful op monitor interval=60s role=Promoted op monitor interval=61s role=Unpromoted
    clone caches cache meta promotable=true
    location shop-1 shop 200: n1
    location shop-2 shop 100: n2
    location data-1 data 200: n2
    location data-2 data 100: n3
    location jobs-1 jobs 200: n3
    location jobs-2 jobs 100: n1"#;

/// Node | fault | repair, or the file `$f` to restore | expected finding.
///
/// A drill takes seconds of CPU time, so the independent faults of each paragraph share one.
const FAULTS: &str = "\
    n2 | rm $f | /etc/nginx/shop.conf | web -> n2 +WOULD FAIL.*shop.conf
    n2 | chmod -x $f | /opt/shop/worker | worker -> n2 +WOULD FAIL
    n3 | rm $f | /usr/lib/postgresql/*/bin/pg_ctl | db -> n3 +WOULD FAIL.*pg_ctl
    n1 | rm $f | /opt/shop/job | job -> n1 +WOULD FAIL.*ExecStart
    n2 | head -c 256 /dev/urandom >$f | /etc/corosync/authkey | AT RISK +n2: the ring's key differs

    n2 | echo 'typo;' >>$f | /etc/nginx/shop.conf | web -> n2 +WOULD FAIL.*typo
    n3 | rm $f | /var/lib/pacemaker/lrm/secrets/db/monitor_password | db -> n3 +WOULD FAIL.*secret
    n1 | rm $f | /etc/default/job | job -> n1 +WOULD FAIL.*EnvironmentFile
    n1 | chmod -x $f | /etc/init.d/tick | tick -> n1 +WOULD FAIL
    n3 | sed -i s/3000/9000/ $f | /etc/corosync/corosync.conf | AT RISK +n3: corosync.conf .*totem.token

    n2 | sed -i s/www/old/ $f | /etc/nginx/shop.conf | web -> n2 +AT RISK.*differs
    n3 | echo other >$f | /var/lib/pacemaker/lrm/secrets/db/monitor_password | db -> n3 +WOULD FAIL.*checksum
    n1 | sed -i /^job:/d $f | /etc/passwd | job -> n1 +WOULD FAIL.*User job
    n3 | echo /share/san/data /srv/data none bind >>$f | /etc/fstab | AT RISK +n3: files .*fstab

    n2 | rm $f | /usr/sbin/nginx | web -> n2 +WOULD FAIL.*binary
    n2 | rm $f | /usr/lib/ocf/resource.d/heartbeat/IPaddr2 | ip -> n2 +WOULD FAIL.*not installed
    n3 | echo : >>$f | /usr/lib/ocf/resource.d/heartbeat/pgsql | AT RISK +n3: .*pgsql differs
    n1 | mv /etc/systemd/system/job.service /; systemctl mask job \
       | mv /job.service /etc/systemd/system; systemctl daemon-reload | job -> n1 +WOULD FAIL.*masked
    n2 | echo } >>$f | /etc/corosync/corosync.conf | AT RISK +n2: the node would not start

    n3 | rm $f | /usr/sbin/nginx | web -> n2 +AT RISK +n3.*binary
    n1 | cd /run/understudy/start-*; mkdir -p job.service/x; systemctl start job \
       | systemctl stop job; rm -r /run/understudy/start-*/job.service | AT RISK +n1: job is running outside
    n2 | sed -i '1a [ $1 != validate-all ] || { grep ^0: /proc/self/cgroup; exit 1; }' $f \
       | /usr/lib/ocf/resource.d/heartbeat/anything | worker -> n2 +WOULD FAIL.*/understudy.service
    n2 | systemctl disable understudy | systemctl enable understudy | AT RISK +n2: understudy.service is disabled
    n3 | rm $f | /usr/sbin/fence_board | AT RISK +power: .*No such file.*from n3

    n2 | systemd-run -u other python3 -m http.server 80; curl -I --retry 7 --retry-connrefused n2 \
       | systemctl stop other | web -> n2 +WOULD FAIL.*port 80
    n1 | crm_resource -r power -p pcmk_host_map -v 'n1:1;n2:2' \
       | crm_resource -r power -p pcmk_host_map -v 'n1:1;n2:2;n3:3' | n3 dies +CANNOT FENCE
    n3 | mount -t tmpfs -o size=4k tmpfs /var/log; fallocate -l 4k /var/log/full | umount -l /var/log \
       | AT RISK +n3: .*/var/log is full

    n1 | crm_resource -r power -p pcmk_host_map -v 'n1:1;n2:2;n3:4' \
       | crm_resource -r power -p pcmk_host_map -v 'n1:1;n2:2;n3:3' | n3 dies +CANNOT FENCE.*as off
    n1 | crm_resource -r data --ban -N n1; crm_resource -r data --ban -N n3 \
       | crm_resource -r data --clear | db -> nowhere +WOULD FAIL
    n2 | mount -t tmpfs tmpfs /share/san | umount /share/san | www -> n2 +WOULD FAIL.*/share/san/www
    n2 | ip address add 10.78.0.100/24 dev eth0 | ip address del 10.78.0.100/24 dev eth0 \
       | AT RISK +n2: ip is running outside

    n1 | echo new >$f | /share/board | n3 dies +CANNOT FENCE +power: .*refused, from n1 and from n2";

fn cluster() -> (Lab, [Machine; 3]) {
    let (lab, nodes) = setup::cluster();
    let n1 = &nodes[0];
    n1.run(&format!(
        "cd /share; printf xyzzy-plugh >board; echo {FENCING_SECONDS} >delay
         install -d -o postgres san/www san/data/db
         runuser -u postgres -- /usr/lib/postgresql/*/bin/initdb --no-sync --auth trust san/data/db
         echo 'fsync = off' >>san/data/db/postgresql.conf"
    ));
    run_on_all(&nodes, include_str!("drill-host.sh"));
    load(n1, &RESOURCES.replace("PG_CTL", n1.run("echo /usr/lib/postgresql/*/bin/pg_ctl").trim()));
    n1.until("crm_resource -r caches --locate | grep -E 'Promoted|Master'");
    n1.settle();
    (lab, nodes)
}

/// The drill must raise an alarm with a finding for each fault, and keep the secret.
fn assert_found(lab: &Lab, faults: &str) {
    let mut planted = Vec::new();
    for (index, row) in faults.lines().enumerate() {
        let [node, fault, repair, finding] =
            row.trim().split(" | ").collect::<Vec<_>>().try_into().unwrap();
        let node = lab.machine(node);
        let repair = if repair.starts_with('/') {
            let file =
                node.run(&format!("f=$(ls {repair}); cp -a $f /saved{index}; {fault}; echo $f"));
            format!("mv /saved{index} {file}")
        } else {
            node.run(fault);
            repair.to_owned()
        };
        planted.push((node, repair, finding));
    }
    let n1 = lab.machine("n1");
    n1.settle();
    let fatal = faults.contains("WOULD FAIL") || faults.contains("CANNOT FENCE");
    let report = n1.exits(if fatal { 2 } else { 1 }, "understudy drill", "dies");
    assert!(!report.contains("xyzzy"), "{report}");
    for (node, repair, finding) in planted {
        assert!(Regex::new(finding).unwrap().is_match(&report), "no /{finding}/ in:\n{report}");
        node.run(&repair);
    }
    n1.settle();
}

#[test]
#[ignore = "needs root and systemd"]
fn a_healthy_cluster_is_untouched_and_each_fault_is_found() {
    let (lab, nodes) = cluster();
    let n1 = &nodes[0];
    let processes = "pgrep -P 1 -f 'nginx: master|bin/postgres|http.server|shop/worker'";
    let state =
        || (n1.run("cibadmin -Q -o status"), nodes.each_ref().map(|node| node.run(processes)));
    let before = state();
    let report = n1.run("understudy drill");
    assert!(!report.contains("not checked") && !report.contains("IPaddr2"), "{report}");
    assert_eq!(state(), before);

    FAULTS.split("\n\n").for_each(|faults| assert_found(&lab, faults));
    n1.run("understudy drill");
    assert_eq!(lab.fence_device().history(), []);
}

/// The seconds until `resource` is back after `victim` dies, and whether all parts of that time were measured.
fn predict(victim: &Machine, resource: &str, target: &Machine) -> (f64, bool) {
    let report: Value = serde_json::from_str(&target.run("understudy drill --json")).unwrap();
    let find = |list: &Value, key: &str, name: &str| {
        list.as_array().unwrap().iter().find(|entry| entry[key] == name).unwrap().clone()
    };
    let failure = find(&report["failures"], "node", victim.name());
    let duration = &find(&failure["takeovers"], "resource", resource)["duration"];
    let measured =
        duration["parts"].as_array().unwrap().iter().all(|part| part["measured"] == true);
    (duration["seconds"].as_f64().unwrap(), measured)
}

/// Load changes the agents' times, so each failover is compared with the prediction from its own records. Load also
/// delays the steps between actions, so only the closest prediction must be less than 25 % too short.
#[test]
#[ignore = "needs root and systemd"]
fn predicted_durations_match_real_failovers() {
    let (lab, [n1, n2, n3]) = cluster();
    lab.fence_device().set_boot_delay(None);
    assert!(!predict(&n3, "tick", &n1).1, "fencing was never measured");
    let mut ratios = Vec::new();
    for (victim, resource, target) in [(&n3, "tick", &n1), (&n1, "worker", &n2), (&n2, "db", &n3)] {
        let began = Instant::now();
        victim.cut_power();
        wait_until("the node is fenced", || lab.fence_device().history().len() > ratios.len());
        target.until(&format!(
            r#"cibadmin -Q -A '//lrm_rsc_op[@on_node="{}"][@operation_key="{resource}_start_0"][@rc-code="0"]'"#,
            target.name()
        ));
        let real = began.elapsed().as_secs_f64();
        victim.power_on();
        target.until_online("n1 n2 n3");

        let (predicted, measured) = predict(victim, resource, target);
        println!("{resource}: predicted {predicted:.1} s, measured {real:.1} s");
        assert!(measured && (TOKEN_SECONDS + FENCING_SECONDS..1.25 * real).contains(&predicted));
        ratios.push(predicted / real);
    }
    assert!(ratios.iter().any(|ratio| *ratio > 0.75), "{ratios:?}");
}
