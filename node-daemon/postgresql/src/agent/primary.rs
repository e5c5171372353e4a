//! The primary's work: it keeps the record and its slots in step with the standbys, and watches the commits.

use std::time::Duration;

use super::shutdown::PLANNED;
use super::{Agent, GRACE, attempt};
use crate::error::{Exit, Result, failed};
use crate::host::cluster::{Attribute, PRIMARY_SCORE};
use crate::host::command::{SECOND, within};
use crate::rules::election::Votes;
use crate::rules::facts::Facts;
use crate::rules::history::is_end_of_record;
use crate::rules::integrity::Integrity;
use crate::rules::record::{Past, Promotion, Quorum, Record, Standbys};
use crate::rules::standby_names::StandbyNames;
use crate::rules::{Nodes, listed, slots};

/// The start time of the server that is known to be the cluster's primary.
pub(super) const CONFIRMED: &str = "primary";
pub(super) const NOT_PROMOTED: &str = "PostgreSQL is writable, but the cluster has not promoted it";
/// How long a standby keeps its slot without a connection or a heartbeat.
pub(super) const SILENCE: Duration = Duration::from_secs(15);

pub(super) fn intact_voters(votes: &Votes) -> impl Iterator<Item = String> {
    let intact = votes
        .iter()
        .filter(|(_, vote)| vote.as_ref().is_some_and(|vote| vote.integrity == Integrity::Intact));
    intact.map(|(node, _)| node.clone())
}

impl Agent<'_> {
    pub(super) fn is_known_primary(&self) -> bool {
        self.server
            .postmaster()
            .is_some_and(|postmaster| Some(postmaster.started) == self.runtime.get(CONFIRMED))
    }

    pub(super) fn note_primary(&self) -> Result {
        attempt(self.state.adopt(true));
        self.runtime.clear(PLANNED);
        self.runtime.set(
            CONFIRMED,
            &self.server.postmaster().map(|postmaster| postmaster.started).unwrap_or_default(),
        )
    }

    /// Accepts a writable server that this agent has not promoted only if it is the last primary, as after a
    /// restart by hand.
    pub(super) fn confirm_primary(&self) -> Result {
        if !self.is_known_primary() {
            let past = self.cluster.past()?;
            let is_last = past.has_primary(&self.parameters.node)
                || past == Past::Nothing
                    && self.cluster.own(Attribute::Score).as_deref() == Some(PRIMARY_SCORE);
            let is_intact = match self.state.inspect(&past)? {
                Some((found, Integrity::Restored)) if is_last && self.leads_all_standbys(&past) => {
                    self.state.trust(&found, &found.wal.history, true).is_ok()
                }
                copy => matches!(copy, Some((_, Integrity::Intact))),
            };
            if !(is_last && is_intact) {
                self.cluster.retract(&[Attribute::Score]);
                return Err(Exit::FailedPromoted.because(NOT_PROMOTED));
            }
            self.cluster.retract_vote()?;
            attempt(self.cluster.forbid_promotion_by_default());
            attempt(self.require_manual_commits(&past).and_then(|()| self.note_primary()));
        }
        self.cluster.report(Attribute::Score, Some(PRIMARY_SCORE));
        Ok(())
    }

    /// No quorum covers the commits of a server that was started by hand, so its successor needs all its WAL so far.
    fn require_manual_commits(&self, past: &Past) -> Result {
        if self.state.has_served_by_hand()
            && let Some(record) = past.record()
            && let Some(found) = self.data.find()?
        {
            self.cluster.require_quorum()?;
            let floor = record.floor.max(found.wal.end);
            self.cluster.store(&Record { floor, ..record.clone() }, past)?;
        }
        Ok(())
    }

    /// Then its files were only moved: a standby could not follow a primary that has gone back.
    fn leads_all_standbys(&self, past: &Past) -> bool {
        let (Some(record), Ok(facts), Ok(later)) =
            (past.record(), self.server.facts(), self.server.facts())
        else {
            return false;
        };
        let following = facts
            .senders
            .iter()
            .filter(|sender| sender.flushed.is_some_and(|flushed| flushed <= later.flushed));
        let mut following = Nodes::from_iter(following.map(|sender| sender.name.clone()));
        following.insert(self.parameters.node.clone());
        following.len() > 1 && following.is_superset(&record.quorum.members())
    }

    /// Returns warnings. Nothing here fails a primary that serves.
    pub(super) fn monitor_primary(&self, facts: &Facts) -> Vec<String> {
        let mut warnings =
            Vec::from_iter(self.state.advance(facts.flushed).err().map(|error| error.reason));
        attempt(self.state.note_acknowledged(facts.acknowledged().unwrap_or(0)));
        // A state file of 0.4.0 lacks some fields.
        if self.is_known_primary() {
            attempt(self.state.adopt(true));
        }
        let mut summary = "primary".to_owned();
        let record = self.manage_standbys(facts);
        let is_lasting = self.runtime.lasting("unrecorded", record.is_err()) >= GRACE / 2;
        match record {
            Ok(record) => {
                self.send_heartbeat(record.history.timeline(), true);
                summary += &format!(", timeline {}", record.history.timeline());
                if record.quorum.standbys == Standbys::None {
                    attempt(self.state.note_acknowledged(facts.flushed));
                    warnings.push("no replica would take over after a crash".to_owned());
                }
                if !record.unmanaged.is_empty() {
                    let names = listed(&record.unmanaged);
                    warnings.push(format!("a failover would wait for {names}, a synchronous standby outside the agent's control"));
                }
            }
            Err(error) => warnings
                .extend(is_lasting.then(|| format!("failed to update the standbys: {error}"))),
        }
        let present = facts
            .senders
            .iter()
            .filter(|sender| sender.acknowledges)
            .map(|sender| sender.name.clone());
        let (present, needed) = (Nodes::from_iter(present), facts.acknowledgements());
        if needed == 0 {
            summary += ", asynchronous";
        } else if !present.is_empty() {
            summary += &format!(", commits need {needed} of {}", listed(&present));
        }
        let is_short = self.runtime.lasting("short", present.len() < needed) >= GRACE / 2;
        let is_stuck =
            self.runtime.unchanged("commit", facts.waiting_commit.as_deref()) >= GRACE / 2;
        let outage = if !self.data.is_writable() {
            Some("writes fail: the disk is full or read-only".to_owned())
        } else if is_short {
            facts.lack_of_standbys()
        } else {
            is_stuck.then(|| {
                "commits hang: the synchronous standbys are behind or do not answer".to_owned()
            })
        };
        self.cluster.report(Attribute::Summary, Some(&summary));
        self.cluster.report(Attribute::Outage, outage.as_deref());
        self.report_needs(facts);
        warnings.extend(self.logical_slots().watch(facts));
        warnings
    }

    /// A replica reports what it would need as the primary, for forecasts.
    pub(super) fn report_needs(&self, facts: &Facts) {
        let count = facts.acknowledgements();
        let needs = format!("{count} {}", facts.standby_names.names.join(" "));
        self.cluster.report(Attribute::Needs, (count > 0).then_some(&needs));
    }

    /// A new primary's first monitor waits for the start of other instances, so their notification reports instead.
    pub(super) fn report_hanging_commits(&self) {
        let lack = || self.server.facts().ok()?.lack_of_standbys();
        if !within(SECOND, || lack().is_none()) {
            self.runtime.lasting("short", true);
            self.cluster.report(Attribute::Outage, lack().as_deref());
        }
    }

    /// Who acknowledges commits if they wait for `count` of `names`. `admitted` is `None` if replicas may stream without
    /// slots.
    pub(super) fn quorum(
        &self,
        (names, count): (&StandbyNames, usize),
        past: &Past,
        admitted: Option<&Nodes>,
    ) -> Quorum {
        let others = self.parameters.copies.saturating_sub(1);
        // A database that has never been synchronous is meant to be so.
        let accepts_loss = self.parameters.asynchronous
            || past.record().is_none_or(|record| {
                matches!(record.quorum.standbys, Standbys::Asynchronous { .. })
            });
        let standbys = match (count, admitted) {
            (0, _) if accepts_loss => Standbys::Asynchronous {
                of: others,
                streaming: admitted.cloned().unwrap_or_default(),
            },
            (0, _) => Standbys::None,
            (count, Some(admitted)) if !names.has_wildcard() => Standbys::Named {
                count,
                of: admitted.iter().filter(|node| names.lists(node)).cloned().collect(),
            },
            (count, _) => Standbys::Any { count, of: others },
        };
        Quorum { primary: self.parameters.node.clone(), standbys }
    }

    /// A standby loses its slot before it leaves the record, and enters the record before it gets a slot.
    pub(super) fn manage_standbys(&self, facts: &Facts) -> Result<Record> {
        let past = self.cluster.past()?;
        let mut record = self.own_record(facts, &past)?;
        record.listed.clone_from(&facts.standby_names.names);
        let slotless = self.cluster.slotless(&record)?;
        record.widen(&slotless);
        let connected = facts.senders.iter().filter(|sender| sender.uses_its_slot());
        let mut admitted = Nodes::from_iter(connected.map(|sender| sender.name.clone()));
        let is_complete = admitted.len() + 1 >= self.parameters.copies;
        record.mixed &= !is_complete;
        if !(record.mixed || facts.standby_names.has_wildcard()) {
            record.unmanaged.extend(facts.senders.iter().map(|sender| sender.name.clone()));
        }
        record.unmanaged.retain(|name| {
            facts.standby_names.lists(name) && !admitted.contains(name) && !slotless.contains(name)
        });

        for sender in &facts.senders {
            self.runtime.unchanged(&slots::name(&sender.name), None);
        }
        let mut rejoining = Nodes::new();
        if !is_complete {
            // A replica sends its first heartbeat before it retracts its vote.
            let members = record.quorum.members();
            admitted
                .extend(intact_voters(&self.cluster.votes()).filter(|node| members.contains(node)));
            for (node, heartbeat) in self.cluster.heartbeats() {
                let is_fresh =
                    self.runtime.unchanged(&slots::name(&node), Some(&heartbeat.stamp)) < SILENCE;
                admitted.extend(
                    (is_fresh && heartbeat.timeline == record.history.timeline()).then_some(node),
                );
            }
            admitted.remove(&self.parameters.node);
            rejoining.extend(self.cluster.values(Attribute::Waiting).into_keys());
        }
        record.unverified.retain(|node| !admitted.contains(node) && !slotless.contains(node));
        let facts = &self.drop_slots(facts, &admitted)?;
        let standbys = (!record.mixed).then(|| &(&admitted | &record.unmanaged) | &slotless);
        let quorum = self.quorum(facts.synchrony(), &past, standbys.as_ref());
        if quorum != record.quorum {
            record.change(quorum, facts.flushed);
            let senders = facts.senders.iter().filter(|sender| sender.uses_its_slot());
            let positions =
                senders.filter_map(|sender| Some((sender.name.clone(), sender.flushed?)));
            let positions = positions.chain([(self.parameters.node.clone(), facts.flushed)]);
            record.reached.extend(positions.filter(|(_, position)| is_end_of_record(*position)));
        }
        if past.record() != Some(&record) {
            self.cluster.require_quorum()?;
            self.cluster.store(&record, &past)?;
        }
        self.create_slots(facts, &admitted, &rejoining)?;
        attempt(self.drop_orphaned_slots(facts));
        attempt(self.renew_idle_slots(facts));
        Ok(record)
    }

    /// The stored record, or a new one if the last promotion has none, as after a restore of an old CIB.
    fn own_record(&self, facts: &Facts, past: &Past) -> Result<Record> {
        let timeline = self.state.load().map(|state| state.history.timeline());
        let own = past.record().filter(|record| record.quorum.primary == self.parameters.node);
        if let Some(record) = own.filter(|record| Some(record.history.timeline()) >= timeline) {
            return Ok(record.clone());
        }
        let found = self.data.find()?.ok_or_else(|| failed("the WAL is unreadable"))?;
        let is_later =
            |last: Promotion| last.system == found.system && last.timeline > found.wal.timeline();
        Exit::Failed.unless(
            !past.promotion().is_some_and(is_later),
            "the cluster has recorded a later promotion",
        )?;
        let record = Record::first(
            found.system,
            found.wal.history.recent(),
            found.wal.history.begin(),
            self.quorum(facts.synchrony(), past, None),
        );
        Ok(Record { mixed: true, ..record })
    }
}
