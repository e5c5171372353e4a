//! Meta-attributes and their sources.

use crate::cluster::Cluster;
use crate::cluster::input::blocks::Context;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use crate::model::texts::Texts;
use cib_model::rule::ResourceInput;
use cib_model::settings::inheritance;

const BLOCK: &str = "meta_attributes";

/// Fills a resource's meta-attributes. The first source that has a name wins: the resource itself,
/// its ancestors, `rsc_defaults`, and last what was computed for its parent.
pub(super) fn fill(cluster: &mut Cluster<'_>, id: ResourceId) {
    let resource = cluster.resource(id);
    let context = Context {
        resource: (!resource.class.is_empty()).then_some(ResourceInput {
            class: resource.class,
            provider: resource.provider,
            agent: resource.agent,
        }),
        ..Context::default()
    };
    let (definition, parent, instance) = (resource.definition, resource.parent, resource.instance);
    let element = cluster.definitions[definition.index()].element;
    for (name, value) in element.attributes() {
        if value.eq_ignore_ascii_case("#default") {
            let text = format!(
                "Support for setting meta-attributes (such as {name}) to the explicit value '#default' is deprecated"
            );
            cluster.message(Level::Warning, text);
        }
    }
    let ancestors = std::iter::successors(parent, |ancestor| cluster.resource(*ancestor).parent);
    let ancestors = Vec::from_iter(ancestors.map(|ancestor| cluster.definition(ancestor).element));
    let values =
        inheritance::meta(element, ancestors, cluster.resource_defaults, |owner, values| {
            cluster.collect_blocks(owner, BLOCK, context, values);
        });
    let mut table: Texts<'_> = values.iter().collect();
    if let Some(number) = instance {
        table.insert("clone".into(), number.to_string().into());
    }
    if let Some(parent) = parent {
        for (name, value) in cluster.resource(parent).meta.iter() {
            table.insert_if_absent(name.clone(), value.clone());
        }
    }
    cluster.resource_mut(id).meta = table;
}

#[cfg(test)]
mod tests {
    use crate::cluster::input::fixture::{self, cib};

    #[test]
    fn own_then_ancestors_then_defaults_then_the_parents_table() {
        let pair = |n: &str, v: &str| format!("<nvpair id='{n}{v}' name='{n}' value='{v}'/>");
        let block = |id: &str, pairs: String| {
            format!("<meta_attributes id='{id}'>{pairs}</meta_attributes>")
        };
        let resources = format!(
            "<clone id='c'>{}<group id='g'>{}<primitive id='p' class='ocf' provider='x' type='y'>{}</primitive></group></clone>",
            block("cm", pair("a", "clone") + &pair("b", "clone") + &pair("priority", "7")),
            block("gm", pair("a", "group") + &pair("z", "#default")),
            block("pm", pair("c", "own")),
        );
        let defaults = block(
            "rd",
            pair("b", "default")
                + &pair("c", "default")
                + &pair("d", "default")
                + &pair("priority", "1"),
        );
        let text = cib("", "", "<node id='1' uname='n1'/>", &resources, "", "").replace(
            "<constraints>",
            &format!("<rsc_defaults>{defaults}</rsc_defaults><constraints>"),
        );
        fixture::with(&text, |c| {
            let p = c.find_resource("p:0").unwrap();
            let r = c.resource(p);
            let seen: Vec<_> =
                ["a", "b", "c", "d", "priority", "globally-unique", "resource-stickiness", "clone"]
                    .iter()
                    .map(|n| r.meta.get(n).map_or("-", |value| value))
                    .collect();
            assert_eq!(seen, ["group", "clone", "own", "default", "7", "false", "1", "0"]);
            assert_eq!(r.stickiness.value(), 1);
            assert_eq!(c.resource(c.find_resource("c").unwrap()).stickiness.value(), 0);
        });
    }
}
