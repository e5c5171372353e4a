//! Bans floating addresses from the nodes on which their link is down, as far as everything keeps running.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::records::{LinkBan, Record, Records};
use cib_model::self_healing::dead_links;
use serde::{Deserialize, Serialize};

use super::view::{Verb, View};
use super::{Decision, INCIDENT, LONG_PAUSE, Review, SHORT_PAUSE, Step, cleanup};

/// The links that are down or have just returned, by their bans.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Links(BTreeMap<LinkBan, Link>);

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Link {
    /// `None` once it has returned.
    name: Option<String>,
    since: Duration,
    /// When failures may next be cleared to let the address leave.
    next_cleanup: Duration,
}

/// How much is lost by not banning an address from a node. The weakest reasons are dropped first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    MayFlap,
    MustLeave,
    NoBetter,
}

impl Links {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn review(&mut self, view: &View<'_>, review: &mut Review) {
        let (now, present) = (view.now.elapsed, BTreeSet::from_iter(LinkBan::read(view.cib)));
        self.observe(view, &present, review);
        let is_in_use = |ban: &LinkBan| view.instances_on(&ban.address, &ban.node).next().is_some();
        let reasons = BTreeMap::from_iter(self.0.iter().filter_map(|(ban, link)| {
            // The ports of a switch return one by one, so the address waits for its own.
            let was_down_together = self.0.iter().any(|(other, used)| {
                other.address == ban.address
                    && is_in_use(other)
                    && used.name.is_some()
                    && used.since < link.since
            });
            let reason = match (&link.name, is_in_use(ban)) {
                (Some(_), true) if present.contains(ban) || now >= link.since + SHORT_PAUSE => {
                    Reason::MustLeave
                }
                (_, true) => return None,
                (None, false) if !was_down_together => Reason::MayFlap,
                (_, false) => Reason::NoBetter,
            };
            Some((ban.clone(), reason))
        }));
        let bans = harmless(view, reasons.clone());
        let mut stuck = Vec::new();
        for (ban, link) in
            self.0.iter_mut().filter(|(ban, _)| reasons.get(ban) == Some(&Reason::MustLeave))
        {
            if bans.contains(ban) && !present.contains(ban) {
                let (resource, node) = (ban.address.clone(), ban.node.clone());
                let link = link.name.clone().unwrap_or_default();
                review.steps.push(Step::Report(Decision::LeaveLink { resource, node, link }));
            } else if !bans.contains(ban) && now >= link.next_cleanup && !view.is_on_trial() {
                stuck.push((ban, link, failures_in_the_way(view, ban, &reasons)));
            }
        }
        stuck.retain(|(.., steps)| !steps.is_empty());
        if !stuck.is_empty() {
            let steps = Vec::from_iter(stuck.iter().flat_map(|(.., steps)| steps).cloned());
            let own =
                reasons.keys().filter(|it| stuck.iter().any(|(ban, ..)| ban.address == it.address));
            let losses = losses(view, &steps, own.cloned().collect());
            for (ban, link, steps) in stuck {
                if !losses.iter().any(|id| view.are_related(id, &ban.address)) {
                    link.next_cleanup = now + INCIDENT;
                    review.steps.extend(steps);
                }
            }
        }
        review.record(view.cib, Records::of(bans));
    }

    fn observe(&mut self, view: &View<'_>, present: &BTreeSet<LinkBan>, review: &mut Review) {
        let now = view.now.elapsed;
        let dead = dead_links(view.cib, view.now.date)
            .into_iter()
            .filter(|(_, link)| view.online_node(&link.node).is_some());
        let dead =
            BTreeMap::from_iter(dead.map(|(id, link)| {
                (LinkBan { address: id.to_owned(), node: link.node }, link.link)
            }));
        for ban in present.iter().chain(dead.keys()) {
            self.0.entry(ban.clone()).or_insert(Link { name: None, since: now, next_cleanup: now });
        }
        self.0.retain(|ban, link| {
            if link.name.as_ref() != dead.get(ban) {
                (link.name, link.since) = (dead.get(ban).cloned(), now);
            }
            let settled = link.since + if link.name.is_some() { SHORT_PAUSE } else { LONG_PAUSE };
            [settled, link.next_cleanup]
                .into_iter()
                .filter(|time| *time > now)
                .for_each(|time| review.review_by(time));
            link.name.is_some() || now < settled
        });
    }
}

/// The steps that forget the old failures which may keep an address from the nodes with a working link.
fn failures_in_the_way(
    view: &View<'_>,
    ban: &LinkBan,
    reasons: &BTreeMap<LinkBan, Reason>,
) -> Vec<Step> {
    let moving =
        view.primitive(&ban.address).into_iter().flat_map(|id| view.dependencies.moved_with(id));
    let places = moving
        .filter(|id| view.is_up(id))
        .flat_map(|id| view.failures_of(id).map(move |(node, _)| (id, node)));
    let places = places.filter(|(id, node)| {
        !reasons.contains_key(&LinkBan { address: ban.address.clone(), node: (*node).to_owned() })
            && cleanup::is_clearable(view, id, node)
    });
    places.flat_map(|(id, node)| cleanup::forget(view, id, node)).collect()
}

/// For each set of related resources, the most bans with which no less runs than without any.
fn harmless(view: &View<'_>, mut open: BTreeMap<LinkBan, Reason>) -> BTreeSet<LinkBan> {
    let mut chosen = BTreeSet::new();
    while let Some(weakest) = open.values().copied().min() {
        let losses = losses(view, &[], chosen.iter().chain(open.keys()).cloned().collect());
        open.retain(|ban, reason| {
            let is_harmful = losses.iter().any(|id| view.are_related(id, &ban.address));
            chosen.extend((!is_harmful).then(|| ban.clone()));
            is_harmful && *reason > weakest
        });
    }
    chosen
}

/// The primitives that would have fewer instances or primaries after these steps and bans than without any.
fn losses(view: &View<'_>, steps: &[Step], bans: BTreeSet<LinkBan>) -> Vec<String> {
    let mut balance = BTreeMap::<_, i32>::new();
    for (steps, bans, sign) in [(steps, bans, 1), (&[], BTreeSet::new(), -1)] {
        for change in view.changes_after(&[steps, &[Step::Record(Records::of(bans))]].concat()) {
            let gain = if change.activates() { sign } else { -sign };
            *balance
                .entry((change.subject, matches!(change.verb, Verb::Promote | Verb::Demote)))
                .or_default() += gain;
        }
    }
    balance.into_iter().filter(|(_, gain)| *gain < 0).map(|((id, _), _)| id).collect()
}
