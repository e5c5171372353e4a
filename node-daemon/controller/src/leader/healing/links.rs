//! Bans floating addresses from the nodes on which their link is down, as far as everything keeps running.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Document;
use cib_model::self_healing::{Kind, Record, dead_links};
use cluster_census::{failure_attributes, without_failures};

use super::retries::{clear, is_clearable};
use super::view::{Verb, View};
use super::{STABLE, STEP, publish};
use crate::context::Context;

/// A shorter loss of the link moves nothing. Within it, the other nodes report a fault that they share.
const LOST_AFTER: Duration = Duration::from_millis(1500);
/// A link that has returned takes over from a dead one after this long. The ports of a switch return one by one.
const USABLE_AFTER: Duration = Duration::from_secs(5);
/// Its ban ends after this long, so that a preference does not follow a link that flaps.
const TRUSTED_AFTER: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct Links {
    /// The links that are down or have just returned, by their bans.
    all: BTreeMap<Record, Link>,
    /// The addresses that found no node to move to at the last review.
    stranded: Vec<Record>,
    /// When an address may next be tried on a node on which related resources have failed.
    next_attempts: BTreeMap<(String, String), Duration>,
}

struct Link {
    /// `None` once it has returned.
    name: Option<String>,
    since: Duration,
}

/// How much is lost by not banning an address from a node. The weakest reasons are dropped first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    MayFlap,
    MustLeave,
    NoBetter,
}

impl Links {
    /// Returns whether the bans have changed.
    pub fn review(&mut self, cx: &mut Context, view: &View<'_>) -> bool {
        let present = BTreeSet::from_iter(Kind::LinkBan.read(view.cib));
        self.observe(view, &present);
        let reasons = BTreeMap::from_iter(self.all.iter().filter_map(|(ban, link)| {
            let holds =
                view.instances(&ban.subject).any(|address| address.nodes.contains(&ban.node));
            let reason = match (&link.name, holds) {
                (Some(_), true)
                    if present.contains(ban) || view.is_past(link.since + LOST_AFTER) =>
                {
                    Reason::MustLeave
                }
                (_, true) => return None,
                (None, false) if view.is_past(link.since + USABLE_AFTER) => Reason::MayFlap,
                (_, false) => Reason::NoBetter,
            };
            Some((ban, reason))
        }));
        let bans = harmless(view, &reasons);
        for ban in bans.difference(&present).filter(|ban| reasons[ban] == Reason::MustLeave) {
            let (Record { subject, node, .. }, link) =
                (ban, self.all[ban].name.as_deref().unwrap_or_default());
            log::warn!(resource = &**subject; "controller: link {link} of {node} is down; moving {subject}");
            crate::recorder::link_lost(cx, subject, node, link);
        }
        let stranded = reasons
            .iter()
            .filter(|(ban, reason)| **reason == Reason::MustLeave && !bans.contains(*ban));
        self.stranded = stranded.map(|(ban, _)| Record::clone(ban)).collect();
        publish(cx, view.cib, Kind::LinkBan, &bans)
    }

    /// Clears the failures that keep a stranded address off a node with a working link. Returns whether there were any.
    pub fn make_room(&mut self, cx: &mut Context, view: &View<'_>) -> bool {
        self.next_attempts.retain(|_, time| !view.is_past(*time));
        let candidate = self.stranded.iter().find_map(|ban| {
            let is_related = |id| view.set_of(id) == view.set_of(&ban.subject);
            let counts = failure_attributes(view.cib).filter(|count| {
                is_related(count.primitive)
                    && !self.all.contains_key(&Record::new(&ban.subject, count.node, None, ""))
                    && !self
                        .next_attempts
                        .contains_key(&(ban.subject.clone(), count.node.to_owned()))
                    && is_clearable(view, count.primitive, count.node)
            });
            let mut places = BTreeSet::from_iter(counts.map(|count| (count.node, count.primitive)));
            let (node, _) = *places.first()?;
            places.retain(|(on, _)| *on == node);
            Some((ban, node, places))
        });
        let Some((ban, node, places)) = candidate else { return false };
        self.next_attempts.insert((ban.subject.clone(), node.to_owned()), view.now + STABLE);
        let cleared = without_failures(view.cib, |id, node| places.contains(&(node, id)));
        let bans = Vec::from_iter(Kind::LinkBan.read(view.cib).chain([ban.clone()]));
        let helps = !harmed(view, &balance(view, view.cib, []), &balance(view, &cleared, &bans))
            .contains(&view.set_of(&ban.subject));
        places.iter().filter(|_| helps).for_each(|(node, id)| clear(cx, view, id, node));
        view.postpone(if helps { 3 * STEP } else { STEP });
        helps
    }

    fn observe(&mut self, view: &View<'_>, present: &BTreeSet<Record>) {
        let dead = dead_links(view.cib, view.date)
            .into_iter()
            .filter(|(_, link)| view.is_online(&link.node));
        let dead = BTreeMap::from_iter(
            dead.map(|(id, link)| (Record::new(id, &link.node, None, ""), link.subject)),
        );
        for ban in present.iter().chain(dead.keys()) {
            self.all.entry(ban.clone()).or_insert(Link { name: None, since: view.now });
        }
        self.all.retain(|ban, link| {
            if link.name.as_ref() != dead.get(ban) {
                *link = Link { name: dead.get(ban).cloned(), since: view.now };
            }
            link.name.is_some() || !view.is_past(link.since + TRUSTED_AFTER)
        });
    }
}

/// For each set of related resources, the most bans with which no less runs than without any.
fn harmless(view: &View<'_>, reasons: &BTreeMap<&Record, Reason>) -> BTreeSet<Record> {
    let (mut chosen, mut open) = (BTreeSet::new(), reasons.clone());
    if open.is_empty() {
        return chosen;
    }
    let unbanned = balance(view, view.cib, []);
    for weakest in [Reason::MayFlap, Reason::MustLeave, Reason::NoBetter] {
        if open.values().all(|reason| *reason != weakest) {
            continue;
        }
        let banned = balance(view, view.cib, chosen.iter().chain(open.keys().copied()));
        let harmed = harmed(view, &unbanned, &banned);
        open.retain(|ban, reason| {
            let is_harmful = harmed.contains(&view.set_of(&ban.subject));
            chosen.extend((!is_harmful).then(|| Record::clone(ban)));
            is_harmful && *reason > weakest
        });
    }
    chosen
}

/// How many more instances of each primitive a transition starts than it stops, and promotes than it demotes.
type Balance = BTreeMap<(String, Verb), i32>;

/// The sets of related resources of which less would run.
fn harmed(view: &View<'_>, unbanned: &Balance, banned: &Balance) -> BTreeSet<Option<usize>> {
    let is_lower = |key: &&_| banned.get(*key).unwrap_or(&0) < unbanned.get(*key).unwrap_or(&0);
    banned.keys().chain(unbanned.keys()).filter(is_lower).map(|(id, _)| view.set_of(id)).collect()
}

fn balance<'b>(
    view: &View<'_>,
    cib: &Document,
    bans: impl IntoIterator<Item = &'b Record>,
) -> Balance {
    let (mut cib, mut balance) = (cib.clone(), Balance::new());
    Kind::LinkBan.write(&mut cib, bans);
    for change in view.changes(&cib) {
        let role = if matches!(change.verb, Verb::Promote | Verb::Demote) {
            Verb::Promote
        } else {
            Verb::Start
        };
        *balance.entry((change.subject, role)).or_default() +=
            if change.verb.disturbs() { -1 } else { 1 };
    }
    balance
}
