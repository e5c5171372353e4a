//! Follows a cluster while it carries out a plan.

use std::time::{Duration, Instant};

use cib_model::model::CibVersion;
use cib_model::{DateTime, Document, Element};
use cluster_client::{in_flight, scheduled};

use crate::policy::for_scheduler;
use crate::store::{epoch, patch_for, wall_clock};
use crate::{Error, Store};

/// A DC that leaves the CIB unchanged for this long, although operations are due, is taken to be idle.
const STALL: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns the first observation that is final, or the last one at the `limit`. `prompts` is the number of transitions
/// that are predicted after the first.
pub fn poll<T, E: From<Error>>(
    store: &mut dyn Store,
    limit: Duration,
    mut prompts: usize,
    utc_offset: i32,
    mut observe: impl FnMut(&Document) -> Result<(T, bool), E>,
) -> Result<T, E> {
    let started = Instant::now();
    let (mut version, mut changed) = (None, started);
    loop {
        let cib = store.query().map_err(Error::from)?;
        let (observed, is_final) = observe(&cib)?;
        if is_final || started.elapsed() >= limit {
            return Ok(observed);
        }
        let latest = Some(CibVersion::of(cib.root(), 0));
        if std::mem::replace(&mut version, latest) != latest {
            changed = Instant::now();
        } else if prompts > 0
            && changed.elapsed() >= STALL
            && prompt_scheduler(store, &cib, wall_clock(utc_offset))?
        {
            prompts -= 1;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// A completed transition starts no other, so the rest of the plan would wait for `cluster-recheck-interval`. If
/// operations are due and none is in flight, this touches the option that Pacemaker's tools use to run the scheduler.
fn prompt_scheduler(store: &mut dyn Store, cib: &Document, now: DateTime) -> Result<bool, Error> {
    const OPTION: &str = "last-lrm-refresh";
    let upgraded = for_scheduler(cib)?;
    if in_flight(&upgraded).next().is_some() || scheduled(&upgraded, now).is_empty() {
        return Ok(false);
    }
    let options = cib.root().child("configuration").and_then(|parent| parent.child("crm_config"));
    let Some(set) = options.and_then(|options| options.children().next()) else {
        return Ok(false);
    };
    let mut touched = cib.clone();
    let known = options
        .into_iter()
        .flat_map(Element::descendants)
        .find(|pair| pair.attribute("name") == Some(OPTION));
    let pair = known.map(Element::id).unwrap_or_else(|| {
        let pair = touched.append_element(set.id(), "nvpair");
        touched.set_attribute(
            pair,
            "id",
            &format!("{}-{OPTION}", set.xml_id().unwrap_or_default()),
        );
        touched.set_attribute(pair, "name", OPTION);
        pair
    });
    touched.set_attribute(pair, "value", &epoch(Duration::ZERO).to_string());
    // It is refused if the CIB has changed meanwhile, and then the DC is not idle.
    Ok(patch_for(cib, &touched, now).is_some_and(|patch| store.patch(patch.to_document()).is_ok()))
}
