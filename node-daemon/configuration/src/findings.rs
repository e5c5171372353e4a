//! The errors and warnings about a node's settings.

use std::fmt::Display;

use crate::environment::Environment;
use crate::{NodeSettings, SettingsError, advice};

/// The checks that the daemon gives to messaging, which does not depend on the crate that has them.
#[derive(Debug, Clone, Copy)]
pub struct ReloadChecks {
    /// Why a change from the first settings to the second is unsafe.
    pub refusal: fn(&NodeSettings, &NodeSettings) -> Option<String>,
    /// The warnings that a change from the first settings to the second would add.
    pub new_warnings: fn(&NodeSettings, &NodeSettings, &Environment) -> Vec<String>,
    /// The warnings about the `quorum` section.
    pub quorum_warnings: fn(&NodeSettings) -> Vec<String>,
}

/// Messages for the administrator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    errors: Vec<String>,
    warnings: Vec<String>,
}

impl Findings {
    /// Adds a reason why the node cannot start.
    pub fn error(&mut self, message: impl Display) {
        self.errors.push(message.to_string());
    }

    /// Adds something that weakens the cluster, or a setting that has no effect.
    pub fn warning(&mut self, message: impl Display) {
        self.warnings.push(message.to_string());
    }

    /// The reasons why the node cannot start.
    pub fn errors(&self) -> &[String] {
        &self.errors
    }

    /// The findings that do not prevent a start.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Adds the error of a setting that cannot be used, with the next step if one is known.
    pub fn unusable(&mut self, error: &SettingsError) {
        self.error(with_next_step(error));
    }
}

/// An error, followed by what to do about it if that is known.
pub fn with_next_step(error: &SettingsError) -> String {
    match advice::next_step(error) {
        Some(step) => format!("{error}. Next step: {step}."),
        None => error.to_string(),
    }
}
