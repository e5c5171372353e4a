//! Every view, light and dark, wide and narrow: axe-core finds nothing serious, and nothing is wider than the window.

use crate::clusters::{STORE, at_rest, now, without};
use crate::page::Page;
use crate::views::with_history;
use serde_json::json;

const AXE: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/javascript/node_modules/axe-core/axe.min.js");

/// The elements that reach beyond the window, unless they are in a box that is meant to scroll sideways.
pub const OVERFLOWING: &str = "[...document.querySelectorAll('body *')].filter((it) => !it.closest('.scroll, .unseen')
    && it.getBoundingClientRect().right > document.documentElement.clientWidth + 0.5).map((it) => it.outerHTML.slice(0, 200))";

fn check(page: &mut Page, view: &str) {
    let serious = "axe.run({resultTypes: ['violations']}).then(({violations}) => violations
        .filter(({impact}) => ['serious', 'critical'].includes(impact))
        .map(({id, nodes}) => [id, nodes[0].html, nodes[0].failureSummary]))";
    for (width, dark) in [(1440, false), (1440, true), (400, false)] {
        page.resize(width, 1400, dark);
        page.settle();
        assert_eq!(page.evaluate(serious), json!([]), "{view} at {width}, dark: {dark}");
        assert_eq!(page.evaluate(OVERFLOWING), json!([]), "{view} at {width}");
    }
}

#[test]
#[ignore = "needs chromium and axe-core"]
fn every_view_passes_axe_and_fits() {
    let directory = tempfile::tempdir().expect("a directory");
    let board = with_history(directory.path(), "bert", "shop-web", "nginx -t fails");
    let mut page = Page::of(board, without(&at_rest(STORE), "cleo", 0));
    page.evaluate(&(std::fs::read_to_string(AXE).expect("axe-core; see install.sh") + ";0"));
    page.choose("Show the steps");
    page.click("#attention .more");
    check(&mut page, "a failing cluster");

    page.board.show(at_rest(STORE), now());
    page.shows("#attention", "Failover may not work");
    for (fragment, selector) in [
        ("id=shop", ".graph"),
        ("view=incidents", ".timeline"),
        ("view=survival", "#drill"),
        ("view=what-if&if=node-fails/anna&if=standby/cleo", ".steps"),
    ] {
        page.evaluate(&format!("location.hash = '{fragment}'"));
        page.wait_for(&format!("document.querySelector('{selector}')"));
        check(&mut page, fragment);
    }
    page.choose("Overview");
    page.board.lose("the node has stopped");
    page.shows("#attention", "Understudy is not running");
    check(&mut page, "a lost cluster");
    page.resize(400, 800, true);
    assert_eq!(page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(14, 17, 22)");
    page.finish();
}
