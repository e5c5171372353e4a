//! Predicts what a scheduler would do at each step of a migration, so that no step starts, stops or moves a resource.

use cib_model::{DateTime, Document, Element, ElementId};
use cluster_policy::Simulation;
use policy_engine::forecast::{ChangeKind, Forecast};

use super::snapshot::Snapshot;
use super::{Error, MAINTENANCE, holds};

/// Checks a whole migration before it begins. Returns what it would disturb or fail to restore.
pub fn of_move(cib: &Document, before: &Snapshot, now: DateTime) -> Result<Vec<String>, Error> {
    // Probes tell the new stack what runs, but not what failed or which monitors were active.
    let mut probed = cib.clone();
    remove(&mut probed, |element| {
        element.name() == "lrm_rsc_op"
            && (element.attribute("interval").is_some_and(|interval| interval != "0")
                || element.xml_id().is_some_and(|id| id.ends_with("_last_failure_0")))
    });
    // Of an absent node only the state is carried over.
    remove(&mut probed, |element| {
        let state = element.parent().filter(|parent| parent.name() == "node_state");
        state.and_then(|state| state.attribute("uname")).is_some_and(|node| !before.is_online(node))
    });
    let found = disturbances(&run(probed.clone(), now)?, before);
    if !found.is_empty() || before.built_in_ids().is_empty() {
        return Ok(found);
    }
    let built_in = before.built_in_ids();
    remove(&mut probed, |element| match element.name() {
        "node_state" => element.attribute("uname").is_some_and(|node| before.remote.contains(node)),
        "lrm_resource" => element.xml_id().is_some_and(|id| built_in.contains(id)),
        _ => false,
    });
    holds::add(&mut probed, before);
    let forecast = without_maintenance(probed, now)?;
    let is_started = |id: &&str| forecast.changes.iter().any(|change| change.resource == *id);
    let left = built_in.into_iter().filter(|id| !is_started(id));
    let left = left.map(|id| format!("{id} would not be started again"));
    Ok(disturbances(&forecast, before).into_iter().chain(left).collect())
}

/// What turning maintenance mode off now would disturb.
pub fn of_leaving_maintenance(
    cib: Document,
    before: &Snapshot,
    now: DateTime,
) -> Result<Vec<String>, Error> {
    Ok(disturbances(&without_maintenance(cib, now)?, before))
}

fn without_maintenance(mut cib: Document, now: DateTime) -> Result<Forecast, Error> {
    remove(&mut cib, |element| {
        element.attribute("name") == Some(MAINTENANCE)
            && element.parent().is_some_and(|set| set.name() == "cluster_property_set")
    });
    run(cib, now)
}

fn run(mut cib: Document, now: DateTime) -> Result<Forecast, Error> {
    cib_model::schema::upgrade(&mut cib).map_err(|error| Error::InvalidCib(error.into()))?;
    // An attempt to fence is a disturbance even if it would fail.
    Ok(Simulation::new(cib, now, cluster_policy::Facts::default())
        .with_perfect_fencing()
        .settle()
        .map_err(|error| Error::Forecast(error.into()))?
        .into())
}

/// Everything but starting the fence devices and connections that ran before.
fn disturbances(forecast: &Forecast, before: &Snapshot) -> Vec<String> {
    let built_in = before.built_in_ids();
    let changes = forecast.changes.iter().filter(|change| {
        change.kind != ChangeKind::Start || !built_in.contains(change.resource.as_str())
    });
    let changes = changes.map(|change| format!("the cluster would {change}"));
    let fenced = forecast.fenced.iter().map(|node| format!("the cluster would fence {node}"));
    fenced.chain(changes).collect()
}

fn remove(cib: &mut Document, is_meant: impl Fn(Element<'_>) -> bool) {
    let all = cib.root().descendants();
    let meant: Vec<ElementId> = all.filter(|element| is_meant(*element)).map(Element::id).collect();
    meant.into_iter().rev().for_each(|element| cib.remove(element));
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]
mod tests {
    use policy_engine::forecast::Event;

    use super::*;

    const CLUSTER: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
      <configuration><crm_config/>
        <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
        <resources>
          <primitive id="fence" class="stonith" type="fence_dummy"/>
          <primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
          <primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain">
            <meta_attributes id="vm-meta"><nvpair id="vm-node" name="remote-node" value="guest"/></meta_attributes>
          </primitive>
          <bundle id="box"><podman image="box" replicas="2"/><network control-port="3122"/>
            <primitive id="inner" class="ocf" provider="pacemaker" type="Dummy"/></bundle>
          <clone id="everywhere"><primitive id="each" class="ocf" provider="pacemaker" type="Dummy"/></clone>
          <primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
            <operations><op id="web-monitor" name="monitor" interval="10s" on-fail="stop"/></operations>
          </primitive>
        </resources>
        <constraints><rsc_location id="web-far" rsc="web" node="far" score="100"/></constraints>
      </configuration><status/></cib>"#;

    fn now() -> DateTime {
        DateTime::from_epoch(1_790_000_000, 0)
    }

    fn running() -> (Forecast, Snapshot) {
        let forecast = run(Document::parse(CLUSTER).unwrap(), now()).unwrap();
        let place = |id: &str| (id.to_owned(), forecast.after.nodes_of(id)[0].to_owned());
        let before = Snapshot {
            online: ["a", "b"].map(str::to_owned).into(),
            remote: ["far", "guest", "box-0", "box-1"].map(str::to_owned).into(),
            built_in: ["fence", "far"].map(place).into(),
            ..Snapshot::default()
        };
        (forecast, before)
    }

    #[test]
    fn remote_guest_and_bundle_nodes_are_reconnected_and_nothing_else_changes() {
        let (forecast, before) = running();
        assert_eq!(of_move(forecast.cib(), &before, now()).unwrap(), [""; 0]);
    }

    #[test]
    fn a_resource_that_only_its_failure_keeps_stopped_prevents_the_move() {
        let (forecast, before) = running();
        let failure = Event::ResourceFails { resource: "web".into(), node: "far".into() };
        let failed = forecast.then(&[failure]).unwrap();
        assert_eq!(failed.after.nodes_of("web"), [""; 0]);
        let found = of_move(failed.cib(), &before, now()).unwrap();
        assert_eq!(found, ["the cluster would start web on far"]);
    }

    #[test]
    fn an_absent_node_prevents_the_move_unless_it_left_cleanly() {
        let (forecast, before) = running();
        let mut cib = forecast.cib().clone();
        let nodes = cib.root().child("configuration").unwrap().child("nodes").unwrap().id();
        cib.copy_subtree(nodes, Document::parse("<node id='3' uname='gone'/>").unwrap().root());
        assert_eq!(of_move(&cib, &before, now()).unwrap(), ["the cluster would fence gone"]);
        cib_model::status::node_was_fenced(&mut cib, "3", "gone");
        assert_eq!(of_move(&cib, &before, now()).unwrap(), [""; 0]);
    }

    #[test]
    fn the_holds_are_valid_and_keep_their_place_in_the_fragment() {
        let mut cib = Document::parse(CLUSTER).unwrap();
        let fragment = holds::add(&mut cib, &running().1);
        assert!(fragment.get_by_id("understudy-move-pin-far").is_some());
        let inner = fragment.get_by_id("understudy-move-maintenance-inner").unwrap();
        assert_eq!(inner.ancestors().nth(3).and_then(Element::xml_id), Some("box"));
        assert!(cib_model::schema::upgrade(&mut cib.clone()).is_ok());
    }
}
