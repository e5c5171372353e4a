//! The clusters of the twin test.

use crate::scene::Bed;

pub const NODES: &[u32] = &[1, 2, 3];

/// The services that only share the cloned file system `fs`.
pub const CROWD: [&str; 24] = [
    "vm00", "vm01", "vm02", "vm03", "vm04", "vm05", "vm06", "vm07", "vm08", "vm09", "vm10", "vm11",
    "vm12", "vm13", "vm14", "vm15", "vm16", "vm17", "vm18", "vm19", "vm20", "vm21", "vm22", "vm23",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// Groups, a database with dependents, a clone that needs its peers, and a promotable clone `s`.
    Mixed,
    /// The [`CROWD`], and the clone `front`, which starts after all instances of the clone `cache`.
    Crowded {
        /// Each node has capacity for half of the crowd.
        counts_capacity: bool,
    },
}

/// What an outage is recorded for: a primitive, the primary of `s`, or one instance of a clone.
pub type Service = (&'static str, Option<u32>);

/// The resources that one cannot run without.
pub fn needs(id: &str) -> &'static [&'static str] {
    match id {
        "app" => &["disk"],
        "worker" | "report" | "api" => &["db"],
        "client" => &["s"],
        "front" => &["cache"],
        _ if CROWD.contains(&id) => &["fs"],
        _ => &[],
    }
}

pub fn primitive(id: &str, agent: &str) -> String {
    let check = format!(
        "<meta_attributes id='{id}-meta'><nvpair id='{id}-check' name='health-check' value='8080'/></meta_attributes>"
    );
    let address = "<instance_attributes id='ip-p'><nvpair id='ip-ip' name='ip' value='192.0.2.10'/></instance_attributes>";
    format!(
        "<primitive id='{id}' class='ocf' provider='virtual' type='{agent}'>{}<operations>\
         <op id='{id}-m' name='monitor' interval='5s' timeout='20s'/>\
         <op id='{id}-s' name='start' interval='0' timeout='40s'/></operations></primitive>",
        match id {
            "report" | "api" => &check,
            "ip" => address,
            _ => "",
        }
    )
}

fn home(id: &str, home: u32) -> String {
    let role = if id == "s-clone" { "role='Promoted'" } else { "" };
    let location = |(node, score)| {
        format!(
            "<rsc_location id='{id}-{node}' rsc='{id}' {role} node='node{node}' score='{score}'/>"
        )
    };
    [(home, 200), (home % 3 + 1, 100)].map(location).concat()
}

fn on_top_of(id: &str, base: &str) -> String {
    format!(
        "<rsc_order id='{id}-after' first='{base}' then='{id}'/>\
         <rsc_colocation id='{id}-with' rsc='{id}' with-rsc='{base}' score='INFINITY'/>"
    )
}

impl Layout {
    pub fn primitives(self) -> Vec<&'static str> {
        match self {
            Layout::Mixed => {
                vec!["app", "db", "worker", "report", "api", "batch", "d", "store", "s", "client"]
            }
            Layout::Crowded { .. } => [&CROWD[..], &["fs", "cache", "front", "d", "s"]].concat(),
        }
    }

    pub fn services(self) -> Vec<Service> {
        let of = |id| match id {
            "fs" | "cache" | "front" => Vec::from_iter(NODES.iter().map(|node| (id, Some(*node)))),
            _ => vec![(id, None)],
        };
        self.primitives().into_iter().flat_map(of).collect()
    }

    /// Every resource ranks all nodes, so that a healthy one has the same node in both twins.
    pub fn bed(self) -> Bed {
        let mut bed = Bed { meta: Vec::new(), ..Bed::three() };
        bed.constraints += &(home("d", 2) + &home("s-clone", 3));
        match self {
            Layout::Mixed => mixed(bed),
            Layout::Crowded { counts_capacity: false } => crowded(bed),
            Layout::Crowded { counts_capacity: true } => {
                crowded(bed.option("placement-strategy", "utilization"))
            }
        }
    }

    /// The `nodes` section with the capacities.
    pub fn capacities() -> String {
        let node = |id| {
            format!(
                "<node id='{id}' uname='node{id}'><utilization id='n{id}-u'>\
                 <nvpair id='n{id}-cpu' name='cpu' value='{}'/></utilization></node>",
                CROWD.len() / 2
            )
        };
        format!("<nodes>{}</nodes>", String::from_iter(NODES.iter().map(node)))
    }
}

fn mixed(bed: Bed) -> Bed {
    let [app, db, worker, report, api, batch, store, client] =
        ["app", "db", "worker", "report", "api", "batch", "store", "client"]
            .map(|id| primitive(id, "Dummy"));
    let (disk, ip) = (primitive("disk", "Filesystem"), primitive("ip", "IPaddr2"));
    let mut bed = bed.resource(&format!(
        "<group id='files'>{disk}{app}{ip}</group><group id='shop'>{db}{worker}</group>\
         {report}{api}{batch}<clone id='stores'>{store}</clone>{client}"
    ));
    bed.constraints += "<rsc_order id='o1' first='db' then='report'/><rsc_order id='o2' first='db' then='api'/>\
        <rsc_colocation id='c' rsc='client' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'/>\
        <rsc_order id='o3' first='s-clone' first-action='promote' then='client' then-action='start'/>";
    let homes = [("files", 1), ("shop", 1), ("report", 2), ("api", 3), ("batch", 3)];
    bed.constraints.extend(homes.map(|(id, node)| home(id, node)));
    bed
}

fn crowded(mut bed: Bed) -> Bed {
    for (id, agent) in [("fs", "Filesystem"), ("cache", "Dummy"), ("front", "Dummy")] {
        bed.resources += &format!("<clone id='{id}-clone'>{}</clone>", primitive(id, agent));
    }
    bed.constraints += &on_top_of("front-clone", "cache-clone");
    for (id, node) in CROWD.into_iter().zip(NODES.iter().cycle()) {
        let load = format!(
            "<utilization id='{id}-u'><nvpair id='{id}-cpu' name='cpu' value='1'/></utilization>"
        );
        bed.resources += &primitive(id, "Dummy").replace("<operations>", &(load + "<operations>"));
        bed.constraints += &(on_top_of(id, "fs-clone") + &home(id, *node));
    }
    bed
}
