//! Decodes the bytes of a configuration file (UTF-8 or UTF-16, any line endings) into text with Unix line endings.

/// UTF-8 or UTF-16, with or without a byte-order mark. Bytes that are not UTF-8 count as Latin-1.
pub fn decode(content: &[u8]) -> String {
    let text = match content {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(content, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(content, u16::from_be_bytes),
        _ => utf8_or_latin1(content),
    };
    text.replace('\u{feff}', "").replace("\r\n", "\n").replace('\r', "\n")
}

fn utf8_or_latin1(content: &[u8]) -> String {
    let mut text = String::with_capacity(content.len());
    for chunk in content.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

fn utf16(content: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = content.as_chunks().0.iter().copied().map(unit);
    char::decode_utf16(units).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}
