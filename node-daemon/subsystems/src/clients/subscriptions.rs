//! Notifies subscribed clients of CIB changes, filtered by each client's ACLs.
//!
//! If ACLs are disabled or never apply to the user, the CIB manager's patch is forwarded. Otherwise the CIB is queried
//! as that user, and the client gets the difference from the previous query result. The CIB manager sends patches and
//! query results in order, so a result includes all patches that arrived before it.

use std::collections::BTreeMap;

use cib_model::patch::{AttributeOrder, Patch};
use cib_model::settings::ClusterOption;
use cib_model::{Document, digest};
use cluster_messages::{
    CibAnswer, CibChanged, CibError, CibOperation, CibRequest, Interest, Outputs, Scope,
    SharedDocument, SubsystemId, UpdateOrigin,
};

use super::Clients;
use super::cib::{request, text_for};
use super::session::{Session, SessionId};
use super::tag::Tag;

/// A client's subscription.
#[derive(Debug)]
pub(super) struct Subscriber {
    /// The subscriber's user name for ACL filtering; `None` for a user to whom ACLs never apply.
    pub user: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    /// This subsystem has subscribed at the CIB manager.
    is_active: bool,
    /// False also while that is not known.
    acls_are_off: bool,
    /// Token of the latest query for the cluster options.
    options_query: Option<u64>,
    /// By user. A user who has a view gets no patch of the manager.
    views: BTreeMap<String, View>,
}

/// What one user may read.
#[derive(Debug, Default)]
struct View {
    last: Option<SharedDocument>,
    /// Token of the pending query.
    query: Option<u64>,
    /// Changes of the CIB since `last`.
    changes: usize,
}

impl View {
    /// Takes the user's new view, and returns the patch that leads to it.
    fn advance(&mut self, new: SharedDocument) -> Option<Patch> {
        let changes = std::mem::take(&mut self.changes);
        let old = self.last.replace(new.clone());
        if changes == 0 {
            return None;
        }
        let is_one_step = changes == 1 && old.is_some();
        let mut patch =
            Patch::between(&old.unwrap_or_else(empty), &new, AttributeOrder::Significant)?;
        if !is_one_step {
            // A client whose copy is newer than the source version would discard the patch as old. Without a source
            // it applies the patch, and queries again if the digest differs.
            patch.versions.iter_mut().for_each(|versions| versions.source = None);
            patch.digest = Some(digest::on_wire(new.root()));
        }
        Some(patch)
    }
}

fn empty() -> SharedDocument {
    SharedDocument::new(Document::new("cib"))
}

/// Whether cluster options, or a patch, may turn ACLs on. Rules and references are not evaluated, and count as yes.
fn may_enable_acls(document: &Document) -> bool {
    let is_off = |value| cib_model::scalar::parse_boolean(value) == Some(false);
    document.root().descendants().any(|element| {
        element.attribute("id-ref").is_some()
            || element.attribute("name") == Some(ClusterOption::EnableAcl.name())
                && !element.attribute("value").is_some_and(is_off)
    })
}

impl Session {
    fn restricted_subscriber(&self) -> Option<&str> {
        self.subscriber.as_ref()?.user.as_deref()
    }
}

impl Clients {
    /// Called when a session has subscribed.
    pub(super) fn subscriber_added(&mut self, out: &mut Outputs) {
        if !std::mem::replace(&mut self.subscriptions.is_active, true) {
            self.subscribe(out);
        }
        self.add_and_remove_views();
        self.query_views(|view| view.last.is_none(), out);
    }

    /// A new CIB manager has no subscription, answers no earlier query, and may have another CIB.
    pub(super) fn resubscribe(&mut self, out: &mut Outputs) {
        if !self.subscriptions.is_active {
            return;
        }
        self.subscribe(out);
        self.add_and_remove_views();
        for view in self.subscriptions.views.values_mut() {
            *view = View { changes: view.changes, ..View::default() };
        }
        self.query_views(|_| true, out);
    }

    fn subscribe(&mut self, out: &mut Outputs) {
        self.subscriptions.acls_are_off = false;
        out.here(SubsystemId::Cib, request(0, CibOperation::Subscribe(Interest::All)));
        self.query_options(out);
    }

    fn query_options(&mut self, out: &mut Outputs) {
        let query = query(&mut self.next_token, Scope::Section("crm_config".to_owned()), None);
        self.subscriptions.options_query = Some(query.token);
        out.here(SubsystemId::Cib, query);
    }

    fn add_and_remove_views(&mut self) {
        let Subscriptions { views, acls_are_off, .. } = &mut self.subscriptions;
        let mut before = std::mem::take(views);
        for user in self.sessions.values().filter_map(Session::restricted_subscriber) {
            // After ACLs were turned off, a pending answer still has to reach its subscribers.
            match before.remove(user) {
                Some(view) if !*acls_are_off || view.query.is_some() => {
                    views.insert(user.to_owned(), view);
                }
                _ if !*acls_are_off => drop(views.entry(user.to_owned()).or_default()),
                _ => {}
            }
        }
    }

    fn query_views(&mut self, is_due: impl Fn(&View) -> bool, out: &mut Outputs) {
        for (user, view) in &mut self.subscriptions.views {
            if view.query.is_none() && is_due(view) {
                let query = query(&mut self.next_token, Scope::All, Some(user.clone()));
                view.query = Some(query.token);
                out.here(SubsystemId::Cib, query);
            }
        }
    }

    pub(super) fn cib_changed(&mut self, changed: &CibChanged, out: &mut Outputs) {
        let is_configuration = changed.patch.touches_configuration();
        if !is_configuration && self.sessions.values().all(|session| session.subscriber.is_none()) {
            return self.subscriptions.views.clear();
        }
        let patch = changed.patch.to_document();
        if is_configuration && (!self.subscriptions.acls_are_off || may_enable_acls(&patch)) {
            self.subscriptions.acls_are_off = false;
            self.query_options(out);
        }
        self.add_and_remove_views();
        self.subscriptions.views.values_mut().for_each(|view| view.changes += 1);
        self.query_views(|_| true, out);
        let views = &self.subscriptions.views;
        let unfiltered = self.subscribers(|user| user.is_none_or(|user| !views.contains_key(user)));
        self.notify(unfiltered, Some(&changed.origin), &patch);
    }

    /// Returns false if the answer is to no query of this module.
    pub(super) fn subscription_answer(&mut self, answer: &CibAnswer) -> bool {
        let is_answered =
            |query: &mut Option<u64>| query.take_if(|it| *it == answer.token).is_some();
        if is_answered(&mut self.subscriptions.options_query) {
            self.subscriptions.acls_are_off =
                matches!(&answer.result, Ok(Some(options)) if !may_enable_acls(options));
            return true;
        }
        let mut views = self.subscriptions.views.iter_mut();
        let Some((user, view)) =
            views.find_map(|(user, view)| is_answered(&mut view.query).then_some((user, view)))
        else {
            return false;
        };
        let patch = match &answer.result {
            Ok(Some(visible)) => view.advance(visible.clone()),
            Err(CibError::Denied) => view.advance(empty()),
            Ok(None) | Err(_) => None,
        };
        if let Some(patch) = patch {
            let user = user.clone();
            let subscribers = self.subscribers(|other| other == Some(&user));
            // The author of a change is part of the CIB, too.
            self.notify(subscribers, None, &patch.to_document());
        }
        true
    }

    fn subscribers(&self, is_meant: impl Fn(Option<&str>) -> bool) -> Vec<SessionId> {
        let is_meant = |subscriber: &Subscriber| is_meant(subscriber.user.as_deref());
        let meant =
            self.sessions.iter().filter(|(_, it)| it.subscriber.as_ref().is_some_and(is_meant));
        meant.map(|(id, _)| *id).collect()
    }

    fn notify(
        &mut self,
        sessions: Vec<SessionId>,
        origin: Option<&UpdateOrigin>,
        patch: &Document,
    ) {
        let mut texts = BTreeMap::new();
        for id in sessions {
            let Some(layout) = self.sessions.get(&id).map(|session| session.layout) else {
                continue;
            };
            let text = texts.entry(layout).or_insert_with(|| {
                Tag::new("notify")
                    .attribute("t", "cib_notify")
                    .attribute("subt", "cib_diff_notify")
                    .attribute("cib_op", "cib_apply_diff")
                    .maybe("cib_clientname", origin.map(|origin| origin.client.as_str()))
                    .maybe("src", origin.map(|origin| origin.node_name.as_str()))
                    .attribute("cib_rc", "0")
                    .around(&Tag::new("cib_update_result").around(&text_for(layout, patch)))
            });
            self.event(id, text);
        }
    }
}

fn query(next_token: &mut u64, scope: Scope, user: Option<String>) -> CibRequest {
    let token = *next_token;
    *next_token += 1;
    CibRequest { user, ..request(token, CibOperation::Query { scope, children: true }) }
}
