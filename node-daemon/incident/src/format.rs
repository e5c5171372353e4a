//! The stored form: a header line, then one line for each entry with the CRC-32 of its JSON in front.
//!
//! Each line is checked on its own, so a torn write or a damaged block loses only the lines that it touches.

use serde_json::Value;

use crate::event::Entry;

const MAGIC: &str = "understudy-events ";
/// The format number.
pub const VERSION: u32 = 1;

/// The first line of a file.
pub fn header() -> String {
    format!("{MAGIC}{VERSION}\n")
}

/// The format that a file claims, if its header is intact.
pub fn version(text: &str) -> Option<u32> {
    text.strip_prefix(MAGIC)?.split_once('\n')?.0.parse().ok()
}

/// An entry's line, with the line break.
pub fn encode(entry: &Entry) -> String {
    let json = serde_json::to_string(entry).expect("entries have no maps or floats");
    with_checksum(&json)
}

fn with_checksum(json: &str) -> String {
    format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes()))
}

/// A file in which every text has passed through `mask`. Intact lines stay intact, even if their event is unknown.
pub fn masked(file: &str, mask: &dyn Fn(&str) -> String) -> String {
    fn visit(value: &mut Value, mask: &dyn Fn(&str) -> String) {
        match value {
            Value::String(text) => *text = mask(text),
            Value::Array(items) => items.iter_mut().for_each(|item| visit(item, mask)),
            Value::Object(fields) => fields.values_mut().for_each(|field| visit(field, mask)),
            _ => {}
        }
    }
    let lines = file.lines().map(|line| match verify(line).map(serde_json::from_str) {
        Some(Ok(mut entry)) => {
            visit(&mut entry, mask);
            with_checksum(&entry.to_string())
        }
        _ => mask(line) + "\n",
    });
    lines.collect()
}

/// The JSON of a line whose checksum is right.
pub fn verify(line: &str) -> Option<&str> {
    let (checksum, json) = line.trim_end().split_once(' ')?;
    (u32::from_str_radix(checksum, 16).ok()? == crc32fast::hash(json.as_bytes())).then_some(json)
}

/// The entries of all intact lines.
pub fn decode(text: &str) -> impl Iterator<Item = Entry> {
    text.lines().filter_map(|line| serde_json::from_str(verify(line)?).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Event, Trigger};

    const FORMAT_1: &str = r#"{"node":"anna","run":7,"serial":2,"position":{"ring":{"sequence":8,"representative":1},"packet":3},"uptime_ms":5,"wall_ms":6,"event":{"type":"stalled","duration_ms":4200,"token_ms":3000}}"#;

    fn line(json: &str) -> String {
        format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes()))
    }

    #[test]
    fn format_1_is_read_and_written() {
        let entry = decode(&line(FORMAT_1)).next().unwrap();
        assert_eq!(entry.event, Event::Stalled { duration_ms: 4200, token_ms: 3000 });
        assert_eq!(encode(&entry), line(FORMAT_1));
        assert_eq!(version(&header()), Some(1));
    }

    #[test]
    fn an_event_of_a_later_release_is_unknown() {
        let later = line(&FORMAT_1.replace("stalled", "overheated"));
        assert_eq!(decode(&later).next().unwrap().event, Event::Unknown);
    }

    #[test]
    fn a_ticket_trigger_without_names_is_read() {
        let trigger: Trigger = serde_json::from_str(r#"{"type":"ticket"}"#).unwrap();
        assert_eq!(trigger, Trigger::Ticket { tickets: [].into() });
    }

    #[test]
    fn results_without_reasons_are_read_and_written_unchanged() {
        for json in [
            r#"{"type":"fenced","target":"a","operation":"1","action":"off","executor":null,"ok":false}"#,
            r#"{"type":"operation","resource":"d","node":"a","action":"stop","key":"k","call":1,"failure":null,"duration_ms":2}"#,
        ] {
            let event: Event = serde_json::from_str(json).unwrap();
            assert_eq!(serde_json::to_string(&event).unwrap(), json);
        }
    }

    #[test]
    fn a_changed_line_is_skipped() {
        let text = line(FORMAT_1).replace("4200", "4201") + &line(FORMAT_1);
        assert_eq!(decode(&text).count(), 1);
    }
}
