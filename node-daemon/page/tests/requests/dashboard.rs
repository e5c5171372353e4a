//! The routes behind the health line, the pictures and the TOML export.

use std::net::SocketAddr;
use std::sync::Arc;

use cib_model::Document;
use cluster_page::{Access, Board};
use cluster_policy::health::{Facts, Probe, assess};
use cluster_policy::{Context, Policy, plan, verify};
use serde_json::{Value, json};

use crate::clusters::{BUNDLES, STORE, at_rest, live, now, serve, without};
use crate::{ask, ask_for_text, get};

fn served(board: Board, cib: Document) -> (Arc<Board>, SocketAddr) {
    let board = Arc::new(board);
    board.show(cib, now());
    (Arc::clone(&board), serve(board, Access::default()))
}

fn of_file(cib: Document) -> SocketAddr {
    served(Board::of_file("cib.xml"), cib).1
}

fn read(address: SocketAddr, path: &str) -> Value {
    serde_json::from_str(&get(address, path).1).expect("JSON")
}

/// Asks for slices until the survey is complete.
fn survival(address: SocketAddr) -> Value {
    let mut slices = std::iter::repeat_with(|| read(address, "/api/survival"));
    slices.find(|survey| survey["running"] != true).expect("it ends")
}

#[test]
fn health_is_the_assessment_of_status() {
    let cib = without(&at_rest(STORE), "cleo", 0);
    let assessment = assess(&Facts::of_cib(Probe::Known(cib.clone()), now(), "understudy"));
    assert_eq!(read(of_file(cib.clone()), "/api/health"), json!(assessment));

    let (board, address) = served(live::board(), cib);
    assert_eq!(read(address, "/api/health")["not_checked"], json!([]));
    board.lose("the node has stopped");
    assert_eq!(read(address, "/api/health")["findings"][0]["code"], "not-running");
}

#[test]
fn steps_follow_the_ordering_and_omit_what_cannot_run() {
    let address = of_file(at_rest(STORE));
    let steps = |nodes: &[&str]| {
        let fails = nodes.iter().map(|node| json!({"change": "node-fails", "node": node}));
        ask(address, "/api/steps", &json!({"changes": fails.collect::<Vec<_>>()})).1
    };
    let action = |action, resource: Value, node| json!({"action": action, "resource": resource, "node": node});
    assert_eq!(steps(&[]), json!([]));
    let wanted = json!([[
        [action("fence", Value::Null, "bert")],
        [action("start", json!("shop-ip"), "anna")],
        [action("start", json!("shop-web"), "anna")],
    ]]);
    assert_eq!(steps(&["bert"]), wanted);
    // Without quorum nobody is fenced, and the mount waits for the shop on a lost node.
    let stuck = steps(&["anna", "bert"]).to_string();
    assert!(stuck.contains("backup") && !stuck.contains("mount"), "{stuck}");
}

#[test]
#[ignore = "slow"]
fn the_survey_names_losses_and_follows_the_cluster() {
    let (board, address) = served(Board::new("Cluster"), at_rest(STORE));
    let survey = survival(address);
    assert_eq!((&survey["total"], &survey["current"]), (&json!(6), &json!(true)));
    let lost: Vec<_> = (0..3).map(|node| &survey["failures"][node]["lost"]["first"]).collect();
    assert_eq!(json!(lost), json!([[], [], ["backup"]]));
    assert_eq!(survey["failures"][2]["pinned"]["first"], json!(["backup"]));
    assert_eq!(survey["failures"][3]["quorum_lost"], true);
    board.show(without(&at_rest(STORE), "cleo", 9), now());
    assert_eq!(survival(address)["nodes"], json!(["anna", "bert"]));
}

#[test]
#[ignore = "slow"]
fn a_bundle_is_lost_only_with_its_last_replica() {
    let pinned = BUNDLES.replace("replicas = 2", "replicas = 1")
        + "[resource.web]\navoids = ['anna', 'bert']\n";
    let survey = survival(of_file(at_rest(&pinned)));
    let lost: Vec<_> = (0..3).map(|node| &survey["failures"][node]["lost"]["first"]).collect();
    assert_eq!(json!(lost), json!([[], [], ["web"]]));
}

#[test]
fn incidents_come_from_the_records() {
    let board = live::board().with_records(|| Ok(live::records("bert", "shop-web")));
    let (_, address) = served(board, at_rest(STORE));
    let all = read(address, "/api/incidents");
    let outage = &all["incidents"][0]["outages"][1];
    assert_eq!(outage["text"], "shop-web was down for 8.9 s (bert -> anna)", "{all}");
    assert_eq!((&outage["offset_ms"], &outage["duration_ms"]), (&json!(0), &json!(8900)));
    assert_eq!(read(address, "/api/incidents?id=bert")["incidents"], all["incidents"]);
    assert_eq!(read(address, "/api/incidents?id=backup")["incidents"], json!([]));
    assert_eq!(get(of_file(at_rest(STORE)), "/api/incidents").0, 503);
}

#[test]
fn the_exported_policy_plans_the_what_if_and_keeps_the_secrets() {
    let cib = at_rest(STORE);
    let changes = json!({"changes": [
        {"change": "constraint", "id": "shop-on-bert", "set": ["node", "anna"]},
        {"change": "meta", "resource": "backup", "name": "description", "value": "a\n[resource.b]"},
        {"change": "node-fails", "node": "cleo"},
    ]});
    let text = ask_for_text(of_file(cib.clone()), "/api/policy", &changes);
    assert!(!text.contains("xyzzy") && !text.contains("****"), "{text}");
    assert!(text.contains("simulate what-if.toml -f cleo"), "{text}");
    let (policy, context) = (Policy::parse(text.as_bytes()).expect("TOML"), Context::at(now()));
    assert!(verify(&policy, &context).expect("a cluster").passes());
    let plan = plan(&policy, &cib, &context).expect("a plan");
    let effects = plan.forecast.expect("a forecast").changes;
    // A changed secret would restart the fence device and the mounts.
    let wanted = ["move shop-ip from bert to anna", "move shop-web from bert to anna"];
    assert_eq!(effects.iter().map(ToString::to_string).collect::<Vec<_>>(), wanted);
}

#[test]
fn a_secret_that_cannot_be_a_reference_is_masked_with_a_note() {
    let alert = "[alert.hook]\npath = '/bin/true'\ndescription = 'password=xyzzy'\nrecipients = [{ value = 'https://me:xyzzy@example.org/' }]\n";
    let address = of_file(at_rest(&format!("{STORE}\n{alert}")));
    let text = ask_for_text(address, "/api/policy", &json!({}));
    assert!(
        !text.contains("xyzzy") && text.contains("# a secret in `description` of hook"),
        "{text}"
    );
    Policy::parse(text.as_bytes()).expect("TOML");
}
