//! An assessment as text that fits on one screen.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use anstyle::{AnsiColor, Style};
use cluster_policy::health::{Assessment, Finding, Health, Placement, Severity};

/// The width of the column with labels and severities.
const MARGIN: usize = 11;
const BOLD: Style = Style::new().bold();
const SEVERITIES: [Severity; 4] =
    [Severity::Critical, Severity::Unknown, Severity::Warning, Severity::Note];

/// The space for the text.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    pub columns: usize,
    pub rows: usize,
}

impl Size {
    /// Without a terminal.
    pub const DEFAULT: Size = Size { columns: 80, rows: 23 };

    /// Of a terminal, less the row of the prompt. A serial console may report no size.
    pub fn of(columns: u16, rows: u16) -> Size {
        match (usize::from(columns), usize::from(rows)) {
            (columns @ 40.., rows @ 1..) => Size { columns, rows: rows - 1 },
            _ => Size::DEFAULT,
        }
    }
}

fn label(severity: Severity) -> (&'static str, Style) {
    let (text, colour) = match severity {
        Severity::Critical => ("CRITICAL", AnsiColor::Red),
        Severity::Unknown => ("UNKNOWN", AnsiColor::Magenta),
        Severity::Warning => ("WARNING", AnsiColor::Yellow),
        Severity::Note => ("NOTE", AnsiColor::Cyan),
    };
    (text, colour.on_default().bold())
}

/// Names and exit reasons come from outside, and must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// Lines of text, and the rows that they take.
struct Lines {
    columns: usize,
    text: String,
    rows: usize,
}

impl Lines {
    fn new(columns: usize) -> Lines {
        Lines { columns, text: String::new(), rows: 0 }
    }

    /// Adds a line that the terminal may wrap, but which stays whole when it is copied.
    fn line(&mut self, (label, colour): (&str, Style), text: &str, style: Style) {
        self.text += &format!("{colour}{label}{colour:#}{style}{text}{style:#}\n");
        self.rows += (label.len() + text.chars().count()).div_ceil(self.columns).max(1);
    }

    fn paragraph(&mut self, (mut label, colour): (&str, Style), text: &str, style: Style) {
        const NO_BREAK: &str = "\u{a0}";
        let options = textwrap::Options::new(self.columns - MARGIN)
            .word_splitter(textwrap::WordSplitter::NoHyphenation);
        // A command between backticks stays on one line.
        let text = printable(text);
        let parts = text.split('`').zip([" ", NO_BREAK].into_iter().cycle());
        let parts: Vec<String> = parts.map(|(part, space)| part.replace(' ', space)).collect();
        for line in textwrap::wrap(&parts.join("`"), options) {
            let line = line.replace(NO_BREAK, " ");
            self.line((&format!("{:MARGIN$}", std::mem::take(&mut label)), colour), &line, style);
        }
    }

    fn of(finding: &Finding, columns: usize) -> Lines {
        let (mut lines, plain) = (Lines::new(columns), Style::new());
        lines.paragraph(label(finding.severity), &finding.title, BOLD);
        let advice = finding.fix.iter().map(|fix| format!(" {}:", fix.advice));
        let end = if finding.reason.ends_with('.') { "" } else { "." };
        lines.paragraph(
            ("", plain),
            &format!("{}{end}{}", finding.reason, advice.collect::<String>()),
            plain,
        );
        if let Some(fix) = &finding.fix {
            lines.line((&format!("{:MARGIN$}$ ", ""), plain), &printable(&fix.command), plain);
        }
        lines
    }
}

pub(super) fn render(assessment: &Assessment, size: Size) -> String {
    let mut lines = head(assessment, size.columns);
    let mut unchecked = Lines::new(size.columns);
    if !assessment.not_checked.is_empty() {
        unchecked.paragraph(
            ("unchecked", Style::new()),
            &assessment.not_checked.join(", "),
            Style::new(),
        );
    }
    let findings = &assessment.findings;
    // One row separates the findings, and one counts those left out.
    let rows = size.rows.saturating_sub(lines.rows + unchecked.rows + 2);
    let summaries: usize =
        assessment.resources.iter().map(|resource| resource.summaries.len()).sum();
    // Unless something is critical, the instances' summaries may take half of the rows.
    let has_share = summaries > 0 && assessment.health != Health::Critical;
    let reserved = if has_share { (summaries + 4).min(rows / 2) } else { 0 };
    let shown = select(findings, size.columns, rows - reserved);
    let taken = shown.iter().map(|index| Lines::of(&findings[*index], size.columns).rows).sum();
    lines.text += &placement(&assessment.resources, size.columns, rows.saturating_sub(taken));
    lines.text += &unchecked.text;
    if !shown.is_empty() {
        lines.text.push('\n');
    }
    lines.text.extend(shown.iter().map(|index| Lines::of(&findings[*index], size.columns).text));
    let hidden = findings.iter().enumerate().filter(|(index, _)| !shown.contains(index));
    let hidden = counts(&hidden.map(|(_, finding)| finding).collect::<Vec<_>>());
    if !hidden.is_empty() {
        lines.text += &format!("Not shown: {hidden}. Use --all to list them.\n");
    }
    lines.text
}

/// The first line is the one that monitoring systems show.
fn head(assessment: &Assessment, columns: usize) -> Lines {
    let (mut lines, plain) = (Lines::new(columns), Style::new());
    let mut problems =
        assessment.findings.iter().filter(|finding| finding.severity > Severity::Note);
    match problems.next() {
        Some(worst) => {
            let more = match problems.count() {
                0 => String::new(),
                count => format!(" (and {count} more)"),
            };
            lines.line(
                label(worst.severity),
                &format!(": {}{more}", printable(&worst.title)),
                BOLD,
            );
        }
        None => {
            debug_assert_eq!(assessment.health, Health::Ok);
            let text = match assessment.not_checked.is_empty() {
                true => ": the cluster is healthy",
                false => ": no problems in what could be checked",
            };
            lines.line(("OK", AnsiColor::Green.on_default().bold()), text, BOLD);
        }
    }
    for summary in &assessment.summary {
        lines.paragraph((summary.area, plain), &summary.text, plain);
    }
    lines
}

/// As many resources as fit into `rows`, those that do not run first, and the count of the others.
fn placement(resources: &[Placement], columns: usize, mut rows: usize) -> String {
    const MAX_NAME: usize = 24;
    let mut resources = Vec::from_iter(resources);
    if resources.len() > rows {
        resources.sort_by_key(|resource| resource.state == "running");
    }
    let names = resources.iter().take(rows).map(|it| it.resource.chars().count());
    let width = names.max().unwrap_or(0).min(MAX_NAME);
    let mut text = String::new();
    for (index, Placement { resource, state, nodes, promoted, summaries, .. }) in
        resources.iter().enumerate()
    {
        let primaries = promoted.iter().map(|node| format!("{node} (promoted)"));
        let nodes = Vec::from_iter(primaries.chain(nodes.difference(promoted).cloned())).join(", ");
        let on = if nodes.is_empty() { "" } else { " on " };
        let mut lines = Lines::new(columns);
        lines.paragraph(
            ("", Style::new()),
            &format!("{resource:width$}  {state}{on}{nodes}"),
            Style::new(),
        );
        let left = resources.len() - index;
        let mut details = Lines::new(columns);
        for (node, summary) in summaries {
            details.paragraph(("", Style::new()), &format!("- {node}: {summary}"), Style::new());
        }
        if lines.rows + details.rows + usize::from(left > 1) <= rows {
            lines.rows += details.rows;
            lines.text += &details.text;
        }
        if lines.rows + usize::from(left > 1) > rows {
            if index > 0 {
                text += &format!("{:MARGIN$}and {left} more; use --all\n", "");
            }
            break;
        }
        rows -= lines.rows;
        text += &lines.text;
    }
    text
}

/// The indices of the findings that fit, and at least one. Each kind of problem is shown once before any is repeated,
/// so that 400 stopped resources do not hide the ban that stopped them.
fn select(findings: &[Finding], columns: usize, mut rows: usize) -> BTreeSet<usize> {
    let mut kinds = BTreeSet::new();
    let rank = |(index, finding): (usize, &Finding)| {
        let is_repeat = !kinds.insert((finding.severity, finding.code));
        (finding.severity == Severity::Note, is_repeat, Reverse(finding.severity), index)
    };
    let ranked: BTreeSet<_> = findings.iter().enumerate().map(rank).collect();
    let mut shown = BTreeSet::new();
    for (.., index) in ranked {
        let needed = Lines::of(&findings[index], columns).rows;
        if needed > rows && !shown.is_empty() {
            break;
        }
        rows = rows.saturating_sub(needed);
        shown.insert(index);
    }
    shown
}

/// Such as `2 critical, 1 warning`.
fn counts(findings: &[&Finding]) -> String {
    let parts = SEVERITIES.into_iter().filter_map(|severity| {
        let count = findings.iter().filter(|finding| finding.severity == severity).count();
        let plural = if count > 1 && severity <= Severity::Warning { "s" } else { "" };
        (count > 0).then(|| format!("{count} {}{plural}", label(severity).0.to_lowercase()))
    });
    parts.collect::<Vec<_>>().join(", ")
}
