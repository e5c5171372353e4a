//! The active states of units.

/// What an active state means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Active {
    Yes,
    No,
    Changing,
}

impl Active {
    /// Of `inactive`, `failed`, `maintenance` (its files are being removed) and what later versions may add, none runs.
    pub(crate) fn of(state: &str) -> Active {
        match state {
            "active" | "reloading" | "refreshing" => Active::Yes,
            "activating" | "deactivating" => Active::Changing,
            _ => Active::No,
        }
    }
}
