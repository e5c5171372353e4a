//! Tags: named lists of ids, to which constraints may refer.

use super::sections::Sections;
use crate::cluster::Cluster;
use crate::model::notes::Level;
use cib_model::elements::Tag;

pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, sections: &Sections<'d>) {
    let Some(section) = sections.tags else { return };
    for tag in section.children_named("tag") {
        let Some(id) = tag.xml_id() else {
            cluster.message(Level::Error, "Ignoring <tag> without id");
            continue;
        };
        for reference in Tag(tag).members() {
            let Some(member) = reference.xml_id() else {
                let text = format!("Ignoring <obj_ref> for tag '{id}' without id");
                cluster.message(Level::Error, text);
                continue;
            };
            let members = cluster.tags.entry(id).or_default();
            if !members.contains(&member) {
                members.push(member);
            }
        }
    }
}
