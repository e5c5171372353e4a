//! The histories that the twin test plays.

use fastrand::Rng;

use super::layout::{CROWD, Layout, NODES};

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
    /// The whole crowd has this defect on all nodes, for so many seconds.
    SharedFault(Defect, u64),
    /// The monitors and stops of the whole crowd fail on all nodes, for so many seconds.
    LostStorage(u64),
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

/// Events, each with the seconds until the next. Both twins begin it with every healthy service on the same node.
pub type Episode = Vec<(Event, u64)>;

#[derive(Debug)]
pub struct History {
    pub layout: Layout,
    pub episodes: Vec<Episode>,
}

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

/// How many seconds a defect lasts. It outlasts the first slow starts, of which so many wait for each other. Otherwise
/// chance would decide in which twin one of them ends just after the repair.
fn duration(random: &mut Rng, defect: Defect, queue: u64) -> u64 {
    let first_starts =
        if let Defect::SlowFailedStart(seconds) = defect { 3 * queue * seconds } else { 0 };
    first_starts + random.u64(8..60)
}

/// A defect and its end.
fn passing_fault(random: &mut Rng, service: &'static str) -> Episode {
    let nodes = pick(random, &[NODES, NODES, NODES, &[1], &[2], &[3]]);
    let defect = match service {
        // Their return after a failed start would move or restart other services, so it needs a cleanup.
        "fs" | "cache" => Defect::CrashLoop,
        _ => defect(random, service),
    };
    // If all its instances crash, chance decides in either twin whether the first to restart still finds a peer.
    let nodes = if (service, defect) == ("store", Defect::CrashLoop) { &nodes[..1] } else { nodes };
    let mut episode = vec![
        (Event::Break(service, defect, nodes), duration(random, defect, 1)),
        (Event::Repair(service, NODES), 0),
    ];
    // Nobody starts it by hand while the cluster is doing so.
    let is_slow = matches!(defect, Defect::SlowFailedStart(_));
    if matches!(service, "app" | "batch" | "d") && random.bool() && !is_slow {
        let started = if service == "app" { "disk" } else { service };
        episode.push((Event::StartByHand(started, pick(random, NODES)), 0));
    }
    episode
}

/// One service breaks on all nodes and stays broken, while other faults pass and an administrator works.
pub fn draw(seed: u64) -> History {
    let random = &mut Rng::with_seed(seed);
    let is_crowded = seed.is_multiple_of(3);
    let (layout, broken, base) = match is_crowded {
        true => (
            Layout::Crowded { counts_capacity: random.bool() },
            pick(random, &CROWD),
            pick(random, &["fs", "cache"]),
        ),
        false => {
            (Layout::Mixed, pick(random, &["batch", "report", "report", "worker", "app"]), "db")
        }
    };
    let others = Vec::from_iter(layout.primitives().into_iter().filter(|id| *id != broken));
    let lasting = match is_crowded && random.bool() {
        true => Defect::SlowFailedStart(random.u64(20..40)),
        false => defect(random, broken),
    };
    let mut episodes = vec![vec![(Event::Break(broken, lasting, NODES), random.u64(20..150))]];
    for _ in 0..random.u8(2..=4) {
        let (service, node) = (pick(random, &others), pick(random, NODES));
        let event = match random.u8(..14) {
            0..=3 => {
                let service = pick(random, &[service, service, base]);
                episodes.push(passing_fault(random, service));
                continue;
            }
            4 => Event::Crash(base),
            5 => Event::Crash(service),
            6 => Event::Hang(service),
            7 => Event::PowerLoss(node),
            8 => Event::Shutdown(node),
            9 => Event::Drain(node),
            10 => Event::Restart(pick(random, &[if is_crowded { "d" } else { "db" }, "d", broken])),
            11 => pick(random, &[Event::AddResource, Event::Prefer(node)]),
            12 if is_crowded => {
                let defect = pick(
                    random,
                    &[Defect::CrashLoop, Defect::FailedStart, Defect::SlowFailedStart(4)],
                );
                Event::SharedFault(defect, duration(random, defect, 4))
            }
            _ if is_crowded => Event::LostStorage(random.u64(10..40)),
            12 => Event::Unplug(pick(random, &[NODES, &[1], &[2], &[1, 2]]), random.u64(20..60)),
            _ => Event::Stumble("api"),
        };
        episodes.push(vec![(event, random.u64(10..40))]);
    }
    History { layout, episodes }
}
