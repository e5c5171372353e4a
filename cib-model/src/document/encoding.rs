//! Decodes a file's bytes to text, for UTF-8 and the other encodings that editors use.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

/// How far into a file its XML declaration may reach.
const DECLARATION: usize = 200;

/// The text: UTF-8, UTF-16, or what the XML declaration names. Fails with the length of the UTF-8 at the front.
pub(super) fn text(bytes: &[u8]) -> Result<Cow<'_, str>, usize> {
    let wide = wide(bytes);
    let plain = std::str::from_utf8(bytes);
    if let (Ok(text), None) = (plain, wide) {
        return Ok(Cow::Borrowed(text));
    }
    let decoded = wide.or_else(|| declared(bytes)).and_then(|encoding| {
        let (text, has_errors) = encoding.decode_with_bom_removal(bytes);
        (!has_errors).then_some(text)
    });
    decoded.ok_or_else(|| plain.map_or_else(|error| error.valid_up_to(), str::len))
}

/// UTF-16, by its byte order mark or by its first character, which is `<`.
pub(super) fn wide(bytes: &[u8]) -> Option<&'static Encoding> {
    match bytes {
        [0xff, 0xfe, ..] | [b'<', 0, ..] => Some(UTF_16LE),
        [0xfe, 0xff, ..] | [0, b'<', ..] => Some(UTF_16BE),
        _ => None,
    }
}

/// Of `<?xml version="1.0" encoding="iso-8859-1"?>`.
fn declared(bytes: &[u8]) -> Option<&'static Encoding> {
    let start = bytes.get(..DECLARATION).unwrap_or(bytes);
    let start = String::from_utf8_lossy(start);
    let (declaration, _) = start.strip_prefix("<?xml")?.split_once("?>")?;
    let (_, value) = declaration.split_once("encoding")?;
    let value = value.trim_start().strip_prefix('=')?.trim_start();
    let quote = value.chars().next().filter(|quote| matches!(quote, '"' | '\''))?;
    let (label, _) = value[1..].split_once(quote)?;
    Encoding::for_label(label.as_bytes()).filter(|encoding| *encoding != UTF_8)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_utf_16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn what_editors_save_is_the_same_text() {
        let word = "<a b='größe'/>";
        let declared = |name: &str| format!("<?xml version='1.0' encoding = \"{name}\"?>{word}");
        let latin = declared("ISO-8859-1").chars().map(|c| c as u8).collect::<Vec<u8>>();
        assert_eq!(text(&latin).unwrap(), declared("ISO-8859-1"));
        assert_eq!(text(&in_utf_16(word, u16::to_le_bytes)).unwrap(), word);
        assert_eq!(text(&in_utf_16(word, u16::to_be_bytes)).unwrap(), word);
        let marked = format!("\u{feff}{word}");
        assert_eq!(text(&in_utf_16(&marked, u16::to_le_bytes)).unwrap(), word);
        assert_eq!(text(&in_utf_16(&marked, u16::to_be_bytes)).unwrap(), word);
        assert!(matches!(text(word.as_bytes()), Ok(Cow::Borrowed(same)) if same == word));
    }

    #[test]
    fn what_is_no_text_is_refused_where_it_begins() {
        assert_eq!(text(b"<a b='\xf6'/>"), Err(6));
        assert_eq!(text(b"<?xml version='1.0' encoding='none'?><a b='\xf6'/>"), Err(43));
        // Half a surrogate pair.
        assert!(text(b"<\0\0\xd8").is_err());
    }
}
