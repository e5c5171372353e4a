//! Durations as people write them. The CIB's own syntax reads `1m30s` and `1.5m` as one minute, and rejects `1d`.

use serde::{Deserialize, Deserializer, Serialize, de};

use super::record::{Attribute, Forms};
use super::value::Text;
use crate::scalar::parse_interval_ms;

/// A duration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[non_exhaustive]
pub enum TimeSpan {
    /// Seconds, or a text such as `500ms`, `1m30s`, `1.5h`, `2d` or `PT5M`.
    Text(Text),
    /// A duration string that is written to the CIB without validation or conversion.
    Verbatim {
        /// The duration string.
        verbatim: String,
    },
}

impl TimeSpan {
    /// Parses the duration; `None` if it is malformed.
    pub fn duration(&self) -> Option<std::time::Duration> {
        parse_interval_ms(&self.write().ok()?).ok().map(std::time::Duration::from_millis)
    }
}

impl From<&str> for TimeSpan {
    fn from(text: &str) -> TimeSpan {
        TimeSpan::Text(text.into())
    }
}

impl From<std::time::Duration> for TimeSpan {
    fn from(duration: std::time::Duration) -> TimeSpan {
        format_ms(duration.as_millis()).as_str().into()
    }
}

impl Forms for TimeSpan {
    const EXPECTED: &'static str = "a duration such as \"10s\"";

    fn scalar<E: de::Error>(text: String) -> Result<TimeSpan, E> {
        Ok(TimeSpan::Text(Text(text)))
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<TimeSpan, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Table {
            verbatim: String,
        }
        Table::deserialize(table).map(|Table { verbatim }| TimeSpan::Verbatim { verbatim })
    }
}
deserialize_by_forms!(TimeSpan);

impl Attribute for TimeSpan {
    fn read(text: &str) -> Option<TimeSpan> {
        let is_stable = for_cib(text).is_some_and(|converted| converted == text);
        Some(if is_stable { text.into() } else { TimeSpan::Verbatim { verbatim: text.to_owned() } })
    }

    fn write(&self) -> Result<String, String> {
        match self {
            TimeSpan::Verbatim { verbatim } => Ok(verbatim.clone()),
            TimeSpan::Text(Text(text)) => for_cib(text).ok_or_else(|| {
                format!("{text:?} is not a duration; write for example 500ms, 10s, 1m30s, 2h or 1d, up to 49d")
            }),
        }
    }
}

/// Whether the cluster reads an option or meta-attribute of this name as a duration.
pub(super) fn is_duration_name(name: &str) -> bool {
    let last_word = name.rsplit('-').next().unwrap_or(name);
    matches!(last_word, "timeout" | "interval" | "delay" | "deadtime" | "escalation")
        || name == "shutdown-lock-limit"
}

/// The same duration in the CIB's syntax: the text itself if the cluster reads it correctly.
pub(super) fn for_cib(text: &str) -> Option<String> {
    let native = parse_interval_ms(text).ok();
    if text.starts_with('P') {
        return native.map(|_| text.to_owned());
    }
    let ms = milliseconds(text).filter(|ms| *ms <= crate::scalar::MAX_INTERVAL_MS)?;
    Some(if native == Some(ms) { text.to_owned() } else { format_ms(ms.into()) })
}

fn format_ms(ms: u128) -> String {
    if ms.is_multiple_of(1000) { format!("{}s", ms / 1000) } else { format!("{ms}ms") }
}

fn milliseconds(text: &str) -> Option<u64> {
    let text = text.trim().to_ascii_lowercase();
    let (mut rest, mut total) = (text.as_str(), 0.0);
    loop {
        let (number, after) = split_while(rest, |c| c.is_ascii_digit() || c == '.');
        let (unit, after) = split_while(after.trim_start(), |c| c.is_ascii_alphabetic());
        let factor = match unit {
            "" if number == text => 1e3,
            "ms" | "msec" => 1.0,
            "s" | "sec" | "secs" | "second" | "seconds" => 1e3,
            "m" | "min" | "mins" | "minute" | "minutes" => 60e3,
            "h" | "hr" | "hour" | "hours" => 3600e3,
            "d" | "day" | "days" => 86400e3,
            _ => return None,
        };
        total += number.parse::<f64>().ok()? * factor;
        rest = after.trim_start();
        if rest.is_empty() {
            return Some(total.round() as u64);
        }
    }
}

fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()))
}
