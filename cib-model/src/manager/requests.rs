//! Handles client requests: answers queries from the local replica, and broadcasts changes.

use std::borrow::Cow;

use cluster_types::Now;
use cluster_types::log;

use super::interface::{Health, Host};
use super::message::{CibError, CibOperation, CibPeer, CibRequest, CibUpdate, Scope, UpdateOrigin};
use super::shared::{SharedDocument, SharedPatch};
use super::state::{MAX_IN_FLIGHT, Manager, QUIET, Subscriber};
use super::{compressed, update};
use crate::operation::Change;
use crate::patch::{AttributeOrder, Patch};
use crate::schema::Schema;
use crate::settings::{ClusterOption, Settings};
use crate::{Document, Element};

impl<H: Host> Manager<H> {
    pub(super) fn request(&mut self, now: Now, from: H::Client, request: CibRequest) {
        let CibRequest { token, operation, client, user } = request;
        let user = user.map(|user| crate::acl::effective_user(&self.document, user));
        let origin = self.origin(now, client, user);
        match operation {
            CibOperation::Query { scope, children } => {
                if let Some(subscriber) = self.subscribers.get_mut(&from) {
                    subscriber.outdated = false;
                }
                let result = self.query(&scope, children, &origin);
                self.answer(from, token, result.map(Some));
            }
            CibOperation::Primary(primary) => {
                self.primary = primary;
                self.quiet_at = Some(now.elapsed + QUIET);
                self.answer(from, token, Ok(None));
            }
            CibOperation::Generation => {
                if self.in_sync.configured() > self.settings.pack_above && !self.in_sync.is_whole()
                {
                    self.broadcast(compressed::request());
                }
                let generation = Ok(Some(SharedDocument::new(self.generation())));
                self.answer(from, token, generation);
            }
            CibOperation::Subscribe(interest) => {
                self.subscribers.insert(from, Subscriber { interest, outdated: false });
                self.answer(from, token, Ok(None));
            }
            CibOperation::Update { update, dry_run } => {
                self.order(from, token, origin, vec![update], dry_run);
            }
            CibOperation::Transaction(updates) => {
                self.order(from, token, origin, updates, false);
            }
            CibOperation::Synchronise { ring, .. } if ring != self.in_sync.ring() => {
                self.answer(from, token, Err(CibError::NotConnected));
            }
            CibOperation::Synchronise { from: node, ring } => {
                if let Some(number) = self.remember(from, token) {
                    self.begin_synchronisation(origin, number, node, ring);
                }
            }
        }
    }

    fn query(
        &self,
        scope: &Scope,
        children: bool,
        origin: &UpdateOrigin,
    ) -> Result<SharedDocument, CibError> {
        let visible = origin.rights(&self.document).visible(&self.document);
        match (scope, visible.ok_or(CibError::Denied)?) {
            (Scope::All, Cow::Borrowed(_)) if children => Ok(self.whole().into()),
            (Scope::All, Cow::Owned(visible)) if children => Ok(visible.into()),
            (_, visible) => update::query(&visible, scope, children).map(SharedDocument::new),
        }
    }

    /// The account whose groups decide about a request of this user; `None` if no ACL for a group is in force.
    pub fn account_for_acls(&self, now: Now, user: &str) -> Option<String> {
        let acls = self.document.root().child("configuration")?.child("acls")?;
        acls.child("acl_group")?;
        crate::acl::is_enabled(&self.document, crate::DateTime::from_epoch(now.epoch(), 0))
            .then(|| crate::acl::effective_user(&self.document, user.to_owned()))
    }

    pub(super) fn origin(&self, now: Now, client: String, user: Option<String>) -> UpdateOrigin {
        let groups = user.as_deref().map(|user| self.host.groups_of(user)).unwrap_or_default();
        let (node, node_name) = (self.settings.node, self.settings.name.clone());
        UpdateOrigin { node, node_name, client, user, groups, wall: now.wall }
    }

    fn order(
        &mut self,
        from: H::Client,
        token: u64,
        origin: UpdateOrigin,
        updates: Vec<CibUpdate>,
        dry_run: bool,
    ) {
        if let Err(reason) = self.ask_host(&updates) {
            log::error!("cib: rejected change by {}: {reason}", origin.client);
            return self.answer(from, token, Err(CibError::Invalid(reason)));
        }
        let updates = match self.bound_upgrade(updates) {
            Ok(updates) => updates,
            Err(error) => return self.answer(from, token, Err(error)),
        };
        let durable = H::waits_for_disk(from) && !dry_run;
        if durable && self.health != Health::Well && self.needs_disk(&updates) {
            return self.answer(from, token, Err(CibError::Unusable));
        }
        if durable && self.has_lost_quorum() && self.needs_quorum(&origin, &updates) {
            log::warn!("cib: rejected change by {}: this node has no quorum", origin.client);
            return self.answer(from, token, Err(CibError::NoQuorum));
        }
        if let Some(number) = self.remember(from, token) {
            self.broadcast(CibPeer::Apply { number, origin, updates, dry_run });
        }
    }

    /// Whether this node has been in a quorate cluster, and has no quorum now. It then rejects requests for most changes
    /// of the configuration, so clients must not use [`Input::DeliveredFromClient`](super::Input).
    pub fn has_lost_quorum(&self) -> bool {
        self.in_sync.is_minority() && self.quorate_version.ring != 0
    }

    /// Options and nodes stay writable, because an administrator may need them to regain quorum.
    fn needs_quorum(&self, origin: &UpdateOrigin, updates: &[CibUpdate]) -> bool {
        let mut changed = Document::clone(&self.document);
        if updates.iter().any(|update| update::apply(&mut changed, update).is_err()) {
            return false;
        }
        let guarded = |cib: &Document| {
            let sections =
                cib.root().child("configuration").into_iter().flat_map(Element::children);
            let guarded = sections
                .filter(|it| !matches!(it.name(), "crm_config" | "nodes") && !it.is_empty());
            Vec::from_iter(guarded.map(Element::to_xml_compact))
        };
        let options = Settings::at(&changed, origin.time()).options();
        let policy = options.text(ClusterOption::NoQuorumPolicy);
        !policy.is_some_and(|it| it.eq_ignore_ascii_case("ignore"))
            && guarded(&changed) != guarded(&self.document)
    }

    /// An upgrade as what it changes up to the newest schema that this node is to go to: other nodes may know later
    /// ones, and all have to apply the same.
    fn bound_upgrade(&self, updates: Vec<CibUpdate>) -> Result<Vec<CibUpdate>, CibError> {
        let is_upgrade = |update: &CibUpdate| matches!(update, CibUpdate::Upgrade);
        if self.host.newest_schema() >= Schema::NEWEST || !updates.iter().any(is_upgrade) {
            return Ok(updates);
        }
        if updates.len() > 1 {
            return Err(CibError::Invalid(
                "a schema upgrade cannot be part of a transaction".to_owned(),
            ));
        }
        let mut upgraded = self.document.unpacked().into_owned();
        update::make(&mut upgraded, &Change::Upgrade(self.host.newest_schema()))?;
        let patch = Patch::between(&self.document, &upgraded, AttributeOrder::Significant);
        Ok(patch.map(SharedPatch::new).map(CibUpdate::Patch).into_iter().collect())
    }

    /// Only the node that is asked can refuse: all replicas apply what is ordered.
    fn ask_host(&self, updates: &[CibUpdate]) -> Result<(), String> {
        if !updates.iter().any(|update| self.host.examines(update)) {
            return Ok(());
        }
        let mut changed = (*self.document).clone();
        // One that cannot be made is refused when its turn comes.
        let made = updates.iter().all(|update| update::apply(&mut changed, update).is_ok());
        if made {
            self.host.approve(&self.document.unpacked(), &changed.unpacked())
        } else {
            Ok(())
        }
    }

    /// Whether changes would have to be durable, as far as is known before their place in the order has come.
    fn needs_disk(&self, updates: &[CibUpdate]) -> bool {
        let mut changed = Document::clone(&self.document);
        if updates.iter().any(|update| update::apply(&mut changed, update).is_err()) {
            // The answer will say what is wrong with them.
            return false;
        }
        match Patch::between(&self.document, &changed, AttributeOrder::Ignored) {
            Some(patch) => patch.touches_configuration(),
            None => !updates.iter().all(|update| update::is_of_status(&self.document, update)),
        }
    }

    /// Takes a number for a request that waits for its place in the order.
    fn remember(&mut self, from: H::Client, token: u64) -> Option<u64> {
        if self.in_flight.len() >= MAX_IN_FLIGHT {
            self.answer(from, token, Err(CibError::NotConnected));
            return None;
        }
        Some(self.number(from, token))
    }
}
