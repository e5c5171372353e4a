//! Follows a cluster while it carries out a plan.

use std::time::{Duration, Instant};

use cib_model::settings::{ClusterOption, Editor, Scope, Settings};
use cib_model::{CibVersion, DateTime, Document};

use crate::policy::for_scheduler;
use crate::progress::{Pending, in_flight, scheduled};
use crate::store::{epoch, patch_for, wall_clock};
use crate::{Error, Store};

/// A DC that leaves the CIB unchanged for this long, although operations are due, is taken to be idle.
const STALL: Duration = Duration::from_secs(2);
/// How long an idle DC gets to notice a change, besides its `transition-delay`.
const NOTICE: Duration = Duration::from_secs(10);

/// The state of a DC by its own account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    /// In an election or a transition.
    Busy,
    /// Idle, although its scheduler finds actions.
    Due,
    /// [`Activity::Due`] for so long that it will not begin them.
    Stalled,
    /// Idle, with nothing to do.
    Idle,
}

/// What keeps a cluster from being idle. The DC's own account overrules our scheduler.
pub(crate) fn pending(cib: &Document, now: DateTime, activity: Option<Activity>) -> Vec<Pending> {
    let mut pending = if matches!(activity, Some(Activity::Idle | Activity::Stalled)) {
        Vec::new()
    } else {
        scheduled(cib, now)
    };
    pending.extend(in_flight(cib));
    if pending.is_empty() && matches!(activity, Some(Activity::Busy | Activity::Due)) {
        pending.push(Pending::Scheduled {
            id: 0,
            key: "the DC's transition".to_owned(),
            node: None,
        });
    }
    pending
}

/// Returns the first observation that is final, or the last one at the `limit`. `prompts` is the number of transitions
/// that are predicted after the first.
pub fn poll<T, E: From<Error>>(
    store: &mut dyn Store,
    limit: Duration,
    prompts: usize,
    utc_offset: i32,
    mut observe: impl FnMut(&Document) -> Result<(T, bool), E>,
) -> Result<T, E> {
    follow(store, limit, prompts, utc_offset, |cib, _| observe(cib))
}

/// [`poll`], with the DC's activity at each version of the CIB.
pub(crate) fn follow<T, E: From<Error>>(
    store: &mut dyn Store,
    limit: Duration,
    prompts: usize,
    utc_offset: i32,
    mut observe: impl FnMut(&Document, Option<Activity>) -> Result<(T, bool), E>,
) -> Result<T, E> {
    let version_of = |cib: &Document| Some(CibVersion::of(cib.root(), 0));
    let (mut version, mut changed, mut prompted) = (None, Instant::now(), 0);
    crate::progress::poll(limit, || {
        let cib = store.query().map_err(Error::from)?;
        let (latest, mut activity) = (version_of(&cib), store.activity(&cib));
        if activity.is_some_and(|it| it != Activity::Busy)
            && version_of(&store.query().map_err(Error::from)?) != latest
        {
            activity = Some(Activity::Busy);
        }
        if std::mem::replace(&mut version, latest) != latest || activity == Some(Activity::Busy) {
            changed = Instant::now();
        }
        let (is_due, quiet) = (activity == Some(Activity::Due), changed.elapsed());
        // Another scheduler may need a transition more than ours. It is prompted only while ours finds actions too,
        // because Pacemaker 2.1.5 restarts some clones at every run.
        let may_prompt = prompted < prompts + usize::from(is_due);
        if is_due && quiet >= NOTICE + transition_delay(&cib, wall_clock(utc_offset)) {
            activity = Some(Activity::Stalled);
        }
        let (observed, is_final) = observe(&cib, activity)?;
        if !is_final && may_prompt && quiet >= STALL {
            prompted += usize::from(prompt_scheduler(store, &cib, wall_clock(utc_offset))?);
        }
        Ok((observed, is_final))
    })
}

fn transition_delay(cib: &Document, now: DateTime) -> Duration {
    Settings::at(cib, now).options().time(ClusterOption::TransitionDelay).unwrap_or_default()
}

/// A completed transition starts no other, so the rest of the plan would wait for `cluster-recheck-interval`. If
/// operations are due and none is in flight, this touches the option that Pacemaker's tools use to run the scheduler.
fn prompt_scheduler(store: &mut dyn Store, cib: &Document, now: DateTime) -> Result<bool, Error> {
    const OPTION: &str = "last-lrm-refresh";
    // A patch needs the whole configuration.
    if cib_model::acl::is_partial(cib) {
        return Ok(false);
    }
    let upgraded = for_scheduler(cib)?;
    if in_flight(&upgraded).next().is_some() || scheduled(&upgraded, now).is_empty() {
        return Ok(false);
    }
    let mut editor = Editor::unconditional(cib);
    if editor.set(Scope::Cluster, OPTION, &epoch(Duration::ZERO).to_string()).is_err() {
        return Ok(false);
    }
    let touched = editor.into_cib();
    // It is refused if the CIB has changed meanwhile, and then the DC is not idle.
    Ok(patch_for(cib, &touched, now).is_some_and(|patch| store.patch(patch.to_document()).is_ok()))
}
