//! Digests of the parameters of an operation, as they are compared to decide about restarts.

use crate::cluster::history::digest::shown;
use crate::cluster::history::entry::Entry;
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, Switches};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use cib_model::{DateTime, Document, Element};

/// A digest with the parameters it covers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Digest {
    /// The MD5 digest, in hexadecimal.
    pub hash: String,
    /// Parameters with their values, by name.
    pub parameters: Vec<(String, String)>,
}

/// Digests of one operation.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OperationDigests {
    /// The name of the operation, such as `monitor`.
    pub task: String,
    /// The operation's interval in milliseconds; 0 if it is not recurring.
    pub interval_ms: u64,
    /// The digest of all parameters.
    pub all: Digest,
    /// The digest of the parameters that are not secret.
    pub secure: Digest,
    /// The digest of the parameters whose change requires a restart; only for agents that support reload.
    pub restart: Option<Digest>,
}

/// Calculates the operation digests of a primitive on a node, for its last non-recurring operation there, or for
/// `start` if it has none. Values in `changed` override the configured parameters; `CRM_meta_interval` in `changed`
/// sets the interval in milliseconds. Returns `None` if the primitive or node does not exist.
pub fn digests(
    document: &Document,
    now: DateTime,
    resource: &str,
    node: &str,
    changed: &[(String, String)],
) -> Option<OperationDigests> {
    let generated = crate::cluster::input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default());
    let r = primitive(&cluster, resource)?;
    let on = cluster.find_node(None, Some(node))?;
    let entry = last_entry(document, &cluster, r, on);
    let task = entry.map_or("start", |entry| entry.task);
    let interval = changed.iter().rev().find(|(name, _)| name == "CRM_meta_interval");
    let interval_ms = interval.and_then(|(_, value)| value.parse().ok()).unwrap_or(0);
    // Of what is for the cluster, only the timeout of a recurring operation counts.
    let counts = |name: &str| {
        !name.starts_with("CRM_meta_") || interval_ms > 0 && name == "CRM_meta_timeout"
    };
    let changed: Vec<_> = changed.iter().filter(|(name, _)| counts(name)).cloned().collect();
    let shown = shown(
        &cluster,
        r,
        on,
        (task, interval_ms),
        entry.as_ref(),
        &changed,
        &mut Notes::default(),
    );
    let digest = |(hash, parameters)| Digest { hash, parameters };
    Some(OperationDigests {
        task: task.to_owned(),
        interval_ms,
        all: digest(shown.all),
        secure: digest(shown.secure),
        restart: shown.restart.map(digest),
    })
}

/// The primitive of this id, or the first instance of it.
fn primitive(cluster: &Cluster<'_>, name: &str) -> Option<ResourceId> {
    let leaves = || cluster.order.iter().flat_map(|top| cluster.leaves(*top));
    leaves()
        .find(|leaf| *cluster.resource(*leaf).id == *name)
        .or_else(|| leaves().find(|leaf| *cluster.resource(*leaf).base_id == *name))
}

fn last_entry<'d>(
    document: &'d Document,
    cluster: &Cluster<'d>,
    r: ResourceId,
    node: NodeId,
) -> Option<Entry<'d>> {
    let resource = cluster.resource(r);
    let names = [resource.id.to_string(), resource.base_id.to_string()];
    let node = cluster.node(node).name.to_string();
    let states = document.root().child("status")?.children_named("node_state");
    let state = states.into_iter().find(|state| state.attribute("uname") == Some(&*node))?;
    let histories = state.child("lrm")?.child("lrm_resources")?.children_named("lrm_resource");
    let history = histories.into_iter().find(|history: &Element<'d>| {
        history.xml_id().is_some_and(|id| names.iter().any(|name| name == id))
    })?;
    history
        .children_named("lrm_rsc_op")
        .map(Entry::read)
        .filter(|entry| entry.interval_ms == 0 && entry.digest().is_some())
        .max_by_key(|entry| entry.call_id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_shows_in_the_digest_before_it_is_made() {
        let document = Document::parse(
            r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes><node id="1" uname="n"/>
               </nodes><resources><primitive id="web" class="ocf" provider="p" type="T">
               <instance_attributes id="a"><nvpair id="b" name="p" value="first"/>
               <nvpair id="c" name="password" value="x"/></instance_attributes></primitive>
               </resources><constraints/></configuration><status><node_state id="1" uname="n"/></status></cib>"#,
        )
        .unwrap();
        let now = DateTime::from_epoch(0, 0);
        let of =
            |changed: &[(String, String)]| digests(&document, now, "web", "n", changed).unwrap();
        let before = of(&[]);
        assert_eq!((before.task.as_str(), before.interval_ms), ("start", 0));
        assert_eq!(before.restart, None);
        let second = of(&[("p".to_owned(), "second".to_owned())]);
        // Without the password, which is a secret.
        assert_eq!(second.secure.hash, "43f6c11aa02820a66584d88ce6d91e08");
        assert_ne!(second.all.hash, before.all.hash);
        assert_eq!(second.all.parameters.len(), 2);
        assert_eq!(digests(&document, now, "web", "elsewhere", &[]), None);
        assert_eq!(digests(&document, now, "nobody", "n", &[]), None);
    }
}
