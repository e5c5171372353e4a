//! The DC publishes each refused action until it has run or is no longer scheduled: in the CIB for `status`, and in the
//! event log for `why`. The CIB element neither triggers nor affects a transition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_model::Document;
use cluster_incident::event::Event;
use cluster_incident::refusal::{ELEMENT, Obstacle, RefusedAction};
use cluster_tenure::{Holder, Refusal, terms};
use policy_engine::transition::{ActionRef, ActionResource, Transition, TransitionKey};

use crate::context::Context;
use crate::status::{delete_all, modify_status};

type GatedAction = (Arc<ActionRef>, Arc<ActionResource>);

#[derive(Default)]
pub(super) struct Refusals {
    transition: Option<i32>,
    /// The actions of that transition that need a claim.
    gated: Vec<GatedAction>,
    /// By the id of their CIB element.
    published: BTreeMap<String, (Refusal, RefusedAction)>,
}

fn id((action, resource): &GatedAction) -> String {
    format!("{}_{}_on_{}", resource.id, action.operation, node(action))
}

fn node(action: &ActionRef) -> &str {
    action.node.as_deref().map_or("", |(name, _)| name)
}

/// `None` if the refusal is out of date.
fn obstacle(cx: &Context, refusal: &Refusal) -> Option<Obstacle> {
    Some(match refusal {
        Refusal::Held { holder: Holder::Node(node), claim } => {
            let (holder, claim) = (cx.peers.name(*node).to_owned(), claim.resource.clone());
            match cx.peers.is_active(*node) {
                true => Obstacle::OnlineHolder { holder, claim },
                false => Obstacle::OfflineHolder { holder, claim },
            }
        }
        Refusal::Held { holder: Holder::Remote(name), claim } => match cx.remotes.host(name) {
            Some(_) => {
                Obstacle::OnlineHolder { holder: name.clone(), claim: claim.resource.clone() }
            }
            None => Obstacle::Unfenced { holder: name.clone() },
        },
        Refusal::Unfenced(node) if !cx.peers.is_active(*node) => {
            Obstacle::Unfenced { holder: cx.peers.name(*node).to_owned() }
        }
        Refusal::NoQuorum if !cx.is_quorate() => Obstacle::NoQuorum,
        Refusal::Unfenced(_) | Refusal::NoQuorum | Refusal::MembershipChanged => return None,
        _ => Obstacle::Other,
    })
}

fn gated_action<'c>(cx: &'c Context, key: &str) -> Option<&'c GatedAction> {
    let Refusals { transition, gated, .. } = &cx.recorder.refusals;
    let key = TransitionKey::parse(key)
        .filter(|key| key.uuid == cx.uuid && Some(key.transition) == *transition)?;
    gated.iter().find(|(it, _)| Ok(it.id) == u32::try_from(key.action))
}

fn refused_action(
    cx: &Context,
    (action, resource): &GatedAction,
    refusal: &Refusal,
) -> Option<RefusedAction> {
    Some(RefusedAction {
        resource: resource.id.clone(),
        node: node(action).to_owned(),
        action: action.operation.to_string(),
        obstacle: obstacle(cx, refusal)?,
    })
}

pub(crate) fn publish(cx: &mut Context, key: &str, refusal: &Refusal) {
    let Some(action) = gated_action(cx, key) else { return };
    let Some(refused) = refused_action(cx, action, refusal) else { return };
    let id = id(action);
    if cx.recorder.refusals.published.get(&id).is_none_or(|(_, known)| *known != refused) {
        withdraw(cx, &id);
        cx.out.record(Event::Refused(refused.clone()));
    }
    // Written on each retry, because a join or a client may have replaced the CIB.
    let mut element = Document::new(ELEMENT);
    for (name, value) in [("id", &id), ("dc", &cx.me.to_string()), ("record", &refused.encode())] {
        element.set_attribute(element.root_id(), name, value);
    }
    cx.change_history(modify_status(element));
    cx.recorder.refusals.published.insert(id, (refusal.clone(), refused));
}

fn withdraw(cx: &mut Context, id: &str) {
    if let Some((_, refused)) = cx.recorder.refusals.published.remove(id) {
        remove(cx, id, refused);
    }
}

fn remove(cx: &mut Context, id: &str, refused: RefusedAction) {
    cx.change_history(delete_all(format!("/cib/status/{ELEMENT}[@id='{id}']")));
    cx.out.record(Event::RefusalEnded(refused));
}

pub(super) fn completed(cx: &mut Context, key: &str) {
    if !cx.recorder.refusals.published.is_empty()
        && let Some(id) = gated_action(cx, key).map(id)
    {
        withdraw(cx, &id);
    }
}

pub(super) fn scheduled(cx: &mut Context, transition: &Transition) {
    let actions = transition.synapses().iter().map(|step| &step.action);
    let gated =
        actions.filter(|action| terms::GatedAction::of(&action.head.operation, |_| None).is_some());
    let state = &mut cx.recorder.refusals;
    state.transition = transition.attribute("transition_id").and_then(|id| id.parse().ok());
    state.gated = gated.filter_map(|it| Some((it.head.clone(), it.resource.clone()?))).collect();
    if state.published.is_empty() {
        return;
    }
    let wanted: BTreeSet<String> = state.gated.iter().map(id).collect();
    for (id, (refusal, refused)) in state.published.clone() {
        if !wanted.contains(&id) || obstacle(cx, &refusal) != Some(refused.obstacle) {
            withdraw(cx, &id);
        }
    }
}

/// Removes the refusals that an earlier DC has left in the CIB.
pub(crate) fn remove_inherited(cx: &mut Context, cib: &Document) {
    for element in cib.root().child("status").into_iter().flat_map(|it| it.children_named(ELEMENT))
    {
        if let Some(id) = element.xml_id()
            && !cx.recorder.refusals.published.contains_key(id)
            && let Some(refused) = element.attribute("record").and_then(RefusedAction::decode)
        {
            remove(cx, id, refused);
        }
    }
}
