//! Builds an action's attributes for the transition graph: its parameters, its meta-attributes, and the variables that
//! describe clones and guest nodes to the agent.

use crate::actions::action::Action;
use crate::actions::{Graph, remote};
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::task::{Key, Task};
use crate::transition::{Attributes, FEATURE_SET, Values};
use cib_model::settings::MetaAttribute;
use foldhash::{HashMap, HashMapExt, HashSet};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::sync::Arc;

/// Parameters whose name is not a valid name of an XML attribute.
type Params = Vec<(String, String)>;

/// Actions of one resource that are the same in these points have almost all attributes in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Kind {
    task: Task,
    interval_ms: u64,
    notify: bool,
    /// Removes history from the CIB.
    lrm_delete: bool,
    placed: bool,
}

impl Kind {
    fn of(a: &Action<'_>) -> Kind {
        Kind {
            task: a.definition_task,
            interval_ms: a.key.interval_ms(),
            notify: matches!(a.key, Key::Notify { .. }),
            lrm_delete: a.task == Task::LrmDelete,
            placed: a.node.is_some(),
        }
    }
}

/// Attributes that actions of one kind have in common.
struct Common {
    values: Arc<Values>,
    params: Params,
    /// Names of meta-attributes that an action cannot override.
    fixed: Vec<String>,
    /// Some of them are among [`PLACE`].
    fixes_place: bool,
    /// The node for which they were computed, if they depend on it.
    only_on: Option<NodeId>,
}

/// All that attributes depend on if the resource itself has no parameters or context. Resources
/// with the same operations share their attributes then, as most do in a large cluster. Saves 12 %
/// of the instructions for a new cluster of 32 nodes and 1000 resources.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Definition<'d> {
    kind: Kind,
    /// Attributes of the operation's element.
    says: SmallVec<(&'d str, &'d str), 6>,
}

impl<'d> Definition<'d> {
    fn of(graph: &Graph<'_, 'd>, a: &Action<'_>, kind: Kind) -> Option<Definition<'d>> {
        let r = a.resource?;
        // `on-fail` of a demote may come from monitors of the promoted role.
        if kind.task == Task::Demote || graph.cluster.operation_rules || !is_plain(graph, r) {
            return None;
        }
        let name = if kind.notify { "notify" } else { kind.task.known_name()? };
        let interval_ms = if kind.notify { 0 } else { kind.interval_ms };
        let operation = graph.cluster.operation(r, name, interval_ms, true);
        let element = operation.map(|o| o.element);
        if element.is_some_and(|element| element.children().next().is_some()) {
            return None;
        }
        let own = element.into_iter().flat_map(|element| element.attributes());
        let mut says: SmallVec<_, _> = own.filter(|(name, _)| *name != "id").collect();
        if kind.task == Task::Monitor && kind.interval_ms == 0 {
            says.extend(
                graph.cluster.most_frequent_monitor_timeout(r).map(|t| ("monitors' timeout", t)),
            );
        }
        Some(Definition { kind, says })
    }
}

/// Returns true if the resource has no parameters, and no context that actions show.
fn is_plain(graph: &Graph<'_, '_>, r: ResourceId) -> bool {
    let res = graph.resource(r);
    let on_its_own = res.parent.is_none_or(|p| {
        let parent = graph.resource(p);
        parent.is_group() && parent.parent.is_none()
    });
    on_its_own
        && res.is_primitive()
        && !res.flags.fence_device
        && !res.flags.remote_connection
        && res.launcher.is_none()
        && res.meta(MetaAttribute::RemoteNode).is_none()
        && res.meta(MetaAttribute::ExternalIp).is_none()
        && res.meta(MetaAttribute::MonitorWatch).is_none()
        && res.meta(MetaAttribute::HealthCheck).is_none()
        && !graph.cluster.heals_unit(r)
        && graph
            .cluster
            .definition(r)
            .plain_parameters
            .as_ref()
            .is_some_and(|all| all.iter().next().is_none())
}

/// Attributes that differ between actions of one kind if these differ only in their node, in this
/// order.
const PLACE: [&str; 3] = ["CRM_meta_on_node", "CRM_meta_on_node_uuid", "CRM_meta_op_target_rc"];

/// Shares equal texts, of which attributes have many.
#[derive(Default)]
struct Shared(HashSet<Arc<str>>);

impl Shared {
    fn text(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.0.get(text) {
            return Arc::clone(known);
        }
        let new: Arc<str> = text.into();
        self.0.insert(Arc::clone(&new));
        new
    }
}

/// Builds the attributes of transition graph actions, storing those that several actions share only once.
pub(crate) struct CommonAttributes<'d> {
    /// By resource; the last entry is for actions without resource.
    kinds: Vec<Vec<(Kind, Arc<Common>)>>,
    /// Attributes that several resources have in common.
    definitions: HashMap<Definition<'d>, Arc<Common>>,
    /// Names and ids of the nodes.
    nodes: Vec<(Arc<str>, Arc<str>)>,
    /// Attributes of actions that differ only in their node and expected exit code.
    places: HashMap<(NodeId, Option<i32>), Arc<Values>>,
    shared: Shared,
    pub notes: Notes,
}

impl<'d> CommonAttributes<'d> {
    pub fn new(graph: &Graph<'_, 'd>) -> CommonAttributes<'d> {
        let nodes =
            graph.cluster.nodes.iter().map(|n| ((&*n.name).into(), (&*n.id).into())).collect();
        let kinds =
            std::iter::repeat_with(Vec::new).take(graph.cluster.resources.len() + 1).collect();
        CommonAttributes {
            kinds,
            definitions: HashMap::new(),
            nodes,
            places: HashMap::new(),
            shared: Shared::default(),
            notes: Notes::default(),
        }
    }

    /// Returns an action's attributes, and separately its parameters whose names are not valid XML attribute names.
    pub fn of(
        &mut self,
        graph: &Graph<'_, 'd>,
        a: &Action<'_>,
        shows_node: bool,
    ) -> (Attributes, Params) {
        let (kind, node) = (Kind::of(a), a.node);
        let owner = a.resource.map_or(graph.cluster.resources.len(), ResourceId::index);
        let fits = |(k, common): &&(Kind, Arc<Common>)| {
            *k == kind && common.only_on.is_none_or(|only_on| Some(only_on) == node)
        };
        let common = match self.kinds[owner].iter().find(fits) {
            Some((_, common)) => Arc::clone(common),
            None => {
                let common = self.common(graph, a, kind);
                self.kinds[owner].push((kind, Arc::clone(&common)));
                common
            }
        };
        let place = a.node.filter(|node| {
            shows_node && a.meta.is_empty() && !common.fixes_place && !graph.cluster.is_guest(*node)
        });
        let place = place.filter(|_| !is_last_chance(graph, a)).map(|node| (node, a.target_rc));
        let own = match place.and_then(|place| self.places.get(&place)) {
            Some(known) => Arc::clone(known),
            None => {
                let own = Arc::new(own(graph, a, &common, &self.nodes, shows_node));
                if let Some(place) = place {
                    self.places.insert(place, Arc::clone(&own));
                }
                own
            }
        };
        (Attributes::new(Arc::clone(&common.values), own), common.params.clone())
    }

    /// The attributes that an action has in common with others of its kind.
    fn common(&mut self, graph: &Graph<'_, 'd>, a: &Action<'_>, kind: Kind) -> Arc<Common> {
        let definition = Definition::of(graph, a, kind);
        if let Some(known) = definition.as_ref().and_then(|d| self.definitions.get(d)) {
            return Arc::clone(known);
        }
        let messages = self.notes.messages.len();
        let made = Arc::new(common(graph, a, &mut self.shared, &mut self.notes));
        // Errors in the configuration are reported for each resource, so the result is not shared.
        let is_common = made.only_on.is_none() && self.notes.messages.len() == messages;
        if let Some(definition) = definition.filter(|_| is_common) {
            self.definitions.insert(definition, Arc::clone(&made));
        }
        made
    }
}

/// The attributes that an action does not have in common with others.
fn own(
    graph: &Graph<'_, '_>,
    a: &Action<'_>,
    common: &Common,
    nodes: &[(Arc<str>, Arc<str>)],
    shows_node: bool,
) -> Values {
    let mut out = Values::default();
    let mut set = |name: Cow<'static, str>, value: Arc<str>| {
        if !common.fixed.iter().any(|fixed| *fixed == name) {
            out.set(name, value);
        }
    };
    if let Some(rc) = a.target_rc {
        set("CRM_meta_op_target_rc".into(), rc.to_string().into());
    }
    if is_last_chance(graph, a) {
        set("CRM_meta_last_chance".into(), "true".into());
    }
    for (name, value) in &a.meta {
        let hidden = shows_node && matches!(&**name, "on_node" | "on_node_uuid");
        let ignored = a.task == Task::LrmDelete && name == "on-fail";
        if let Some(name) = meta_name(name).filter(|_| !hidden && !ignored) {
            set(name, (&**value).into());
        }
    }
    if let Some((name, uuid)) = a.node.filter(|_| shows_node).map(|n| &nodes[n.index()]) {
        set("CRM_meta_on_node".into(), Arc::clone(name));
        set("CRM_meta_on_node_uuid".into(), Arc::clone(uuid));
    }
    for (name, value) in guest_context(graph, a) {
        if common.values.get(name).is_none() && out.get(name).is_none() {
            out.set(name, value);
        }
    }
    out
}

/// Whether the executor must know that the next failure of this monitor reaches `migration-threshold`.
fn is_last_chance(graph: &Graph<'_, '_>, a: &Action<'_>) -> bool {
    let cluster = &graph.cluster;
    let is_monitor = cluster.switches.live && a.task == Task::Monitor && a.key.interval_ms() > 0;
    is_monitor
        && a.resource.zip(a.node).is_some_and(|(r, node)| {
            let threshold = cluster.resource(r).migration_threshold;
            !threshold.is_infinity()
                && cluster.has_migration_threshold(r)
                && !cluster.resource(r).flags.fence_device
                && cluster.counted_failures(r, node).value() + 1 >= threshold.value()
        })
}

/// The node of an action, if parameters of the resource or operation may depend on it.
fn node_that_matters(graph: &Graph<'_, '_>, a: &Action<'_>) -> Option<NodeId> {
    let r = a.resource?;
    let name = graph.names.task_name(a.definition_task);
    let operation = graph.cluster.operation(r, name, a.key.interval_ms(), true);
    let own = operation.is_some_and(|o| o.element.child("instance_attributes").is_some());
    let fence_device = graph.resource(r).flags.fence_device;
    a.node.filter(|_| own || fence_device || !graph.cluster.has_plain_parameters(r))
}

fn common(graph: &Graph<'_, '_>, a: &Action<'_>, shared: &mut Shared, notes: &mut Notes) -> Common {
    let mut values = Values::of_operation();
    let mut params = Vec::new();
    values.set("crm_feature_set", shared.text(FEATURE_SET));
    add_parameters(graph, a, &mut values, &mut params, notes);
    add_resource_context(graph, a, &mut values, shared);
    let fixes_place = PLACE.iter().any(|name| values.get(name).is_some());
    let names = values.iter().map(|(name, _)| name);
    let fixed = names.filter(|name| name.starts_with(META)).map(str::to_owned).collect();
    add_meta(graph, a, &mut values, shared, notes);
    let only_on = node_that_matters(graph, a);
    Common { values: Arc::new(values), params, fixed, fixes_place, only_on }
}

fn add_parameters(
    graph: &Graph<'_, '_>,
    a: &Action<'_>,
    out: &mut Values,
    params: &mut Params,
    notes: &mut Notes,
) {
    let (node, interval_ms) = (a.node, a.key.interval_ms());
    let Some(r) = a.resource else {
        return;
    };
    let task = definition_name(graph, a);
    let mut add = |name: &str, value: &str| {
        if name.starts_with(|c: char| c.is_ascii_digit()) {
            if !params.iter().any(|(n, _)| n == name) {
                params.push((name.to_owned(), value.to_owned()));
            }
        } else if out.get(name).is_none() {
            out.set(name.to_owned(), value);
        }
    };
    if node.is_some() {
        for (name, value) in
            graph.cluster.operation_parameters(r, &task, interval_ms, node, notes).iter()
        {
            add(name, value);
        }
    }
    if node.is_some() || graph.resource(r).is_primitive() {
        let host = graph.address_host(r).map(|host| &graph.node(host).name);
        for (name, value) in graph.cluster.parameters(r, node, notes).iter() {
            match &host {
                Some(host) if name == "addr" && value == "#uname" => add(name, host),
                _ => add(name, value),
            }
        }
    }
    if let Some((name, digest)) = graph.cluster.criteria_parameter(r, &task, interval_ms) {
        out.set(name, digest);
    }
    if let Some((name, value)) = graph.cluster.watch_parameter(r, &task, interval_ms)
        && out.get(name).is_none()
    {
        out.set(name, value);
        out.set("CRM_meta_watch_outside_digest", "true");
    }
}

/// The name by which the action's operation is looked up.
fn definition_name(graph: &Graph<'_, '_>, a: &Action<'_>) -> Cow<'static, str> {
    graph.names.owned_task_name(a.definition_task)
}

/// Prefix of the attributes that contain meta-attributes.
const META: &str = "CRM_meta_";

/// Meta-attributes that almost all operations have, with the names of their attributes.
const USUAL: [(&str, &str); 9] = [
    ("name", "CRM_meta_name"),
    ("timeout", "CRM_meta_timeout"),
    ("interval", "CRM_meta_interval"),
    ("on-fail", "CRM_meta_on_fail"),
    ("role", "CRM_meta_role"),
    ("enabled", "CRM_meta_enabled"),
    ("start-delay", "CRM_meta_start_delay"),
    ("record-pending", "CRM_meta_record_pending"),
    ("op_no_wait", "CRM_meta_op_no_wait"),
];

/// The name of the attribute for a meta-attribute; none if it contains characters that are not
/// allowed.
fn meta_name(name: &str) -> Option<Cow<'static, str>> {
    if let Some((_, shown)) = USUAL.iter().find(|(usual, _)| *usual == name) {
        return Some(Cow::Borrowed(shown));
    }
    if name.contains(['#', ':']) {
        return None;
    }
    let mut shown = String::with_capacity(META.len() + name.len());
    shown.push_str(META);
    shown.extend(name.chars().map(|c| if c == '-' { '_' } else { c }));
    Some(shown.into())
}

/// Adds the meta-attributes from the operation's definition.
fn add_meta(
    graph: &Graph<'_, '_>,
    a: &Action<'_>,
    out: &mut Values,
    shared: &mut Shared,
    notes: &mut Notes,
) {
    let Some(r) = a.resource else {
        return;
    };
    let notify = matches!(a.key, Key::Notify { .. });
    let (node, interval_ms, task) = (a.node, a.key.interval_ms(), a.task);
    let name = definition_name(graph, a);
    let mut meta = graph.cluster.operation_meta(r, &name, interval_ms, node, notify, notes);
    if task == Task::LrmDelete {
        meta.insert(MetaAttribute::OnFail.name().into(), "ignore".into());
    }
    for (name, value) in meta.iter() {
        if let Some(name) = meta_name(name) {
            out.set_if_absent(name, || shared.text(value));
        }
    }
}

fn add_resource_context(
    graph: &Graph<'_, '_>,
    a: &Action<'_>,
    out: &mut Values,
    shared: &mut Shared,
) {
    let mut next = a.resource;
    while let Some(r) = next {
        add_context_of(graph, r, out, shared);
        next = graph.resource(r).parent;
    }
}

fn add_context_of(graph: &Graph<'_, '_>, r: ResourceId, out: &mut Values, shared: &mut Shared) {
    let res = graph.resource(r);
    let mut set = |name: &'static str, value: &str| out.set(name, shared.text(value));
    match &res.variant {
        Variant::Primitive => {
            if let Some(instance) = res.instance {
                set("CRM_meta_clone", &instance.to_string());
            }
            if let Some(node) = res.meta(MetaAttribute::RemoteNode) {
                set("CRM_meta_remote_node", node);
            }
            if let Some(launcher) = res.launcher {
                set("CRM_meta_container", &graph.resource(launcher).id);
            }
            if let Some(ip) = res.meta(MetaAttribute::ExternalIp) {
                set("pcmk_external_ip", ip);
            }
        }
        Variant::Clone(c) => {
            let word = |yes: bool| if yes { "true" } else { "false" };
            set("CRM_meta_globally_unique", word(res.flags.unique));
            set("CRM_meta_notify", word(res.flags.notify));
            set("CRM_meta_clone_max", &c.clone_max.to_string());
            set("CRM_meta_clone_node_max", &c.clone_node_max.to_string());
            if res.flags.promotable {
                set("CRM_meta_promoted_max", &c.promoted_max.to_string());
                set("CRM_meta_promoted_node_max", &c.promoted_node_max.to_string());
                set("CRM_meta_master_max", &c.promoted_max.to_string());
                set("CRM_meta_master_node_max", &c.promoted_node_max.to_string());
            }
        }
        Variant::Group(_) | Variant::Bundle(_) => {}
    }
}

/// Attributes that tell an action inside a guest about its host.
fn guest_context(graph: &Graph<'_, '_>, a: &Action<'_>) -> Vec<(&'static str, Arc<str>)> {
    let resource = a.resource;
    let Some((r, host)) = resource.zip(remote::physical_host(graph, a)) else {
        return Vec::new();
    };
    let target = graph.resource(r).meta(MetaAttribute::ContainerAttributeTarget);
    let target = target.map(|target| ("CRM_meta_container_attribute_target", target.into()));
    let host = (&*graph.node(host).name).into();
    target.into_iter().chain([("CRM_meta_physical_host", host)]).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Options, plan};
    use cib_model::{DateTime, Document};
    use std::sync::Arc;

    #[test]
    fn resources_have_in_common_what_their_operations_say_alike() {
        let primitive = |id: &str, timeout: u32, parameter: &str| {
            format!(
                "<primitive id='{id}' class='ocf' provider='p' type='t'>{parameter}<operations>
                 <op id='{id}-s' name='start' interval='0' timeout='{timeout}s'/></operations></primitive>"
            )
        };
        let parameter = "<instance_attributes id='i'><nvpair id='i1' name='x' value='1'/></instance_attributes>";
        let text = format!(
            "<cib validate-with='pacemaker-4.0' have-quorum='1'><configuration><crm_config>
             <cluster_property_set id='o'><nvpair id='f' name='fencing-enabled' value='false'/></cluster_property_set>
             </crm_config><nodes><node id='1' uname='n1'/></nodes><resources>{}{}{}{}</resources><constraints/>
             </configuration><status><node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member'
             expected='member'/></status></cib>",
            primitive("a", 30, ""),
            primitive("b", 30, ""),
            primitive("c", 40, ""),
            primitive("d", 30, parameter),
        );
        let document = Document::parse(&text).unwrap();
        let plan = plan(&document, DateTime::from_epoch(1_790_000_000, 0), &Options::default());
        let start = |id: &str| {
            let key = format!("{id}_start_0");
            let steps = plan.transition.synapses().iter();
            let mut found = steps.filter(|step| *step.action.head.operation_key == key);
            found.next().expect("all are started").action.attributes.clone()
        };
        let (a, b, c, d) = (start("a"), start("b"), start("c"), start("d"));
        let timeouts = [&a, &b, &c, &d].map(|start| start.get("CRM_meta_timeout"));
        assert_eq!(timeouts, [Some("30000"), Some("30000"), Some("40000"), Some("30000")]);
        assert_eq!((a.get("x"), d.get("x")), (None, Some("1")));
        assert!(Arc::ptr_eq(&a.shared(), &b.shared()));
    }

    #[test]
    fn only_the_recurring_monitor_gets_the_settings_for_early_monitors() {
        let primitive = |id: &str, meta: &str| {
            format!(
                "<primitive id='{id}' class='ocf' provider='p' type='t'>{meta}<operations>
                 <op id='{id}-m' name='monitor' interval='10s'/></operations></primitive>"
            )
        };
        let meta = "<meta_attributes id='m'><nvpair id='w' name='monitor-watch' value='/p'/>
            <nvpair id='t' name='migration-threshold' value='1'/></meta_attributes>";
        let text = format!(
            "<cib validate-with='pacemaker-4.0' have-quorum='1'><configuration><crm_config>
             <cluster_property_set id='o'><nvpair id='f' name='fencing-enabled' value='false'/></cluster_property_set>
             </crm_config><nodes><node id='1' uname='n1'/></nodes><resources>{}<group id='g'>{meta}{}</group>{}
             </resources><constraints/></configuration><status><node_state id='1' uname='n1' in_ccm='true'
             crmd='online' join='member' expected='member'/></status></cib>",
            primitive("a", ""),
            primitive("b", ""),
            primitive("c", ""),
        );
        let document = Document::parse(&text).unwrap();
        let now = DateTime::from_epoch(1_790_000_000, 0);
        let plan = crate::plan(&document, now, &Options::live());
        for (name, value) in [
            ("CRM_monitor_watch", "/p"),
            ("CRM_meta_watch_outside_digest", "true"),
            ("CRM_meta_last_chance", "true"),
        ] {
            let actions = plan.transition.synapses().iter().map(|step| &step.action);
            let found =
                actions.filter_map(|it| Some((&*it.head.operation_key, it.attributes.get(name)?)));
            assert_eq!(Vec::from_iter(found), [("b_monitor_10000", value)], "{name}");
        }
    }
}
