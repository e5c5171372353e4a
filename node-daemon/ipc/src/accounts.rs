//! Users and groups, for event loops. A directory server can take any time, so each lookup has a thread.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]
#![expect(clippy::disallowed_methods, reason = "the lookups run on threads")]

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cluster_types::threads::inherit;
use nix::unistd::{Gid, Group, Uid, User, getgrouplist};

use crate::server::CLUSTER_USER;

/// How often a caller that waits for a lookup asks again.
pub const POLL: Duration = Duration::from_millis(1);
/// After this, an earlier result is good enough.
const SHORT_WAIT: Duration = Duration::from_millis(200);
/// Within the time that a client has for its handshake.
const LONG_WAIT: Duration = Duration::from_secs(8);
/// How long the start of a process waits for an account that is in no local file.
const START_WAIT: Duration = Duration::from_secs(1);
const MAX_USERS: usize = 1024;
const MAX_LOOKUPS: usize = 32;
/// The daemon locks its memory, so the default stack would be wasteful.
const STACK: usize = 512 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    Id(u32),
    Name(String),
}

/// What the latest lookups have found.
#[derive(Debug, Clone, Default)]
pub struct Account {
    pub name: Option<String>,
    pub group_ids: Vec<u32>,
    /// `None` until a lookup has completed.
    pub groups: Option<Vec<String>>,
}

#[derive(Debug, Default)]
struct Entry {
    account: Account,
    /// When the latest lookup began.
    began: Option<Duration>,
    /// The mutex only keeps the servers that hold it `Sync`.
    lookup: Option<Mutex<Receiver<Account>>>,
}

#[derive(Debug, Default)]
pub struct Accounts(BTreeMap<Key, Entry>);

impl Accounts {
    /// The account for a request that arrived at the time `asked`; `None` if the caller should ask again. While the
    /// directory is slow, that is soon the last known account, if it `suffices`, and in the end in any case.
    pub fn get(
        &mut self,
        now: Duration,
        asked: Duration,
        key: &Key,
        suffices: impl Fn(&Account) -> bool,
    ) -> Option<Account> {
        self.0.values_mut().for_each(Entry::collect);
        let running = self.0.values().filter(|entry| entry.lookup.is_some()).count();
        if self.0.len() >= MAX_USERS {
            self.0.retain(|_, entry| entry.lookup.is_some());
        }
        let entry = self.0.entry(key.clone()).or_default();
        if entry.lookup.is_none() && entry.began < Some(asked) && running < MAX_LOOKUPS {
            let key = key.clone();
            entry.lookup = spawn(move |results| look_up(&key, results)).map(Mutex::new);
            entry.began = entry.lookup.as_ref().map(|_| now);
        }
        let is_current = entry.lookup.is_none() && entry.began >= Some(asked);
        let wait = if suffices(&entry.account) { SHORT_WAIT } else { LONG_WAIT };
        (is_current || now >= asked + wait).then(|| entry.account.clone())
    }

    pub fn last_known(&self, key: &Key) -> Option<&Account> {
        self.0.get(key).map(|entry| &entry.account)
    }
}

impl Entry {
    fn collect(&mut self) {
        while let Some(lookup) = &mut self.lookup {
            match lookup.get_mut().unwrap_or_else(PoisonError::into_inner).try_recv() {
                Ok(Account { name, groups: None, .. }) => self.account.name = name,
                Ok(complete) => (self.account, self.lookup) = (complete, None),
                Err(TryRecvError::Disconnected) => self.lookup = None,
                Err(TryRecvError::Empty) => return,
            }
        }
    }
}

fn spawn<T: Send + 'static>(job: impl FnOnce(&Sender<T>) + Send + 'static) -> Option<Receiver<T>> {
    let (sender, receiver) = channel();
    let thread = std::thread::Builder::new().name("accounts".to_owned()).stack_size(STACK);
    thread.spawn(inherit(move || job(&sender))).ok().map(|_| receiver)
}

/// Sends the name first: that of a local user needs no server, unlike the groups.
fn look_up(key: &Key, results: &Sender<Account>) {
    let user = match key {
        Key::Id(uid) => User::from_uid(Uid::from_raw(*uid)),
        Key::Name(name) => User::from_name(name),
    };
    let Ok(user) = user else { return };
    let name = user.as_ref().map(|user| user.name.clone());
    let _ = results.send(Account { name: name.clone(), ..Account::default() });
    let ids = user.as_ref().map(group_ids).unwrap_or_default();
    let (groups, group_ids) = (Some(names(&ids)), ids.into_iter().map(Gid::as_raw).collect());
    let _ = results.send(Account { name, group_ids, groups });
}

fn group_ids(user: &User) -> Vec<Gid> {
    let Ok(name) = std::ffi::CString::new(user.name.as_str()) else { return Vec::new() };
    getgrouplist(&name, user.gid).unwrap_or_default()
}

fn names(ids: &[Gid]) -> Vec<String> {
    let groups = ids.iter().filter_map(|id| Group::from_gid(*id).ok().flatten());
    groups.map(|group| group.name).collect()
}

/// Blocks, so it is for CLI tools.
pub(crate) fn wait_for(key: &Key) -> Account {
    let (sender, results) = channel();
    look_up(key, &sender);
    results.try_iter().last().unwrap_or_default()
}

/// The fields of the first selected line of `/etc/passwd` or `/etc/group`.
fn local_line(path: &str, is_selected: impl Fn(&[&str]) -> bool) -> Option<Vec<String>> {
    let text = String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned();
    let mut lines = text.lines().map(|line| Vec::from_iter(line.split(':')));
    let fields = lines.find(|fields| fields.len() >= 4 && is_selected(fields))?;
    Some(fields.into_iter().map(str::to_owned).collect())
}

fn briefly<T: Send + 'static>(lookup: impl FnOnce() -> Option<T> + Send + 'static) -> Option<T> {
    spawn(|result| drop(result.send(lookup())))?.recv_timeout(START_WAIT).ok()?
}

/// The user and group id of [`CLUSTER_USER`]. The local file comes first, whatever `nsswitch.conf` says.
pub fn cluster_user() -> Option<(u32, u32)> {
    let local = local_line("/etc/passwd", |fields| fields[0] == CLUSTER_USER);
    local.and_then(|fields| fields[2].parse().ok().zip(fields[3].parse().ok())).or_else(|| {
        let user = briefly(|| User::from_name(CLUSTER_USER).ok()?)?;
        Some((user.uid.as_raw(), user.gid.as_raw()))
    })
}

pub(crate) fn system_group(name: &'static str) -> Option<Gid> {
    let local = local_line("/etc/group", |fields| fields[0] == name);
    let local = local.and_then(|fields| fields[2].parse().ok().map(Gid::from_raw));
    local.or_else(|| briefly(move || Some(Group::from_name(name).ok()??.gid)))
}

pub(crate) fn system_name(uid: Uid) -> Option<String> {
    let local = local_line("/etc/passwd", |fields| fields[2].parse() == Ok(uid.as_raw()));
    let local = local.map(|mut fields| fields.swap_remove(0));
    local.or_else(|| briefly(move || Some(User::from_uid(uid).ok()??.name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lookup_that_hangs_delays_a_known_user_briefly_and_is_not_repeated() {
        let (key, (directory, lookup)) = (Key::Id(7), channel());
        let entry = Entry {
            lookup: Some(Mutex::new(lookup)),
            began: Some(Duration::ZERO),
            ..Entry::default()
        };
        let mut accounts = Accounts(BTreeMap::from([(key.clone(), entry)]));
        let mut name = |now| {
            let account = accounts.get(now, Duration::ZERO, &key, |known| known.name.is_some());
            account.map(|account| account.name)
        };
        assert_eq!([name(SHORT_WAIT), name(LONG_WAIT)], [None, Some(None)]);
        let monitor = Some("monitor".to_owned());
        directory.send(Account { name: monitor.clone(), ..Account::default() }).unwrap();
        assert_eq!([name(POLL), name(SHORT_WAIT)], [None, Some(monitor)]);
        directory.send(Account { groups: Some(Vec::new()), ..Account::default() }).unwrap();
        assert_eq!(name(POLL), Some(None), "the account has been deleted");
    }
}
