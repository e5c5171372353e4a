//! CIB schema versions, and upgrades to newer schemas (implemented in Rust, without XSLT).
//!
//! A document declares its schema in `validate-with`. [`upgrade`] upgrades it to a schema that the scheduler accepts;
//! [`upgrade_to`] takes an explicit maximum. Most steps only change `validate-with`; the steps to 2.0, 3.0 and 4.0 also
//! transform the content.

mod notes;
mod to_2_0;
mod to_3_0;
mod to_4_0;
mod too_large;
mod upgrade;

pub use crate::schema_version::{Schema, SchemaSet, UnknownSchema};
#[doc(hidden)]
pub use upgrade::losses;
pub use upgrade::{
    UpgradeError, UpgradeReport, VALIDATION_DISABLED, Walk, WalkError, claimed, upgrade, upgrade_to,
};
