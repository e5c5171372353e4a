//! The effective settings of a resource, whether they are set on the resource, its template, its parent or in the
//! defaults.

use super::selection;
use crate::cluster::{Cluster, Switches};
use crate::model::notes::Notes;
use cib_model::{DateTime, Document};

/// The kind of resource setting to look up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Instance attributes: the parameters of the resource agent.
    Agent,
    /// Meta-attributes: options for the cluster.
    Cluster,
    /// Utilization attributes: the capacity that the resource needs.
    Placement,
}

/// Returns the effective value of a resource's setting; `None` if the setting or resource does not exist. Rules are
/// evaluated without node attributes.
pub fn setting(
    document: &Document,
    now: DateTime,
    resource: &str,
    purpose: Purpose,
    name: &str,
) -> Option<String> {
    let generated = crate::cluster::input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default());
    let r = selection::named(&cluster, resource)?;
    match purpose {
        Purpose::Agent => {
            cluster.parameters(r, None, &mut Notes::default()).get(name).map(str::to_owned)
        }
        Purpose::Cluster => cluster.resource(r).meta.get(name).map(|value| value.to_string()),
        Purpose::Placement => {
            let all = &cluster.resource(r).utilization;
            all.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_may_come_from_afar() {
        let document = Document::parse(
            r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes><node id="1" uname="n"/>
               </nodes><resources>
               <template id="t" class="ocf" provider="p" type="T"><instance_attributes id="ti">
                 <nvpair id="ti1" name="port" value="80"/></instance_attributes></template>
               <clone id="c"><meta_attributes id="cm"><nvpair id="cm1" name="interleave" value="true"/>
                 </meta_attributes><primitive id="web" template="t"><utilization id="u">
                 <nvpair id="u1" name="cpu" value="2"/></utilization></primitive></clone>
               </resources><constraints/><rsc_defaults><meta_attributes id="d">
                 <nvpair id="d1" name="resource-stickiness" value="5"/></meta_attributes></rsc_defaults>
               </configuration><status/></cib>"#,
        )
        .unwrap();
        let now = DateTime::from_epoch(0, 0);
        let of = |resource, purpose, name| setting(&document, now, resource, purpose, name);
        for name in ["web", "web:0"] {
            assert_eq!(of(name, Purpose::Agent, "port").as_deref(), Some("80"));
            assert_eq!(of(name, Purpose::Cluster, "interleave").as_deref(), Some("true"));
            assert_eq!(of(name, Purpose::Cluster, "resource-stickiness").as_deref(), Some("5"));
            assert_eq!(of(name, Purpose::Placement, "cpu").as_deref(), Some("2"));
            assert_eq!(of(name, Purpose::Cluster, "port"), None);
        }
        assert_eq!(of("nobody", Purpose::Cluster, "interleave"), None);
    }
}
