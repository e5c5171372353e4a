//! Decides what a client may do. The answer depends on its user, whichever way the request came.

use cib_model::acl::{is_exempt, remote_user};

use super::session::Session;

/// The requests that not every member of `haclient` may make. Those for the CIB run as [`Session::cib_user`].
#[derive(Debug, Clone, Copy)]
pub(super) enum Right {
    /// To fence a node, confirm that it is down, or erase the fencing history.
    Fence,
    CleanUp,
    /// To change transient node attributes, which also tests the alerts.
    ChangeAttributes,
    /// To add or remove fence devices and levels outside the CIB.
    ConfigureFencing,
    /// To fail a resource, reprobe all resources, or pause the scheduler.
    DirectController,
    RemoveNode,
    ShutDown,
    ActAsSbd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Permit {
    Granted,
    /// If the ACLs let the user make the same change to the CIB's status.
    ByAcls,
    Denied,
}

impl Session {
    pub fn permit(&self, right: Right) -> Permit {
        match right {
            _ if self.access.privileged => Permit::Granted,
            Right::Fence | Right::CleanUp | Right::ChangeAttributes => Permit::ByAcls,
            Right::ConfigureFencing
            | Right::DirectController
            | Right::RemoveNode
            | Right::ShutDown
            | Right::ActAsSbd => Permit::Denied,
        }
    }

    pub fn has(&self, right: Right) -> bool {
        self.permit(right) == Permit::Granted
    }

    /// [`Session::user`] for a CIB request, to which the ACL of a remote node may apply.
    pub fn cib_user(&self, wanted: Option<&str>) -> Option<String> {
        match &self.remote {
            Some(node) => Some(remote_user(&self.access.user, node)),
            None => self.user(wanted),
        }
    }

    /// The user whose ACLs apply to a request. Only a privileged client may choose one with `wanted`.
    pub fn user(&self, wanted: Option<&str>) -> Option<String> {
        match self.access.privileged {
            true => wanted.filter(|user| !is_exempt(user)).map(str::to_owned),
            false => Some(self.access.user.clone()),
        }
    }
}
