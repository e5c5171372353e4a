//! Device parameters whose values never show in logs, debug output, messages or history.

use std::collections::BTreeMap;
use std::fmt;

use cib_text::secret;

/// The text displayed in place of a secret value.
pub const HIDDEN: &str = secret::HIDDEN;

/// Shortest value that is stripped from agent output; a shorter one would also be found where it
/// was not meant, and gives nothing away.
const SHORTEST_REDACTED: usize = 3;

/// A secret string that is displayed as [`HIDDEN`] and must be exposed explicitly.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a text so that it does not show in logs.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the secret in clear text. The caller must not put it in logs or messages.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

/// Parameters of a device or of one agent run, by name in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameters(BTreeMap<String, Secret>);

impl Parameters {
    /// An empty set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets a parameter, in place of an earlier value.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<String>) {
        self.0.insert(name.into(), Secret::new(value));
    }

    /// Sets a parameter and returns the set, for building one in place.
    pub fn with(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.set(name, value);
        self
    }

    /// Returns a parameter's value in clear text. The caller must not put it in logs or messages.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(Secret::expose)
    }

    /// Names and values in ascending order of the names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Secret)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }

    /// How many parameters there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no parameters.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether both parameter sets configure a device identically. Parameters that the cluster adds are ignored, and
    /// values are compared without regard to ASCII case.
    pub fn same_device_settings(&self, other: &Self) -> bool {
        let counts = |name: &str| !name.starts_with("CRM_meta_") && name != "crm_feature_set";
        let own = self.iter().filter(|(name, _)| counts(name));
        let theirs = other.iter().filter(|(name, _)| counts(name));
        own.map(|(name, value)| (name, value.expose().to_ascii_lowercase()))
            .eq(theirs.map(|(name, value)| (name, value.expose().to_ascii_lowercase())))
    }

    /// Creates a redactor that removes these parameters' secrets from an agent's output.
    pub fn redactor(&self) -> Redactor {
        let mut values: Vec<String> = self
            .iter()
            .flat_map(|(name, Secret(value))| {
                secret::find(name, value, &|_| false).into_iter().map(|part| value[part].to_owned())
            })
            .filter(|part| part.len() >= SHORTEST_REDACTED)
            .collect();
        // Longest first, so that a secret that holds another one is replaced whole.
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        Redactor { values }
    }
}

/// Whether a parameter of this name holds a secret.
pub fn is_sensitive(name: &str) -> bool {
    secret::is_secret_name(name)
}

/// Strips secrets from text an agent printed.
#[derive(Clone, Default)]
pub struct Redactor {
    values: Vec<String>,
}

impl Redactor {
    /// The text with every secret replaced by [`HIDDEN`].
    pub fn apply(&self, text: String) -> String {
        self.values.iter().fold(text, |text, value| {
            if text.contains(value.as_str()) { text.replace(value.as_str(), HIDDEN) } else { text }
        })
    }
}

impl fmt::Debug for Redactor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Redactor({} values)", self.values.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_do_not_show() {
        let parameters = Parameters::new().with("passwd", "hunter2").with("ip", "10.0.0.1");
        let shown = format!("{parameters:?} {} {:#?}", Secret::new("hunter2"), parameters);
        assert!(!shown.contains("hunter2"), "{shown}");
        assert!(!shown.contains("10.0.0.1"), "{shown}");
        assert!(shown.contains("passwd"), "{shown}");
    }

    #[test]
    fn agent_output_is_stripped_of_what_is_sensitive() {
        let parameters = Parameters::new()
            .with("passwd", "hunter2")
            .with("snmp_priv_passwd", "hunter2plus")
            .with("token", "ab")
            .with("url", "https://me:xyzzy@bmc")
            .with("ip", "10.0.0.1");
        let text = "login 10.0.0.1 as hunter2plus, then hunter2; ab xyzzy".to_owned();
        assert_eq!(
            parameters.redactor().apply(text),
            "login 10.0.0.1 as <hidden>, then <hidden>; ab <hidden>"
        );
    }

    #[test]
    fn the_clusters_own_names_do_not_make_a_device_different() {
        let a = Parameters::new().with("ip", "A").with("crm_feature_set", "3.20.0");
        let b = Parameters::new().with("ip", "a").with("CRM_meta_timeout", "20");
        assert!(a.same_device_settings(&b));
        assert!(!a.same_device_settings(&b.with("port", "1")));
    }
}
