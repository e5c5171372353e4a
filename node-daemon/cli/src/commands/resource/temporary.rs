//! The constraints that last for one restart or move. They expire by themselves if the process dies.
//!
//! A new command replaces those of an earlier one, which may have been killed. At its end, a command removes only its own.

use std::time::{Duration, SystemTime};

use cib_model::Document;
use cluster_admin::pipeline::{Error, Pipeline};
use cluster_client::Constraint;
use cluster_client::edit::{Edit, location};

/// How long a constraint outlasts the operation's timeout.
const MARGIN: Duration = Duration::from_secs(5);
/// The removal is tried this often, a second apart, because the CIB manager may be restarting.
const REMOVAL_ATTEMPTS: usize = 10;

/// When a constraint that is made now should expire.
pub(super) fn end(pipeline: &Pipeline<'_>) -> SystemTime {
    SystemTime::now() + pipeline.options.timeout + MARGIN
}

/// The edits that replace all temporary constraints on a resource.
pub(super) fn replace(cib: &Document, resource: &str, new: &[Constraint]) -> Vec<Edit> {
    removal(cib, resource, None).into_iter().chain(new.iter().map(Constraint::creation)).collect()
}

/// The edits that remove the temporary constraints on a resource: all, or `only` the one with this id.
pub(super) fn removal(cib: &Document, resource: &str, only: Option<&str>) -> Vec<Edit> {
    let ids = location::temporary(cib, resource).into_iter();
    ids.filter(|id| only.is_none_or(|only| only == *id)).map(location::deletion_by_id).collect()
}

/// The edits that remove those of a command's constraints that no later command has replaced.
pub(super) fn own_removal(cib: &Document, own: &[Constraint]) -> Vec<Edit> {
    let left = own.iter().filter(|constraint| constraint.is_in(cib));
    left.map(|constraint| location::deletion_by_id(&constraint.id())).collect()
}

/// Runs `work`, and then commits the [`own_removal`], whatever the result.
pub(super) fn scope<T>(
    pipeline: &mut Pipeline<'_>,
    resource: &str,
    own: &[Constraint],
    end: SystemTime,
    work: impl FnOnce(&mut Pipeline<'_>) -> Result<T, Error>,
) -> Result<T, Error> {
    let result = match work(pipeline) {
        Err(Error::Failed { .. }) if own_removal(pipeline.status.cib(), own).is_empty() => {
            Err(pipeline.superseded())
        }
        result => result,
    };
    let mut remove = || pipeline.commit(&own_removal(pipeline.cluster.status()?.cib(), own));
    let removed = (1..REMOVAL_ATTEMPTS).fold(remove(), |removed, _| {
        removed.or_else(|_| {
            std::thread::sleep(Duration::from_secs(1));
            remove()
        })
    });
    let resource = resource.to_owned();
    let error = match (result, removed) {
        (_, Err(cause)) => {
            Error::NotUndone { cause: Box::new(cause), resource, end: location::date(end) }
        }
        (Err(cause), _) if pipeline.has_changed => {
            Error::Undone { cause: Box::new(cause), resource }
        }
        (result, _) => return result,
    };
    pipeline.has_changed = false;
    Err(error)
}
