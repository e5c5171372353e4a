//! The serialized form of results and statuses.

use cluster_policy::{Event, Verdict};
use policy_engine::simulate::{Request, run};
use serde_json::{json, to_value};

use crate::simulation::{cluster, unprobed};

#[test]
fn a_prediction_has_its_verdict_and_forecast() {
    assert_eq!(to_value(Verdict::Survives).unwrap(), json!({ "verdict": "survives" }));
    let prediction = cluster("").fail_nodes(["a", "b"]).unwrap();
    let value = to_value(&prediction).unwrap();
    assert_eq!([&value["verdict"], &value["cause"]], ["fails", "no_quorum"]);
    assert_eq!(value["forecast"], to_value(prediction.forecast()).unwrap());
    assert!(!value.to_string().contains("hunter2"));
}

#[test]
fn a_plan_has_the_json_of_the_simulate_command() {
    let cluster = cluster("");
    let (cib, now) = (unprobed(&cluster), cluster.now());
    let request =
        Request { run: true, show_scores: true, data: true, now: Some(now), ..Request::default() };
    let printed = to_value(run(cib.clone(), &request).data).unwrap();
    let options = policy_engine::Options { scores: true, ..Default::default() };
    let plan = to_value(policy_engine::plan(&cib, now, &options)).unwrap();
    assert!(plan["transition"]["synapses"][0].is_object());
    for field in ["transition", "summary", "scores"] {
        assert!(!plan[field].is_null());
        assert_eq!(plan[field], printed[field], "{field}");
    }
}

#[test]
fn a_status_has_nodes_resources_and_failures() {
    let failure = Event::ResourceFails { resource: "web".into(), node: "b".into() };
    let prediction = cluster("").inject(&[failure]).unwrap();
    let status = to_value(prediction.status()).unwrap();
    assert_eq!([&status["nodes"][0]["name"], &status["nodes"][0]["state"]], ["a", "online"]);
    let web = &status["resources"][1];
    assert_eq!(
        [&web["id"], &web["state"], &web["instances"][0]["role"]],
        ["web", "running", "Started"]
    );
    assert_eq!(status["fail_counts"], json!([{ "resource": "web", "node": "b", "count": 1 }]));

    #[cfg(target_os = "linux")]
    {
        let status = cluster_client::Status::from_cib(prediction.then().cib().clone());
        let status = to_value(status.unwrap()).unwrap();
        assert_eq!(status["resources"][1]["role"], "started");
        assert_eq!(status["failures"][0]["interval_ms"], 10_000);
        assert!(!status.to_string().contains("hunter2"));
    }
}
