//! `arbiter status`.

use anstream::println;

use super::control::{self, Node};
use super::serve;
use super::store::Store;

pub(super) fn show(store: &Store, json: bool) -> Result<(), String> {
    let clusters: Vec<String> = store.clusters()?.into_keys().collect();
    let Some(report) = control::status(store)? else {
        let enrolled = if clusters.is_empty() { "none".to_owned() } else { clusters.join(", ") };
        let advice = serve::how_to_start(store);
        return Err(format!("the server is not running (enrolled clusters: {enrolled}). {advice}"));
    };
    let (port, nodes) = (report.port, report.nodes);
    if json {
        println!("{:#}", serde_json::json!({"port": port, "clusters": clusters, "nodes": nodes}));
        return Ok(());
    }
    println!("Listening on TCP port {port}.");
    if clusters.is_empty() {
        println!("No cluster is enrolled.");
    }
    for cluster in &clusters {
        let nodes: Vec<&Node> = nodes.iter().filter(|node| node.cluster == *cluster).collect();
        match nodes.first() {
            None => println!("\nCluster {cluster}: no node is connected"),
            Some(node) => println!("\nCluster {cluster} ({})\n{}", node.algorithm, table(&nodes)),
        }
    }
    Ok(())
}

fn table(nodes: &[&Node]) -> String {
    let word = |value: Option<bool>, [yes, no, none]: [&str; 3]| {
        value.map_or(none, |value| if value { yes } else { no }).to_owned()
    };
    let rows = nodes.iter().map(|node| {
        let heuristics = word(node.heuristics, ["pass", "fail", "-"]);
        let vote = word(node.vote, ["yes", "no", "pending"]);
        [node.id.to_string(), node.address.to_string(), node.ring.clone(), heuristics, vote]
    });
    let header = ["Node", "Address", "Ring", "Heuristics", "Vote"].map(str::to_owned);
    let rows: Vec<[String; 5]> = [header].into_iter().chain(rows).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let line = |row: &[String; 5]| {
        let cells = row.iter().enumerate().map(|(at, cell)| format!("  {cell:<0$}", width(at)));
        cells.collect::<String>().trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
