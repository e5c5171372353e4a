//! What is measured, each repetition on both stacks in turn.

use super::comparison::{Row, Wanted, percentile};
use super::fleet::Fleet;
use super::{Failure, Stack, monotonic};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// The sizes of messages in bytes.
pub const SIZES: [usize; 5] = [64, 1000, 8000, 60_000, 250_000];
/// The senders' rate under load, messages of 1000 bytes per second, where corosync's own peak is not
/// known because it is not installed.
const ASSUMED_PEAK: f64 = 35_000.0;
const ALL: [usize; 3] = [1, 2, 3];

/// How much is measured.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The stacks, in the order of turns.
    pub stacks: Vec<Stack>,
    /// Seconds of each throughput measurement.
    pub seconds: f64,
    /// Seconds of each measurement at rest.
    pub idle_seconds: f64,
    /// Repetitions of each measurement.
    pub rounds: usize,
    /// The sizes of messages for throughput.
    pub sizes: Vec<usize>,
    /// Set when the run is to end.
    pub interrupted: Arc<AtomicBool>,
}

impl Plan {
    /// What is wanted: the library alone has to be further ahead than the daemon with a client of corosync's.
    fn wanted(&self, alone: Wanted, served: Wanted) -> Wanted {
        if self.stacks.contains(&Stack::Served) { served } else { alone }
    }
}

/// A stack's nodes while it is its turn. Only one stack runs at any time: what one has not worked off yet,
/// corosync at real-time priority, would be taken out of the other's share of the machine.
struct Turn<'p> {
    plan: &'p Plan,
    stack: Stack,
    token: u64,
    fleet: Fleet,
}

impl<'p> Turn<'p> {
    fn begin(plan: &'p Plan, stack: Stack, token: u64) -> Result<Turn<'p>, Failure> {
        let fleet = Fleet::start(stack, Some(token), &plan.interrupted)?;
        Ok(Turn { plan, stack, token, fleet })
    }

    /// Stops all load, and waits until what was handed in has been delivered. A cluster that does not get
    /// there is replaced by a new one.
    fn settle(&mut self) -> Result<(), Failure> {
        self.fleet.tell_all("quiet")?;
        self.fleet.tell_all("ping 1 0")?;
        let answers = self.fleet.answers(&ALL, "latency", Duration::from_secs(30));
        if answers.is_ok_and(|all| all.iter().all(|latencies| !latencies.is_empty())) {
            return self.fleet.rest(Duration::from_millis(100));
        }
        eprintln!("{:?} has not delivered what it took within 10 s: starting it anew", self.stack);
        *self = Turn::begin(self.plan, self.stack, self.token)?;
        Ok(())
    }

    /// Messages and bytes per second, as the slowest receiver counts them.
    fn flood(&mut self, senders: &[usize], size: usize) -> Result<(f64, f64), Failure> {
        let (fleet, seconds) = (&mut self.fleet, self.plan.seconds);
        for sender in senders {
            fleet.tell(*sender, &format!("flood {size}"))?;
        }
        fleet.rest(Duration::from_millis(500))?;
        fleet.tell_all(&format!("measure {}", (seconds * 1000.0) as u64))?;
        let answers = fleet.answers(&ALL, "rate", Duration::from_secs_f64(seconds + 20.0))?;
        self.settle()?;
        let least = |column: usize| {
            answers.iter().filter_map(|answer| answer.get(column)).copied().fold(f64::MAX, f64::min)
        };
        Ok((least(0), least(1)))
    }

    /// Half and 99 % of messages are back at their sender within so many microseconds.
    fn latency(&mut self, count: u32, pause: u32, load: Option<u64>) -> Result<[f64; 2], Failure> {
        if let Some(rate) = load {
            self.fleet.tell(2, &format!("pace 1000 {rate}"))?;
            self.fleet.rest(Duration::from_millis(500))?;
        }
        self.fleet.tell(1, &format!("ping {count} {pause}"))?;
        let answers = self.fleet.answers(&[1], "latency", Duration::from_secs(30))?;
        self.settle()?;
        let figure = |part| percentile(&answers[0], part).map(|nanos| nanos / 1000.0);
        match (figure(0.5), figure(0.99)) {
            (Some(middle), Some(high)) => Ok([middle, high]),
            _ => Err(format!("{:?}: no message came back within 10 s", self.stack).into()),
        }
    }
}

/// Messages and bytes per second, as the slowest receiver counts them.
pub fn throughput(plan: &Plan, token: u64) -> Result<Vec<Row>, Failure> {
    let wanted = plan.wanted(Wanted::RatioAtLeast(2.0), Wanted::RatioAtLeast(1.5));
    let mut cases = vec![];
    for senders in [&ALL[..1], &ALL[..]] {
        for size in &plan.sizes {
            let who = if senders.len() == 1 { "one sender" } else { "all send" };
            let name = format!("throughput {size} B, {who}");
            let rows = [Row::new(&name, "msg/s", wanted), Row::new(&name, "MB/s", wanted)];
            cases.push((senders, *size, rows));
        }
    }
    for _ in 0..plan.rounds {
        for stack in &plan.stacks {
            let mut turn = Turn::begin(plan, *stack, token)?;
            for (senders, size, [messages, bytes]) in &mut cases {
                let (rate, volume) = turn.flood(senders, *size)?;
                messages.add(*stack, rate);
                bytes.add(*stack, volume / 1e6);
                progress(messages);
            }
        }
    }
    Ok(cases.into_iter().flat_map(|(_, _, rows)| rows).collect())
}

/// From handing a message in to its own delivery in the total order.
pub fn latency(plan: &Plan, token: u64) -> Result<Vec<Row>, Failure> {
    let mut peak = ASSUMED_PEAK;
    if plan.stacks.contains(&Stack::Corosync) {
        peak = Turn::begin(plan, Stack::Corosync, token)?.flood(&ALL[..1], 1000)?.0;
    }
    let rate = (peak / 2.0) as u64;
    let cases = [
        ("back to back".to_owned(), 2000, 0, None),
        ("after 50 ms of silence".to_owned(), 60, 50_000, None),
        (format!("another sends {rate} x 1 kB/s"), 1000, 1000, Some(rate)),
    ];
    let wanted = plan.wanted(Wanted::RatioAtMost(0.5), Wanted::RatioAtMost(1.0));
    let mut rows = cases.each_ref().map(|(name, ..)| {
        ["p50", "p99"].map(|part| Row::new(format!("latency {part}, {name}"), "us", wanted))
    });
    for _ in 0..plan.rounds {
        for stack in &plan.stacks {
            let mut turn = Turn::begin(plan, *stack, token)?;
            for ((_, count, pause, load), rows) in cases.iter().zip(&mut rows) {
                let figures = turn.latency(*count, *pause, *load)?;
                for (row, figure) in rows.iter_mut().zip(figures) {
                    row.add(*stack, figure);
                    progress(row);
                }
            }
        }
    }
    Ok(rows.into_iter().flatten().collect())
}

/// From the death of a node to the view without it at the others.
pub fn detection(plan: &Plan) -> Result<Vec<Row>, Failure> {
    // What a token of 3000 ms and its coefficient of 650 ms come to with three nodes.
    let cases = [(Some(1000), 1000.0), (Some(300), 300.0), (None, 3650.0)];
    let mut rows = vec![];
    for (setting, token) in cases {
        let name = setting.map_or("default token".to_owned(), |token| format!("token {token}"));
        for (how, unplugged) in [("kill -9", false), ("cable pulled", true)] {
            let wanted = Wanted::AtMost(1.2 * token);
            let mut row = Row::new(format!("{how} to new view, {name}"), "ms", wanted);
            for round in 0..plan.rounds {
                for stack in &plan.stacks {
                    let mut fleet = Fleet::start(*stack, setting, &plan.interrupted)?;
                    fleet.rest(Duration::from_secs(1))?;
                    let victim = 3 - round % 3;
                    let others: Vec<usize> = ALL.into_iter().filter(|n| *n != victim).collect();
                    let at = if unplugged { fleet.unplug(victim)? } else { fleet.kill(victim)? };
                    let seen = fleet.wait_for_view(&others, 2, Duration::from_secs(60))?;
                    row.add(*stack, seen.saturating_sub(at) as f64 / 1e6);
                }
            }
            progress(&row);
            rows.push(row);
        }
    }
    Ok(rows)
}

/// Processor time of a cluster at rest, as a part of one processor.
pub fn idle(plan: &Plan, token: u64) -> Result<Vec<Row>, Failure> {
    let mut row = Row::new("idle, all three nodes", "% CPU", Wanted::RatioAtMost(1.0));
    for stack in &plan.stacks {
        let mut fleet = Fleet::start(*stack, Some(token), &plan.interrupted)?;
        fleet.rest(Duration::from_secs(2))?;
        let (begin, before) = (monotonic(), fleet.processor_time()?);
        fleet.rest(Duration::from_secs_f64(plan.idle_seconds))?;
        let used = fleet.processor_time()?.saturating_sub(before);
        let passed = (monotonic() - begin) as f64 / 1e9;
        row.add(fleet.stack(), used.as_secs_f64() / passed * 100.0);
    }
    progress(&row);
    Ok(vec![row])
}

fn progress(row: &Row) {
    eprintln!("{row}");
}
