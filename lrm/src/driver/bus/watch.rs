//! Watches units by systemd's signals, on the connection that runs their actions.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_types::log;
use zbus::message::Message;
use zbus::{OwnedVariant, Variant};

use super::{BUS, MANAGER, MANAGER_PATH, PROPERTIES, SYSTEMD, Systemd, UNIT, message, subscribe};
use crate::systemd::{Call, Reply, UnitName, UnitState};
use crate::watch::{Finding, WatchId, Watcher};

type Properties = BTreeMap<String, OwnedVariant>;

/// A message that concerns no action.
#[derive(Debug)]
pub(super) enum Notice {
    /// The reply to `GetAll`.
    State { serial: u32, state: UnitState },
    /// The unit with this object path is, or briefly was, down.
    Down(String),
    /// systemd is back on the bus after `daemon-reexec`, and signals may have been lost.
    Reexecuted,
    /// A `daemon-reload` begins or ends.
    Reloading,
}

/// The signals about jobs, unit states and systemd's own connection.
pub(super) fn match_rules() -> [String; 3] {
    [
        format!("sender='{SYSTEMD}',interface='{MANAGER}',path='{MANAGER_PATH}'"),
        format!("sender='{SYSTEMD}',interface='{PROPERTIES}',arg0='{UNIT}'"),
        format!("sender='{BUS}',member='NameOwnerChanged',arg0='{SYSTEMD}'"),
    ]
    .map(|rule| format!("type='signal',{rule}"))
}

pub(super) fn notice(message: &Message) -> Option<Notice> {
    let (header, body) = (message.header(), message.body());
    if let Some(serial) = header.reply_serial() {
        let state = unit_state(&body.deserialize().ok()?)?;
        return Some(Notice::State { serial: serial.get(), state });
    }
    match header.member()?.as_str() {
        "PropertiesChanged" => {
            let (_, changed, _): (String, Properties, Vec<String>) = body.deserialize().ok()?;
            let object = header.path()?.to_string();
            unit_state(&changed)?.is_down().then_some(Notice::Down(object))
        }
        "Reloading" => Some(Notice::Reloading),
        _ => None,
    }
}

fn unit_state(properties: &Properties) -> Option<UnitState> {
    let text = |name: &str| properties.get(name)?.downcast_ref::<String>().ok();
    let job = properties.get("Job").and_then(|job| match &**job {
        Variant::Structure(job) => match job.fields() {
            [Variant::U32(1..), Variant::ObjectPath(path)] => Some(path.to_string()),
            _ => None,
        },
        _ => None,
    });
    Some(UnitState {
        load: text("LoadState").unwrap_or_default(),
        active: text("ActiveState")?,
        job,
    })
}

fn get_all(object: &str) -> zbus::Result<Message> {
    Message::method_call(object, "GetAll")
        .destination(SYSTEMD)
        .interface(PROPERTIES)
        .build(&(UNIT,))
}

impl Systemd {
    /// Starts an inspection. Returns its finding if there is no connection; the resource's monitor makes one.
    pub(in crate::driver) fn inspect(&mut self, id: WatchId, unit: UnitName) -> Option<Finding> {
        self.watched.add(id, unit.clone());
        self.query(id, message(&Call::LoadUnit(unit)))
    }

    pub(in crate::driver) fn release(&mut self, id: WatchId) {
        self.watched.remove(id);
        let queries = self.queries.iter().filter(|(_, other)| **other == id);
        queries.for_each(|(serial, _)| self.window.cancel(*serial));
        self.queries.retain(|_, other| *other != id);
    }

    fn query(&mut self, id: WatchId, call: zbus::Result<Message>) -> Option<Finding> {
        let Ok(serial) = self.send(call) else { return Some(Finding::Unavailable) };
        self.queries.insert(serial, id);
        None
    }

    /// Takes the reply to `LoadUnit`, or an error.
    pub(super) fn query_answered(&mut self, id: WatchId, reply: Reply) -> Option<Finding> {
        let Reply::Path(object) = reply else { return Some(Finding::Unavailable) };
        let call = get_all(&object);
        self.watched.loaded(id, object);
        self.query(id, call)
    }

    pub(super) fn noticed(&mut self, now: Duration, notice: Notice, watcher: &mut Watcher) {
        match notice {
            Notice::State { serial, state } => {
                self.window.answered(serial);
                if let Some(id) = self.queries.remove(&serial) {
                    watcher.inspected(now, id, self.watched.judge(id, state));
                }
            }
            Notice::Down(object) => {
                self.watched.concerned_by(&object).for_each(|id| watcher.changed(id));
            }
            Notice::Reloading => self.has_reloaded = true,
            Notice::Reexecuted => {
                self.has_reloaded = true;
                if let Err(error) = self.send(subscribe()) {
                    log::warn!("failed to subscribe to systemd's signals again: {error}");
                }
                self.watched.all().for_each(|id| watcher.changed(id));
            }
        }
    }

    /// Without a connection, no unit is watched until its next monitor.
    pub(super) fn end_watches(&mut self, now: Duration, watcher: &mut Watcher) {
        for id in std::mem::take(&mut self.queries).into_values() {
            watcher.inspected(now, id, Finding::Unavailable);
        }
        self.watched.all().for_each(|id| watcher.changed(id));
    }
}
