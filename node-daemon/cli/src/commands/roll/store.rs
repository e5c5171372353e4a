//! The record of the unfinished roll, in a set of cluster options of its own.

use cib_model::Document;
use cib_model::operation::Operation;
use cib_model::settings::hold::Holder;
use cib_model::settings::{EditError, Editor, Scope, Settings};
use cluster_admin::pipeline::settings::release_from_roll;
use cluster_client::Place;
use cluster_client::cib::{Cib, CibError};
use cluster_client::edit::{self, Edit};
use cluster_client::fencer::element;
use cluster_policy::health::{ROLL_RECORD, ROLL_SUMMARY};

use super::Error;
use super::plan::is_on;
use super::record::{Record, State, Step};
use super::view::{self, STANDBY};

/// The value of the hold. crmsh writes into any pair that it finds, so another spelling is an administrator's.
const HELD: &str = "yes";
const SECTION: &str = "crm_config";

impl From<CibError> for Error {
    fn from(error: CibError) -> Error {
        // ENXIO: the earlier revision is gone. EEXIST and ENOTUNIQ: there is a set already.
        match error {
            CibError::Refused { code: -6 | -17 | -76, .. } => Error::Conflict,
            error => Error::Cib(error),
        }
    }
}

fn connect() -> Result<Cib, CibError> {
    Cib::connect(&Place::from_environment(), "roll")
}

pub fn read(cib: &Document) -> Result<Option<Record>, Error> {
    let Some(record) = Settings::unconditional(cib).options().get(ROLL_RECORD) else {
        return Ok(None);
    };
    serde_json::from_str(record).map_err(Error::InvalidRecord)
}

pub fn load() -> Result<Option<Record>, Error> {
    read(&connect().and_then(|mut cib| cib.query()).map_err(Error::Cib)?)
}

/// Fails if a roll is unfinished.
pub fn create(record: &Record) -> Result<(), Error> {
    Ok(connect()?.apply(&[Edit::new(Operation::Create, SECTION, set(record))])?)
}

/// Replaces exactly the revision `old`, and sets or undoes standby in the same transaction.
pub fn save(old: &Record, new: &Record) -> Result<(), Error> {
    replace(
        old,
        new,
        [
            Edit::new(Operation::Delete, SECTION, pair_of(old)),
            Edit::new(Operation::Modify, SECTION, set(new)),
        ],
    )
}

/// As [`save`], but leaves no record.
pub fn remove(old: &Record, last: &Record) -> Result<(), Error> {
    replace(old, last, [deletion()])
}

/// Removes a record that cannot be read.
pub fn discard() -> Result<(), Error> {
    Ok(connect()?.apply(&[deletion()])?)
}

fn deletion() -> Edit {
    Edit::new(Operation::Delete, SECTION, element("cluster_property_set", &[("id", ROLL_RECORD)]))
}

fn replace(
    old: &Record,
    new: &Record,
    change: impl IntoIterator<Item = Edit>,
) -> Result<(), Error> {
    let mut connection = connect()?;
    let cib = connection.query()?;
    // This changes nothing, but fails the transaction unless the revision is there.
    let mut edits = vec![Edit::new(Operation::Modify, SECTION, pair_of(old))];
    edits.extend(change);
    let is_over = matches!(new.state, State::Finished | State::Aborted);
    let standby = edit::settings(&cib, |editor| {
        let mut steps = old
            .steps
            .iter()
            .zip(&new.steps)
            .filter(|(step, _)| view::entry(&cib, &step.node).is_some());
        steps.try_for_each(|(old, new)| standby(editor, old, new, is_over))
    });
    edits.extend(standby.map_err(std::io::Error::other)?);
    Ok(connection.apply(&edits)?)
}

fn pair_of(record: &Record) -> Document {
    element(
        "nvpair",
        &[
            ("id", &format!("{ROLL_RECORD}-{:x}-{}", record.id, record.revision)),
            ("name", ROLL_RECORD),
        ],
    )
}

fn set(record: &Record) -> Document {
    let mut set = element("cluster_property_set", &[("id", ROLL_RECORD)]);
    let summary = element("nvpair", &[("id", ROLL_SUMMARY), ("name", ROLL_SUMMARY)]);
    let json = serde_json::to_string(record).unwrap_or_default();
    for (pair, value) in [(summary, record.summary()), (pair_of(record), json)] {
        let pair = set.copy_subtree(set.root_id(), pair.root());
        set.set_attribute(pair, "value", &value);
    }
    set
}

/// A stored roll of 0.3.0 has its standby in the node's own pair, and not in a hold.
pub(super) fn standby(
    editor: &mut Editor,
    old: &Step,
    new: &Step,
    is_over: bool,
) -> Result<(), EditError> {
    let node = Scope::Node(&old.node);
    // It fails only if a rule decides the standby now. That must not keep the roll from ending.
    let restore = |editor: &mut Editor, value| drop(editor.set(node, STANDBY, value));
    match (&old.standby, &new.standby) {
        (None, Some(_)) => {
            release_from_roll(editor, &old.node);
            if !editor.own_value(node, STANDBY).is_some_and(is_on) {
                editor.unset(node, STANDBY)?;
            }
            editor.hold((Holder::Roll, ""), node, (STANDBY, HELD), None)?;
        }
        (Some(held), None) => {
            let pair = editor.settings().permanent(&old.node).source(STANDBY);
            let value = pair
                .filter(|pair| Holder::of(*pair).is_some())
                .and_then(|pair| pair.attribute("value"));
            if value.is_some_and(|value| value != HELD && is_on(value)) {
                restore(editor, "on");
            }
            if !release_from_roll(editor, &old.node) && !held.previous.as_deref().is_some_and(is_on)
            {
                editor.unset(node, STANDBY)?;
            }
            if let Some(off) = held.previous.as_deref().filter(|value| !is_on(value))
                && editor.own_value(node, STANDBY).is_none()
            {
                restore(editor, off);
            }
        }
        (_, left) if is_over => {
            release_from_roll(editor, &old.node);
            // A standby that outlasts the roll becomes the administrator's.
            left.iter().for_each(|_| restore(editor, "on"));
        }
        _ => {}
    }
    Ok(())
}
