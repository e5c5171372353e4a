//! The cluster of the twin test, and the histories that it plays.

use fastrand::Rng;

use crate::scene::Bed;

pub const NODES: &[u32] = &[1, 2, 3];

/// Each service with the resources that it cannot run without. `s` stands for the primary of a promotable clone.
pub const SERVICES: [(&str, &[&str]); 10] = [
    ("app", &["disk"]),
    ("db", &[]),
    ("worker", &["db"]),
    ("report", &["db"]),
    ("api", &["db"]),
    ("batch", &[]),
    ("d", &[]),
    ("store", &[]),
    ("s", &[]),
    ("client", &["s"]),
];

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

/// Every resource ranks all nodes, so that a healthy one has the same node in both twins.
pub fn bed() -> Bed {
    let [app, db, worker, report, api, batch, store, client] =
        ["app", "db", "worker", "report", "api", "batch", "store", "client"]
            .map(|id| primitive(id, "Dummy"));
    let (disk, ip) = (primitive("disk", "Filesystem"), primitive("ip", "IPaddr2"));
    let mut bed = Bed { meta: Vec::new(), ..Bed::three() }.resource(&format!(
        "<group id='files'>{disk}{app}{ip}</group><group id='shop'>{db}{worker}</group>\
         {report}{api}{batch}<clone id='stores'>{store}</clone>{client}"
    ));
    bed.constraints += "<rsc_order id='o1' first='db' then='report'/><rsc_order id='o2' first='db' then='api'/>\
        <rsc_colocation id='c' rsc='client' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'/>\
        <rsc_order id='o3' first='s-clone' first-action='promote' then='client' then-action='start'/>";
    let homes = [
        ("files", 1),
        ("shop", 1),
        ("report", 2),
        ("api", 3),
        ("batch", 3),
        ("d", 2),
        ("s-clone", 3),
    ];
    for (id, home) in homes {
        let role = if id == "s-clone" { "role='Promoted'" } else { "" };
        for (node, score) in [(home, 200), (home % 3 + 1, 100)] {
            bed.constraints += &format!(
                "<rsc_location id='{id}-{node}' rsc='{id}' {role} node='node{node}' score='{score}'/>"
            );
        }
    }
    bed
}

/// A fault that a restart does not cure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    FailedStart,
    /// The start fails after so many seconds.
    SlowFailedStart(u64),
    /// It starts, and never passes its health check.
    Unhealthy,
    CrashLoop,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Break(&'static str, Defect, &'static [u32]),
    Repair(&'static str, &'static [u32]),
    /// Someone starts or mounts the resource on a node, as soon as it runs nowhere.
    StartByHand(&'static str, u32),
    Crash(&'static str),
    /// The monitor and the stop fail until the node is reset.
    Hang(&'static str),
    /// The node boots again by itself, as it does after a shutdown.
    PowerLoss(u32),
    Shutdown(u32),
    /// The node is put into standby until it is empty.
    Drain(u32),
    /// The resource is stopped, and started again.
    Restart(&'static str),
    AddResource,
    /// `d` is cleaned up, and gets a strong preference for a node.
    Prefer(u32),
    /// A move of the primary has left its constraint behind, whose lifetime has ended.
    ExpiredMove,
    /// The link of `app`'s address is down on these nodes, for so many seconds.
    Unplug(&'static [u32], u64),
    /// The service fails two health checks, and recovers by itself.
    Stumble(&'static str),
}

/// Events, each with the seconds until the next.
pub type History = Vec<(Event, u64)>;

pub fn pick<T: Copy>(random: &mut Rng, choices: &[T]) -> T {
    choices[random.usize(..choices.len())]
}

fn defect(random: &mut Rng, service: &str) -> Defect {
    match random.u8(..4) {
        0 => Defect::CrashLoop,
        1 => Defect::SlowFailedStart(random.u64(3..30)),
        2 if matches!(service, "report" | "api") => Defect::Unhealthy,
        _ => Defect::FailedStart,
    }
}

/// One service breaks on all nodes and stays broken, while other faults pass and an administrator works.
pub fn draw(seed: u64) -> History {
    let random = &mut Rng::with_seed(seed);
    let broken = pick(random, &["batch", "report", "report", "worker", "app"]);
    let others = Vec::from_iter(SERVICES.map(|(id, _)| id).into_iter().filter(|id| *id != broken));
    let mut history =
        vec![(Event::Break(broken, defect(random, broken), NODES), random.u64(20..200))];
    for _ in 0..random.u8(2..=4) {
        let (service, node) = (pick(random, &others), pick(random, NODES));
        let event = match random.u8(..12) {
            0..=3 => {
                let nodes = pick(random, &[NODES, NODES, NODES, &[1], &[2], &[3]]);
                history.push((
                    Event::Break(service, defect(random, service), nodes),
                    random.u64(8..70),
                ));
                if matches!(service, "app" | "batch" | "d") && random.bool() {
                    history.push((Event::Repair(service, NODES), 0));
                    Event::StartByHand(if service == "app" { "disk" } else { service }, node)
                } else {
                    Event::Repair(service, NODES)
                }
            }
            4 => Event::Crash("db"),
            5 => Event::Crash(service),
            6 => Event::Hang(service),
            7 => Event::PowerLoss(node),
            8 => Event::Shutdown(node),
            9 => Event::Drain(node),
            10 => Event::Restart(pick(random, &["db", "d", broken])),
            _ => pick(random, &[Event::AddResource, Event::Prefer(node)]),
        };
        history.push((event, random.u64(10..60)));
    }
    let last = match random.bool() {
        true => Event::Unplug(pick(random, &[NODES, &[1], &[2], &[1, 2]]), random.u64(20..60)),
        false => Event::Stumble("api"),
    };
    history.push((last, 30));
    history
}
