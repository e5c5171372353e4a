//! Typed cmap values. Clients must request a value with its exact type.

use std::fmt;

/// A typed cmap value.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A signed number of 8 bits.
    I8(i8),
    /// An unsigned number of 8 bits.
    U8(u8),
    /// A signed number of 16 bits.
    I16(i16),
    /// An unsigned number of 16 bits.
    U16(u16),
    /// A signed number of 32 bits.
    I32(i32),
    /// An unsigned number of 32 bits.
    U32(u32),
    /// A signed number of 64 bits.
    I64(i64),
    /// An unsigned number of 64 bits.
    U64(u64),
    /// A 32-bit floating-point number.
    Float(f32),
    /// A 64-bit floating-point number.
    Double(f64),
    /// Text, which ends with a NUL on the wire.
    Text(String),
    /// A binary value of arbitrary bytes.
    Binary(Vec<u8>),
}

/// Names of the types, in the order of their numbers from 1 on.
const NAMES: [&str; 12] =
    ["i8", "u8", "i16", "u16", "i32", "u32", "i64", "u64", "flt", "dbl", "str", "bin"];

impl Value {
    /// The numeric code of the value's type in the cmap protocol; codes start at 1.
    pub fn kind(&self) -> u8 {
        match self {
            Value::I8(_) => 1,
            Value::U8(_) => 2,
            Value::I16(_) => 3,
            Value::U16(_) => 4,
            Value::I32(_) => 5,
            Value::U32(_) => 6,
            Value::I64(_) => 7,
            Value::U64(_) => 8,
            Value::Float(_) => 9,
            Value::Double(_) => 10,
            Value::Text(_) => 11,
            Value::Binary(_) => 12,
        }
    }

    /// The name of the type, as tools print it.
    pub fn type_name(&self) -> &'static str {
        NAMES[usize::from(self.kind()) - 1]
    }

    /// Encodes the value as it is sent to cmap clients. A string gets a terminating NUL.
    pub fn bytes(&self) -> Vec<u8> {
        match self {
            Value::I8(number) => number.to_ne_bytes().to_vec(),
            Value::U8(number) => number.to_ne_bytes().to_vec(),
            Value::I16(number) => number.to_ne_bytes().to_vec(),
            Value::U16(number) => number.to_ne_bytes().to_vec(),
            Value::I32(number) => number.to_ne_bytes().to_vec(),
            Value::U32(number) => number.to_ne_bytes().to_vec(),
            Value::I64(number) => number.to_ne_bytes().to_vec(),
            Value::U64(number) => number.to_ne_bytes().to_vec(),
            Value::Float(number) => number.to_ne_bytes().to_vec(),
            Value::Double(number) => number.to_ne_bytes().to_vec(),
            Value::Text(text) => [text.as_bytes(), &[0]].concat(),
            Value::Binary(bytes) => bytes.clone(),
        }
    }

    /// Decodes a value that a client sets. Numbers may have trailing bytes; text ends at a NUL or with the bytes.
    /// Returns `None` if the type is unknown or the bytes are invalid for it.
    pub fn read(kind: u8, bytes: &[u8]) -> Option<Value> {
        fn number<const N: usize>(bytes: &[u8]) -> Option<[u8; N]> {
            bytes.get(..N)?.try_into().ok()
        }
        Some(match kind {
            1 => Value::I8(i8::from_ne_bytes(number(bytes)?)),
            2 => Value::U8(u8::from_ne_bytes(number(bytes)?)),
            3 => Value::I16(i16::from_ne_bytes(number(bytes)?)),
            4 => Value::U16(u16::from_ne_bytes(number(bytes)?)),
            5 => Value::I32(i32::from_ne_bytes(number(bytes)?)),
            6 => Value::U32(u32::from_ne_bytes(number(bytes)?)),
            7 => Value::I64(i64::from_ne_bytes(number(bytes)?)),
            8 => Value::U64(u64::from_ne_bytes(number(bytes)?)),
            9 => Value::Float(f32::from_ne_bytes(number(bytes)?)),
            10 => Value::Double(f64::from_ne_bytes(number(bytes)?)),
            11 => {
                let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len());
                Value::Text(std::str::from_utf8(&bytes[..end]).ok()?.to_owned())
            }
            12 => Value::Binary(bytes.to_vec()),
            _ => return None,
        })
    }

    /// Parses a value from its display form, given the name of its type.
    pub fn parse(type_name: &str, text: &str) -> Option<Value> {
        Some(match type_name {
            "i8" => Value::I8(text.parse().ok()?),
            "u8" => Value::U8(text.parse().ok()?),
            "i16" => Value::I16(text.parse().ok()?),
            "u16" => Value::U16(text.parse().ok()?),
            "i32" => Value::I32(text.parse().ok()?),
            "u32" => Value::U32(text.parse().ok()?),
            "i64" => Value::I64(text.parse().ok()?),
            "u64" => Value::U64(text.parse().ok()?),
            "flt" => Value::Float(text.parse().ok()?),
            "dbl" => Value::Double(text.parse().ok()?),
            "str" => Value::Text(text.to_owned()),
            "bin" => Value::Binary(unescaped(text)),
            _ => return None,
        })
    }

    /// Returns this integer value plus `step`, wrapping on overflow; `None` if the value is not an integer.
    pub fn stepped(&self, step: i32) -> Option<Value> {
        Some(match self {
            Value::I8(number) => Value::I8(number.wrapping_add(step as i8)),
            Value::U8(number) => Value::U8(number.wrapping_add(step as u8)),
            Value::I16(number) => Value::I16(number.wrapping_add(step as i16)),
            Value::U16(number) => Value::U16(number.wrapping_add(step as u16)),
            Value::I32(number) => Value::I32(number.wrapping_add(step)),
            Value::U32(number) => Value::U32(number.wrapping_add_signed(step)),
            Value::I64(number) => Value::I64(number.wrapping_add(step.into())),
            Value::U64(number) => Value::U64(number.wrapping_add_signed(step.into())),
            _ => return None,
        })
    }
}

impl fmt::Display for Value {
    /// As tools print it: six decimals, and bytes that are no printable characters as `\xHH`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::I8(number) => number.fmt(f),
            Value::U8(number) => number.fmt(f),
            Value::I16(number) => number.fmt(f),
            Value::U16(number) => number.fmt(f),
            Value::I32(number) => number.fmt(f),
            Value::U32(number) => number.fmt(f),
            Value::I64(number) => number.fmt(f),
            Value::U64(number) => number.fmt(f),
            Value::Float(number) => write!(f, "{number:.6}"),
            Value::Double(number) => write!(f, "{number:.6}"),
            Value::Text(text) => f.write_str(text),
            Value::Binary(bytes) => {
                for byte in bytes {
                    match byte {
                        b'\\' => f.write_str("\\\\")?,
                        0x20..=0x7e => write!(f, "{}", *byte as char)?,
                        _ => write!(f, "\\x{byte:02X}")?,
                    }
                }
                Ok(())
            }
        }
    }
}

/// The bytes that are shown as this text.
fn unescaped(text: &str) -> Vec<u8> {
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    while let [first, after @ ..] = rest {
        let code = after.strip_prefix(b"x").and_then(|digits| {
            let digits = std::str::from_utf8(digits.get(..2)?).ok()?;
            u8::from_str_radix(digits, 16).ok()
        });
        let (byte, length) = match (first, code) {
            (b'\\', Some(code)) => (code, 4),
            (b'\\', None) if after.first() == Some(&b'\\') => (b'\\', 2),
            _ => (*first, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_come_back_from_their_bytes_and_from_what_is_shown() {
        let values = [
            Value::I8(-3),
            Value::U16(65_535),
            Value::I32(-70_000),
            Value::U64(u64::MAX),
            Value::Float(1.5),
            Value::Double(-0.25),
            Value::Text("node 1".to_owned()),
            Value::Text(String::new()),
            Value::Binary(vec![0, b'a', b'\\', b'x', b'4', b'1', 255]),
        ];
        for value in values {
            assert_eq!(Value::read(value.kind(), &value.bytes()).as_ref(), Some(&value));
            let shown = value.to_string();
            assert_eq!(Value::parse(value.type_name(), &shown), Some(value), "{shown}");
        }
        assert_eq!(Value::Text("node1".to_owned()).bytes().len(), 6);
        assert_eq!(Value::read(6, &[1, 2, 3]), None);
        assert_eq!(Value::read(13, &[1, 2, 3]), None);
    }

    #[test]
    fn steps_go_round_at_the_end_of_a_type() {
        assert_eq!(Value::U8(250).stepped(10), Some(Value::U8(4)));
        assert_eq!(Value::I8(-128).stepped(-1), Some(Value::I8(127)));
        assert_eq!(Value::U32(0).stepped(-1), Some(Value::U32(u32::MAX)));
        assert_eq!(Value::Text("5".to_owned()).stepped(1), None);
    }
}
