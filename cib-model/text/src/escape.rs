//! Escapes text for XML output.

use std::borrow::Cow;
use std::fmt::{self, Write};

/// The XML context in which text is written, which determines the characters to escape. `<`, `>` and `&` are escaped in
/// every context.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// An attribute value in the CIB, over which digests are computed. Also escapes `"`, and writes ASCII control
    /// characters in hexadecimal, such as `&#x0A;`.
    CibAttribute,
    /// An attribute value in a message or transition graph. Also escapes `"`, and writes tab, newline and carriage
    /// return in decimal, such as `&#10;`. Control characters that XML forbids are replaced by a space.
    Attribute,
    /// Element content, or an attribute value in single or double quotes. Also escapes `"` and `'`.
    Anywhere,
    /// Element content. Only `<`, `>` and `&` are escaped.
    Content,
}

/// Escapes `text` for the XML context `place`.
pub fn escape(text: &str, place: Place) -> String {
    let mut out = String::with_capacity(text.len());
    write_escaped(text, place, &mut out).unwrap_or_default();
    out
}

/// Escapes `text` like [`escape`], and writes the result to `out`.
///
/// # Errors
/// Fails if writing to `out` fails.
#[inline]
pub fn write_escaped(text: &str, place: Place, out: &mut impl Write) -> fmt::Result {
    let mut plain = 0;
    for (index, byte) in text.bytes().enumerate() {
        let entity = match byte {
            b'<' => "&lt;",
            b'>' => "&gt;",
            b'&' => "&amp;",
            b'"' if place != Place::Content => "&quot;",
            b'\'' if place == Place::Anywhere => "&apos;",
            _ if !byte.is_ascii_control() => continue,
            _ => match (place, byte) {
                (Place::CibAttribute, _) => "",
                (Place::Attribute, b'\t') => "&#9;",
                (Place::Attribute, b'\n') => "&#10;",
                (Place::Attribute, b'\r') => "&#13;",
                (Place::Attribute, ..b' ') => " ",
                _ => continue,
            },
        };
        out.write_str(&text[plain..index])?;
        match entity {
            "" => write!(out, "&#x{byte:02X};")?,
            entity => out.write_str(entity)?,
        }
        plain = index + 1;
    }
    out.write_str(&text[plain..])
}

/// The text with every character that XML forbids, even escaped, replaced by U+FFFD.
pub fn allowed(text: &str) -> Cow<'_, str> {
    // Forbidden are most ASCII control characters and two whose UTF-8 form starts with EF.
    let suspicious = |byte: u8| byte < b' ' && !is_white(byte) || byte == 0xef;
    if !text.bytes().any(suspicious) {
        return Cow::Borrowed(text);
    }
    let is_allowed =
        |c: char| !c.is_ascii_control() || c == '\u{7f}' || (c.is_ascii() && is_white(c as u8));
    let replaced = text.chars().map(|c| match c {
        '\u{fffe}' | '\u{ffff}' => char::REPLACEMENT_CHARACTER,
        c if is_allowed(c) => c,
        _ => char::REPLACEMENT_CHARACTER,
    });
    Cow::Owned(replaced.collect())
}

fn is_white(byte: u8) -> bool {
    matches!(byte, b'\t' | b'\n' | b'\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_place_has_its_entities() {
        let text = "a&b<c>\"d'\u{e9}\n\t\r\u{1}\u{7f}";
        for (place, escaped) in [
            (Place::CibAttribute, "a&amp;b&lt;c&gt;&quot;d'\u{e9}&#x0A;&#x09;&#x0D;&#x01;&#x7F;"),
            (Place::Attribute, "a&amp;b&lt;c&gt;&quot;d'\u{e9}&#10;&#9;&#13; \u{7f}"),
            (Place::Anywhere, "a&amp;b&lt;c&gt;&quot;d&apos;\u{e9}\n\t\r\u{1}\u{7f}"),
            (Place::Content, "a&amp;b&lt;c&gt;\"d'\u{e9}\n\t\r\u{1}\u{7f}"),
        ] {
            assert_eq!(escape(text, place), escaped, "{place:?}");
        }
    }

    #[test]
    fn what_xml_cannot_carry_is_replaced() {
        assert_eq!(allowed("a\t\n\r\u{7f}\u{e9}\u{fffd}"), "a\t\n\r\u{7f}\u{e9}\u{fffd}");
        assert_eq!(allowed("\0a\u{1f}\u{fffe}\u{ffff}"), "\u{fffd}a\u{fffd}\u{fffd}\u{fffd}");
    }
}
