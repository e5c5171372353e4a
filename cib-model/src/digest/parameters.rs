//! The digest of an operation's parameters.

use std::collections::BTreeMap;

use cib_text::digest::{META_TIMEOUT, is_digest_parameter, parameter_digest};

/// The parameter names treated as secret when no history entry has an `op-secure-params` list (see
/// [`ParameterSet::secure`]).
pub const SECURE_DEFAULT: &str = cib_text::secret::SECURE_DEFAULT;

const META_INTERVAL: &str = "CRM_meta_interval";

/// The text that is hashed for an operation digest: `<parameters …/>` with sorted attributes, a leading space and a
/// trailing newline.
pub fn parameters_text(parameters: &BTreeMap<&str, &str>) -> String {
    cib_text::digest::parameters_text(parameters.iter().map(|(name, value)| (*name, *value)))
}

/// The digest of exactly these parameters.
pub fn operation_digest(parameters: &BTreeMap<&str, &str>) -> String {
    parameter_digest(parameters.iter().map(|(name, value)| (*name, *value)))
}

/// The parameters of one operation that go into its digests. If a name is repeated, the first value wins.
///
/// ```
/// use cib_model::digest::ParameterSet;
///
/// let sources = [("p", "second"), ("CRM_meta_timeout", "20000"), ("p", "third")];
/// let set = ParameterSet::from_iter(sources);
/// assert_eq!(set.all(), "43f6c11aa02820a66584d88ce6d91e08");
///
/// let recurring = ParameterSet::from_iter(sources.into_iter().chain([("CRM_meta_interval", "10000")]));
/// assert_eq!(recurring.all(), "c7f1f4e93f0793350c931bd74290255f");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ParameterSet<'t>(BTreeMap<&'t str, &'t str>);

impl<'t> FromIterator<(&'t str, &'t str)> for ParameterSet<'t> {
    /// Keeps what belongs in a digest. The timeout (`CRM_meta_timeout`) counts only for a recurring
    /// operation, that is, when `CRM_meta_interval` is present and not zero.
    fn from_iter<I: IntoIterator<Item = (&'t str, &'t str)>>(parameters: I) -> ParameterSet<'t> {
        let parameters = Vec::from_iter(parameters);
        let interval = parameters.iter().find(|(name, _)| *name == META_INTERVAL);
        let interval = interval.and_then(|(_, value)| crate::scalar::parse_integer(value));
        ParameterSet::new(parameters, interval.is_some_and(|ms| ms != 0))
    }
}

impl<'t> ParameterSet<'t> {
    /// Creates the set, filtering out parameters that digests exclude. The timeout is included only if the operation is
    /// `recurring`.
    pub fn new(
        parameters: impl IntoIterator<Item = (&'t str, &'t str)>,
        recurring: bool,
    ) -> ParameterSet<'t> {
        let mut kept = BTreeMap::new();
        for (name, value) in parameters {
            if is_digest_parameter(name) || (recurring && name == META_TIMEOUT) {
                kept.entry(name).or_insert(value);
            }
        }
        ParameterSet(kept)
    }

    /// Sets a parameter, bypassing the filter of [`ParameterSet::new`].
    pub fn insert(&mut self, name: &'t str, value: &'t str) {
        self.0.insert(name, value);
    }

    /// The digest of all parameters (`op-digest`).
    pub fn all(&self) -> String {
        operation_digest(&self.0)
    }

    /// The digest of the parameters whose change requires a restart (`op-restart-digest`). `names` is the
    /// space-separated `op-force-restart` list; `None` includes all parameters.
    pub fn restart(&self, names: Option<&str>) -> String {
        self.for_restart(names).all()
    }

    /// The parameters that [`ParameterSet::restart`] covers.
    pub fn for_restart(&self, names: Option<&str>) -> ParameterSet<'t> {
        self.filtered(|name| names.is_none_or(|names| is_listed(name, names)))
    }

    /// The digest of the parameters that are not secret (`op-secure-digest`); `secret` is the
    /// space-separated list `op-secure-params`. The timeout never counts.
    pub fn secure(&self, secret: &str) -> String {
        self.without_secrets(secret).all()
    }

    /// The parameters that [`ParameterSet::secure`] covers.
    pub fn without_secrets(&self, secret: &str) -> ParameterSet<'t> {
        self.filtered(|name| name != META_TIMEOUT && !is_listed(name, secret))
    }

    /// The parameters, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&'t str, &'t str)> + '_ {
        self.0.iter().map(|(&name, &value)| (name, value))
    }

    fn filtered(&self, keep: impl Fn(&str) -> bool) -> ParameterSet<'t> {
        ParameterSet(self.iter().filter(|(name, _)| keep(name)).collect())
    }
}

fn is_listed(name: &str, list: &str) -> bool {
    list.split_ascii_whitespace().any(|word| word == name)
}

#[cfg(test)]
mod tests {
    use super::super::md5_hex;
    use super::*;

    const NONE: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";

    #[test]
    fn names_that_do_not_describe_the_resource_are_left_out() {
        let set = ParameterSet::from_iter([
            ("CRM_meta_name", "start"),
            ("CRM_meta_interval", "0"),
            ("CRM_meta_timeout", "1"),
            ("id", "x"),
            ("crm_feature_set", "3.20.5"),
            ("op-digest", "x"),
            ("on_node", "x"),
            ("on_node_uuid", "x"),
            ("pcmk_external_ip", "x"),
        ]);
        assert_eq!(set.all(), NONE);
    }

    #[test]
    fn restart_and_secure_digests_take_a_part() {
        let set = ParameterSet::from_iter([
            ("p", "second"),
            ("passwd", "x"),
            ("CRM_meta_timeout", "5"),
            ("CRM_meta_interval", "10"),
        ]);
        let p = md5_hex(" <parameters p=\"second\"/>\n");
        assert_eq!(set.restart(Some(" p x")), p);
        assert_eq!(set.restart(Some("")), NONE);
        assert_eq!(set.restart(None), set.all());
        assert_eq!(set.secure(SECURE_DEFAULT), p);
        assert_eq!(set.secure("passwd p"), NONE);
    }
}
