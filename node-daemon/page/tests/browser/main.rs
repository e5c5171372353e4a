//! The page in a real browser: a failover seen, a question asked, a what-if, names that look like markup, small and dark
//! screens, and how long all that takes.
//!
//! With `PAGE_PICTURES=DIRECTORY` the pictures of the documentation are taken anew.

#[path = "../clusters/mod.rs"]
mod clusters;
mod devtools;

use cib_model::Document;
use cluster_page::incident::{Incident, Input};
use cluster_page::{Access, Board};
use clusters::{absent, as_device, cluster, history, now, primitive, serve, shop, shop_with};
use devtools::Browser;
use serde_json::json;
use std::fmt::Write;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

fn open(cib: Document) -> (Arc<Board>, Browser) {
    let board = Arc::new(Board::new("shop.xml"));
    board.show(cib, now());
    let address = serve(Arc::clone(&board), Access::default());
    let mut browser = Browser::start();
    browser.open(&format!("http://{address}/"));
    browser.wait_for("document.documentElement.dataset.ready");
    (board, browser)
}

/// Saves a picture for the documentation, if somebody wants it.
fn picture(browser: &mut Browser, name: &str) {
    let bytes = browser.picture();
    assert!(bytes.len() > 5_000, "a picture of {} bytes shows nothing", bytes.len());
    if let Some(directory) = std::env::var_os("PAGE_PICTURES") {
        let path = PathBuf::from(directory).join(name);
        std::fs::write(path, bytes).expect("the pictures can be written");
    }
}

/// The text of a resource's cell on a node.
fn cell(resource: &str, column: usize) -> String {
    format!(
        "[...document.querySelectorAll('tbody tr')].find((row) => row.cells[0].dataset.id === '{resource}').cells[{column}].textContent"
    )
}

/// A shop with a group and a clone on five nodes; `lost`: the first one was fenced, and the group runs on the second.
fn large_shop(lost: bool) -> Document {
    let ping = history("ping", 0);
    let shop = history("vip", 0) + &history("web", 0) + &ping;
    let fence = as_device(&history("fence", 0));
    let nodes = [
        ("anna", if lost { String::new() } else { shop.clone() }),
        ("bert", if lost { shop } else { ping.clone() }),
        ("cleo", history("db", 0) + &ping),
        ("dora", ping.clone() + &fence),
        ("emil", ping.clone()),
    ];
    let resources = format!(
        "<group id='shop'>{}{}</group>{}<clone id='ping-clone'>{}</clone>",
        primitive("vip"),
        primitive("web"),
        primitive("db"),
        primitive("ping")
    );
    let constraints = "<rsc_location id='shop-likes-anna' rsc='shop' node='anna' score='100'/>
        <rsc_colocation id='shop-not-with-db' rsc='shop' with-rsc='db' score='-INFINITY'/>
        <rsc_order id='db-then-shop' first='db' then='shop'/>";
    let mut cib = cluster(&nodes, &resources, constraints);
    cib.set_attribute(cib.root_id(), "dc-uuid", "2");
    if !lost {
        return cib;
    }
    let gone = "in_ccm='false' crmd='offline' join='down' expected='down'";
    let text = cib.to_xml().replacen(
        "in_ccm=\"true\" crmd=\"online\" join=\"member\" expected=\"member\"",
        gone,
        1,
    );
    Document::parse(&text).expect("it is still XML")
}

#[test]
#[ignore = "needs chromium"]
fn a_failover_a_question_and_a_what_if() {
    let (board, mut browser) = open(large_shop(false));
    browser.resize(1180, 640, false);
    assert_eq!(browser.evaluate(&cell("shop", 1)), json!("● 2"));
    browser.press("ArrowDown");
    browser.evaluate("document.querySelector('th[data-id=shop] .fold').click()");
    assert_eq!(browser.evaluate(&cell("vip", 1)), json!("●"));

    browser.evaluate("document.querySelector('tbody th[data-id=web]').click()");
    browser.wait_for("document.getElementById('why').dataset.id === 'web'");
    let why = browser.evaluate("document.getElementById('why').innerText").to_string();
    assert!(why.contains("web is active on anna") && why.contains("shop-likes-anna"), "{why}");
    picture(&mut browser, "page-why.png");

    board.show(large_shop(true), now());
    browser.wait_for(&format!("{} === '● 2'", cell("shop", 2)));
    assert_eq!(browser.evaluate(&cell("shop", 1)), json!("–"));
    picture(&mut browser, "page-failover.png");

    browser.evaluate("document.querySelector('thead th[data-id=bert]').click()");
    browser.wait_for("document.getElementById('why').dataset.id === 'bert'");
    browser.evaluate("[...document.querySelectorAll('#why button')].find((b) => b.textContent === 'it fails').click()");
    browser.wait_for("document.getElementById('if').dataset.ms");
    assert_eq!(browser.evaluate(&cell("shop", 2)), json!("● 2 → –"));
    let told = browser.evaluate("document.getElementById('if').innerText").to_string();
    assert!(told.contains("the cluster reaches a stable state"), "{told}");
    browser.evaluate("[...document.querySelectorAll('#if button')].find((b) => b.textContent.startsWith('And then')).click()");
    browser.wait_for("document.getElementById('survey').dataset.tried");
    picture(&mut browser, "page-what-if.png");
    browser.press("u");
    browser.wait_for("document.getElementById('if').hidden");
    assert_eq!(browser.evaluate(&cell("shop", 2)), json!("● 2"));

    board.lose("the node has stopped");
    browser.wait_for(
        "document.getElementById('contact').textContent.includes('the node has stopped')",
    );
    assert_eq!(browser.errors(), Vec::<String>::new());
}

#[test]
#[ignore = "needs chromium"]
fn an_incident_is_stepped_through() {
    let names = ["pe-input-7.bz2", "pe-warn-0.bz2", "pe-input-8.bz2", "<img src=x>"];
    let inputs = (0..).zip(names).map(|(seconds, name)| Input {
        name: format!("bert/pengine/{name}"),
        time: now().add_seconds(seconds),
    });
    let incident = Incident::new(inputs.collect(), |index| {
        let edited = |lost, old, new| {
            Document::parse(&large_shop(lost).to_xml().replacen(old, new, 1)).expect("XML")
        };
        match index {
            0 => Ok(large_shop(false)),
            1 => {
                Ok(edited(false, r#"in_ccm="true" crmd="online""#, "in_ccm='false' crmd='offline'"))
            }
            2 => Ok(edited(true, r#"score="100""#, "score='50'")),
            _ => Err("cut short".to_owned()),
        }
    });
    let address = serve(Arc::new(Board::new("report").with_incident(incident)), Access::default());
    let mut browser = Browser::start();
    browser.resize(1180, 640, false);
    browser.open(&format!("http://{address}/"));
    let says =
        |panel, text| format!("document.getElementById('{panel}').innerText.includes('{text}')");
    browser.wait_for(&says("transition", "1 of 4"));
    browser.press("n");
    browser.wait_for(&says("transition", "anna: online → unclean"));
    browser.wait_for(&says("transition", "Move web anna → bert"));
    assert_eq!(browser.evaluate(&cell("shop", 2)), json!("– → ● 2"));
    picture(&mut browser, "page-incident.png");
    browser.press("n");
    browser.wait_for(&says("transition", "rsc_location shop-likes-anna was changed"));
    browser.evaluate("document.querySelector('tbody th[data-id=shop]').click()");
    browser.wait_for(&says("why", "active on bert"));
    browser.evaluate("document.querySelector('#risks-section summary').click()");
    browser.wait_for(&says("risks", "failures tried"));
    assert_eq!(browser.errors(), Vec::<String>::new());
    browser.press("n");
    browser.wait_for(&says("transition", "<img src=x>: cut short"));
    browser.press("p");
    browser.wait_for(&says("transition", "3 of 4"));
    browser.resize(400, 800, true);
    assert_eq!(browser.evaluate("document.documentElement.scrollWidth"), json!(400));
}

#[test]
#[ignore = "needs chromium"]
fn names_that_look_like_markup_are_text() {
    let hostile = "&lt;img src=x onerror=document.title=1&gt;";
    let nodes = [(hostile, history(hostile, 7))];
    let (_board, mut browser) = open(cluster(&nodes, &primitive(hostile), ""));
    browser.evaluate("document.querySelectorAll('tbody th')[1].click()");
    browser.wait_for("document.getElementById('why').dataset.id");
    browser.evaluate("document.querySelector('thead th:nth-child(2)').click()");
    browser.wait_for("document.getElementById('why').innerText.includes('is a member')");
    assert_eq!(browser.evaluate("document.images.length"), json!(0));
    assert_eq!(browser.evaluate("document.title"), json!("shop"));
    let shown = browser.evaluate("document.querySelectorAll('tbody th')[1].textContent");
    assert_eq!(
        shown.as_str().map(|text| text.starts_with("<img src=x onerror")),
        Some(true),
        "{shown}"
    );
    assert_eq!(browser.errors(), Vec::<String>::new());
}

#[test]
#[ignore = "needs chromium"]
fn it_fits_a_phone_and_is_dark_where_that_is_wanted() {
    let (_board, mut browser) = open(shop_with(7));
    browser.resize(400, 800, true);
    let width = browser.evaluate("document.documentElement.scrollWidth");
    assert!(width.as_u64().is_some_and(|width| width <= 400), "{width} pixels wide");
    let paper = browser.evaluate("getComputedStyle(document.body).backgroundColor");
    assert_eq!(paper, json!("rgb(13, 17, 23)"));
    // By keyboard alone: to the resource that failed, and why.
    browser.evaluate("document.querySelector('#grid [tabindex=\"0\"]').focus()");
    browser.press("ArrowDown");
    browser.press("ArrowDown");
    browser.press("Enter");
    browser.wait_for("document.getElementById('why').dataset.id === 'web'");
    let why = browser.evaluate("document.getElementById('why').innerText").to_string();
    assert!(why.contains("crm_resource --cleanup --resource web --node anna"), "{why}");
    picture(&mut browser, "page-phone.png");
    browser.press("f");
    browser.wait_for("document.getElementById('if').dataset.ms");
    assert_eq!(browser.errors(), Vec::<String>::new());
}

/// 400 resources on 16 nodes.
fn crowd() -> Document {
    let names: Vec<String> = (1..=16).map(|number| format!("node{number:02}")).collect();
    let mut histories = vec![String::new(); names.len()];
    let mut resources = String::new();
    for number in 0..400 {
        let id = format!("service{number:03}");
        for (node, known) in histories.iter_mut().enumerate() {
            *known += &if node == number % names.len() { history(&id, 0) } else { absent(&id) };
        }
        let _ = write!(resources, "{}", primitive(&id));
    }
    let nodes: Vec<(&str, String)> = names.iter().map(String::as_str).zip(histories).collect();
    cluster(&nodes, &resources, "")
}

#[test]
#[ignore = "measures time: needs chromium, a release build and an idle machine"]
fn a_crowd_is_shown_and_asked_quickly() {
    let (_board, mut browser) = open(crowd());
    let (mut shown, mut answered) = (Vec::new(), Vec::new());
    let address = browser.evaluate("location.href");
    for _ in 0..9 {
        browser.open(address.as_str().expect("an address"));
        browser.wait_for("document.documentElement.dataset.ready");
        let time = browser.evaluate("Number(document.documentElement.dataset.ready)");
        shown.push(time.as_f64().expect("a number"));
        // The page asks for advice on the configuration at first.
        thread::sleep(Duration::from_millis(200));
        browser.evaluate("fails('node03')");
        browser.wait_for("document.getElementById('if').dataset.ms");
        let time = browser.evaluate("Number(document.getElementById('if').dataset.ms)");
        answered.push(time.as_f64().expect("a number"));
        browser.wait_for("[...unseenRows()].some((row) => row.querySelector('.gone'))");
    }
    browser.resize(1180, 640, false);
    picture(&mut browser, "page-crowd.png");
    println!("first pictures: {shown:?}, what-ifs: {answered:?}");
    let [shown, answered] = [shown, answered].map(|mut times| {
        times.sort_by(f64::total_cmp);
        times[times.len() / 2]
    });
    println!(
        "400 resources on 16 nodes: first picture after {shown} ms, a what-if after {answered} ms"
    );
    if !cfg!(debug_assertions) {
        assert!(shown < 300.0, "first picture after {shown} ms");
        assert!(answered < 100.0, "a what-if after {answered} ms");
    }
}

#[test]
#[ignore = "needs openssl and curl"]
fn with_tls_and_a_token_others_are_let_in() {
    let directory = tempfile::tempdir().expect("a directory");
    let (certificate, key) = (directory.path().join("node.pem"), directory.path().join("node.key"));
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=node1"])
        .args(["-addext", "subjectAltName=DNS:node1.example,IP:127.0.0.1"])
        .arg("-out")
        .arg(&certificate)
        .arg("-keyout")
        .arg(&key)
        .output()
        .expect("openssl runs");
    assert!(made.status.success(), "{made:?}");
    let token = "0123456789abcdefghij";
    let access = Access::default()
        .with_token(token)
        .and_then(|access| access.with_tls(&certificate, &key))
        .expect("they are in order");
    access.suffices("0.0.0.0:7680".parse().expect("an address")).expect("token and TLS are enough");
    let board = Arc::new(Board::new("shop.xml"));
    board.show(shop(), now());
    let port = serve(board, access).port();
    let ask = |host: &str, path: &str| {
        let output = Command::new("curl")
            .args([
                "--silent",
                "--show-error",
                "--noproxy",
                "*",
                "--resolve",
                &format!("{host}:{port}:127.0.0.1"),
            ])
            // The certificate is not made for the second name; the server has to refuse it nevertheless.
            .arg("--insecure")
            .arg(format!("https://{host}:{port}{path}"))
            .output()
            .expect("curl runs");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    assert!(ask("node1.example", "/api/state").contains("\"web\""));
    assert!(ask("rebound.example", "/api/state").contains("Host header not allowed"));
}
