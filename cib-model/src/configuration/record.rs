//! What all tables of the format share: serde, builders, and the mapping of fields to XML attributes.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Unexpected, Visitor};

use super::read::Reader;
use super::sets::Settings;
use super::{Error, KeyPath};
use crate::Element;
use crate::scalar::parse_boolean;

/// Declares a table. Its fields come in groups, in the order in which they are printed:
///
/// | group | field type | builder | in the CIB |
/// |---|---|---|---|
/// | `values` | `Option<T>` | sets it | the attribute after `=`, if any |
/// | `lists` | `Vec<T>` | extends it | |
/// | `maps` | `IndexMap<String, T>` | inserts an entry | |
/// | `settings` | `Settings` | sets one name | the child elements after `=` |
macro_rules! record {
    ($(#[$doc:meta])* $name:ident { $($groups:tt)* }) => {
        record!(@ [$(#[$doc])* $name] [] [] [] [] $($groups)*);
    };
    (@ $head:tt [$($fields:tt)*] [$($builders:tt)*] [$($attributes:tt)*] $settings:tt
        values { $($(#[doc = $doc:literal])* $(#[serde($rename:meta)])? $field:ident: $type:ty $(= $xml:literal)?,)* }
        $($rest:tt)*
    ) => {
        record!(@ $head
            [$($fields)* $(
                $(#[doc = $doc])* $(#[serde($rename)])? #[serde(skip_serializing_if = "Option::is_none")]
                pub $field: Option<$type>,
            )*]
            [$($builders)* $(
                $(#[doc = $doc])* #[must_use]
                pub fn $field(mut self, value: impl Into<$type>) -> Self {
                    let old = self.$field.replace(value.into());
                    if old.is_some() && old != self.$field {
                        self.replaced.0.push((stringify!($field), None));
                    }
                    self
                }
            )*]
            [$($attributes)* $($(($field $xml))?)*] $settings $($rest)*);
    };
    (@ $head:tt [$($fields:tt)*] [$($builders:tt)*] $attributes:tt $settings:tt
        lists { $($(#[$doc:meta])* $field:ident: $type:ty,)* } $($rest:tt)*
    ) => {
        record!(@ $head
            [$($fields)* $($(#[$doc])* #[serde(skip_serializing_if = "Vec::is_empty")] pub $field: Vec<$type>,)*]
            [$($builders)* $(
                $(#[$doc])* #[must_use]
                pub fn $field(mut self, values: impl IntoIterator<Item = impl Into<$type>>) -> Self {
                    self.$field.extend(values.into_iter().map(Into::into));
                    self
                }
            )*]
            $attributes $settings $($rest)*);
    };
    (@ $head:tt [$($fields:tt)*] [$($builders:tt)*] $attributes:tt $settings:tt
        maps { $($(#[$doc:meta])* $field:ident: $type:ty,)* } $($rest:tt)*
    ) => {
        record!(@ $head
            [$($fields)* $(
                $(#[$doc])* #[serde(skip_serializing_if = "indexmap::IndexMap::is_empty")]
                pub $field: indexmap::IndexMap<String, $type>,
            )*]
            [$($builders)* $(
                $(#[$doc])* #[must_use]
                pub fn $field(mut self, name: impl Into<String>, value: impl Into<$type>) -> Self {
                    let name = name.into();
                    if self.$field.insert(name.clone(), value.into()).is_some() {
                        self.replaced.0.push((stringify!($field), Some(name)));
                    }
                    self
                }
            )*]
            $attributes $settings $($rest)*);
    };
    (@ $head:tt [$($fields:tt)*] [$($builders:tt)*] $attributes:tt [$($settings:tt)*]
        settings { $($(#[$doc:meta])* $field:ident = $xml:literal,)* } $($rest:tt)*
    ) => {
        record!(@ $head
            [$($fields)* $(
                $(#[$doc])* #[serde(skip_serializing_if = "crate::configuration::Settings::is_empty")]
                pub $field: crate::configuration::Settings,
            )*]
            [$($builders)* $(
                $(#[$doc])* #[must_use]
                pub fn $field(mut self, name: impl Into<String>, value: impl Into<crate::configuration::Value>) -> Self {
                    let name = name.into();
                    if self.$field.replace(name.clone(), value.into()).is_some() {
                        self.replaced.0.push((stringify!($field), Some(name)));
                    }
                    self
                }
            )*]
            $attributes [$($settings)* $(($field $xml))*] $($rest)*);
    };
    (@ [$(#[$doc:meta])* $name:ident] [$($fields:tt)*] [$($builders:tt)*]
        [$(($attribute:ident $attribute_xml:literal))*] [$(($setting:ident $setting_xml:literal))*]
    ) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(default, deny_unknown_fields, rename_all = "kebab-case", expecting = "a table")]
        #[non_exhaustive]
        pub struct $name {
            $($fields)*
            #[serde(skip)]
            pub(in crate::configuration) replaced: crate::configuration::record::Replaced,
        }

        impl $name { $($builders)* }

        impl crate::configuration::record::Record for $name {
            const KEYS: &'static [(&'static str, &'static str)] = &[$(($attribute_xml, stringify!($attribute))),*];

            fn attributes(&self) -> Vec<Result<Option<String>, String>> {
                vec![$(self.$attribute.as_ref().map(crate::configuration::record::Attribute::write).transpose()),*]
            }

            fn settings(&self) -> Vec<(&'static str, &'static str, &crate::configuration::Settings)> {
                vec![$((stringify!($setting), $setting_xml, &self.$setting)),*]
            }

            fn replaced(&self) -> &crate::configuration::record::Replaced {
                &self.replaced
            }

            #[allow(unused_variables, clippy::needless_update)]
            fn read(
                reader: &mut crate::configuration::read::Reader<'_>,
                element: crate::Element<'_>,
            ) -> Result<Self, crate::configuration::Error> {
                Ok($name {
                    $($attribute: reader.attribute(element, $attribute_xml)?,)*
                    $($setting: reader.settings(element, $setting_xml)?,)*
                    ..$name::default()
                })
            }
        }
    };
}

/// The part of a table's conversion that [`record!`] derives.
pub(super) trait Record: Sized {
    /// XML attribute and field name.
    const KEYS: &'static [(&'static str, &'static str)];

    /// The text of each attribute in [`Record::KEYS`], or why the field has none.
    fn attributes(&self) -> Vec<Result<Option<String>, String>>;

    /// Field name, XML element name and content.
    fn settings(&self) -> Vec<(&'static str, &'static str, &Settings)>;

    fn replaced(&self) -> &Replaced;

    fn read(reader: &mut Reader<'_>, element: Element<'_>) -> Result<Self, Error>;
}

/// The field, and the key in it, of each value that a builder call has replaced. Comparisons of tables ignore it.
#[derive(Debug, Clone, Default)]
pub(super) struct Replaced(pub(super) Vec<(&'static str, Option<String>)>);

impl Replaced {
    pub(super) fn paths(&self, table: &KeyPath) -> impl Iterator<Item = KeyPath> {
        self.0.iter().map(|(field, key)| match key {
            Some(key) => table.field(field).key(key),
            None => table.field(field),
        })
    }
}

impl PartialEq for Replaced {
    fn eq(&self, _: &Replaced) -> bool {
        true
    }
}

/// The type of a field that is an XML attribute.
pub(super) trait Attribute: Sized {
    fn read(text: &str) -> Option<Self>;

    fn write(&self) -> Result<String, String>;
}

impl Attribute for String {
    fn read(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    fn write(&self) -> Result<String, String> {
        Ok(self.clone())
    }
}

impl Attribute for bool {
    fn read(text: &str) -> Option<bool> {
        parse_boolean(text.trim())
    }

    fn write(&self) -> Result<String, String> {
        Ok(self.to_string())
    }
}

impl Attribute for i64 {
    fn read(text: &str) -> Option<i64> {
        text.trim().parse().ok()
    }

    fn write(&self) -> Result<String, String> {
        Ok(self.to_string())
    }
}

/// A type that is written as a scalar, a list or a table. Serde's untagged enums would discard the cause and the
/// position of an error inside the chosen form.
pub(super) trait Forms: Sized {
    const EXPECTED: &'static str;

    fn scalar<E: de::Error>(_text: String) -> Result<Self, E> {
        Err(E::invalid_type(Unexpected::Other("a single value"), &Self::EXPECTED))
    }

    fn list<'de, D: Deserializer<'de>>(_list: D) -> Result<Self, D::Error> {
        Err(de::Error::invalid_type(Unexpected::Other("a list"), &Self::EXPECTED))
    }

    fn table<'de, D: Deserializer<'de>>(_table: D) -> Result<Self, D::Error> {
        Err(de::Error::invalid_type(Unexpected::Other("a table"), &Self::EXPECTED))
    }
}

pub(super) fn any_form<'de, T: Forms, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    from.deserialize_any(FormVisitor(PhantomData))
}

macro_rules! deserialize_by_forms {
    ($type:ty) => {
        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                crate::configuration::record::any_form(from)
            }
        }
    };
}

struct FormVisitor<T>(PhantomData<T>);

impl<'de, T: Forms> Visitor<'de> for FormVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<T, E> {
        T::scalar(value.to_owned())
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<T, E> {
        T::scalar(value.to_string())
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<T, E> {
        T::scalar(value.to_string())
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<T, E> {
        T::scalar(value.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<T, A::Error> {
        T::list(SeqAccessDeserializer::new(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<T, A::Error> {
        let value = T::table(MapAccessDeserializer::new(&mut table))?;
        // An enum reads only the first key.
        match table.next_key::<String>()? {
            Some(key) => {
                Err(de::Error::custom(format!("`{key}` cannot be combined with the key before it")))
            }
            None => Ok(value),
        }
    }
}

/// A list that is written without brackets if it has one item.
#[derive(Debug, Clone, PartialEq)]
pub struct OneOrMany<T>(pub Vec<T>);

impl<T> Default for OneOrMany<T> {
    fn default() -> Self {
        OneOrMany(Vec::new())
    }
}

impl<T> From<T> for OneOrMany<T> {
    fn from(item: T) -> Self {
        OneOrMany(vec![item])
    }
}

impl<T> From<Vec<T>> for OneOrMany<T> {
    fn from(items: Vec<T>) -> Self {
        OneOrMany(items)
    }
}

impl From<&str> for OneOrMany<String> {
    fn from(item: &str) -> Self {
        item.to_owned().into()
    }
}

impl<T: serde::Serialize> serde::Serialize for OneOrMany<T> {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.0.as_slice() {
            [one] => one.serialize(to),
            many => many.serialize(to),
        }
    }
}

impl<T: de::DeserializeOwned> Forms for OneOrMany<T> {
    const EXPECTED: &'static str = "one item or a list";

    fn scalar<E: de::Error>(text: String) -> Result<Self, E> {
        T::deserialize(de::value::StringDeserializer::new(text)).map(Self::from)
    }

    fn list<'de, D: Deserializer<'de>>(list: D) -> Result<Self, D::Error> {
        Vec::deserialize(list).map(OneOrMany)
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<Self, D::Error> {
        T::deserialize(table).map(Self::from)
    }
}

impl<'de, T: de::DeserializeOwned> Deserialize<'de> for OneOrMany<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        any_form(from)
    }
}
