//! The cmap service: a typed key-value store that clients read, track and change.

mod messages;
mod value;

pub use messages::{Changes, Request, Which};
pub use value::Value;

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::messaging::services::fields::Layout;
use crate::messaging::services::{Client, Code, Order, Outputs};

/// Most iterations, and most trackers, of a client at a time.
const MAX_HANDLES: usize = 256;
/// Longest value that is given out.
const MAX_VALUE: u64 = 1 << 20;

/// The contents of a cmap database: the values by key name.
pub type Entries = BTreeMap<String, Value>;

#[derive(Debug)]
struct Iteration {
    prefix: String,
    /// The key that was given last.
    after: Option<String>,
}

#[derive(Debug)]
struct Tracker {
    key: String,
    changes: i32,
    context: u64,
}

impl Tracker {
    fn concerns(&self, key: &str, change: i32) -> bool {
        let named = match self.changes & Changes::PREFIX {
            _ if self.key.is_empty() => true,
            0 => self.key == key,
            _ => key.starts_with(&self.key),
        };
        named && self.changes & change != 0
    }
}

#[derive(Debug, Default)]
struct Seat {
    which: Which,
    iterations: BTreeMap<u64, Iteration>,
    trackers: BTreeMap<u64, Tracker>,
    last: u64,
    /// What was ordered for it and is not done yet.
    ordered: Option<Request>,
}

/// The clients of the service, and what they see.
#[derive(Debug, Default)]
pub(crate) struct Map {
    seats: BTreeMap<Client, Seat>,
    configuration: Entries,
    statistics: Entries,
}

impl Map {
    pub(crate) fn connect(&mut self, client: Client) {
        self.seats.insert(client, Seat::default());
    }

    pub(crate) fn disconnect(&mut self, client: Client) {
        self.seats.remove(&client);
    }

    pub(crate) fn configuration(&self) -> &Entries {
        &self.configuration
    }

    /// Whether a client looks at the counters.
    pub(crate) fn is_counted(&self) -> bool {
        self.seats.values().any(|seat| seat.which == Which::Statistics)
    }

    pub(crate) fn request(&mut self, client: Client, request: Request, out: &mut Outputs) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        let entries = match seat.which {
            Which::Configuration => &self.configuration,
            Which::Statistics => &self.statistics,
        };
        let order = match &request {
            Request::Set(_, None) => Err(Code::InvalidParam),
            Request::Set(..) | Request::Delete(_) | Request::Add(..)
                if seat.which == Which::Statistics =>
            {
                Err(Code::Access)
            }
            Request::Set(key, value) => Ok((key.clone(), value.clone())),
            Request::Delete(key) => Ok((key.clone(), None)),
            Request::Add(key, step) => match entries.get(key).map(|value| value.stepped(*step)) {
                None => Err(Code::NotExist),
                Some(None) => Err(Code::InvalidParam),
                Some(value) => Ok((key.clone(), value)),
            },
            _ => {
                let answer =
                    seat.look(&request, entries).unwrap_or_else(|code| request.result(code));
                return out.answer(client, answer);
            }
        };
        match order {
            Ok((key, value)) => {
                seat.ordered = Some(request);
                out.order(client, Order::Key { key, value });
            }
            Err(code) => out.answer(client, request.result(code)),
        }
    }

    /// What was ordered has been done, or not.
    pub(crate) fn answer(&mut self, client: Client, code: Code, out: &mut Outputs) {
        if let Some(request) = self.seats.get_mut(&client).and_then(|seat| seat.ordered.take()) {
            out.answer(client, request.result(code));
        }
    }

    /// The configuration is this one now; trackers are told of what is another.
    pub(crate) fn configure(&mut self, entries: Entries, out: &mut Outputs) {
        let before = std::mem::replace(&mut self.configuration, entries);
        self.tell(Which::Configuration, &before, &self.configuration, out);
    }

    /// The counters are these now.
    pub(crate) fn count(&mut self, entries: Entries, out: &mut Outputs) {
        let before = std::mem::replace(&mut self.statistics, entries);
        self.tell(Which::Statistics, &before, &self.statistics, out);
    }

    fn tell(&self, which: Which, before: &Entries, now: &Entries, out: &mut Outputs) {
        let followers = || {
            let seats = self.seats.iter().filter(move |(_, seat)| seat.which == which);
            seats.flat_map(|(client, seat)| seat.trackers.values().map(move |one| (*client, one)))
        };
        if followers().next().is_none() {
            return;
        }
        let mut changed = |key: &str, change: i32, old: Option<&Value>, new: Option<&Value>| {
            for (client, tracker) in followers().filter(|(_, one)| one.concerns(key, change)) {
                out.event(client, event(tracker.context, key, change, (old, new)));
            }
        };
        for (key, old) in before {
            match now.get(key) {
                None => changed(key, Changes::DELETED, Some(old), None),
                Some(new) if new != old => changed(key, Changes::CHANGED, Some(old), Some(new)),
                Some(_) => {}
            }
        }
        for (key, new) in now.iter().filter(|(key, _)| !before.contains_key(*key)) {
            changed(key, Changes::ADDED, None, Some(new));
        }
    }
}

fn event(
    context: u64,
    key: &str,
    change: i32,
    (old, new): (Option<&Value>, Option<&Value>),
) -> Layout {
    let kind = |value: Option<&Value>| value.map_or(0, Value::kind);
    let bytes = |value: Option<&Value>| value.map(Value::bytes).unwrap_or_default();
    let (before, now) = (bytes(old), bytes(new));
    Layout::new(9, 336 + before.len() + now.len(), Code::Ok)
        .u64(24, context)
        .key(32, key)
        .i32(296, change)
        .u8(304, kind(new))
        .u8(312, kind(old))
        .u64(320, now.len() as u64)
        .u64(328, before.len() as u64)
        .bytes(336, &now)
        .bytes(336 + now.len(), &before)
}

impl Seat {
    fn number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// Answers what changes no key.
    fn look(&mut self, request: &Request, entries: &Entries) -> Result<Layout, Code> {
        let done = request.result(Code::Ok);
        Ok(match request {
            Request::Get(key, room) => {
                let value = entries.get(key).ok_or(Code::NotExist)?;
                let (bytes, kind) = (value.bytes(), value.kind());
                let length = bytes.len() as u64;
                if *room == 0 {
                    return Ok(done.u64(24, length).u8(32, kind));
                }
                if *room < length || *room > MAX_VALUE {
                    return Err(Code::InvalidParam);
                }
                let answer = Layout::new(2, 40 + bytes.len(), Code::Ok).u64(24, length);
                answer.u8(32, kind).bytes(40, &bytes)
            }
            Request::Iterate(_) | Request::Track { .. }
                if self.iterations.len().max(self.trackers.len()) >= MAX_HANDLES =>
            {
                return Err(Code::NoResources);
            }
            Request::Iterate(prefix) => {
                let number = self.number();
                let iteration = Iteration { prefix: prefix.clone(), after: None };
                self.iterations.insert(number, iteration);
                done.u64(24, number)
            }
            Request::Next(number) => {
                let Iteration { prefix, after } =
                    self.iterations.get_mut(number).ok_or(Code::BadHandle)?;
                let from = match after {
                    Some(after) => Bound::Excluded(after.as_str()),
                    None => Bound::Included(prefix.as_str()),
                };
                let next = entries.range::<str, _>((from, Bound::Unbounded)).next();
                let next = next.filter(|(key, _)| key.starts_with(prefix.as_str()));
                let (key, value) = next.ok_or(Code::NoSections)?;
                *after = Some(key.clone());
                done.key(24, key).u64(288, value.bytes().len() as u64).u8(296, value.kind())
            }
            Request::EndIteration(number) => {
                self.iterations.remove(number).ok_or(Code::BadHandle)?;
                done
            }
            Request::Track { key, changes: Changes(changes), context } => {
                let number = self.number();
                let (key, changes, context) = (key.clone(), *changes, *context);
                self.trackers.insert(number, Tracker { key, changes, context });
                done.u64(24, number)
            }
            Request::StopTracking(number) => {
                let tracker = self.trackers.remove(number).ok_or(Code::BadHandle)?;
                done.u64(24, tracker.context)
            }
            Request::Select(which) => {
                if !self.iterations.is_empty() || !self.trackers.is_empty() {
                    return Err(Code::Busy);
                }
                self.which = which.ok_or(Code::NotExist)?;
                done
            }
            Request::Set(..) | Request::Delete(_) | Request::Add(..) => return Err(Code::Access),
        })
    }
}
