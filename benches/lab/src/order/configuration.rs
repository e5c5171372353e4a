//! Reads a configuration, and reduces its groups, clones, bundles and sets to relations between primitives.

use std::collections::BTreeMap;

use roxmltree::{Document, Node};

use super::Rule;

type Amounts = BTreeMap<String, i64>;

#[derive(Debug, Default)]
pub struct Configuration {
    pub resources: BTreeMap<String, Resource>,
    pub orderings: Vec<Ordering>,
    /// Pairs that must not share a node, each with the action that gives it the role in question.
    pub apart: Vec<[(String, &'static str); 2]>,
    /// By node. Empty with the default placement strategy.
    pub capacities: BTreeMap<String, Amounts>,
    /// The guest node of each VM or container.
    pub guests: BTreeMap<String, String>,
    pub remotes: Vec<String>,
    together: Vec<[String; 2]>,
    /// The primitives of each resource or tag.
    members: BTreeMap<String, Vec<String>>,
    /// The bundle of each container.
    bundles: BTreeMap<String, String>,
}

#[derive(Debug, Default)]
pub struct Resource {
    pub anonymous: bool,
    pub notify: bool,
    pub promoted_max: usize,
    pub fences_on_failure: bool,
    pub utilization: Amounts,
    cloned: bool,
    interleave: bool,
}

#[derive(Debug)]
pub struct Ordering {
    pub rule: Rule,
    /// One of these is enough.
    pub first: Vec<String>,
    pub first_action: String,
    pub then: String,
    pub then_action: String,
    pub symmetrical: bool,
    /// Only instances on the same node depend on each other.
    pub local: bool,
}

impl Configuration {
    pub fn read(xml: &str) -> Configuration {
        let document = Document::parse(xml).expect("invalid configuration");
        let all = |tag| document.descendants().filter(move |node| node.has_tag_name(tag));
        let mut this = Configuration::default();
        all("primitive").for_each(|node| this.primitive(node, all("rsc_defaults").next()));
        all("bundle").for_each(|node| this.bundle(node));
        for tag in all("tag") {
            let members = children(tag, "obj_ref").flat_map(|one| this.members(id(one))).collect();
            this.members.insert(id(tag).into(), members);
        }
        all("group").for_each(|node| this.group(node));
        all("rsc_colocation").for_each(|node| this.colocation(node));
        all("rsc_order").for_each(|node| this.ordering(node));
        let mut options = all("crm_config").flat_map(|node| pairs(node, "cluster_property_set"));
        if options.any(|(name, value)| name == "placement-strategy" && value != "default") {
            let named = |node: Node| Some((node.attribute("uname")?.into(), utilization(node)));
            this.capacities = all("node").filter_map(named).collect();
        }
        this
    }

    /// The name by which the relations refer to the resource of a call.
    pub fn id<'a>(&'a self, resource: &'a str) -> &'a str {
        self.bundles
            .get(resource)
            .map_or_else(|| resource.split(':').next().unwrap(), String::as_str)
    }

    pub fn resource(&self, resource: &str) -> Option<&Resource> {
        self.resources.get(self.id(resource))
    }

    fn members(&self, id: &str) -> Vec<String> {
        self.members.get(id).cloned().unwrap_or_default()
    }

    fn primitive(&mut self, node: Node, defaults: Option<Node>) {
        // Connections and fence devices call no resource agent.
        if node.attribute("type") == Some("remote") {
            return self.remotes.push(id(node).into());
        } else if node.attribute("class") == Some("stonith") {
            return;
        }
        let inherited = |name| node.ancestors().chain(defaults).find_map(|one| meta(one, name));
        let inside = |tag| node.ancestors().find(|one| one.has_tag_name(tag));
        let cloned = inside("clone").or(inside("master")).or(inside("bundle")).is_some();
        let promoted_max = inside("bundle")
            .and_then(|bundle| runtime(bundle).attribute("promoted-max"))
            .or(inherited("promoted-max"))
            .or(inherited("master-max"));
        let resource = Resource {
            anonymous: cloned && !flag(inherited("globally-unique"), false),
            notify: cloned && flag(inherited("notify"), false),
            promoted_max: number(promoted_max),
            fences_on_failure: node
                .descendants()
                .any(|op| op.attribute("on-fail") == Some("fence")),
            utilization: utilization(node),
            cloned,
            interleave: cloned && flag(inherited("interleave"), false),
        };
        self.resources.insert(id(node).into(), resource);
        self.guests.extend(meta(node, "remote-node").map(|guest| (id(node).into(), guest.into())));
        for owner in node.ancestors().filter_map(|one| one.attribute("id")) {
            self.members.entry(owner.into()).or_default().push(id(node).into());
        }
    }

    /// A bundle stands for its primitive, or else for its containers.
    fn bundle(&mut self, node: Node) {
        let (bundle, runtime) = (id(node), runtime(node));
        for replica in
            0..number(runtime.attribute("replicas").or(runtime.attribute("promoted-max")))
        {
            let container = format!("{bundle}-{}-{replica}", runtime.tag_name().name());
            self.guests.insert(container.clone(), format!("{bundle}-{replica}"));
            self.bundles.insert(container, bundle.into());
        }
        self.resources.insert(bundle.into(), Resource { cloned: true, ..Resource::default() });
        self.members.entry(bundle.into()).or_insert_with(|| vec![bundle.into()]);
    }

    fn group(&mut self, node: Node) {
        if !flag(meta(node, "ordered"), true) {
            return;
        }
        for (first, then) in ordered_pairs(&self.members(id(node))) {
            self.orderings.push(Ordering {
                rule: Rule::Group,
                first: vec![first.clone()],
                first_action: "start".into(),
                then: then.clone(),
                then_action: "start".into(),
                symmetrical: true,
                local: flag(meta(node, "collocated"), true),
            });
        }
    }

    fn colocation(&mut self, node: Node) {
        let side = |name, role| Some((node.attribute(name)?, node.attribute(role)));
        let mut sides =
            Vec::from_iter(side("rsc", "rsc-role").zip(side("with-rsc", "with-rsc-role")));
        let mut previous = Vec::new();
        for set in children(node, "resource_set") {
            let members = Vec::from_iter(references(set).map(|id| (id, set.attribute("role"))));
            if flag(set.attribute("sequential"), true) {
                sides.extend(ordered_pairs(&members).map(|(first, then)| (*then, *first)));
            }
            sides.extend(product(&previous, &members));
            previous = members;
        }
        let action = |role| match role {
            None | Some("Started") => Some("start"),
            Some("Promoted" | "Master") => Some("promote"),
            Some(_) => None,
        };
        for ((one, role), (other, other_role)) in sides {
            for (one, other) in product(&self.members(one), &self.members(other)) {
                match (node.attribute("score"), action(role).zip(action(other_role))) {
                    (Some("-INFINITY"), Some((a, b))) => self.apart.push([(one, a), (other, b)]),
                    (Some("INFINITY" | "+INFINITY"), Some(("start", _)))
                        if !node.has_attribute("node-attribute") =>
                    {
                        self.together.push([one, other]);
                    }
                    _ => {}
                }
            }
        }
    }

    fn ordering(&mut self, node: Node) {
        let optional = node.attribute("kind").is_some_and(|kind| kind != "Mandatory");
        if optional || node.attribute("score") == Some("0") {
            return;
        }
        let symmetrical = flag(node.attribute("symmetrical"), true);
        if let Some((first, then)) = node.attribute("first").zip(node.attribute("then")) {
            let action = node.attribute("first-action").unwrap_or("start");
            let then_action = node.attribute("then-action").unwrap_or(action);
            self.order((&[first], action), (then, then_action), symmetrical);
        }
        let (mut previous, mut previous_action, mut require_all) = (Vec::new(), "", true);
        for set in children(node, "resource_set") {
            let members = Vec::from_iter(references(set));
            let action = set.attribute("action").unwrap_or("start");
            for pair in members.windows(2).filter(|_| flag(set.attribute("sequential"), true)) {
                self.order((&pair[..1], action), (pair[1], action), symmetrical);
            }
            let required =
                Vec::from_iter(previous.chunks(if require_all { 1 } else { usize::MAX }));
            for (first, then) in product(&required, &members) {
                self.order((first, previous_action), (then, action), symmetrical);
            }
            (previous, previous_action) = (members, action);
            require_all = flag(set.attribute("require-all"), true);
        }
    }

    fn order(
        &mut self,
        (any_of, first_action): (&[&str], &str),
        (then, then_action): (&str, &str),
        symmetrical: bool,
    ) {
        let required: Vec<Vec<String>> = match any_of {
            [only] => self.members(only).into_iter().map(|member| vec![member]).collect(),
            _ => Vec::from_iter(
                any_of.iter().map(|id| self.members(id).pop()).collect::<Option<_>>(),
            ),
        };
        for (first, then) in product(&required, &self.members(then)) {
            let colocated = self.together.contains(&[then.clone(), first[0].clone()]);
            self.orderings.push(Ordering {
                rule: Rule::Ordering,
                local: self.resources[&first[0]].cloned
                    && (colocated || self.resources[&then].interleave),
                first,
                first_action: first_action.into(),
                then,
                then_action: then_action.into(),
                symmetrical,
            });
        }
    }
}

fn product<A: Clone, B: Clone>(left: &[A], right: &[B]) -> Vec<(A, B)> {
    left.iter().flat_map(|a| right.iter().map(|b| (a.clone(), b.clone()))).collect()
}

fn ordered_pairs<T>(items: &[T]) -> impl Iterator<Item = (&T, &T)> {
    (0..items.len()).flat_map(move |i| items[..i].iter().map(move |first| (first, &items[i])))
}

fn id<'a>(node: Node<'a, '_>) -> &'a str {
    node.attribute("id").unwrap_or_default()
}

fn children<'a>(node: Node<'a, 'a>, tag: &'a str) -> impl Iterator<Item = Node<'a, 'a>> {
    node.children().filter(move |child| child.has_tag_name(tag))
}

fn references<'a>(set: Node<'a, 'a>) -> impl Iterator<Item = &'a str> {
    children(set, "resource_ref").map(id)
}

fn runtime<'a>(bundle: Node<'a, 'a>) -> Node<'a, 'a> {
    bundle.children().find(|child| child.has_attribute("image")).expect("a bundle has no image")
}

fn pairs<'a>(node: Node<'a, 'a>, tag: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let pairs = children(node, tag).flat_map(|set| set.children());
    pairs.filter_map(|pair| pair.attribute("name").zip(pair.attribute("value")))
}

fn meta<'a>(node: Node<'a, 'a>, name: &str) -> Option<&'a str> {
    pairs(node, "meta_attributes").find(|pair| pair.0 == name).map(|pair| pair.1)
}

fn utilization(node: Node) -> Amounts {
    pairs(node, "utilization")
        .map(|(name, value)| (name.into(), value.parse().unwrap_or(0)))
        .collect()
}

fn flag(value: Option<&str>, default: bool) -> bool {
    value.map_or(default, |value| ["true", "yes", "on", "y", "1"].contains(&&*value.to_lowercase()))
}

fn number(value: Option<&str>) -> usize {
    value.and_then(|value| value.parse().ok()).unwrap_or(1)
}
