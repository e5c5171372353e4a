//! A what-if agrees with `verify`, `survey` and `history`.

use cluster_page::Board;
use cluster_page::incident::{Incident, Input};
use cluster_policy::{Context, Edit, Facts, Policy, Simulation, verify};
use serde_json::json;

use crate::clusters::{STORE, at_rest, now};
use crate::page::Page;

const NODES: &str = "nodes = ['anna', 'bert', 'cleo']\n";
const POWER: &str = "resource.power = { agent = 'stonith:fence_apc', params.pcmk_host_list = 'anna bert cleo far' }\n";
const WEB: &str = "resource.web = { agent = 'lsb:web', monitor = '10s', prefers = { bert = 50 }, avoids = ['anna'] }\n";

fn page_of(lines: &[&str]) -> Page {
    let (text, board) = (lines.concat(), Board::of_file("shop.toml"));
    let expectations = Policy::parse(text.as_bytes()).unwrap().configuration().expect.clone();
    board.show_expecting(expectations, Default::default(), at_rest(&text), now());
    Page::of_board(board)
}

/// The tone and the text of the verdict.
fn what_if(page: &mut Page, changes: &str) -> (String, String) {
    page.load(&format!("view=what-if&if={}", changes.replace(' ', "&if=")));
    page.settle();
    let tone = page.evaluate("document.querySelector('#outcome .status').dataset.tone");
    (tone.as_str().unwrap().to_owned(), page.text("#outcome .status"))
}

#[test]
#[ignore = "needs chromium"]
fn expectations_are_checked_shown_and_saved() {
    let expect = "[[expect]]\nsurvives = 'web'\n";
    let mut page = page_of(&[NODES, POWER, WEB, expect]);
    page.shows("#health", "Healthy");
    assert_eq!(what_if(&mut page, "standby/anna").0, "ok");
    page.shows("#checks", "web survives");
    assert_eq!(what_if(&mut page, "standby/cleo").0, "bad");
    let body =
        json!({ "changes": [{ "change": "standby", "node": "cleo", "on": true }] }).to_string();
    let request = json!({ "method": "POST", "headers": { "Content-Type": "application/json" }, "body": body });
    let saved = page.evaluate(&format!("fetch('/api/policy', {request}).then((it) => it.text())"));
    let saved = Policy::parse(saved.as_str().unwrap().as_bytes()).unwrap();
    assert!(!verify(&saved, &Context::at(now())).unwrap().expectations[0].holds());
    page.finish();

    page_of(&[NODES, POWER, &WEB.replace("['anna']", "['anna', 'cleo']"), expect])
        .shows("#attention", "An expectation does not hold");
}

#[test]
#[ignore = "needs chromium"]
fn a_misspelt_change_is_refused() {
    let mut page = page_of(&[NODES, POWER, WEB]);
    for (change, reason) in [
        ("meta/web/target-role/Stoped", "Stoped"),
        ("option/no-quorum-polcy/stop", "no-quorum-polcy"),
        ("constraint/web-on-bert/node/bret", "bret"),
        ("ban/web/bret", "no node is called 'bret'"),
        ("no-option/no-quorum-polcy", "no-quorum-polcy"),
        ("grant/site", "no ticket is called 'site'"),
    ] {
        let (tone, text) = what_if(&mut page, change);
        assert!(tone == "bad" && text.contains(reason), "{change}: {text}");
        assert_eq!(page.evaluate("document.getElementById('export')"), json!(null));
    }
}

#[test]
#[ignore = "needs chromium"]
fn a_failure_has_the_verdict_of_its_cell() {
    for (power, maintenance) in [("", "false"), (POWER, "true"), (POWER, "false")] {
        let mut cib = at_rest(&[NODES, POWER, WEB].concat());
        Edit::option("maintenance-mode", maintenance).apply(&mut cib, None).unwrap();
        if power.is_empty() {
            Edit::disable("power").apply(&mut cib, None).unwrap();
        }
        let cib =
            Simulation::new(cib, now(), Facts::default()).settle().unwrap().then().cib().clone();
        let (mut page, extra) =
            (Page::of(Board::new("shop"), cib), format!("{power}maintenance {maintenance}"));
        page.load("view=survival");
        page.settle();
        let cells = page.evaluate("[...document.querySelectorAll('[data-single] a')].map((it) => [it.dataset.tone, it.title])");
        assert_eq!(cells.as_array().unwrap().len(), 3);
        for (node, cell) in ["anna", "bert", "cleo"].into_iter().zip(cells.as_array().unwrap()) {
            let (tone, text) = what_if(&mut page, &format!("node-fails/{node}"));
            let reason = text
                .split(" Everything stays")
                .next()
                .unwrap()
                .split(" The checks")
                .next()
                .unwrap();
            assert!(
                cell[0] == tone && cell[1].as_str().unwrap().contains(reason),
                "{extra}: {cell}, {tone}: {text}"
            );
            assert_eq!(
                tone == "ok",
                !power.is_empty() && maintenance == "false",
                "{extra}: {text}"
            );
        }
        page.finish();
    }
}

#[test]
#[ignore = "needs chromium"]
fn resources_move_are_banned_and_fail_repeatedly() {
    let healing =
        "options.understudy-self-healing = true\nresource-defaults.migration-threshold = 3\n";
    let mut page = page_of(&[NODES, POWER, healing, WEB]);
    for (change, command) in [
        ("move/web/cleo", "--move --resource web --node cleo"),
        ("ban/web/bert", "--ban --resource web --node bert"),
    ] {
        assert_ne!(what_if(&mut page, change).0, "bad");
        page.shows("#outcome", "web Moves bert cleo");
        page.shows("#export", command);
    }
    assert_eq!(what_if(&mut page, "move/web/anna").0, "bad");
    page.shows("#checks", "web does not move to anna");
    page.load("view=what-if");
    for row in ["web Restarts", "web Restarts", "web Moves"] {
        page.evaluate("document.querySelector('#changes select').value = 'resource-fails'; document.querySelector('#changes select').dispatchEvent(new Event('change'))");
        page.wait_for("(document.querySelector('[name=resource]').value = 'web', document.querySelector('[name=node]').value = 'bert')");
        page.choose("Add");
        page.shows("#outcome", row);
    }
    page.finish();

    let mut page = page_of(&[NODES, POWER, &healing.replace('3', "1"), WEB]);
    what_if(&mut page, "resource-fails/web/bert node-fails/cleo");
    page.shows("#outcome", "web Restarts bert bert");
}

#[test]
#[ignore = "needs chromium"]
fn survival_has_the_greatest_loss_first_and_keeps_the_what_if() {
    let only = |id: &str, others: &str| {
        format!("resource.{id} = {{ agent = 'lsb:x', avoids = [{others}] }}\n")
    };
    let pinned =
        [only("a", "'bert', 'cleo'"), only("y", "'anna', 'bert'"), only("z", "'anna', 'bert'")]
            .concat();
    let mut page = page_of(&[
        NODES,
        POWER,
        &pinned,
        "resource.zz = { agent = 'lsb:x', after = ['a', 'z'] }\n",
    ]);
    page.load("view=survival");
    page.shows("#singles tbody tr", "cleo Down: y, z and zz.");
    page.shows("#impact tbody tr", "zz");
    page.shows("#impact tfoot", "Services down 2 0 3");

    // One Tab leaves the matrix, and the worst case is readable beside the fixed column.
    assert_eq!(
        page.evaluate("document.querySelectorAll('#impact a:not([tabindex=\"-1\"])').length"),
        1
    );
    page.resize(400, 800, false);
    page.wait_for("(document.querySelector('#impact .scroll').scrollLeft = 9999, true)");
    let [first, last] = ["first", "last"].map(|it| {
        format!("document.querySelector('#impact tbody tr > :{it}-child').getBoundingClientRect()")
    });
    page.wait_for(&format!("{last}.left >= {first}.right"));

    page.load("view=what-if&if=standby/bert");
    page.choose("Survival");
    page.shows("#assumed", "After the what-if: bert enters standby.");
    page.click(".matrix [data-key='anna anna']");
    page.shows("#changes", "bert enters standby × anna fails");
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn a_search_leads_to_its_results_and_tells_the_roles_apart() {
    let mut page = page_of(&[STORE]);
    page.load("search=promoted");
    assert!(!page.text("#resources").contains("Unpromoted"));
    for key in ["Enter", "ArrowDown"] {
        page.evaluate("document.getElementById('search').focus()");
        page.press(key);
        page.has_focus(".row");
    }
    page.load("id=db");
    page.shows("#why .lead", "resource-stickiness");
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn a_report_has_the_reasons_of_history() {
    let mut cib = at_rest(&[NODES, POWER, WEB].concat());
    Edit::disable("web").apply(&mut cib, None).unwrap();
    let inputs =
        ["pe-input-1", "pe-input-2"].map(|name| Input { name: name.to_owned(), time: now() });
    let incident = Incident::new(inputs.into(), move |index| {
        if index == 0 { Ok(cib.clone()) } else { Err("cut short".to_owned()) }
    });
    let mut page = Page::of_board(Board::new("report").with_incident(incident));
    page.shows("#next", "target-role");
    page.press("n");
    page.shows("#health", "Unknown");
}
