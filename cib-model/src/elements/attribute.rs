//! Typed XML attributes, and the macro that declares the attributes of a CIB element.

use std::marker::PhantomData;
use std::time::Duration;

use crate::document::{Element, Name};
use crate::scalar::{Score, parse_boolean, parse_integer, parse_interval_ms};

/// A type that can be parsed from an XML attribute value.
pub trait FromAttribute: Sized {
    /// Parses an attribute value; `None` if it is invalid.
    fn read(text: &str) -> Option<Self>;
    /// Describes the accepted values, for error messages.
    fn accepted() -> String;
}

/// Marker type for attributes that accept any text.
#[derive(Clone, Copy, Debug)]
pub enum Text {}

/// An XML attribute with the expected type `T`. It may be absent or hold an invalid value.
#[derive(Clone, Copy, Debug)]
pub struct Attribute<'d, T = Text> {
    pub(crate) element: Element<'d>,
    name: &'static str,
    text: Option<&'d str>,
    value: PhantomData<T>,
}

impl<'d, T> Attribute<'d, T> {
    #[inline]
    pub(super) fn find(element: Element<'d>, name: &'static str, known: Option<Name>) -> Self {
        let text = match known {
            Some(known) => element.value(known),
            None => element.attribute(name),
        };
        Attribute { element, name, text, value: PhantomData }
    }

    /// The attribute's XML name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The unparsed value; `None` if the attribute is absent.
    #[inline]
    pub fn text(&self) -> Option<&'d str> {
        self.text
    }

    /// The value as an integer, saturated to the range of `i32`.
    #[inline]
    pub fn saturated(&self) -> Option<i32> {
        Some(parse_integer(self.text?)?.clamp(i32::MIN.into(), i32::MAX.into()) as i32)
    }
}

impl<'d, T: FromAttribute> Attribute<'d, T> {
    /// The parsed value; `None` if the attribute is absent or invalid.
    #[inline]
    pub fn get(&self) -> Option<T> {
        T::read(self.text?)
    }

    /// The parsed value; `None` if the attribute is absent.
    ///
    /// # Errors
    /// Returns the unparsed text if it is invalid.
    pub fn checked(&self) -> Result<Option<T>, &'d str> {
        self.text.map(|text| T::read(text).ok_or(text)).transpose()
    }
}

#[inline]
pub(super) fn children<'d>(
    parent: Element<'d>,
    name: &'static str,
    known: Option<Name>,
) -> impl Iterator<Item = Element<'d>> {
    parent.children().filter(move |child| match known {
        Some(known) => child.is(known),
        None => child.name() == name,
    })
}

/// Declares elements: `method: Type = "attribute"`, then after `=>` the same for children.
macro_rules! elements {
    ($(
        $(#[$doc:meta])*
        $element:ident { $($method:ident $(: $type:ty)? = $name:literal,)* }
        $(=> { $($children:ident: $child:ident = $tag:literal,)* })?
    )*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq)]
        pub struct $element<'d>(pub $crate::Element<'d>);

        impl<'d> $element<'d> {
            $(
                #[doc = concat!("The attribute `", $name, "`.")]
                #[inline]
                pub fn $method(self) -> super::attribute::Attribute<'d $(, $type)?> {
                    let known = const { $crate::document::Name::known($name) };
                    super::attribute::Attribute::find(self.0, $name, known)
                }
            )*
            $($(
                #[doc = concat!("The children `", $tag, "`.")]
                #[inline]
                pub fn $children(self) -> impl Iterator<Item = $child<'d>> {
                    let known = const { $crate::document::Name::known($tag) };
                    super::attribute::children(self.0, $tag, known).map($child)
                }
            )*)?
        }

        impl<'d> std::ops::Deref for $element<'d> {
            type Target = $crate::Element<'d>;

            fn deref(&self) -> &Self::Target {
                &self.0
            }
        }
    )*};
}

pub(super) use elements;

impl FromAttribute for bool {
    fn read(text: &str) -> Option<bool> {
        parse_boolean(text)
    }

    fn accepted() -> String {
        "true, on, yes, y, 1, false, off, no, n or 0".to_owned()
    }
}

/// Whole numbers: anything behind the digits is ignored, but what does not fit is not.
macro_rules! whole_number {
    ($($type:ty),+) => {$(
        impl FromAttribute for $type {
            #[inline]
            fn read(text: &str) -> Option<$type> {
                parse_integer(text)?.try_into().ok()
            }

            fn accepted() -> String {
                format!("a whole number from {} to {}", <$type>::MIN, <$type>::MAX)
            }
        }
    )+};
}

whole_number!(u8, u16, i32, u32, i64, u64);

impl FromAttribute for Score {
    fn read(text: &str) -> Option<Score> {
        Score::parse(text).ok()
    }

    fn accepted() -> String {
        "a whole number, INFINITY or -INFINITY".to_owned()
    }
}

/// A length of time in the interval form.
impl FromAttribute for Duration {
    fn read(text: &str) -> Option<Duration> {
        parse_interval_ms(text).ok().map(Duration::from_millis)
    }

    fn accepted() -> String {
        "a duration such as 10s, 500ms, 1min or PT5M".to_owned()
    }
}
