//! Scalars, and references to secrets.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::record::{Attribute, Forms};
use crate::Score;

/// A scalar value: a string, an integer or a boolean. The CIB stores each as text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text(pub String);

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match (self.0.parse::<bool>(), self.0.parse::<i64>()) {
            (Ok(flag), _) => to.serialize_bool(flag),
            (_, Ok(number)) if number.to_string() == self.0 => to.serialize_i64(number),
            _ => to.serialize_str(&self.0),
        }
    }
}

impl Forms for Text {
    const EXPECTED: &'static str = "a string, an integer or a boolean";

    fn scalar<E: de::Error>(text: String) -> Result<Text, E> {
        Ok(Text(text))
    }
}
deserialize_by_forms!(Text);

impl Attribute for Text {
    fn read(text: &str) -> Option<Text> {
        Some(text.into())
    }

    fn write(&self) -> Result<String, String> {
        Ok(self.0.clone())
    }
}

/// The value of an option, a parameter or an attribute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[non_exhaustive]
pub enum Value {
    /// A literal value.
    Text(Text),
    /// A reference to the value, such as a secret in a file or environment variable.
    Source(ValueSource),
}

/// Where a value comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ValueSource {
    /// A secret in this environment variable.
    Env(String),
    /// A secret in this file.
    File(String),
    /// A secret that `cibsecret` stores on every node. Always `true`.
    Cibsecret(bool),
    /// Text that is used unchanged, even if it looks like a duration that would otherwise be converted.
    Verbatim(String),
}

impl Forms for Value {
    const EXPECTED: &'static str =
        "a string, an integer, a boolean or a reference such as { env = \"NAME\" }";

    fn scalar<E: de::Error>(text: String) -> Result<Value, E> {
        Ok(text.into())
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<Value, D::Error> {
        ValueSource::deserialize(table).map(Value::Source)
    }
}
deserialize_by_forms!(Value);

impl From<ValueSource> for Value {
    fn from(source: ValueSource) -> Value {
        Value::Source(source)
    }
}

macro_rules! from_scalars {
    ($($type:ty),*) => {$(
        impl From<$type> for Text {
            fn from(value: $type) -> Text {
                Text(value.to_string())
            }
        }

        impl From<$type> for Value {
            fn from(value: $type) -> Value {
                Value::Text(value.into())
            }
        }
    )*};
}
from_scalars!(&str, String, bool, i32, i64, Score);

/// Whether a parameter of this name usually holds a password or a key.
pub fn is_secret_name(name: &str) -> bool {
    cib_text::secret::is_secret_name(name)
}

/// A score: an integer, `INFINITY` or `-INFINITY`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScoreValue(pub Score);

impl From<Score> for ScoreValue {
    fn from(score: Score) -> ScoreValue {
        ScoreValue(score)
    }
}

impl From<i32> for ScoreValue {
    fn from(score: i32) -> ScoreValue {
        ScoreValue(Score::new(score.into()))
    }
}

impl Attribute for ScoreValue {
    fn read(text: &str) -> Option<ScoreValue> {
        let text = text.trim().to_ascii_lowercase();
        let magnitude = text.strip_prefix(['+', '-']).unwrap_or(&text);
        let magnitude = match magnitude {
            "inf" | "infinity" => i64::MAX,
            "" => return None,
            digits if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
                digits.parse().unwrap_or(i64::MAX)
            }
            _ => return None,
        };
        Some(ScoreValue(Score::new(if text.starts_with('-') { -magnitude } else { magnitude })))
    }

    fn write(&self) -> Result<String, String> {
        Ok(self.0.to_string())
    }
}

impl Serialize for ScoreValue {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Text::from(self.0).serialize(to)
    }
}

impl Forms for ScoreValue {
    const EXPECTED: &'static str = "a score: an integer, \"INFINITY\" or \"-INFINITY\"";

    fn scalar<E: de::Error>(text: String) -> Result<ScoreValue, E> {
        ScoreValue::read(&text)
            .ok_or_else(|| E::invalid_value(de::Unexpected::Str(&text), &Self::EXPECTED))
    }
}
deserialize_by_forms!(ScoreValue);
