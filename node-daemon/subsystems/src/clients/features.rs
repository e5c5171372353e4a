//! Refuses a configuration that needs a feature of `cluster-node` which the program has turned off.

use cib_model::Element;
use cib_model::settings::MetaAttribute;
use cib_text::health_check::Target;
use cluster_configuration::makes_remote_node;

#[derive(Clone, Copy)]
struct Features {
    https: bool,
    remote: bool,
}

/// The reason why this program cannot run a CIB, a part of one, or what a patch adds. It looks at every value, because a
/// rule may put it into effect later.
pub fn missing_feature(content: Element<'_>) -> Option<String> {
    Features { https: lrm::driver::HAS_HTTPS, remote: cfg!(feature = "remote") }.lacking(content)
}

impl Features {
    fn lacking(self, content: Element<'_>) -> Option<String> {
        if self.https && self.remote {
            return None;
        }
        content.descendants().find_map(|element| {
            let (subject, feature) = if !self.remote && makes_remote_node(element) {
                ("a remote node, a guest node or a bundle with a resource", "remote")
            } else if !self.https && is_https_check(element) {
                ("a health check over HTTPS", "https")
            } else {
                return None;
            };
            let id = element.xml_id().unwrap_or_default();
            Some(format!(
                "{id}: {subject} needs the feature `{feature}` of cluster-node, which this program lacks"
            ))
        })
    }
}

fn is_https_check(element: Element<'_>) -> bool {
    let name = MetaAttribute::HealthCheck.name();
    let of_pair = element.attribute("value").filter(|_| element.attribute("name") == Some(name));
    of_pair.or(element.attribute(name)).and_then(Target::parse).is_some_and(|it| it.has_tls)
}

#[cfg(test)]
mod tests {
    use cib_model::Document;

    use super::*;

    #[test]
    fn a_missing_feature_is_named_only_where_it_is_needed() {
        let lacking =
            |features: Features, xml: &str| features.lacking(Document::parse(xml).unwrap().root());
        let (no_https, no_remote) =
            (Features { https: false, remote: true }, Features { https: true, remote: false });
        for (xml, without, with, feature) in [
            (
                "<nvpair name='health-check' value='https://localhost/'/>",
                no_https,
                no_remote,
                "`https`",
            ),
            (
                "<change><nvpair name='remote-node' value='guest'/></change>",
                no_remote,
                no_https,
                "`remote`",
            ),
            ("<primitive provider='pacemaker' type='remote'/>", no_remote, no_https, "`remote`"),
            ("<template provider='pacemaker' type='remote'/>", no_remote, no_https, "`remote`"),
            ("<bundle><primitive/></bundle>", no_remote, no_https, "`remote`"),
        ] {
            assert!(lacking(without, xml).is_some_and(|reason| reason.contains(feature)), "{xml}");
            assert_eq!(lacking(with, xml), None, "{xml}");
        }
        let plain = "<nvpair name='health-check' value='http://localhost/'/>";
        assert_eq!(lacking(Features { https: false, remote: false }, plain), None);
    }
}
