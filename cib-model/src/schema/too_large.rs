//! The one way in which a conversion can fail.

/// The document would outgrow all bounds if its references were expanded.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct TooLarge;
