//! What-if, survival, incidents and reports.

use crate::clusters::{STORE, at_rest, live, now, without};
use crate::page::{Page, row};
use cib_model::Document;
use cluster_page::Board;
use cluster_page::incident::{Incident, Input};
use cluster_policy::Policy;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A live board with a record of events and the result of a drill, which is stored in `directory`.
pub fn with_history(directory: &Path, lost: &str, resource: &str, reason: &str) -> Board {
    let file = directory.join("drill.json");
    fs::write(&file, live::drill(lost, reason).to_string()).expect("a writable directory");
    let records = live::records(lost, resource);
    live::board_after_drill(Some(now().epoch()))
        .with_drill(file)
        .with_records(move || Ok(records.clone()))
}

#[test]
#[ignore = "needs chromium"]
fn a_what_if_lists_only_changes_survives_a_reload_and_is_exported() {
    let mut page = Page::of(live::board(), at_rest(STORE));
    page.click("[data-node=anna]");
    page.choose("it fails");
    page.shows(
        "#outcome",
        "postgres Has fewer instances anna (promoted), bert and cleo bert (promoted) and cleo",
    );
    page.shows("#outcome", "shop-web Restarts");
    page.shows("#outcome .steps", "3 promote postgres on bert 4 start db-ip on bert");
    assert!(!page.text("#outcome").contains("backup"), "it stays where it is");
    page.picture("what-if", 980, false);

    page.evaluate("const kind = document.querySelector('#changes select'); kind.value = 'option'; kind.dispatchEvent(new Event('change'))");
    page.wait_for("(document.querySelector('[name=option]').value = 'no-quorum-policy')");
    page.evaluate("document.querySelector('[name=value]').value = 'freeze'");
    page.choose("Add");
    let fragment = "view=what-if&if=node-fails/anna&if=option/no-quorum-policy/freeze";
    page.wait_for(&format!("location.hash === '#{fragment}'"));
    page.load(fragment);
    page.shows("#changes", "anna fails × option no-quorum-policy = freeze");

    let directory = tempfile::tempdir().expect("a directory");
    page.download_to(directory.path());
    page.choose("Save as TOML");
    let (file, deadline) =
        (directory.path().join("what-if.toml"), Instant::now() + Duration::from_secs(60));
    while !fs::read_to_string(&file)
        .is_ok_and(|text| text.contains("no-quorum-policy = \"freeze\""))
    {
        assert!(Instant::now() < deadline, "nothing is downloaded");
        thread::sleep(Duration::from_millis(20));
    }
    Policy::parse(&fs::read(file).expect("the file")).expect("a policy");

    page.choose("Survey further failures");
    page.shows("#singles", "Quorum is lost");
    page.choose("db-ip");
    page.shows("#why .lead", "db-ip runs on bert");
    page.evaluate("history.back()");
    page.wait_for("!document.getElementById('why')");
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn survival_and_incidents_are_pictures() {
    let directory = tempfile::tempdir().expect("a directory");
    let board =
        with_history(directory.path(), "bert", "shop-web", "nginx -t fails: unknown directive");
    let mut page = Page::of(board, at_rest(STORE));
    page.choose("Survival");
    page.shows("#singles", "1 of 3 failures without harm");
    page.shows("#singles", "cleo Down: backup.");
    page.shows("#singles", "anna Interrupted on healthy nodes: shop-ip and shop-web.");
    page.shows("#impact", "shop-ip is stopped on bert due to required db-ip start");
    page.shows("#singles", "Would fail shop-web on anna: nginx -t fails");
    page.shows("#singles", "Passed · failover in about 9.5 s");
    page.shows("#pairs", "0 of 3 pairs without harm");
    page.picture("survival", 396, false);
    page.click(".matrix [data-key='anna bert']");
    page.shows("#outcome", "Quorum is lost.");

    page.board.show(without(&at_rest(STORE), "bert", 9), now());
    page.load("view=incidents");
    page.shows("#incidents", "shop-web was down for 8.9 s (bert → anna)");
    page.shows("#incidents", "+7.300 s fencing of bert (reboot) by anna succeeded");
    page.shows("#incidents", "No record from bert");
    assert_eq!(page.evaluate("document.querySelectorAll('.span')[1].style.width"), "89%");
    page.picture("incident", 500, false);
    page.finish();
}

#[test]
#[ignore = "needs chromium"]
fn a_report_is_stepped_through() {
    let names = ["pe-input-7.bz2", "pe-warn-0.bz2", "pe-input-8.bz2", "<img src=x>"];
    let inputs = (0..).zip(names).map(|(seconds, name)| Input {
        name: format!("anna/pengine/{name}"),
        time: now().add_seconds(seconds),
    });
    let store = at_rest(STORE);
    let incident = Incident::new(inputs.collect(), move |index| match index {
        0 => Ok(store.clone()),
        1 => Ok(without(&store, "bert", 0)),
        2 => {
            let text = without(&store, "bert", 9).to_xml().replace("score=\"50\"", "score=\"5\"");
            Ok(Document::parse(&text).expect("XML"))
        }
        _ => Err("cut short".to_owned()),
    });
    let mut page = Page::of_board(Board::new("report").with_incident(incident));
    page.shows(".stepper", "Transition 1 of 4");
    page.press("n");
    page.shows("#news", "bert: online → unclean");
    page.shows("#next", "shop-web Move bert → anna");
    page.shows("#next .steps", "1 fence bert 2 start shop-ip on anna");
    page.load("3");
    page.shows("#news", "~ location.shop-on-bert.score = 50 -> 5");
    page.click(&row("shop"));
    page.shows("#why .lead", "shop runs on anna");
    page.shows(".stepper", "Transition 3 of 4");
    assert_eq!(page.errors(), Vec::<String>::new());
    page.press("n");
    page.shows("main", "<img src=x>: cut short");
    page.press("p");
    page.has_row("shop", "Started", "anna");
}
