//! [`Cluster`], the main entry point of this crate.

use std::time::Duration;

use cib_model::settings::{MetaAttribute, Scope, Settings};
use cib_model::{Document, Element};

use crate::attributes::{self, Attributes};
use crate::cib::Cib;
use crate::controller::Controller;
use crate::edit::{self, location, resource};
use crate::history::histories;
use crate::wait::Waiter;
use crate::{
    Cleaned, Cleanup, Constraint, Error, ErrorKind, Fence, Place, Result, Status, TIMEOUT, Watch,
};

const STANDBY: &str = "standby";

/// How long a node attribute lasts. A node may have both kinds under one name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Lifetime {
    /// The node attribute is stored in the configuration, and survives restarts.
    #[doc(alias = "forever")]
    Permanent,
    /// The node attribute lasts until the node leaves the cluster. A change reaches the CIB, and so [`Status`] and the
    /// scheduler, shortly after it is made, or after the attribute's dampening delay.
    #[doc(alias = "reboot")]
    Transient,
}

/// A cluster, reached through the sockets of one of its nodes.
///
/// Each call opens its own connection, so a `Cluster` can be shared between threads and stays valid
/// when the node restarts. Calls block, and are never retried: each answer may take [`TIMEOUT`].
///
/// A call that changes the configuration returns when the change is committed. The cluster acts on
/// it afterwards: see [`wait_idle`](Cluster::wait_idle) and [`wait_until`](Cluster::wait_until).
#[derive(Debug, Clone)]
pub struct Cluster {
    pub(crate) place: Place,
    pub(crate) name: String,
}

impl Cluster {
    /// Accesses the cluster through the node on this host, or the one that `UNDERSTUDY_IPC_DIRECTORY` names.
    pub fn local() -> Cluster {
        Cluster::at(Place::from_environment())
    }

    /// Accesses the cluster through the node whose sockets are at `place`.
    pub fn at(place: Place) -> Cluster {
        Cluster { place, name: env!("CARGO_PKG_NAME").to_owned() }
    }

    /// Sets the client name that logs, the CIB's `update-client` and the fencing history show.
    #[must_use]
    pub fn with_name(self, name: &str) -> Cluster {
        Cluster { name: name.to_owned(), ..self }
    }

    /// The current status, from this node's copy of the CIB.
    pub fn status(&self) -> Result<Status> {
        Ok(self.open()?.1)
    }

    /// Starts a [`Watch`], a stream of cluster changes. This succeeds even while the node is down.
    ///
    /// # Errors
    /// Only when the process is out of threads or file descriptors.
    pub fn watch(&self) -> Result<Watch> {
        Watch::start(self.clone())
    }

    /// Waits for a status that satisfies a condition, and returns it. The condition sees the current
    /// status, and then each one that a [`Watch`] would report.
    ///
    /// # Errors
    /// [`ErrorKind::Timeout`], or [`ErrorKind::Unavailable`] as soon as the node is down.
    pub fn wait_until(
        &self,
        timeout: Duration,
        condition: impl FnMut(&Status) -> bool,
    ) -> Result<Status> {
        Waiter::new(self, timeout)?.until("the condition", condition)
    }

    /// Waits until there is a DC and no action is scheduled or in flight, and returns that status.
    /// Check it: a cluster is also idle when a resource cannot start anywhere.
    ///
    /// # Errors
    /// As [`wait_until`](Cluster::wait_until). A timeout names the pending actions.
    pub fn wait_idle(&self, timeout: Duration) -> Result<Status> {
        Waiter::new(self, timeout)?.until_idle()
    }

    /// Starts a resource by setting its `target-role` to `Started`, also on any group member that overrides the
    /// setting. For the child of a clone, the clone is changed.
    #[doc(alias = "enable")]
    pub fn start(&self, resource: &str) -> Result<()> {
        self.set_target_role(resource, "Started")
    }

    /// Sets a resource's `target-role` to `Stopped`, in the same places as [`start`](Cluster::start).
    #[doc(alias = "disable")]
    pub fn stop(&self, resource: &str) -> Result<()> {
        self.set_target_role(resource, "Stopped")
    }

    fn set_target_role(&self, resource: &str, role: &str) -> Result<()> {
        let mut cib = self.connect_cib()?;
        let document = cib.query()?;
        check_resource(&document, resource)?;
        let edits =
            resource::set_meta(&document, resource, MetaAttribute::TargetRole.name(), role)?;
        Ok(cib.apply(&edits)?)
    }

    /// Moves a resource to a node, and prefers that node until [`clear`](Cluster::clear).
    pub fn move_to(&self, resource: &str, node: &str) -> Result<()> {
        self.constrain(Constraint::move_to(resource, node))
    }

    /// Keeps a resource off a node until [`clear`](Cluster::clear).
    pub fn ban(&self, resource: &str, node: &str) -> Result<()> {
        self.constrain(Constraint::ban(resource, node))
    }

    /// Adds a move or a ban, which may expire or apply only to the promoted role.
    pub fn constrain(&self, mut constraint: Constraint) -> Result<()> {
        let (mut cib, status) = self.open()?;
        check_resource(status.cib(), &constraint.resource)?;
        let top = resource::top(status.cib(), &constraint.resource).map(Element::name);
        if constraint.promoted_only && matches!(top, Some("primitive" | "group")) {
            let message =
                format!("'{}' is not a clone, so it has no promoted role", constraint.resource);
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        constraint.node = status.known_node(&constraint.node)?.name.clone();
        Ok(cib.apply(&constraint.edits(status.cib()))?)
    }

    /// Removes the moves and bans of a resource and its members, and returns the ids of these constraints.
    pub fn clear(&self, resource: &str) -> Result<Vec<String>> {
        self.remove_constraints(resource, None)
    }

    /// As [`clear`](Cluster::clear), but only the move to this node and the ban from it.
    pub fn clear_on(&self, resource: &str, node: &str) -> Result<Vec<String>> {
        self.remove_constraints(resource, Some(node))
    }

    fn remove_constraints(&self, resource: &str, node: Option<&str>) -> Result<Vec<String>> {
        let (mut cib, status) = self.open()?;
        check_resource(status.cib(), resource)?;
        let node = node.map(|node| status.known_node(node)).transpose()?;
        let members =
            resource::find(status.cib(), resource).into_iter().flat_map(Element::descendants);
        let ids: Vec<&str> = members.filter_map(Element::xml_id).chain([resource]).collect();
        let mut found = location::select(status.cib(), None, node.map(|node| &*node.name));
        found.retain(|old| ids.contains(&old.resource));
        cib.apply(&found.iter().map(location::deletion).collect::<Vec<_>>())?;
        Ok(found.iter().map(|old| old.id.to_owned()).collect())
    }

    /// Resets fail counts and erases failed histories, so that the cluster probes these resources and
    /// may run them there again.
    ///
    /// Returns once this node's CIB shows the effect. The history of an offline node stays.
    pub fn cleanup(&self, cleanup: Cleanup) -> Result<Vec<Cleaned>> {
        cleanup.execute(self)
    }

    /// Puts a node in standby permanently, or takes it out of permanent and transient standby.
    pub fn set_standby(&self, node: &str, standby: bool) -> Result<()> {
        if standby {
            self.set_attribute(node, STANDBY, "on", Lifetime::Permanent)?;
        } else {
            let (mut cib, status) = self.open()?;
            let scope = Scope::Node(&status.known_node(node)?.name);
            cib.apply(&edit::settings(status.cib(), |editor| {
                editor.unset(scope, STANDBY)?;
                editor.reset(scope, STANDBY, "off")
            })?)?;
        }
        // A transient value would override the permanent one.
        if self.attribute(node, STANDBY, Lifetime::Transient)?.is_some() {
            self.delete_attribute(node, STANDBY, Lifetime::Transient)?;
            Waiter::new(self, TIMEOUT)?.until("the CIB to show the standby state", |status| {
                status.node(node).is_none_or(|node| node.standby == standby || !node.is_online())
            })?;
        }
        Ok(())
    }

    /// The value of a node attribute, if it is set.
    pub fn attribute(&self, node: &str, name: &str, lifetime: Lifetime) -> Result<Option<String>> {
        let status = self.status()?;
        let node = status.known_node(node)?;
        Ok(match lifetime {
            Lifetime::Permanent => {
                check_name(name)?;
                Settings::at(status.cib(), crate::now())
                    .permanent(&node.name)
                    .get(name)
                    .map(str::to_owned)
            }
            Lifetime::Transient => {
                self.query_transient(name, Some(&node.name))?.pop().map(|(_, value)| value)
            }
        })
    }

    /// Sets a node attribute.
    ///
    /// # Errors
    /// [`ErrorKind::InvalidInput`] for a name that is empty, starts with `#` or has an apostrophe,
    /// and for a transient
    /// value that the attribute manager would evaluate as an increment, such as `value++`.
    pub fn set_attribute(
        &self,
        node: &str,
        name: &str,
        value: &str,
        lifetime: Lifetime,
    ) -> Result<()> {
        self.write_attribute(node, name, Some(value), lifetime)
    }

    /// Deletes a node attribute. It is no error if it is not set.
    pub fn delete_attribute(&self, node: &str, name: &str, lifetime: Lifetime) -> Result<()> {
        self.write_attribute(node, name, None, lifetime)
    }

    fn write_attribute(
        &self,
        node: &str,
        name: &str,
        value: Option<&str>,
        lifetime: Lifetime,
    ) -> Result<()> {
        check_name(name)?;
        if name.starts_with('#') {
            let message = format!("attribute name {name:?} is reserved for the cluster");
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        let (mut cib, status) = self.open()?;
        let node = status.known_node(node)?;
        if lifetime == Lifetime::Transient {
            return self.update_transient(&attributes::Update::literal(node, name, value)?);
        }
        let edits = edit::settings(status.cib(), |editor| match value {
            Some(value) => editor.set(Scope::Node(&node.name), name, value),
            None => editor.unset(Scope::Node(&node.name), name),
        })?;
        Ok(cib.apply(&edits)?)
    }

    /// Fences a node, and returns when a device has reported success. The node may be this one.
    pub fn fence(&self, fence: Fence) -> Result<()> {
        fence.execute(self)
    }

    /// Declares that a node is powered off, without using a fence device. If the node is in fact still running, its
    /// resources may run on two nodes and corrupt data.
    pub fn confirm_fenced(&self, node: &str) -> Result<()> {
        self.confirm_fenced_unchecked(&self.status()?.known_node(node)?.name)
    }

    /// Declares that a node is off, like [`confirm_fenced`](Cluster::confirm_fenced), but accepts any node name, as
    /// `stonith_admin --confirm` does.
    #[doc(hidden)]
    pub fn confirm_fenced_unchecked(&self, node: &str) -> Result<()> {
        Fence::off(node).confirm(self)
    }

    /// Updates transient attributes, with every option of `attrd_updater`.
    pub fn update_transient(&self, update: &attributes::Update<'_>) -> Result<()> {
        self.connect_attributes()?.update(&self.name, update)
    }

    /// Queries a transient attribute, and returns the nodes that have it with their values. The node name `localhost`
    /// means the local node.
    pub fn query_transient(&self, name: &str, node: Option<&str>) -> Result<Vec<(String, String)>> {
        let entries = self.transient_entries(name, node)?.into_iter();
        Ok(entries.filter_map(|(node, value)| Some((node, value?))).collect())
    }

    /// As `query_transient`, and with the nodes on which the attribute has no value.
    pub fn transient_entries(
        &self,
        name: &str,
        node: Option<&str>,
    ) -> Result<Vec<(String, Option<String>)>> {
        self.connect_attributes()?.query(&self.name, name, node)
    }

    /// Makes the cluster treat a primitive as failed on a node.
    #[doc(hidden)]
    pub fn inject_failure(&self, primitive: &str, node: &str) -> Result<()> {
        let cib = self.connect_cib()?.query()?;
        let history = histories(&cib).find(|h| h.resource == primitive && h.node == node);
        let history = history.ok_or_else(|| {
            Error::new(ErrorKind::NotFound, format!("'{primitive}' has no history on {node}"))
        })?;
        history.request(&mut self.connect_controller()?, "lrm_fail")
    }

    pub(crate) fn open(&self) -> Result<(Cib, Status)> {
        let mut cib = self.connect_cib()?;
        let status = Status::from_cib(cib.query()?)?;
        Ok((cib, status))
    }

    pub(crate) fn connect_cib(&self) -> Result<Cib> {
        Ok(Cib::connect(&self.place, &self.name)?)
    }

    pub(crate) fn connect_controller(&self) -> Result<Controller> {
        Ok(Controller::connect(&self.place, &self.name)?)
    }

    pub(crate) fn connect_attributes(&self) -> Result<Attributes> {
        Ok(Attributes::connect(&self.place)?)
    }
}

fn check_resource(cib: &Document, resource: &str) -> Result<()> {
    match resource::find(cib, resource).and_then(Element::xml_id) {
        Some(id) if id == resource => Ok(()),
        Some(id) => Err(Error::new(
            ErrorKind::InvalidInput,
            format!("'{resource}' is a clone instance; use '{id}'"),
        )),
        None => Err(Error::new(ErrorKind::NotFound, format!("resource '{resource}' not found"))),
    }
}

/// Attributes are addressed by XPath, which cannot escape an apostrophe.
fn check_name(name: &str) -> Result<()> {
    if name.is_empty() || name.contains('\'') {
        let message = format!("attribute name {name:?} is empty or contains an apostrophe");
        return Err(Error::new(ErrorKind::InvalidInput, message));
    }
    Ok(())
}
