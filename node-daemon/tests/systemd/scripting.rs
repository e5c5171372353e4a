//! Every command that changes something has the same interface for scripts.

use std::collections::BTreeSet;

use clap::Subcommand;
use cluster_lab::{Machine, in_parallel};
use serde_json::Value;

use crate::setup::{self, run_on_all};

/// These change neither a cluster nor a host, apart from the output files that they are asked for.
const READ_ONLY: &str = "agent describe, agent list, arbiter status, check, claims, claims list, demo, example, export, \
    history, page, plan, report, ring groups, ring stats, ring status, save-agents, simulate, status, survey, verify, why";

const POLICY: &str = "keep = ['load-threshold']
[resource]
power = { agent = 'stonith:fence_lab', params = { pcmk_host_list = 'n1 n2 n3' }, monitor = '60s' }
web = { agent = 'ocf:pacemaker:Dummy', monitor = '1s', prefers = { n1 = 1 }, meta.resource-stickiness = 100 }
[alert.file]
path = '/bin/true'";

/// All that a command could change on a host.
const STATE: &str = "md5sum /etc/corosync/{corosync.conf,authkey} /root/key /var/lib/understudy-arbiter/{*.pem,clusters/*}
    stat -c %i /usr/sbin/node-daemon; ls /run/resource-agents/*.state
    systemctl show -p MainPID understudy understudy-messaging idle
    understudy ring status | grep -i 'votes\\|quorate'; understudy claims
    cibadmin -Q | grep -o ' epoch=\"[0-9]*\\|name=\"fail-count[^ ]*'; stonith_admin --history '*' | wc -l";

#[derive(Clone, Copy, PartialEq)]
enum Effect {
    /// It brings about a state, so a repeat changes nothing.
    Once,
    /// It is an action, such as a restart.
    EachTime,
    Never,
}
use Effect::{EachTime, Never, Once};

struct Script<'s> {
    hosts: &'s [Machine],
    tested: BTreeSet<String>,
}

impl Script<'_> {
    fn state(&self) -> Vec<String> {
        let running = self.hosts.iter().filter(|host| host.is_on());
        in_parallel(running, |host| host.sh(&format!("set +e; {STATE}")).stdout)
    }

    /// Runs the command dry, then for real, and then again. Returns the document of the real run.
    #[track_caller]
    fn holds(&mut self, host: &Machine, effect: Effect, line: &str) -> Value {
        let (own, command) = line
            .split_once(" -- ")
            .map_or((line, String::new()), |it| (it.0, format!("-- {}", it.1)));
        // The state after a run that has changed nothing is the one before the next.
        let mut unchanged = None;
        let mut run = |options: &str, changed: bool| {
            let known = unchanged.take();
            let before =
                (!changed || !options.is_empty()).then(|| known.unwrap_or_else(|| self.state()));
            let line = format!("understudy {own} --json {options} {command}");
            let document: Value = serde_json::from_str(&host.run(&line)).expect(&line);
            assert_eq!(document["changed"], changed, "{line}: {document}");
            let outcome = document["outcome"].as_str().unwrap();
            assert!(
                outcome == if options.is_empty() { "reached" } else { "dry_run" },
                "{line}: {document}"
            );
            assert!(document["message"].is_string(), "{line}: {document}");
            if let Some(before) = before {
                assert_eq!(before, self.state(), "{line} has changed something");
                unchanged = Some(before);
            }
            document
        };
        run("--dry-run", effect != Never);
        let document = run("", effect != Never);
        if effect == Once {
            run("--dry-run", false);
            run("", false);
        }
        let names = commands()
            .into_iter()
            .filter(|name| format!("{line} ").starts_with(&format!("{name} ")));
        self.tested.extend(names.max_by_key(String::len));
        document
    }
}

/// The commands that can be run, such as `ring reload`.
fn commands() -> BTreeSet<String> {
    fn collect(command: &clap::Command, prefix: &str, names: &mut BTreeSet<String>) {
        for part in command.get_subcommands().filter(|part| !part.is_hide_set()) {
            let name = format!("{prefix}{}", part.get_name());
            collect(part, &format!("{name} "), names);
            names.extend((!part.is_subcommand_required_set()).then_some(name));
        }
    }
    let mut names = BTreeSet::new();
    let all = cluster_cli::Command::augment_subcommands(clap::Command::new("understudy"));
    collect(&all, "", &mut names);
    names
}

#[test]
#[ignore = "needs root and systemd"]
fn every_change_has_json_a_dry_run_and_a_harmless_repeat() {
    let (lab, hosts) = setup::boot(["n1", "n2", "n3", "spare"]);
    let ([n1, n2, n3, spare], nodes) = (&hosts, &hosts[..3]);
    let script = &mut Script { hosts: &hosts, tested: BTreeSet::new() };
    setup::install_binary(&hosts);
    setup::simulate_watchdogs(nodes);
    lab.start_ssh();

    spare.run("rm /usr/lib/systemd/system/understudy-drill.timer");
    script.holds(spare, Once, "install");
    script.holds(spare, Once, "keygen /root/key --if-needed");
    spare.run("understudy token --generate --arbiter >/share/token");
    let tokens = script.holds(n1, Once, "init --name shop --address 10.78.0.1 --token-timeout 3s --token-file /share/token --tokens 1");
    script.holds(n2, Once, &format!("join n1 {}", tokens["tokens"][0]));
    n1.run("crm_attribute --name load-threshold --update 9000%");
    script.holds(spare, Once, "arbiter authority");
    script.holds(spare, Once, "arbiter --join 10.78.0.1 --token-file /share/token");
    script.holds(n1, Once, "ring remove-device");
    script.holds(spare, Once, "arbiter forget shop --force");
    spare.write("/root/request.pem", include_str!("../node/ring/join/arbiter-request.pem"));
    script.holds(spare, EachTime, "arbiter sign /root/request.pem");
    n1.until("! test -e /var/lib/understudy/join.socket");
    let tokens = script.holds(n1, EachTime, "token --count 2");
    n3.run(&format!("understudy join n1 {}", tokens["tokens"][0]));
    script.holds(n1, Once, "token --revoke");

    n1.write("/share/shop.toml", POLICY);
    assert!(script.holds(n1, Once, "apply /share/shop.toml --yes")["plan"].is_object());
    let version = n1.run("understudy rollback | awk 'NR == 2 { print $1 }'");
    n1.run("sed -i s/=.100/=200/ /share/shop.toml; understudy apply /share/shop.toml --yes");
    script.holds(n1, Once, &format!("rollback {} --yes", version.trim()));
    for line in [
        "resource stop web",
        "resource start web",
        "resource move web n2",
        "resource move web n3 --pin",
        "resource clear web",
        "node standby n3",
        "node online n3",
        "maintenance on",
        "maintenance off",
        "self-healing off",
        "self-healing on",
        "watchdog on --yes --device /dev/zero",
        "watchdog off --yes",
        "ring set-token 4s",
        "ring set-fast-exclusion no",
        "ring votes n2 2",
        "ring votes n2 1",
        "ring expected 3",
    ] {
        script.holds(n1, Once, line);
    }
    run_on_all(nodes, "ip address add 10.78.0.10${HOSTNAME#n}/24 dev eth0");
    script.holds(n1, Once, "ring add-link n1=10.78.0.101 n2=10.78.0.102 n3=10.78.0.103");
    script.holds(n1, Once, "ring remove-link 1");
    script.holds(n1, Once, "node set-address n2 10.78.0.102");
    run_on_all(nodes, "sed -i 's/token: 4000/token: 3000/' /etc/corosync/corosync.conf");
    script.holds(n1, Once, "ring reload");
    script.holds(n1, Never, "ring cancel-wait-for-all");
    script.holds(n1, Never, "alert test");
    script.holds(n1, Never, "claims release web n3 --force");
    script.holds(n1, Never, "adopt");
    n1.run("crm_resource --fail -r web -N $(crm_resource -r web --locate -Q)");
    n1.until("cibadmin -Q | grep fail-count");
    n1.settle();
    script.holds(n1, Once, "resource cleanup web");
    for line in [
        "resource restart web",
        "ring rotate-key",
        "roll --node n3 -- true",
        "drill --fence --node n3 --yes",
    ] {
        script.holds(n1, EachTime, line);
    }
    n1.exits(
        1,
        "understudy roll --node n3 --json -- false",
        r#""changed": true(?s).*"outcome": "failed""#,
    );
    script.holds(n1, Once, "roll --abort");
    n1.exits(
        1,
        "understudy node standby n9 --json",
        r#""changed": false(?s).*"outcome": "refused""#,
    );

    lab.fence_device().set_boot_delay(None);
    script.holds(n1, EachTime, "node fence n3 --off --yes");
    script.holds(n1, EachTime, "node replace n3 --no-wait");
    n1.run("understudy token --revoke");
    script.holds(n1, Once, "cluster stop --yes");
    n1.write("/etc/systemd/system/idle.service", "[Service]\nExecStart=/bin/sleep infinity\n");
    script.holds(n1, Once, "force-start idle");
    n1.exits(1, "understudy cluster start --timeout 30s", "waiting for n3");
    script.holds(n1, Once, "node confirm-down n3 --yes");
    script.holds(n1, Once, "ring remove-node n3");
    script.holds(n1, Once, "cluster start");
    script.holds(n1, Once, "release");
    n1.run("understudy adopt");
    n2.run("understudy ring shut-down --dry-run --json | grep '\"changed\": true'; understudy ring shut-down");
    n2.until("! systemctl is-active understudy understudy-messaging");
    script.holds(n2, Never, "ring shut-down");

    script.tested.extend(READ_ONLY.split(", ").map(str::to_owned));
    assert_eq!(
        Vec::from_iter(commands().difference(&script.tested)),
        [""; 0],
        "these have no case"
    );
}
