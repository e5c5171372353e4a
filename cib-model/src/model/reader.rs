//! Reads attributes as typed values and collects the errors.

use super::error::{ModelError, ModelProblem};
use crate::document::Element;
use crate::elements::{Attribute, FromAttribute};

/// The errors of one reading.
#[derive(Default)]
pub(super) struct Reader {
    pub errors: Vec<ModelError>,
}

impl Reader {
    pub(super) fn report(&mut self, element: Element<'_>, problem: ModelProblem) {
        self.errors.push(ModelError::new(element, problem));
    }

    /// Reports that an element has none of the forms it can have.
    pub(super) fn form(&mut self, element: Element<'_>, accepted: &'static str) {
        self.report(element, ModelProblem::Form { accepted });
    }

    /// Reports an element that is not known where it stands.
    pub(super) fn unknown(&mut self, element: Element<'_>, accepted: &'static str) {
        let parent = element.parent().map_or("", |parent| parent.name()).to_owned();
        self.report(element, ModelProblem::Unknown { parent, accepted });
    }

    /// A mandatory `id`; empty when absent.
    pub(super) fn id<'d>(&mut self, element: Element<'d>) -> &'d str {
        element.xml_id().unwrap_or_else(|| self.missing(element, "id"))
    }

    /// A mandatory text; empty when absent.
    pub(super) fn required<'d, T>(&mut self, attribute: Attribute<'d, T>) -> &'d str {
        attribute.text().unwrap_or_else(|| self.missing(attribute.element, attribute.name()))
    }

    fn missing(&mut self, element: Element<'_>, attribute: &'static str) -> &'static str {
        self.report(element, ModelProblem::Missing { attribute });
        ""
    }

    /// An optional value; absent when not understood.
    pub(super) fn value<T: FromAttribute>(&mut self, attribute: Attribute<'_, T>) -> Option<T> {
        attribute.checked().unwrap_or_else(|text| {
            let (value, accepted) = (text.to_owned(), T::accepted());
            let problem = ModelProblem::Value { attribute: attribute.name(), value, accepted };
            self.report(attribute.element, problem);
            None
        })
    }

    /// A mandatory value; its default when absent or not understood.
    pub(super) fn required_value<T: FromAttribute + Copy + Default>(
        &mut self,
        attribute: Attribute<'_, T>,
    ) -> T {
        self.required(attribute);
        self.value(attribute).unwrap_or_default()
    }
}
