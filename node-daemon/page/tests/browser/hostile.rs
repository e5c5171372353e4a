//! Names are text wherever they come from: the CIB, a record, a drill or the address.

use crate::accessibility::OVERFLOWING;
use crate::clusters::{cluster, history, primitive};
use crate::page::{Page, row};
use crate::views::with_history;
use serde_json::json;

const NODE: &str = "</svg><img src=x onerror=alert(1)>&if=a/b#%";
const RESOURCE: &str = "<svg onload=alert(1)><script>alert(1)</script>";

fn has_no_markup(page: &mut Page) {
    page.settle();
    assert_eq!(page.evaluate("document.querySelectorAll('body :is(img, svg, script)').length"), 0);
    let links =
        "[...document.querySelectorAll('a')].every((a) => a.getAttribute('href').startsWith('#'))";
    assert_eq!(page.evaluate(links), true);
}

#[test]
#[ignore = "needs chromium"]
fn names_that_look_like_markup_are_text() {
    let [node, resource] =
        [NODE, RESOURCE].map(|name| name.replace('&', "&amp;").replace('<', "&lt;"));
    let long = "long".repeat(30);
    let nodes = [
        ("anna", history("__proto__", 0)),
        (&node, history(&resource, 7)),
        (&long, history(&long, 0)),
    ];
    let resources = primitive(&resource) + &primitive("__proto__") + &primitive(&long);
    let order = format!("<rsc_order id='o' first='{resource}' then='{long}'/>");
    let directory = tempfile::tempdir().expect("a directory");
    let board = with_history(directory.path(), NODE, RESOURCE, RESOURCE);
    let mut page = Page::of(board, cluster(&nodes, &resources, &order));
    page.resize(400, 800, false);
    page.has_row(RESOURCE, "Failed", NODE);
    page.has_row("__proto__", "Started", "anna");
    page.shows("#attention", RESOURCE);
    has_no_markup(&mut page);
    assert_eq!(page.evaluate(OVERFLOWING), json!([]));

    page.click(&row(RESOURCE));
    page.shows("#why .graph", RESOURCE);
    has_no_markup(&mut page);
    assert_eq!(page.evaluate(OVERFLOWING), json!([]));
    page.press("Escape");
    page.click(&format!("[data-node={}]", json!(NODE)));
    page.choose("it fails");
    page.shows("#changes", NODE);
    let fragment = page.evaluate("location.hash.slice(1)");
    page.load(fragment.as_str().expect("text"));
    page.shows("#outcome .steps", &format!("fence {NODE}"));
    has_no_markup(&mut page);
    assert_eq!(page.evaluate(OVERFLOWING), json!([]));
    for (view, selector) in [("Survival", "#singles"), ("Incidents", "#incidents")] {
        page.choose(view);
        page.shows(selector, RESOURCE);
        has_no_markup(&mut page);
        assert_eq!(page.evaluate(OVERFLOWING), json!([]), "{view}");
    }
    assert_eq!(page.errors(), Vec::<String>::new());

    page.load("view=what-if&if=constructor/%3Cimg%3E&if=node-fails/%E0%A4%A&id=%3Cimg%3E");
    page.shows("#changes", "unknown change: constructor/<img>");
    page.shows("#why", "no node is called '%E0%A4%A'");
    has_no_markup(&mut page);
    page.load("view=toString&search=%3Cimg%3E");
    page.shows("#resources", "No resource matches");
}
