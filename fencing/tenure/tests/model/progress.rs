//! Shows that the gate causes no lasting outage and no needless fencing.

use cluster_tenure::remedy::{Presence, Remedy};
use cluster_tenure::{Refusal, State};

use crate::family::{Family, Quorum};
use crate::replicas::{Purpose, REMOTE, Replicas, Site, holder, node_id, sites};
use crate::search::check_exclusion;
use crate::step::Action;
use crate::world::{Run, World};

/// More than one fencing or stop for each site.
const ATTEMPTS: usize = 8;

/// Checks each kind of progress from this state, with all nodes and with the fewest that have quorum.
pub fn check(world: &World, replicas: &mut Replicas) -> Result<(), String> {
    let Family { nodes, quorum, has_remote, has_clock, policy, role, .. } = replicas.family;
    let all = (1 << nodes) - 1;
    let absent = if quorum == Quorum::Majority { (nodes - 1) / 2 } else { nodes - 1 };
    let fewest = all >> absent << absent;
    let mut after = |what: &str, members, steps: &dyn Fn(&mut Run<'_>) -> Result<(), Refusal>| {
        let mut run = Run::new(world.clone(), replicas);
        run.heal(members);
        let result = steps(&mut run).map_err(|refusal| format!("stuck: {refusal}"));
        let is_safe = if run.had_no_current_replica { Ok(()) } else { check_exclusion(&run.world) };
        result.and(is_safe).map_err(|error| format!("{what} in view {members:#b}: {error}"))
    };
    after("recovery", all, &|run| run.start(0, 0, all | 1 << REMOTE, false))?;
    after("recovery", fewest, &|run| run.start(absent, absent, fewest, policy.needs_fencing))?;
    if !policy.needs_fencing {
        after("recovery beside members without a controller", all, &|run| {
            run.start(0, 0, 1, false)
        })?;
    }
    if has_clock {
        after("confirmation", 1 << absent, &|run| run.start_after_confirmation(absent, fewest))?;
    }
    if has_remote {
        after("stop during a view change", all, &|run| run.leave_remote(all))?;
    }
    if Some(role) <= policy.kept_without_quorum {
        let site = if has_remote { REMOTE } else { absent };
        after("restart without quorum", fewest, &|run| run.restart_alone(absent, site, fewest))?;
    }
    Ok(())
}

impl Run<'_> {
    /// Follows the remedies until `node` has started the resource on `site`. Only the sites in `online` run operations.
    fn start(
        &mut self,
        node: Site,
        site: Site,
        online: u8,
        may_fence: bool,
    ) -> Result<(), Refusal> {
        let (mut terms, mut tried) = (self.terms(node), 0);
        let members = self.world.view_of(node).unwrap().id.members | 1 << REMOTE;
        for _ in 0..ATTEMPTS {
            self.request(node, Purpose::Start(site), terms);
            self.settle();
            let Err(refusal) = self.answer.clone().expect("no answer") else { return Ok(()) };
            let Some(site) = (0..=REMOTE).find(|site| Some(holder(*site)) == refusal.cause())
            else {
                break;
            };
            let presence = match (online >> site & 1, members >> site & 1) {
                (1, _) => Presence::Online,
                (_, 1) => Presence::Pending,
                _ => Presence::Absent,
            };
            match refusal.remedy(terms.requires, presence, tried >> site & 1 == 1) {
                // The scheduler stops what the probe finds.
                Remedy::Probe => self.stop(if site == REMOTE { node } else { site }, site, false),
                Remedy::Fence if may_fence => {
                    self.act(Action::Fence { node, target: site, is_slow: false })
                }
                Remedy::Waive if !self.family().policy.needs_fencing => {
                    (terms, self.world.is_excused) = (terms.waived(), true)
                }
                _ => tried |= 1 << site,
            }
        }
        self.answer.clone().expect("no answer")
    }

    fn stop(&mut self, node: Site, site: Site, is_slow: bool) {
        self.act(Action::Operate { node, site, is_stop: true, is_slow });
    }

    /// All other nodes lose power. Those that stay off are confirmed before the rest bring quorum.
    fn start_after_confirmation(&mut self, node: Site, members: u8) -> Result<(), Refusal> {
        for other in (0..self.family().nodes).filter(|other| *other != node) {
            let returns = members >> other & 1 == 1;
            self.act(if returns { Action::PowerLoss(other) } else { Action::Confirm(node, other) });
            assert!(returns || self.replica(node).table().state(node_id(other)) == State::Fenced);
        }
        self.heal(members);
        self.start(node, node, members, false)
    }

    /// The remote node is disconnected after its stop, so it cannot be probed.
    fn leave_remote(&mut self, members: u8) -> Result<(), Refusal> {
        self.start(0, REMOTE, members | 1 << REMOTE, false)?;
        self.stop(0, REMOTE, true);
        self.heal(members);
        self.start(0, 0, members, false)
    }

    fn restart_alone(&mut self, node: Site, site: Site, members: u8) -> Result<(), Refusal> {
        self.start(node, site, members | 1 << REMOTE, true)?;
        self.act(Action::Form(1 << node));
        self.stop(node, site, false);
        self.start(node, site, 0, false)
    }

    fn heal(&mut self, members: u8) {
        let first = members.trailing_zeros() as Site;
        self.world.fencings.clear();
        for node in sites(members) {
            if self.world.has_unprocessed(node) {
                self.act(Action::Leave { node, is_safe_first: true, tail: 0 });
            }
        }
        self.act(Action::Form(members));
        if self.family().quorum == Quorum::Device {
            self.act(Action::Vote(first));
        }
        self.act(Action::Connect(first));
        for node in sites(members) {
            self.act(Action::Reopen(node));
            if self.node(node).finding.is_some() {
                self.act(Action::Report(node));
            }
            if self.node(node).migration.is_some() {
                self.act(Action::EndMigration(node));
            }
            assert!(self.node(node).requests.iter().all(Option::is_none), "an unanswered request");
        }
    }
}
