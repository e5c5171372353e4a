//! Carries out an operation, with access control, versions, patch and validation.

use std::borrow::Cow;

use cluster_types::log;

use super::author::{Rights, Signature};
use super::change::Change;
use super::delete::sections;
use super::error::{Failure, OperationError};
use super::query::query;
use super::request::{Operation, Request};
use super::transaction::commit;
use crate::CibVersion;
use crate::date::DateTime;
use crate::digest;
use crate::document::Document;
use crate::operation::CallOptions;
use crate::patch::{AttributeOrder, Patch, record};
use crate::scalar::Version;
use crate::schema::{Schema, claimed};
use crate::validate::conforms;

/// The inputs of an operation other than the CIB and the request.
#[derive(Clone, Debug)]
pub struct Context<'c> {
    /// The time by which rules are evaluated.
    pub now: DateTime,
    /// The current local time as it is recorded in `cib-last-written`, such as
    /// `Thu Jan  1 00:00:00 2020`.
    pub now_text: &'c str,
    /// The CRM feature set of this software. A CIB with a newer feature set is rejected; `None` accepts any feature
    /// set.
    pub feature_set: Option<&'c str>,
    /// Groups of the operating system to which the user belongs.
    pub groups: &'c [&'c str],
}

impl Default for Context<'_> {
    /// For CIBs in files, which may have any feature set.
    fn default() -> Self {
        let now = DateTime::from_epoch(0, 0);
        Context { now, now_text: "", feature_set: None, groups: &[] }
    }
}

/// Result of an operation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Outcome {
    /// Success, or why the request was refused.
    pub result: Result<(), OperationError>,
    /// The new CIB; none if it has not changed.
    pub document: Option<Document>,
    /// The diff of the change. Also set if the request failed because its data was older than the CIB.
    pub patch: Option<Patch>,
    /// The configuration has changed, not only the status.
    pub configuration_changed: bool,
    /// Data for the reply.
    pub output: Option<Document>,
}

impl Outcome {
    fn of(result: Result<(), OperationError>) -> Outcome {
        Outcome { result, document: None, patch: None, configuration_changed: false, output: None }
    }

    fn failed(error: OperationError) -> Outcome {
        Outcome::of(Err(error))
    }
}

/// Creates an empty CIB. Pass an `epoch` of 0, or 1 for a CIB that is printed for the user to edit.
pub fn empty_cib(schema: Schema, feature_set: &str, epoch: u32) -> Document {
    let mut document = Document::new("cib");
    let root = document.root_id();
    document.set_attribute(root, "crm_feature_set", feature_set);
    document.set_attribute(root, "validate-with", schema.name());
    document.set_attribute(root, "admin_epoch", "0");
    document.set_attribute(root, "epoch", &epoch.to_string());
    document.set_attribute(root, "num_updates", "0");
    sections(&mut document, root);
    document
}

/// Processes a request on a CIB.
pub fn process(current: &Document, request: &Request, context: &Context<'_>) -> Outcome {
    let rights = Rights::of(current, request.user.as_deref(), context.groups, context.now);
    if request.operation.modifies() {
        change(current, request, context, &rights)
    } else {
        look(current, request, &rights)
    }
}

fn look(current: &Document, request: &Request, rights: &Rights<'_>) -> Outcome {
    if request.operation == Operation::Noop {
        return Outcome::of(Ok(()));
    }
    let visible = rights.visible(current).ok_or(OperationError::Denied);
    match visible.and_then(|visible| query(&visible, request)) {
        Ok(output) => Outcome { output: Some(output), ..Outcome::of(Ok(())) },
        Err(error) => Outcome::failed(error),
    }
}

fn change(
    current: &Document,
    request: &Request,
    context: &Context<'_>,
    rights: &Rights<'_>,
) -> Outcome {
    let mut document = current.clone();
    if let Err(Failure { error, about, output }) = perform(&mut document, request) {
        log::info!(
            "CIB operation {} failed: {error}: {}",
            request.operation.wire_name(),
            about.unwrap_or_default()
        );
        return Outcome { output: output.map(|output| *output), ..Outcome::failed(error) };
    }
    if !rights.permit(current, &document) {
        return Outcome::failed(OperationError::Denied);
    }
    if is_too_new(&document, context) {
        return Outcome::failed(OperationError::ProtocolNotSupported);
    }
    let (before, after) = (CibVersion::of(current.root(), 0), CibVersion::of(document.root(), 0));
    if (after.admin_epoch, after.epoch) < (before.admin_epoch, before.epoch) {
        let patch = Patch::between(current, &document, AttributeOrder::Significant);
        return Outcome { patch, ..Outcome::failed(OperationError::OldData) };
    }
    let patch = if request.is_sync {
        Patch::between(current, &document, AttributeOrder::Significant)
    } else {
        record(current, &mut document)
    };
    let Some(patch) = patch else { return Outcome::of(Ok(())) };
    let configuration_changed = patch.touches_configuration();
    if configuration_changed && !request.options.has(CallOptions::NO_MTIME) {
        let signature = Signature {
            time: context.now_text,
            node: request.origin.as_deref(),
            client: request.client.as_deref(),
            user: request.user.as_deref(),
        };
        signature.write(&mut document);
    }
    let visible = || rights.visible(&document).map(Cow::into_owned);
    if !request.is_status_only() && !is_valid(&document) {
        return Outcome { output: visible(), ..Outcome::failed(OperationError::Schema) };
    }
    let dry_run = request.options.has(CallOptions::DRY_RUN);
    Outcome {
        result: Ok(()),
        output: dry_run.then(visible).flatten(),
        document: (!dry_run).then_some(document),
        patch: Some(patch),
        configuration_changed,
    }
}

/// Carries out the operation itself, without versions, access control and validation.
pub(super) fn perform(document: &mut Document, request: &Request) -> Result<(), Failure> {
    let place = request.place();
    let data = request.data.as_ref();
    let needed = || data.ok_or(OperationError::Invalid);
    let has = |options| request.options.has(options);
    let patch;
    let change = match request.operation {
        Operation::Query | Operation::Noop => return Ok(()),
        Operation::CommitTransaction => return Ok(commit(document, request)?),
        Operation::Create => {
            Change::Create { place, data: needed()?, create: has(CallOptions::CAN_CREATE) }
        }
        Operation::Modify => Change::Modify {
            place,
            data: needed()?,
            create: has(CallOptions::CAN_CREATE),
            compute: has(CallOptions::SCORE_UPDATE),
        },
        Operation::Replace => {
            let data = needed()?;
            if data.root().name() == "cib"
                && let Some(expected) = &request.digest
                && !digest::on_wire(data.root()).eq_ignore_ascii_case(expected)
            {
                return Err(OperationError::DigestMismatch.into());
            }
            Change::Replace { place, data }
        }
        Operation::Delete => Change::Delete { place, data },
        Operation::Erase => Change::Erase,
        Operation::Bump => Change::Bump,
        Operation::Upgrade => Change::Upgrade(request.max_schema.unwrap_or(Schema::NEWEST)),
        Operation::ApplyPatch => {
            patch = Patch::read(needed()?.root())?;
            Change::Patch(&patch)
        }
    };
    change.perform(document)
}

fn is_too_new(document: &Document, context: &Context<'_>) -> bool {
    let theirs = document.root().attribute("crm_feature_set");
    matches!((context.feature_set, theirs), (Some(ours), Some(theirs)) if Version(theirs) > Version(ours))
}

fn is_valid(document: &Document) -> bool {
    claimed(document).is_ok_and(|schema| conforms(document, schema))
}
