//! Watchdog fencing with an emulated device and with `softdog`. The watchdog of the test's host is not involved.

use std::thread::sleep;
use std::time::{Duration, Instant};

use cluster_lab::recipe::{Site, tutorial_listing};
use cluster_lab::{Machine, poll, run_on_all, wait_until};

use super::vms::{self, Fault, Writers, bring_back};

/// Longer than a reset can take.
const RESET: Duration = Duration::from_secs(20);

fn keeps_running(site: &Site) {
    sleep(RESET);
    assert!(site.nodes.iter().all(Machine::is_on), "a node was reset");
}

/// An idle node is not reset, unless something could run on it unnoticed.
fn count_as_active(console: &Machine) {
    console.run("crm_attribute --node anna --name maintenance --update true");
}

/// Without resources, the DC fences nobody.
fn fence_lost(survivor: &Machine, victim: &Machine) {
    survivor.until("status=$(crm_mon -1); [[ $status = *'with quorum'*UNCLEAN* ]]");
    survivor.run(&format!("stonith_admin --reboot {}", victim.name()));
}

fn survives_each_fault(site: &Site, prepare: impl Fn(&Machine)) {
    // A node that has stopped its resources in time would not be reset.
    site.nodes[0].run("crm_attribute --name no-quorum-policy --update freeze");
    let writers = Writers::start(site, &site.nodes, "/var/www");
    for fault in Fault::ALL {
        let victim = writers.progress(|_| true);
        prepare(victim);
        writers.survive(fault, victim, true);
        bring_back(site, victim);
    }
    assert_eq!(site.lab.fence_device().history(), []);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_watchdog_alone_fences() {
    let site = vms::site();
    site.follow("shared-disk", "Set up");
    site.nodes[0].run(
        "sed -i '/^.resource.power-/,/^$/d' shared-disk.toml
         understudy verify --strict shared-disk.toml; understudy apply shared-disk.toml --yes",
    );
    survives_each_fault(&site, |_| {});
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_watchdog_stands_in_for_a_dead_board() {
    let site = vms::site();
    site.follow("shared-disk", "Set up");
    survives_each_fault(&site, Machine::unplug_board);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_tutorial_survives_a_network_outage_and_a_pulled_plug() {
    let site = vms::site();
    run_on_all(&site.nodes, &tutorial_listing("apt install nginx"));
    site.nodes[0].write("./shop.toml", tutorial_listing("# shop.toml"));
    site.nodes[0].run(&tutorial_listing("understudy apply"));
    let fetch =
        || site.client.until("ip neigh flush all; curl --fail --max-time 0.5 http://10.78.0.10/");

    site.lab.switch().run("ip link set br0 down; sleep 5; ip link set br0 up");
    keeps_running(&site);
    site.until_all_online();
    fetch();

    // The resources stop in time, so no node is reset.
    site.lab.switch().run("ip link set br0 down; sleep 60; ip link set br0 up");
    keeps_running(&site);
    site.until_all_online();
    fetch();

    eprintln!("{}", site.any_node().run("understudy drill"));
    let (victim, start) = (site.address_holder(), Instant::now());
    victim.pull_plug();
    fetch();
    eprintln!("serving {:.1?} after a pulled plug", start.elapsed());
    site.address_holder().exits(0, "understudy why", "its watchdog must have reset it");
}

/// Adds a unit that needs longer to stop than a reset takes, and returns its node. That is the DC, which the other
/// nodes do not wait for.
fn run_slow_service(site: &Site) -> Machine {
    run_on_all(
        &site.nodes,
        r"printf '[Service]\nExecStart=sleep infinity\nExecStop=sh -c \047sleep 40; touch /share/stopped\047\n' \
              >/etc/systemd/system/slow.service
          systemctl daemon-reload; sync",
    );
    let dc = site.lab.machine(site.nodes[0].run("crmadmin --dc_lookup --quiet").trim());
    let policy = "keep = ['load-threshold']\n[resource.slow]\nagent = 'systemd:slow'\n";
    dc.write("/root/slow.toml", format!("{policy}prefers = {{ {} = 10 }}\n", dc.name()));
    dc.run("understudy apply --yes /root/slow.toml; systemctl is-active slow");
    dc
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn a_switch_outage_resets_only_the_node_that_is_still_active() {
    let site = vms::site();
    let active = run_slow_service(&site);
    site.lab.switch().run("ip link set br0 down; sleep 60; ip link set br0 up");
    let off = site.nodes.iter().filter(|node| !node.is_on()).map(Machine::name);
    assert_eq!(Vec::from_iter(off), [active.name()]);
    let runs =
        || site.nodes.iter().any(|it| it.is_on() && it.sh("systemctl is-active slow").succeeded());
    // No node has kept a majority, so none can vouch for the reset.
    site.any_node().until("journalctl --grep 'Cannot assume watchdog self-fencing' | grep fence");
    assert!(!runs());
    bring_back(&site, &active);
    wait_until("the service runs again", runs);
    site.any_node().exits(0, "understudy why --last 10", "watchdog.*no quorum");
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn powering_off_all_hosts_resets_none() {
    let site = vms::site();
    run_slow_service(&site);
    run_on_all(&site.nodes, "systemd-run --on-active=3 --timer-property=AccuracySec=1ms poweroff");
    poll(vms::RECOVERY, || site.nodes.iter().all(|node| !node.is_on()).then_some(())).unwrap();
    assert!(site.lab.folder().join("stopped").exists(), "the stop was interrupted");
    for node in &site.nodes {
        let console = std::fs::read(node.folder().join("console.log")).unwrap();
        assert!(String::from_utf8_lossy(&console).contains("Power down"), "{}", node.name());
    }
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn with_an_arbiter_exactly_one_of_two_nodes_survives() {
    let site = vms::site();
    let [anna, bert, cleo] = &site.nodes;
    anna.exits(0, "understudy ring remove-node cleo", "watchdog cannot fence");
    let token = anna.run("understudy token --quiet");
    cleo.run(&format!("understudy arbiter --join {} {}", anna.address(), token.trim()));
    anna.exits(0, "understudy watchdog on --yes", "fenced after 34 s");
    count_as_active(anna);
    // The first victim would win a tie.
    for (fault, victim, survivor) in
        [(Fault::PowerLoss, anna, bert), (Fault::Partition, bert, anna)]
    {
        survivor.power_on();
        survivor.wait_for_boot();
        survivor.until_online("anna bert");
        let start = Instant::now();
        fault.hit(victim);
        fence_lost(survivor, victim);
        eprintln!("{fault:?}: fenced after {:.1?}", start.elapsed());
        assert!(survivor.is_on() && !victim.is_on());
    }
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn a_device_is_checked_replaced_and_released() {
    let site = vms::site();
    let [anna, bert, cleo] = &site.nodes;
    bert.run("kill -KILL $(systemctl show -P MainPID understudy)");
    cleo.run("systemctl stop understudy-messaging; rmmod i6300esb");
    anna.exits(1, "understudy node fence cleo --yes", "disarmed its watchdog");
    cleo.sh("systemctl start understudy");
    cleo.until("journalctl | grep 'its watchdog is not armed'; ! systemctl is-active understudy");

    anna.run("understudy watchdog off --yes; grep -x inactive /sys/class/watchdog/watchdog0/state");
    cleo.run("systemctl start understudy");
    site.until_all_online();
    anna.exits(1, "understudy watchdog on --yes", "cleo cannot use .*--softdog");
    cleo.run("modprobe softdog nowayout=1");
    anna.exits(1, "understudy watchdog on --yes", "cleo cannot use .*nowayout");
    cleo.run("rmmod softdog; mkdir -p /etc/modprobe.d; echo options softdog soft_noboot=1 >/etc/modprobe.d/test.conf; modprobe softdog");
    anna.exits(1, "understudy watchdog on --yes", "cleo cannot use .*soft_noboot");
    cleo.run("rmmod softdog; rm /etc/modprobe.d/test.conf");
    anna.run("understudy watchdog on --yes --softdog");

    // The driver's options change after the command has checked them.
    bert.run("systemctl stop understudy; rmmod i6300esb; modprobe i6300esb nowayout=1; systemctl start understudy");
    site.until_all_online();
    count_as_active(anna);
    Fault::Partition.hit(cleo);
    fence_lost(anna, cleo);
    assert!(!cleo.is_on());
    anna.exits(1, "understudy watchdog off --yes", "bert is not disarmed.*nowayout");
    bring_back(&site, cleo);
    keeps_running(&site);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn beside_sbd_a_hung_supervisor_is_reset_before_it_counts_as_fenced() {
    let site = vms::site();
    let [anna, _, cleo] = &site.nodes;
    anna.run("understudy watchdog off --yes");
    run_on_all(&site.nodes, "systemctl stop understudy-messaging");
    run_on_all(
        &site.nodes,
        "sed -i 's/^SBD_WATCHDOG_TIMEOUT=.*/SBD_WATCHDOG_TIMEOUT=10/' /etc/default/sbd
         systemctl enable sbd; systemctl start understudy",
    );
    site.until_all_online();
    anna.run("crm_attribute --name stonith-watchdog-timeout --update 20s");
    cleo.run("kill -KILL $(systemctl show -P MainPID understudy)");
    keeps_running(&site);
    Fault::HungSupervisor.hit(cleo);
    wait_until("cleo is fenced", || anna.sh("stonith_admin --reboot cleo").succeeded());
    assert!(!cleo.is_on());
}

/// Runs `drill --fence` for a node, and powers that node on again after each reset.
fn drill(site: &Site, target: &Machine, status: i32, expected: &str) {
    let (console, line) =
        (&site.nodes[0], format!("understudy drill --fence --yes --node {}", target.name()));
    console.run(&format!(
        "rm -f /root/status; systemd-run sh -c '{line} >/root/drill 2>&1; echo $? >/root/status'"
    ));
    let has_ended = || {
        if !target.is_on() {
            // A board that does not switch on by itself would be faster than the check that the host is down.
            sleep(Duration::from_secs(3));
            target.power_on();
        }
        console.sh("test -s /root/status").succeeded().then_some(())
    };
    poll(2 * vms::RECOVERY, has_ended).expect("the drill goes on");
    eprintln!("{}", console.exits(status, "cat /root/drill; exit $(cat /root/status)", expected));
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_drill_proves_a_board_and_a_watchdog() {
    let site = vms::site();
    let [anna, bert, _] = &site.nodes;
    run_on_all(&site.nodes, &tutorial_listing("apt install nginx"));
    anna.write("./shop.toml", tutorial_listing("# shop.toml"));
    anna.run(&tutorial_listing("understudy apply"));
    drill(&site, bert, 0, "by power-bert(?s).*by its watchdog.*Each test has fenced its node");
    anna.exits(0, "understudy drill", "by its watchdog was proven");
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn the_drill_finds_a_watchdog_that_resets_nothing_and_swapped_plugs() {
    let site = vms::site();
    let [anna, bert, cleo] = &site.nodes;
    // An option on the command line of modprobe cannot be seen afterwards.
    cleo.run("systemctl stop understudy; rmmod i6300esb; modprobe softdog soft_noboot=1; systemctl start understudy");
    site.until_all_online();
    drill(&site, cleo, 2, "cleo by its watchdog: the host was not reset");
    anna.run("understudy roll --abort");

    let policy = tutorial_listing("# shop.toml");
    let boards = policy[..policy.find("[resource.shop]").unwrap()].replace(".102\"", ".swap\"");
    let boards = boards.replace(".103\"", ".102\"").replace(".swap\"", ".103\"");
    anna.write("./shop.toml", boards);
    anna.run(&tutorial_listing("understudy apply"));
    drill(&site, bert, 2, "bert by power-bert: cleo went down");
}
