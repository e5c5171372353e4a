//! The error for a schema upgrade that would make the document too large by expanding its `id-ref` references.

/// The document would outgrow all bounds if its references were expanded.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct TooLarge;
