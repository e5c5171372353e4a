//! Stores each suppression as the cluster option `understudy-suppress:CODE:SUBJECT`, whose value is the reason.

use super::parts::OPTION_SET;
use super::sets::main_option_set;
use super::write::Writer;
use super::{Error, KeyPath, Suppression};
use crate::{Element, ElementId};

impl Suppression {
    /// The cluster option that stores the suppressions.
    pub const OPTION: &str = "understudy-suppress";

    /// The code and the subject, if this element of a CIB stores a suppression.
    pub fn stored_in<'d>(pair: Element<'d>) -> Option<(&'d str, &'d str)> {
        pair.parent().filter(|set| set.name() == OPTION_SET)?;
        pair.attribute("name")?
            .strip_prefix(Suppression::OPTION)?
            .strip_prefix(':')?
            .split_once(':')
    }

    pub(super) fn of_pair(pair: Element<'_>) -> Option<Suppression> {
        let (code, subject) = Suppression::stored_in(pair)?;
        let reason = pair.attribute("value").filter(|text| !text.is_empty()).map(str::to_owned);
        Some(Suppression { reason, ..Suppression::default().code(code).subject(subject) })
    }
}

impl Writer {
    /// `set_id` is for a new set of options, if there is none yet.
    pub(super) fn suppression(
        &mut self,
        crm_config: ElementId,
        set_id: &str,
        entry: &Suppression,
        path: &KeyPath,
    ) -> Result<(), Error> {
        self.note_replaced(entry, path);
        entry.check(path)?;
        let section = self.cib.element(crm_config);
        let mut sets = main_option_set(section).into_iter().chain(section.children());
        let set = match sets.find(|set| set.attribute("id-ref").is_none()).map(Element::id) {
            Some(set) => set,
            None => self.element(crm_config, OPTION_SET, Some(set_id), path)?,
        };
        let [code, subject, reason] = [&entry.code, &entry.subject, &entry.reason]
            .map(|it| it.as_deref().unwrap_or_default());
        let pair = self.element(set, "nvpair", None, path)?;
        self.attribute(pair, "name", &format!("{}:{code}:{subject}", Suppression::OPTION), path)?;
        self.attribute(pair, "value", reason, path)
    }
}
