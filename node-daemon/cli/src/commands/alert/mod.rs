//! `alert test`.

pub mod cli;

use std::collections::BTreeMap;
use std::time::{Duration, Instant, UNIX_EPOCH};

use cib_model::records::{AlertFailure, AlertTest, Record};
use cib_model::self_healing::ALERT_TEST;
use cluster_admin::pipeline;
use cluster_admin::pipeline::{Error, Events, Options, Outcome, Pipeline};
use cluster_client::Lifetime;
use policy_engine::status::{NodeKind, NodeState};

/// Twice the default timeout of an alert.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Makes each online node send a message to every recipient, as it would for a real event, and waits for the results.
pub fn test(options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let dc = pipeline.status.typed().dc().unwrap_or_default().to_owned();
        if options.dry_run {
            return Ok(Outcome::DryRun);
        }
        let (id, started) =
            (UNIX_EPOCH.elapsed().unwrap_or_default().as_micros().to_string(), Instant::now());
        let silent = |now: &Pipeline<'_>| {
            let mut nodes = members(now);
            nodes.retain(|node| {
                !AlertTest::read(now.status.cib()).any(|test| test.node == *node && test.id == id)
            });
            nodes
        };
        pipeline.cluster.set_attribute(&dc, ALERT_TEST, &id, Lifetime::Transient)?;
        let waited = pipeline.until(|now| {
            let nodes = silent(now);
            Ok((!nodes.is_empty() && started.elapsed() < TIMEOUT)
                .then(|| format!("the alerts of {}", nodes.join(", "))))
        });
        pipeline.cluster.delete_attribute(&dc, ALERT_TEST, Lifetime::Transient)?;
        waited?;

        let (cib, nodes) = (pipeline.status.cib(), members(pipeline));
        let failures = AlertFailure::read(cib).filter(|failure| nodes.contains(&failure.node));
        let mut senders = BTreeMap::<_, Vec<_>>::new();
        for failure in failures {
            senders.entry((failure.alert, failure.reason)).or_default().push(failure.node);
        }
        let mut problems = Vec::from_iter(senders.iter().map(|((alert, reason), nodes)| {
            format!("{alert} failed on {}: {reason}", nodes.join(", "))
        }));
        problems.extend(silent(pipeline).iter().map(|node| format!("{node} has not answered")));
        if AlertTest::read(cib).any(|test| test.id == id && test.recipients == Some(0)) {
            problems.push("no alert is configured and enabled".to_owned());
        }
        if problems.is_empty() {
            return Ok(Outcome::Reached(format!(
                "Every recipient got a test from {}",
                nodes.join(", ")
            )));
        }
        Err(Error::Failed {
            subject: "the test".to_owned(),
            wanted: "delivered to every recipient".to_owned(),
            reason: problems.join("; "),
        })
    })
}

fn members(pipeline: &Pipeline<'_>) -> Vec<String> {
    let nodes = pipeline.status.typed().nodes().iter();
    let online =
        nodes.filter(|node| node.kind == NodeKind::Cluster && node.state == NodeState::Online);
    online.map(|node| node.name.clone()).collect()
}
