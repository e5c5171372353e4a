//! Writes an XML wrapper element around already serialised XML, so that a reply can contain the CIB without copying it
//! into another document.

use cib_text::escape::{Place, escape};

/// A start tag under construction.
#[derive(Debug)]
pub(super) struct Tag {
    name: &'static str,
    text: String,
}

impl Tag {
    pub fn new(name: &'static str) -> Tag {
        Tag { name, text: format!("<{name}") }
    }

    pub fn attribute(mut self, name: &str, value: &str) -> Tag {
        self.text.push(' ');
        self.text.push_str(name);
        self.text.push_str("=\"");
        self.text.push_str(&escape(value, Place::Attribute));
        self.text.push('"');
        self
    }

    pub fn maybe(self, name: &str, value: Option<&str>) -> Tag {
        match value {
            Some(value) => self.attribute(name, value),
            None => self,
        }
    }

    /// Serialises this tag as an empty XML element.
    pub fn closed(self) -> String {
        self.text + "/>"
    }

    /// Serialises this tag as an XML element that contains `content`, which is XML text.
    pub fn around(self, content: &str) -> String {
        if content.is_empty() {
            return self.closed();
        }
        format!("{}>{content}</{}>", self.text, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_come_back_from_a_parser_as_they_went() {
        let value = "a<b>&\"c'\td\ne";
        let text = Tag::new("x").attribute("v", value).around("<y/>");
        let document = cib_model::Document::parse(&text).unwrap();
        assert_eq!(document.root().attribute("v"), Some(value));
        assert!(document.root().child("y").is_some());
    }
}
