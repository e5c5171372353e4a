//! CIB XML with placeholders: `$agent`, a role's node name as in `$a$`, and its node id as in `$a-id$`.

use super::Role;
use crate::cib;

/// `values` are `NAME=VALUE` words.
pub fn set(element: &str, owner: &str, values: &str) -> String {
    let pairs: Vec<_> = values.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    cib::set(element, owner, &pairs)
}

pub fn meta(owner: &str, values: &str) -> String {
    set("meta_attributes", owner, values)
}

pub fn node(role: Role, element: &str, values: &str) -> String {
    let set = set(element, &format!("nodes-{role}"), values);
    format!("<node id='${role}-id$' uname='${role}$'>{set}</node>")
}

pub fn primitive(id: &str, content: &str) -> String {
    format!(
        "<primitive id='{id}' $agent>{content}<operations>\
         <op id='{id}-monitor' name='monitor' interval='10s'/></operations></primitive>"
    )
}

/// A primitive for each word.
pub fn plain(ids: &str) -> String {
    ids.split(' ').map(|id| primitive(id, "")).collect()
}

/// A primitive that fills a node.
pub fn heavy(id: &str, values: &str) -> String {
    primitive(id, &(meta(id, values) + &set("utilization", id, "memory=8")))
}

pub fn stateful(id: &str) -> String {
    let monitor = format!("<op id='{id}-promoted' name='monitor' interval='9s' role='Promoted'/>");
    plain(id).replace("</operations>", &(monitor + "</operations>"))
}

pub fn group(id: &str, members: &str) -> String {
    format!("<group id='{id}'>{}</group>", plain(members))
}

pub fn clone(id: &str, values: &str, child: &str) -> String {
    format!("<clone id='{id}'>{}{child}</clone>", meta(id, values))
}

pub fn connection(parameters: &str) -> String {
    format!(
        "<primitive id='$remote$' class='ocf' provider='pacemaker' type='remote'>{}<operations>\
         <op id='remote-monitor' name='monitor' interval='3s' timeout='10s'/>\
         <op id='remote-start' name='start' interval='0' timeout='30s'/></operations></primitive>",
        set("instance_attributes", "remote", parameters)
    )
}

pub fn location(id: &str, node: Role, score: &str) -> String {
    format!("<rsc_location id='{id}-on-{node}' rsc='{id}' node='${node}$' score='{score}'/>")
}

pub fn prefers(id: &str, nodes: &[Role]) -> String {
    nodes.iter().zip(["900", "600"]).map(|(node, score)| location(id, *node, score)).collect()
}

pub fn order(first: &str, then: &str) -> String {
    format!("<rsc_order id='{first}-then-{then}' first='{first}' then='{then}'/>")
}

pub fn colocation(id: &str, with: &str, score: &str) -> String {
    format!("<rsc_colocation id='{id}-with-{with}' rsc='{id}' with-rsc='{with}' score='{score}'/>")
}

/// `id` runs with `base` and after it.
pub fn on_top(id: &str, base: &str) -> String {
    order(base, id) + &colocation(id, base, "INFINITY")
}

/// `id` runs with the promoted instance of `base` and after its promotion.
pub fn on_promoted(id: &str, base: &str) -> String {
    order(base, id).replace("/>", " first-action='promote' then-action='start'/>")
        + &colocation(id, base, "INFINITY").replace("/>", " with-rsc-role='Promoted'/>")
}

pub fn resource_set(id: &str, sequential: bool, members: &str) -> String {
    let members = members.split(' ').map(|id| format!("<resource_ref id='{id}'/>"));
    let members: String = members.collect();
    format!("<resource_set id='{id}' sequential='{sequential}'>{members}</resource_set>")
}
