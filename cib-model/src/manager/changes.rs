//! Applies changes to the replica in delivery order.

use std::sync::Arc;

use cluster_types::Now;

use super::history;
use super::interface::{Host, Output};
use super::message::{CibChanged, CibError, CibUpdate, Interest, UpdateOrigin};
use super::quorate_version::QuorateVersion;
use super::shared::SharedPatch;
use super::state::{Manager, QUIET};
use super::status::{StatusMerges, StatusRemoval};
use super::update::{self, Versioning};
use crate::CibVersion;
use crate::operation::{Rights, Signature};
use crate::patch::{self, AttributeOrder, Patch, versioned};
use crate::validate::{validate, validate_patched};
use crate::{DateTime, Document};

/// The name under which a cluster controller asks.
const CONTROLLER: &str = "controller";

impl<H: Host> Manager<H> {
    /// Applies ordered changes, all or none.
    pub(super) fn apply(
        &mut self,
        now: Now,
        origin: &UpdateOrigin,
        updates: &[CibUpdate],
        dry_run: bool,
    ) -> Result<(), CibError> {
        let rights = origin.rights(&self.document);
        let (is_direct, pack_above) =
            (!dry_run && rights.are_unlimited(), self.settings.pack_above);
        if is_direct && let Some(removal) = StatusRemoval::of(&self.document, updates, pack_above) {
            if let Some(patch) = removal.make(&mut self.document) {
                self.changed(now, patch, origin.clone());
            }
            return Ok(());
        }
        if is_direct && let Some(merges) = StatusMerges::of(&self.document, updates, pack_above) {
            let is_watched = self.is_watched();
            let document = Arc::make_mut(&mut self.document);
            if is_watched {
                if let Some(patch) = merges.make(document) {
                    self.changed(now, patch, origin.clone());
                }
            } else if merges.make_unrecorded(document) {
                self.count_change(now);
            }
            return Ok(());
        }
        let mut changed = match self.former.take().and_then(Arc::into_inner) {
            Some(mut former) => {
                former.clone_from(&self.document);
                former
            }
            None => (*self.document).clone(),
        };
        let mut versioning = Versioning::Raised;
        for update in updates {
            if update::apply(&mut changed, update)? == Versioning::Given {
                versioning = Versioning::Given;
            }
        }
        if !rights.permit(&self.document, &changed) {
            return Err(CibError::Denied);
        }
        let (have, made) =
            (CibVersion::of(self.document.root(), 0), CibVersion::of(changed.root(), 0));
        if made < have {
            return Err(CibError::OldData { have: have.to_string(), offered: made.to_string() });
        }
        let mut conforming = self.conforms;
        let patch = match versioning {
            Versioning::Raised => {
                let patch = Patch::between(&self.document, &changed, AttributeOrder::Significant);
                let Some(patch) = patch else { return Ok(()) };
                if patch.touches_configuration() {
                    origin.sign(&mut changed);
                    conforms(&changed, self.conforms.then_some(&patch), &rights)?;
                    conforming = true;
                }
                patch::complete(patch, &self.document, &mut changed)
            }
            Versioning::Given => {
                conforms(&changed, None, &rights)?;
                conforming = true;
                versioned(&self.document, &changed)
            }
        };
        if dry_run {
            return Ok(());
        }
        let Some(patch) = patch else { return Ok(()) };
        if patch.touches_configuration() {
            self.note_base();
        }
        self.become_document(now, changed, patch, origin.clone());
        self.conforms = conforming;
        Ok(())
    }

    pub(super) fn become_document(
        &mut self,
        now: Now,
        mut document: Document,
        patch: Patch,
        origin: UpdateOrigin,
    ) {
        let is_as_packed = document.packs_like(&self.document) && !patch.touches("/cib/status");
        if !is_as_packed && history::has_more_nodes(&document, self.settings.pack_above) {
            history::pack_all(&mut document);
        }
        self.former = Some(std::mem::replace(&mut self.document, Arc::new(document)));
        self.conforms = false;
        self.changed(now, patch, origin);
    }

    fn count_change(&mut self, now: Now) {
        if self.certified {
            self.quorate_version = QuorateVersion::new(self.in_sync.ring(), &self.document);
        }
        self.applied += 1;
        self.unpacked.take();
        self.pinged = None;
        self.quiet_at = Some(now.elapsed + QUIET);
    }

    /// The replica has changed: it is saved, and subscribers are told.
    fn changed(&mut self, now: Now, patch: Patch, origin: UpdateOrigin) {
        self.count_change(now);
        let configuration = patch.touches_configuration();
        let changed = CibChanged { origin, patch: SharedPatch::new(patch) };
        if configuration {
            self.save(Some(changed.patch.clone()));
        }
        for (client, subscriber) in &mut self.subscribers {
            let wanted = match subscriber.interest {
                Interest::Nothing => false,
                Interest::Options => configuration,
                Interest::Configuration => {
                    if configuration && !std::mem::replace(&mut subscriber.outdated, true) {
                        self.outputs.push_back(Output::Outdated(*client));
                    }
                    false
                }
                Interest::Leading => {
                    !configuration
                        || changed.origin.client == CONTROLLER
                        || !std::mem::replace(&mut subscriber.outdated, true)
                        || changed.touches_options()
                        || changed.patch.touches("/cib/status")
                }
                Interest::All => true,
            };
            if wanted {
                self.outputs.push_back(Output::Changed(*client, changed.clone()));
            }
        }
    }
}

impl UpdateOrigin {
    /// In UTC, so that all nodes judge and write alike.
    pub(super) fn time(&self) -> DateTime {
        DateTime::from_epoch(i64::try_from(self.wall.as_secs()).unwrap_or(i64::MAX), 0)
    }

    pub(super) fn rights(&self, cib: &Document) -> Rights<'_> {
        Rights::of(cib, self.user.as_deref(), &self.groups, self.time())
    }

    fn sign(&self, document: &mut Document) {
        // Subsystems of the cluster have the names and the user that people know from the classic stack.
        let (client, usual) = match self.client.as_str() {
            CONTROLLER => ("crmd", "hacluster"),
            "attributes" => ("attrd", "hacluster"),
            "fencer" => ("stonith-ng", "root"),
            client => (client, "root"),
        };
        let signature = Signature {
            time: &self.time().ctime(),
            node: Some(&self.node_name),
            client: Some(client),
            user: Some(self.user.as_deref().unwrap_or(usual)),
        };
        signature.write(document);
    }
}

/// Whether a configuration conforms to the schema it claims. `patch` is what made it of one that did.
///
/// # Errors
/// What is wrong with it first.
pub(super) fn check(document: &Document, patch: Option<&Patch>) -> Result<(), String> {
    let schema = crate::schema::claimed(document).map_err(|error| error.to_string())?;
    let findings = match patch {
        Some(patch) => validate_patched(document, schema, patch),
        None => validate(document, schema),
    };
    match findings.first() {
        None => Ok(()),
        Some(finding) => Err(finding.to_string()),
    }
}

/// Refuses a change whose result does not conform, with that result for whoever has to mend it.
fn conforms(
    changed: &Document,
    patch: Option<&Patch>,
    rights: &Rights<'_>,
) -> Result<(), CibError> {
    check(changed, patch).map_err(|finding| {
        let rejected =
            rights.visible(changed).map(|visible| visible.unpacked().into_owned().into());
        CibError::Schema { finding, rejected }
    })
}
