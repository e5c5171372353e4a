//! Values of the Pacemaker release that this stack is compatible with.

/// Reported to clients, which compare versions.
pub const VERSION: &str = "3.0.1";
/// The `crm_feature_set` of that release.
pub const FEATURE_SET: &str = "3.20.5";
/// Where `cibsecret` stores secret parameters.
pub const SECRETS_DIRECTORY: &str = "/var/lib/pacemaker/lrm/secrets";
