//! Node ids.

use std::num::NonZeroU32;

/// A cluster node, by the number it has in the cluster's configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId(NonZeroU32);

/// Implements the conversions of a node id for a tuple struct around a `NonZeroU32`.
///
/// The ids of `cpg` and `quorum` are distinct types, since programs may implement a trait for each.
#[doc(hidden)]
#[macro_export]
macro_rules! node_id_conversions {
    ($id:ident $(, $other:ty)?) => {
        impl $id {
            /// The node with this number, or `None` for zero.
            pub const fn new(number: u32) -> Option<$id> {
                match ::std::num::NonZeroU32::new(number) {
                    Some(number) => Some($id(number)),
                    None => None,
                }
            }

            /// The node id as an integer, which is never zero.
            pub const fn get(self) -> u32 {
                self.0.get()
            }
        }

        impl From<::std::num::NonZeroU32> for $id {
            fn from(number: ::std::num::NonZeroU32) -> $id {
                $id(number)
            }
        }

        impl From<$id> for ::std::num::NonZeroU32 {
            fn from(node: $id) -> Self {
                node.0
            }
        }

        impl ::std::str::FromStr for $id {
            type Err = ::std::num::ParseIntError;

            fn from_str(text: &str) -> Result<$id, Self::Err> {
                text.parse().map($id)
            }
        }

        impl ::std::fmt::Display for $id {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Display::fmt(&self.0, f)
            }
        }

        $(impl From<$other> for $id {
            fn from(node: $other) -> $id {
                $id(node.into())
            }
        }

        impl From<$id> for $other {
            fn from(node: $id) -> $other {
                node.0.into()
            }
        })?
    };
}

node_id_conversions!(NodeId);
