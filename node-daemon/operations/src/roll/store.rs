//! The record of the unfinished roll, in a set of cluster options of its own.

use cib_model::operation::Operation;
use cib_model::{Document, Element};
use cluster_client::Place;
use cluster_client::cib::{Cib, CibError};
use cluster_client::edit::Edit;
use cluster_client::edit::attribute::Selector;
use cluster_client::fencer::element;
use cluster_health::ROLL_SUMMARY;

use super::Error;
use super::plan::is_on;
use super::record::{Record, Step};
use super::view::{self, STANDBY};

/// The id of the set, and the name of the option that has the record.
pub const NAME: &str = "understudy-roll";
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
    let options = cib.root().child("configuration").and_then(|all| all.child(SECTION));
    let mut pairs = options.into_iter().flat_map(Element::descendants);
    let Some(pair) = pairs.find(|pair| pair.attribute("name") == Some(NAME)) else {
        return Ok(None);
    };
    serde_json::from_str(pair.attribute("value").unwrap_or_default()).map_err(Error::InvalidRecord)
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
    Edit::new(Operation::Delete, SECTION, element("cluster_property_set", &[("id", NAME)]))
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
    edits.extend(old.steps.iter().zip(&new.steps).flat_map(|(old, new)| standby(&cib, old, new)));
    Ok(connection.apply(&edits)?)
}

fn pair_of(record: &Record) -> Document {
    element(
        "nvpair",
        &[("id", &format!("{NAME}-{:x}-{}", record.id, record.revision)), ("name", NAME)],
    )
}

fn set(record: &Record) -> Document {
    let mut set = element("cluster_property_set", &[("id", NAME)]);
    let summary = element("nvpair", &[("id", ROLL_SUMMARY), ("name", ROLL_SUMMARY)]);
    let json = serde_json::to_string(record).unwrap_or_default();
    for (pair, value) in [(summary, record.summary()), (pair_of(record), json)] {
        let pair = set.copy_subtree(set.root_id(), pair.root());
        set.set_attribute(pair, "value", &value);
    }
    set
}

fn standby(cib: &Document, old: &Step, new: &Step) -> Vec<Edit> {
    let Some(id) = view::entry(cib, &old.node).and_then(Element::xml_id) else { return Vec::new() };
    let (selector, found) = (Selector::of_node(id, STANDBY), view::standby(cib, &old.node));
    match (&old.standby, &new.standby, found) {
        (None, Some(_), found) => selector.assign(found.as_slice(), "on"),
        (Some(held), None, Some(found)) if is_on(&found.value) => match &held.previous {
            Some(value) => selector.assign(&[found], value),
            None => vec![selector.unset(&found)],
        },
        _ => Vec::new(),
    }
}
