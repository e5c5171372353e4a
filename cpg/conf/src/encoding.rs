//! Decodes the bytes of a configuration file (UTF-8 or UTF-16, any line endings) into text with Unix line endings.

/// UTF-8 or UTF-16, with or without a byte-order mark. Bytes that are not UTF-8 count as Latin-1.
pub fn decode(content: &[u8]) -> String {
    let text = match content {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(content, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(content, u16::from_be_bytes),
        _ => content
            .utf8_chunks()
            .flat_map(|run| run.valid().chars().chain(run.invalid().iter().map(|b| char::from(*b))))
            .collect(),
    };
    text.replace('\u{feff}', "").replace("\r\n", "\n").replace('\r', "\n")
}

fn utf16(content: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = content.as_chunks().0.iter().copied().map(unit);
    char::decode_utf16(units).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}
