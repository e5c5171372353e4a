//! Shows that no claim leaks for good: a caller that only follows the refusals gets a grant.

use cluster_tenure::{Holder, Refusal};

use crate::family::Quorum;
use crate::replicas::{Purpose, REMOTE, Site, holder, sites};
use crate::step::Action;
use crate::world::Run;

/// More than one fencing or stop for each site.
const ATTEMPTS: usize = 8;

impl Run<'_> {
    /// Forms a view of `members`, and returns the last refusal if its first member cannot start the resource.
    pub fn recover(&mut self, members: u8) -> Result<(), Refusal> {
        let node = members.trailing_zeros() as Site;
        self.heal(node, members);
        for _ in 0..ATTEMPTS {
            self.act(Action::Request(node, Purpose::Start(node)));
            let culprit = match self.answer.clone().expect("no answer") {
                Ok(()) => return Ok(()),
                Err(Refusal::Unfenced(absent)) => Holder::Node(absent),
                Err(Refusal::Held { holder, .. }) => holder,
                Err(other) => return Err(other),
            };
            let site = (0..=REMOTE).find(|site| holder(*site) == culprit).unwrap();
            let stop = |node| Action::Operate { node, site, is_stop: true, is_slow: false };
            self.act(match site {
                REMOTE => stop(node),
                _ if members >> site & 1 == 1 => stop(site),
                _ => Action::Fence { node, target: site, is_slow: false },
            });
        }
        self.answer.clone().expect("no answer")
    }

    fn heal(&mut self, first: Site, members: u8) {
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
