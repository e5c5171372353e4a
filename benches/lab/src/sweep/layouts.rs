//! Configurations that people run.

use std::sync::LazyLock;

use super::Role::{A, B, C, Remote};
use super::xml::*;
use super::{Guest, Layout, Role};

pub static LAYOUTS: LazyLock<Vec<Layout>> = LazyLock::new(|| {
    [primitives(), clones(), virtual_machines(), remote_nodes(), guests()].concat()
});

fn layout(
    name: &'static str,
    dependent: &'static str,
    resources: &[String],
    constraints: &[String],
) -> Layout {
    let (resources, constraints) = (resources.concat(), constraints.concat());
    Layout { name, dependent, resources, constraints, ..Layout::default() }
}

impl Layout {
    fn moving(self, id: &'static str, from: Role) -> Layout {
        let constraints = self.constraints + &prefers(id, &[from, B]);
        Layout { movable: Some(id), constraints, ..self }
    }

    fn promoting(self, id: &'static str) -> Layout {
        Layout { promotable: Some(id), ..self }
    }
}

fn primitives() -> Vec<Layout> {
    let chain = [order("db", "app"), prefers("app", &[C])];
    let tiers = layout("tiers", "app", &[plain("db app")], &chain).moving("db", A);
    let sets = format!(
        "<rsc_order id='sequence'>{}{}</rsc_order>\
         <rsc_colocation id='together' score='INFINITY'>{}</rsc_colocation>",
        resource_set("mounts", false, "data logs"),
        resource_set("servers", true, "db app"),
        resource_set("local", true, "data logs db"),
    );
    let apart = [colocation("test", "db", "-INFINITY"), prefers("test", &[B, C])];
    let apart = layout("apart", "test", &[plain("db test")], &apart).moving("db", A);
    let unfenced = [primitive("db", &meta("db", "requires=quorum"))];
    let mut unprobed = layout("unprobed", "db", &unfenced, &[]).moving("db", A);
    unprobed.constraints = unprobed.constraints.replacen("/>", " resource-discovery='never'/>", 1);
    vec![
        layout("group", "app", &[group("stack", "fs app")], &[]).moving("stack", A),
        Layout { name: "unrecorded", op_defaults: "record-pending=false", ..tiers.clone() },
        tiers,
        layout("sets", "app", &[plain("data logs db app")], &[sets, prefers("app", &[C])])
            .moving("data", A),
        Layout { insufficient: &Role::MEMBERS, ..apart },
        unprobed,
    ]
}

fn clones() -> Vec<Layout> {
    let drbd = layout(
        "drbd",
        "db",
        &[
            clone("disks", "promotable=true clone-max=2", &stateful("disk")),
            group("stack", "fs db"),
        ],
        &[on_promoted("stack", "disks"), location("disks", C, "-INFINITY")],
    );
    let primary = layout(
        "primary",
        "app",
        &[clone("dbs", "promotable=true notify=true", &stateful("db")), plain("ip app")],
        &[on_promoted("ip", "dbs"), order("ip", "app"), prefers("app", &[C])],
    );
    let interleaved = |id, child| clone(id, "interleave=true", &plain(child));
    vec![
        Layout { insufficient: &[C], ..drbd.promoting("disk") },
        primary.promoting("db"),
        layout(
            "shared-fs",
            "app",
            &[interleaved("locks", "dlm"), interleaved("mounts", "fs"), plain("app")],
            &[on_top("mounts", "locks"), on_top("app", "mounts"), prefers("app", &[A, B])],
        ),
        layout(
            "broker",
            "queue",
            &[clone("queues", "notify=true ordered=true", &plain("queue"))],
            &[],
        ),
        layout(
            "balancer",
            "ip",
            &[clone("proxies", "", &plain("proxy")), plain("ip")],
            &[on_top("ip", "proxies")],
        )
        .moving("ip", A),
    ]
}

fn virtual_machines() -> Vec<Layout> {
    let full = |name, values| {
        let vms = [heavy("vm1", values), heavy("vm2", "priority=10")];
        let layout = layout(name, "vm1", &vms, &[prefers("vm2", &[C, B])]).moving("vm1", A);
        Layout { has_capacity: true, insufficient: &Role::MEMBERS, ..layout }
    };
    let vm = primitive("vm", &meta("vm", "allow-migrate=true"));
    let stored = [clone("pools", "interleave=true", &plain("pool")), vm];
    vec![
        full("migration", "allow-migrate=true"),
        full("capacity", ""),
        layout("vm-storage", "vm", &stored, &[on_top("vm", "pools")]).moving("vm", A),
    ]
}

fn remote_nodes() -> Vec<Layout> {
    let chain = [order("db", "app"), prefers("app", &[C])];
    let tiers = layout("remote", "app", &[plain("db app")], &chain).moving("db", Remote);
    let stack = layout("remote-group", "app", &[group("stack", "fs app")], &[]);
    let cloned = [clone("agents", "notify=true", &plain("agent"))];
    vec![
        Layout { remote: Some(""), ..tiers },
        Layout { remote: Some("reconnect_interval=600s"), ..stack.moving("stack", Remote) },
        Layout { remote: Some(""), ..layout("remote-clone", "agent", &cloned, &[]) },
    ]
}

fn guests() -> Vec<Layout> {
    let vm = primitive("vm", &meta("vm", "remote-node=guest remote-addr=192.0.2.100"));
    let inside = "<rsc_location id='inside' rsc='db' node='guest' score='900'/>".to_owned();
    let constraints = [inside, order("db", "app"), prefers("app", &[C])];
    let guest = layout("guest", "app", &[vm, plain("db app")], &constraints).moving("vm", A);
    let bundle = format!(
        "<bundle id='box'><podman image='db'/><network ip-range-start='192.0.2.100'/>{}</bundle>",
        plain("db")
    );
    let constraints = [order("box", "app"), prefers("app", &[C])];
    let bundle = layout("bundle", "app", &[bundle, plain("app")], &constraints).moving("box", A);
    let one = |resource, node| vec![Guest { resource, node, address: "192.0.2.100" }];
    vec![
        Layout { guests: one("vm", "guest"), ..guest },
        Layout { guests: one("box-podman-0", "box-0"), ..bundle },
    ]
}
