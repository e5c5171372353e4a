//! Typed views of the `cib` root element, nodes, fencing levels, tags, ACLs and alerts.

use super::attribute::elements;
use super::keywords::{Access, NodeKind};
use crate::scalar::Score;

elements! {
    /// The root `cib` element.
    Cib {
        admin_epoch: i64 = "admin_epoch",
        epoch: i64 = "epoch",
        num_updates: i64 = "num_updates",
        validate_with = "validate-with",
        crm_feature_set = "crm_feature_set",
        have_quorum: bool = "have-quorum",
        dc_uuid = "dc-uuid",
        cib_last_written = "cib-last-written",
        update_origin = "update-origin",
        update_client = "update-client",
        update_user = "update-user",
        execution_date: i64 = "execution-date",
        no_quorum_panic: bool = "no-quorum-panic",
        remote_tls_port: u16 = "remote-tls-port",
        remote_clear_port: u16 = "remote-clear-port",
    }

    /// A `node` element: a configured node.
    Node {
        uname = "uname",
        r#type: NodeKind = "type",
        description = "description",
        score: Score = "score",
    }

    /// A `fencing-level` element: one level of the fencing topology.
    FencingLevel {
        target = "target",
        target_pattern = "target-pattern",
        target_attribute = "target-attribute",
        target_value = "target-value",
        index: u32 = "index",
        devices = "devices",
    }

    /// A `tag` element: a named list of configuration objects.
    Tag {} => {
        members: Member = "obj_ref",
    }

    /// An element that only refers to another element by its `id`, such as `resource_ref`.
    Member {}

    /// An `acl_target` or `acl_group`.
    AclSubject {
        name = "name",
    } => {
        roles: Member = "role",
    }

    /// An `acl_role`.
    AclRole {
        description = "description",
    } => {
        permissions: AclPermission = "acl_permission",
    }

    /// An `acl_permission`.
    AclPermission {
        kind: Access = "kind",
        xpath = "xpath",
        reference = "reference",
        object_type = "object-type",
        attribute = "attribute",
        description = "description",
    }

    /// An `alert`.
    Alert {
        path = "path",
        description = "description",
    } => {
        recipients: Recipient = "recipient",
    }

    /// A `recipient` of an alert.
    Recipient {
        value = "value",
        description = "description",
    }

    /// An `attribute` that an alert selects.
    AlertAttribute {
        name = "name",
    }
}
