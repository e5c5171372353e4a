//! The scheduler against recorded results of Pacemaker's `crm_simulate`, for randomly generated clusters.

pub mod sample;

use cib_model::{DateTime, Document, schema};
use policy_engine::simulate::{Request, run};

/// The graph's lines, without the two attributes that were cut out of the recordings, and the blanks that this left.
fn comparable(graph: &str) -> Vec<String> {
    let without = |line: String, name: &str| match line.split_once(&format!(" {name}=\"")) {
        Some((before, rest)) => format!("{before}{}", rest.split_once('"').unwrap().1),
        None => line,
    };
    let line =
        |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ").replace(" />", "/>");
    let lines = graph.lines().map(line).filter(|line| !line.is_empty());
    lines.map(|line| ["batch-limit", "crm_feature_set"].into_iter().fold(line, without)).collect()
}

fn first_difference(recorded: &[String], actual: &[String]) -> Option<String> {
    let lines = recorded.len().max(actual.len());
    let at = (0..lines).find(|at| recorded.get(*at) != actual.get(*at))?;
    Some(format!("line {}: recorded {:?}, got {:?}", at + 1, recorded.get(at), actual.get(at)))
}

#[test]
fn graphs_and_summaries_match_the_recorded_ones() {
    let files = sample::files();
    let lines = |text: &str| text.split('\n').map(str::to_owned).collect::<Vec<_>>();
    let mut differences = Vec::new();
    for (name, input) in sample::inputs(&files) {
        let mut cib = Document::parse(input).unwrap_or_else(|error| panic!("{name}: {error}"));
        schema::upgrade(&mut cib).unwrap_or_else(|error| panic!("{name}: {error}"));
        let request = Request {
            simulate: true,
            transition: true,
            sanitized: true,
            // Only for new history entries: each input has its own `execution-date`.
            now: Some(DateTime::from_epoch(1_800_000_000, 0)),
            ..Request::default()
        };
        let report = run(cib, &request);
        let graph = report.artifacts.transition.map(|graph| graph.to_xml()).unwrap_or_default();
        for (kind, recorded, actual) in [
            ("graph", comparable(&files[&format!("{name}.exp")]), comparable(&graph)),
            ("summary", lines(&files[&format!("{name}.summary")]), lines(&report.text)),
        ] {
            let difference = first_difference(&recorded, &actual);
            differences.extend(difference.map(|text| format!("{name}, {kind}, {text}")));
        }
    }
    assert!(
        differences.is_empty(),
        "{} differences:\n{}",
        differences.len(),
        differences.join("\n")
    );
}
