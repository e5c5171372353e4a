//! Large clusters.

use crate::accessibility::OVERFLOWING;
use crate::clusters::{absent, as_device, cluster, history, now, primitive};
use crate::page::{Page, row};
use cib_model::{Document, schema};
use cluster_page::Board;
use cluster_page::change::Change;
use serde_json::json;

/// Resources that are spread evenly; the first `failed` have failed. With `probed`, each has history on every node.
fn crowd(nodes: usize, resources: usize, failed: usize, probed: bool) -> Document {
    let names: Vec<String> = (1..=nodes).map(|number| format!("node{number:02}")).collect();
    let mut histories = vec![String::new(); nodes];
    histories[0] += &as_device(&history("fence", 0));
    let mut configured = String::new();
    for number in 0..resources {
        let id = format!("service{number:03}");
        for (node, known) in histories.iter_mut().enumerate() {
            if node == (number + 1) % nodes {
                *known += &history(&id, if number < failed { 7 } else { 0 });
            } else if probed {
                *known += &absent(&id);
            }
        }
        configured += &primitive(&id);
    }
    let nodes: Vec<(&str, String)> = names.iter().map(String::as_str).zip(histories).collect();
    let mut cib = cluster(&nodes, &configured, "");
    let probes =
        Change::Option { name: "enable-startup-probes".into(), value: Some(probed.to_string()) };
    probes.apply(&mut cib).expect("an option");
    cib
}

#[test]
#[ignore = "needs chromium"]
fn an_update_leaves_focus_scroll_and_search_alone() {
    let mut page = Page::of(Board::of_file("cib.xml"), crowd(16, 400, 0, false));
    page.shows(".head .map", "node15 node16");
    page.press("/");
    page.has_focus("#search");
    page.press("v");
    page.wait_for("document.querySelectorAll('.row[data-key]').length === 400");
    page.evaluate("document.querySelector('main').scrollTop = 4000");
    page.settle();
    let top =
        format!("document.querySelector({}).getBoundingClientRect().top", json!(row("service140")));
    let before = page.evaluate(&top);

    page.board.show(crowd(16, 400, 12, false), now());
    page.shows("#health", "Critical 12 problems");
    page.has_row("service001", "Failed", "node03");
    page.settle();
    assert_eq!(page.evaluate(&top), before, "the findings above have moved the rows");
    assert_eq!(
        page.evaluate("[document.activeElement.id, document.activeElement.value]"),
        json!(["search", "v"])
    );
    let edges =
        "['main', '.head'].map((it) => document.querySelector(it).getBoundingClientRect().top)";
    let edges = page.evaluate(edges);
    assert_eq!(edges[0], edges[1], "the headings stick");

    page.board.show(crowd(16, 400, 2, false), now());
    page.load("");
    page.picture("large", 860, true);
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn a_thousand_resources_on_a_hundred_nodes_fit() {
    let mut page = Page::of(Board::of_file("cib.xml"), crowd(100, 1000, 200, false));
    page.shows("#attention", "Show 199 more like this");
    page.has_row("service998", "Started", "node100");
    assert_eq!(page.evaluate("document.querySelectorAll('.tile').length"), 100);
    assert_eq!(page.evaluate(OVERFLOWING), json!([]));
    page.evaluate("location.hash = 'problems=only&search=node100'");
    page.has_rows(&["service098", "service198"]);
    page.finish();
}

/// `PAGE_LOADS` sets the number of samples, and `PAGE_CIB` names another file to measure.
#[test]
#[ignore = "needs chromium; prints times, which need a release build and an idle host"]
fn first_paint_of_400_resources() {
    let cib = std::env::var_os("PAGE_CIB").map_or_else(
        || crowd(16, 400, 0, true),
        |path| {
            let mut cib =
                Document::parse_bytes(&std::fs::read(path).expect("a file")).expect("XML");
            schema::upgrade(&mut cib).expect("a CIB");
            cib
        },
    );
    let loads = std::env::var("PAGE_LOADS").map_or(1, |loads| loads.parse().expect("a number"));
    let mut page = Page::of(Board::of_file("cib.xml"), cib.clone());
    page.resize(1440, 900, false);
    let paint = "performance.getEntriesByName('first-contentful-paint')[0]";
    // The first visitor after a change waits for the assessment; later ones do not.
    for (visitor, is_first) in [("first", true), ("later", false)] {
        let mut times = [const { Vec::new() }; 3];
        for _ in 0..loads {
            if is_first {
                page.open("about:blank");
                page.board.show(cib.clone(), now());
            }
            page.load("");
            page.wait_for(paint);
            page.shows("#health", "instances running");
            // Otherwise the server would still be calculating it during the next load.
            page.wait_for("performance.getEntriesByType('resource').some(({name}) => name.endsWith('advice'))");
            let marks = "document.documentElement.dataset";
            let all = page.evaluate(&format!("[{paint}.startTime, {marks}.ready ?? {marks}.complete, {marks}.complete].map(Math.round)"));
            (0..3).for_each(|at| times[at].push(all[at].as_u64().expect("a number")));
        }
        times.iter_mut().for_each(|times| times.sort_unstable());
        let [paint, screen, all] = times;
        println!(
            "{visitor} visitor, in ms: first paint {paint:?}; health and first rows {screen:?}; all rows {all:?}"
        );
    }
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn the_matrix_of_a_hundred_services_has_the_worst_first_and_keeps_its_headings() {
    let constraints = "<constraints>
        <rsc_order id='o' first='service000' then='service077'/>
        <rsc_location id='l' rsc='service099'><rule id='r' score='-INFINITY'>
        <expression id='e' attribute='#uname' operation='ne' value='node05'/></rule></rsc_location></constraints>";
    let text = crowd(16, 100, 0, true).to_xml().replace("<constraints/>", constraints);
    let sticky = "<rsc_defaults><meta_attributes id='d'><nvpair id='s' name='resource-stickiness' value='1'/>
        </meta_attributes></rsc_defaults></configuration>";
    let cib = Document::parse(&text.replace("</configuration>", sticky)).expect("XML");
    let mut page = Page::of(Board::of_file("cib.xml"), cib);
    page.resize(1440, 900, false);
    page.load("view=survival");
    page.shows("#impact", "Of 100 services, 1 can be down, and 1 interrupted on a healthy node");
    page.wait_for("document.querySelectorAll('.impact tbody td a').length === 1600");
    page.shows(".impact tbody tr:nth-child(1)", "service099 is stopped because");
    page.shows(".impact tbody tr:nth-child(2)", "service077 is stopped on node15");
    assert_eq!(page.evaluate(OVERFLOWING), json!([]));

    let scroll = "document.querySelector('#impact .scroll')";
    assert_eq!(page.evaluate(&format!("{scroll}.scrollWidth <= {scroll}.clientWidth")), true);
    page.evaluate("document.getElementById('impact').scrollIntoView()");
    page.picture("impact", 760, false);
    page.evaluate(&format!("{scroll}.scrollTop = 1500"));
    page.settle();
    let edges = page.evaluate(
        "['#impact .scroll', '.impact thead th'].map((it) => Math.round(document.querySelector(it).getBoundingClientRect().top))",
    );
    assert_eq!(edges[0], edges[1], "the headings stick");

    page.click(".impact [data-kind=down]");
    page.shows("#changes", "node05 fails");
    page.finish();
}
