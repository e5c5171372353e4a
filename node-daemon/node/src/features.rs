//! Refuses a policy that needs a feature of this crate which the program has turned off.

use cib_model::settings::MetaAttribute;
use cib_model::{Document, Element};
use cib_text::health_check::Target;
use cluster_admin::preflight::needs_remote_key;

use crate::Error;

#[derive(Clone, Copy)]
pub(crate) struct Features {
    https: bool,
    remote: bool,
}

impl Features {
    pub(crate) const BUILT: Features =
        Features { https: cfg!(feature = "https"), remote: cfg!(feature = "remote") };

    /// Looks at every value, because a rule may put it into effect later.
    pub(crate) fn check(self, cib: &Document) -> Result<(), Error> {
        let configuration = cib.root().children_named("configuration");
        for element in configuration.flat_map(Element::descendants) {
            let (subject, feature) = if !self.remote && needs_remote_key(element) {
                ("a remote node, a guest node or a bundle with a resource", "remote")
            } else if !self.https && is_https_check(element) {
                ("a health check over HTTPS", "https")
            } else {
                continue;
            };
            let id = element.xml_id().unwrap_or_default();
            return Err(Error::Policy(format!(
                "{id}: {subject} needs the feature `{feature}` of cluster-node, which this program lacks"
            )));
        }
        Ok(())
    }
}

fn is_https_check(element: Element<'_>) -> bool {
    let name = MetaAttribute::HealthCheck.name();
    let of_pair = element.attribute("value").filter(|_| element.attribute("name") == Some(name));
    of_pair.or(element.attribute(name)).and_then(Target::parse).is_some_and(|it| it.has_tls)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(features: Features, policy: &str) -> Result<(), Error> {
        features.check(&cluster_policy::Policy::parse(policy.as_bytes()).unwrap().to_cib().unwrap())
    }

    #[test]
    fn a_missing_feature_is_named_only_where_it_is_needed() {
        let (no_https, no_remote) =
            (Features { https: false, remote: true }, Features { https: true, remote: false });
        let web = "resource.web.agent = 'ocf:rust:Web'\nresource.web.";
        for (policy, lacking, having, feature) in [
            (
                format!("{web}meta.health-check = 'https://localhost/'"),
                no_https,
                no_remote,
                "`https`",
            ),
            (format!("{web}meta.remote-node = 'guest'"), no_remote, no_https, "`remote`"),
            ("resource.far.agent = 'ocf:pacemaker:remote'".into(), no_remote, no_https, "`remote`"),
        ] {
            let error = check(lacking, &policy).unwrap_err().to_string();
            assert!(error.contains(feature), "{error}");
            assert_eq!(check(having, &policy), Ok(()), "{policy}");
        }
        let plain = format!("{web}meta.health-check = 'http://localhost/'");
        assert_eq!(check(Features { https: false, remote: false }, &plain), Ok(()));
    }
}
