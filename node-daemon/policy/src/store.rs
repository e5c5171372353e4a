//! Reads and changes the CIB to which a policy is applied.

use std::net::IpAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cib_model::operation::OperationError;
use cib_model::patch::{self, AttributeOrder, Patch};
use cib_model::{DateTime, Document};
use cluster_infrastructure::Votes;

use crate::installed::{Answers, Questions};
use crate::{Activity, Error};

/// A patch names the exact version that it applies to, and every operation result raises that.
const COMMIT_ATTEMPTS: usize = 50;

/// Why a [`Store`] has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// The CIB manager refused the request.
    #[error("the CIB manager refused: {}", .reason.clone().unwrap_or_else(|| format!("result code {code}")))]
    Refused {
        /// Negative code of the CIB manager, as [`OperationError::code`] gives them.
        code: i32,
        /// The reason as text, if the CIB manager provides one.
        reason: Option<String>,
        /// The XML output that came with the refusal.
        output: Option<Box<Document>>,
    },
    /// The answer is malformed.
    #[error("malformed answer from the CIB manager")]
    Senseless,
    /// The CIB manager is unreachable, or does not answer.
    #[error(transparent)]
    Connection(Box<dyn std::error::Error + Send + Sync>),
}

/// Read and write access to the CIB to which a policy is applied.
pub trait Store {
    /// The whole CIB.
    ///
    /// # Errors
    /// When it cannot be read.
    fn query(&mut self) -> Result<Document, StoreError>;

    /// Applies a patch to the CIB, unless the CIB's version differs from the one that the patch was made for.
    ///
    /// # Errors
    /// When the patch is refused.
    fn patch(&mut self, patch: Document) -> Result<(), StoreError>;

    /// Whether a cluster acts on this CIB. If not, nothing would ever stop, so every change is one commit.
    fn is_live(&self) -> bool {
        false
    }

    /// The user and the node that the CIB names as the author of a change, if they are known.
    fn author(&self) -> (Option<String>, Option<String>) {
        (None, None)
    }

    /// Cleans up the failures of a primitive on one node or on all.
    fn clean_up(&mut self, _resource: &str, _node: Option<&str>) -> Result<(), String> {
        Err("this connection does not support it".to_owned())
    }

    /// Why the cluster could not safely manage what `after` takes out of maintenance.
    fn objection_to_managing(&self, _after: &Document, _timeout: Duration) -> Option<String> {
        None
    }

    /// `None` if no node can be asked.
    fn ring(&self) -> Option<Ring> {
        None
    }

    /// Whether nodes have agents; `None` if that cannot be found out.
    fn installed(&self, _questions: Questions<'_>) -> Option<Answers> {
        None
    }

    /// What the DC of `cib` is doing, if it has another scheduler than ours and can be asked.
    fn activity(&mut self, _cib: &Document) -> Option<Activity> {
        None
    }
}

/// What a running node knows of its ring.
#[derive(Debug, Default)]
pub struct Ring {
    /// `None` until the quorum service has started.
    pub votes: Option<Votes>,
    /// The nodes' own addresses, which no resource may take.
    pub addresses: Vec<IpAddr>,
}

/// Commits the configuration that `propose` makes of the latest CIB.
pub(crate) fn commit(
    store: &mut dyn Store,
    mut propose: impl FnMut(&Document) -> Result<Document, Error>,
) -> Result<(), Error> {
    fn configuration(cib: &Document) -> Option<String> {
        cib.root().child("configuration").map(|it| it.to_xml_compact())
    }
    let author = store.author();
    let mut current = store.query()?;
    let (mut basis, mut proposed) = (configuration(&current), propose(&current)?);
    for _ in 0..COMMIT_ATTEMPTS {
        current = store.query()?;
        if configuration(&current) != basis {
            (basis, proposed) = (configuration(&current), propose(&current)?);
        }
        let Some(patch) = signed_patch(&current, &proposed, wall_clock(0), &author) else {
            return Ok(());
        };
        match store.patch(patch.to_document()) {
            Err(StoreError::Refused { code, .. }) if code == OperationError::OldData.code() => {}
            result => return Ok(result?),
        }
    }
    Err(Error::Busy)
}

pub(crate) fn wall_clock(utc_offset: i32) -> DateTime {
    DateTime::from_epoch(epoch(Duration::ZERO), utc_offset)
}

/// The wall clock in seconds since 1970, this much later.
pub(crate) fn epoch(later: Duration) -> i64 {
    let time =
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().saturating_add(later);
    i64::try_from(time.as_secs()).unwrap_or(i64::MAX)
}

/// The patch that gives this version of `current` the configuration and the schema of `proposed`.
pub(crate) fn patch_for(current: &Document, proposed: &Document, now: DateTime) -> Option<Patch> {
    signed_patch(current, proposed, now, &(None, None))
}

fn signed_patch(
    current: &Document,
    proposed: &Document,
    now: DateTime,
    (user, node): &(Option<String>, Option<String>),
) -> Option<Patch> {
    let [old, mut new] = [current, proposed].map(|source| {
        let mut cib = Document::new("cib");
        current
            .root()
            .attributes()
            .for_each(|(name, value)| cib.set_attribute(cib.root_id(), name, value));
        source
            .root()
            .child("configuration")
            .map(|configuration| cib.copy_subtree(cib.root_id(), configuration));
        cib
    });
    let root = new.root_id();
    new.set_attribute(root, "validate-with", proposed.root().attribute("validate-with")?);
    // Our CIB manager does not sign a patch that brings its own version.
    new.set_attribute(root, "cib-last-written", &now.ctime());
    new.set_attribute(root, "update-client", "apply");
    for (name, value) in [("update-origin", node), ("update-user", user)] {
        match value {
            Some(value) => new.set_attribute(root, name, value),
            None => _ = new.remove_attribute(root, name),
        }
    }
    patch::complete(Patch::between(&old, &new, AttributeOrder::Ignored)?, &old, &mut new)
}
