//! Puts Debian's services under a cluster of two nodes as their packages leave them, and checks that the life of the
//! hosts neither runs one twice nor leaves one down.

use crate::{Machine, run_on_all};

/// A service as a user names it.
#[derive(Debug, Clone, Copy)]
pub struct Service {
    pub unit: &'static str,
    pub package: &'static str,
    /// The name of the process that serves.
    pub process: &'static str,
}

/// The nodes have the packages and form a cluster. `reinstall` is the command that takes the packages' names.
pub fn check(nodes: &[Machine; 2], services: &[Service], fence_device: &str, reinstall: &str) {
    let list = |part: fn(&Service) -> &str| Vec::from_iter(services.iter().map(part)).join(" ");
    let (units, packages, processes) =
        (list(|it| it.unit), list(|it| it.package), list(|it| it.process));
    let all_run = format!("for name in {processes}; do pgrep -x $name; done");
    let none_runs = format!("for name in {processes}; do pgrep -lx $name && exit 1; done; true");
    let names = nodes.each_ref().map(Machine::name).join(" ");
    // Monitors that find a copy would hide it from a single look.
    let watch = |node: &Machine| {
        let script = format!("until ! ({none_runs}) >>/var/tmp/copies; do sleep .1; done");
        node.write("/var/tmp/watch", script);
        node.write(
            "/etc/systemd/system/watch.service",
            "[Service]\nExecStart=/bin/sh /var/tmp/watch\n[Install]\nWantedBy=multi-user.target\n",
        );
        node.run("systemctl enable --now watch");
    };
    let serves = |holder: &Machine, standby: &Machine| {
        holder.until(&all_run);
        holder.until_online(&names);
        holder.run(&all_run);
        standby.run(&format!("{none_runs}; ! grep -s . /var/tmp/copies"));
    };

    let [first, second] = nodes;
    let resources = services.iter().map(|Service { unit, .. }| {
        format!("[resource.{unit}]\nagent = 'systemd:{unit}'\nmonitor = '5s'\nprefers = {{ {} = 1000 }}\n", first.name())
    });
    let policy = String::from_iter(resources);
    first
        .write("/root/policy.toml", format!("keep = ['load-threshold']\n{fence_device}\n{policy}"));
    first.run("understudy apply --yes /root/policy.toml");
    second.until(&none_runs);
    watch(second);
    serves(first, second);

    second.run("systemctl stop understudy-messaging; sync");
    second.cut_power();
    second.power_on();
    second.wait_for_boot();
    serves(first, second);

    second.run(&format!("{reinstall} {packages}; systemctl start {units}"));
    serves(first, second);
    second.run("systemctl disable --now watch");
    first.run(&format!("{reinstall} {packages}"));
    first.run(&format!("for id in {units}; do understudy resource cleanup $id; done"));
    second.until(&none_runs);
    watch(second);
    serves(first, second);

    for Service { process, .. } in services {
        let old = first.run(&format!("pgrep -ox {process}"));
        first.run(&format!("kill -KILL {old}"));
        first.until(&format!("pid=$(pgrep -ox {process}); test $pid != {old}"));
    }
    serves(first, second);

    second.run("systemctl disable --now watch");
    first.run(&format!("understudy node standby {}", first.name()));
    first.run(&none_runs);
    second.until(&all_run);

    run_on_all(nodes, "systemctl stop understudy");
    run_on_all(nodes, "systemctl stop understudy-messaging");
    run_on_all(nodes, "dpkg --purge understudy-compat understudy");
    run_on_all(
        nodes,
        &format!(
            "systemctl start {units}; ! systemctl cat {units} | grep -i -e understudy -e pacemaker"
        ),
    );
    nodes.iter().for_each(|node| drop(node.until(&all_run)));
}
