//! The result as a table.

use cluster_policy::drill::{Check, Estimate, Failure, Finding, Part, Report, Takeover, Verdict};

const GAP: &str = "   ";

/// Cells, of which the last is not aligned.
type Row = Vec<String>;

pub(super) fn render(report: &Report) -> String {
    let mut rows: Vec<Row> = report.failures.iter().flat_map(failure).collect();
    let general = report.findings.iter();
    rows.extend(general.map(|it| vec!["in any case".into(), label(it.verdict).into(), line(it)]));
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row[..row.len() - 1].get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths = [0, 1, 2].map(width);
    let lines = rows.iter().map(|row| {
        let cells = row.iter().zip(widths.iter().chain([&0]));
        let cells: Vec<String> = cells.map(|(cell, width)| format!("{cell:width$}")).collect();
        // Agents and nodes choose parts of the text.
        cells.join(GAP).trim_end().replace(char::is_control, "?")
    });
    lines.chain([String::new(), summary(report)]).collect::<Vec<_>>().join("\n")
}

fn summary(report: &Report) -> String {
    let result = match report.verdict {
        Verdict::Ok => "Failover would work after the failure of any one node.",
        Verdict::Unknown => "No fault was found, but not everything could be checked.",
        Verdict::AtRisk => "Failover may work, but there are faults to fix.",
        Verdict::WouldFail | Verdict::CannotFence => "Failover would fail.",
    };
    let time = jiff::Timestamp::from_second(report.time).unwrap_or_default();
    let time = time.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F %T %Z");
    format!("{result} Checked from {} at {time}, with CIB {}.", report.node, report.cib_version)
}

fn label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Ok => "ok",
        Verdict::Unknown => "unknown",
        Verdict::AtRisk => "AT RISK",
        Verdict::WouldFail => "WOULD FAIL",
        Verdict::CannotFence => "CANNOT FENCE",
    }
}

fn line(finding: &Finding) -> String {
    match (&finding.nodes[..], finding.check) {
        ([], _) => finding.text.clone(),
        (nodes, Check::Fencing) => format!("{}, from {}", finding.text, nodes.join(" and from ")),
        (nodes, _) => format!("{}: {}", nodes.join(", "), finding.text),
    }
}

fn failure(failure: &Failure) -> Vec<Row> {
    let mut rows: Vec<Row> =
        failure.findings.iter().map(|it| vec![label(it.verdict).into(), line(it)]).collect();
    let lacks_quorum = failure
        .findings
        .iter()
        .any(|it| (it.check, it.verdict) == (Check::Quorum, Verdict::WouldFail));
    // The members of a group then follow the order in which they start.
    let mut takeovers = Vec::from_iter(failure.takeovers.iter().filter(|_| !lacks_quorum));
    takeovers.sort_by_key(|it| it.duration.as_ref().map(|time| (time.seconds * 1000.0) as u64));
    rows.extend(takeovers.into_iter().flat_map(takeover));
    if let (true, Some(duration)) = (failure.takeovers.is_empty(), &failure.duration) {
        rows.push(vec!["nothing moves".into(), about(duration), parts(duration)]);
    }
    rows.iter_mut().for_each(|row| row.insert(0, format!("if {} dies", failure.node)));
    rows
}

fn takeover(takeover: &Takeover) -> Vec<Row> {
    let subject =
        format!("{} -> {}", takeover.resource, takeover.target.as_deref().unwrap_or("nowhere"));
    let duration = takeover.duration.iter().map(|it| vec![subject.clone(), about(it), parts(it)]);
    let findings = takeover
        .findings
        .iter()
        .map(|it| vec![subject.clone(), label(it.verdict).into(), line(it)]);
    let mut rows: Vec<Row> = duration.chain(findings).collect();
    if rows.is_empty() && takeover.verdict < Verdict::WouldFail {
        rows.push(vec![subject, "no fault was found".into()]);
    }
    rows
}

fn seconds(seconds: f64) -> String {
    let text = format!("{seconds:.*}", usize::from(seconds < 10.0));
    text.trim_end_matches(".0").to_owned()
}

fn about(duration: &Estimate) -> String {
    let bound = if duration.parts.iter().all(|part| part.measured) { "about" } else { "at least" };
    format!("{bound} {} s", seconds(duration.seconds))
}

fn parts(duration: &Estimate) -> String {
    let parts =
        || duration.parts.iter().map(|part| (part, part.name.replace("promote", "promotion")));
    let is_known = |part: &Part| part.measured || seconds(part.seconds) != "0";
    let known = parts().filter(|(part, _)| is_known(part)).map(|(part, name)| {
        let bound = if part.measured { "" } else { "at least " };
        format!("{name} {bound}{}", seconds(part.seconds))
    });
    let sum: Vec<String> = known.collect();
    let guessed: Vec<String> =
        parts().filter(|(part, _)| !is_known(part)).map(|(_, name)| name).collect();
    match guessed.is_empty() {
        true if parts().any(|(part, _)| !part.measured) => sum.join(" + "),
        true => format!("{}, as last measured", sum.join(" + ")),
        false => format!("{}; never measured: {}", sum.join(" + "), guessed.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_part_has_a_time_or_is_never_measured() {
        let part = |name: &str, seconds| Part { name: name.into(), seconds, measured: false };
        let duration =
            Estimate { seconds: 0.4, parts: vec![part("fencing", 0.4), part("start", 0.01)] };
        assert_eq!(parts(&duration), "fencing at least 0.4; never measured: start");
    }

    #[test]
    fn each_row_names_the_failure() {
        let part = |name, seconds| json!({"name": name, "seconds": seconds, "measured": true});
        let duration = json!({"seconds": 14.2, "parts": [part("token", 1.0), part("fencing", 9.0), part("promote", 4.2)]});
        let finding = |verdict, check, nodes: &[&str], text| json!([{"verdict": verdict, "check": check, "nodes": nodes, "text": text}]);
        let report = json!({"time": 0, "node": "anna", "cib_version": "0.7.1", "verdict": "cannot-fence", "findings": [], "failures": [
            {"node": "anna", "verdict": "ok", "findings": [], "takeovers": [
                {"resource": "db", "target": "bert", "verdict": "ok", "findings": [], "duration": duration}]},
            {"node": "bert", "verdict": "would-fail", "findings": [], "takeovers": [
                {"resource": "shop", "target": "cleo", "verdict": "would-fail",
                 "findings": finding("would-fail", "validation", &["cleo"], "no\u{1b}file")}]},
            {"node": "cleo", "verdict": "cannot-fence", "takeovers": [],
             "findings": finding("cannot-fence", "fencing", &["anna", "bert"], "power: login refused")},
        ]});
        let text = render(&serde_json::from_value(report).unwrap());
        let expected = [
            "if anna dies   db -> bert     about 14 s   token 1 + fencing 9 + promotion 4.2, as last measured",
            "if bert dies   shop -> cleo   WOULD FAIL   cleo: no?file",
            "if cleo dies   CANNOT FENCE   power: login refused, from anna and from bert",
        ];
        assert_eq!(text.lines().take(3).collect::<Vec<_>>(), expected);
    }
}
