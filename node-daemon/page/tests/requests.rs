//! What the server answers, and what it refuses.

mod clusters;
#[path = "requests/dashboard.rs"]
mod dashboard;

use cluster_page::access::{Access, AccessError, Refusal};
use cluster_page::board::Board;
use cluster_page::http::Request;
use cluster_page::server::{MOST_CONNECTIONS, ServeError, Server};
use clusters::{cluster, now, primitive, serve, shop, shop_with};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

fn board() -> Arc<Board> {
    let board = Board::new("shop.xml");
    board.show(shop(), now());
    Arc::new(board)
}

/// Sends text and gives the status and what follows the head.
fn exchange(address: SocketAddr, request: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.expect("a status"), body.to_owned())
}

fn get(address: SocketAddr, path: &str) -> (u16, String) {
    exchange(address, &format!("GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n"))
}

fn ask(address: SocketAddr, path: &str, question: &Value) -> (u16, Value) {
    let body = question.to_string();
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let (status, answer) = exchange(address, &(head + &body));
    (status, serde_json::from_str(&answer).expect("JSON"))
}

#[test]
fn the_page_needs_nothing_else_and_tells_the_state() {
    let address = serve(board(), Access::default());
    let (status, page) = get(address, "/");
    assert_eq!(status, 200);
    for outside in ["src=", "@import url", "url(", "https:", "{nonce}", "{style}", "{modules}"] {
        assert!(!page.contains(outside), "{outside}");
    }
    let (_, state) = get(address, "/api/state");
    let state: Value = serde_json::from_str(&state).expect("JSON");
    assert_eq!((&state["title"], &state["contact"]), (&json!("shop.xml"), &json!("present")));
    let web = &state["cluster"]["resources"][1];
    assert_eq!((&web["id"], &web["on"]["anna"]["role"]), (&json!("web"), &json!("Started")));
    assert_eq!(get(address, "/elsewhere").0, 404);
}

#[test]
fn why_names_constraint_failure_and_remedy() {
    let board = board();
    let address = serve(Arc::clone(&board), Access::default());
    let (_, why) = ask(address, "/api/why", &json!({"id": "web"}));
    let text = why["placements"][0]["nodes"][0].to_string();
    assert!(text.contains("web-likes-anna") && text.contains("chosen"), "{text}");
    board.show(shop_with(7), now());
    let (_, why) = ask(address, "/api/why", &json!({"id": "web"}));
    assert_eq!(why["points"][0], "monitor of web failed on anna (exit code 7): no process");
    assert_eq!(why["remedies"][0]["command"], "understudy resource cleanup web --node anna");
    assert!(why["steps"].to_string().contains("web_stop_0 on anna"), "{why}");
    let (_, node) = ask(address, "/api/why", &json!({"id": "anna"}));
    assert_eq!(node["kind"], "node");
    assert_eq!(get(address, "/api/why?id=nobody").0, 404);
}

#[test]
fn advice_tells_what_will_not_work() {
    let board = Board::new("shop.xml");
    let order = "<rsc_order id='o1' first='a' then='b'/><rsc_order id='o2' first='b' then='a'/>";
    let resources = primitive("a") + &primitive("b");
    board.show(cluster(&[("anna", String::new())], &resources, order), now());
    let address = serve(Arc::new(board), Access::default());
    assert!(get(address, "/api/advice").1.contains("orderings o1, o2 form a cycle"));
}

#[test]
fn what_if_shows_the_end_and_changes_nothing() {
    let board = board();
    let address = serve(Arc::clone(&board), Access::default());
    let before = get(address, "/api/state");
    let fails = json!({"changes": [{"change": "node-fails", "node": "anna"}]});
    let (status, answer) = ask(address, "/api/what-if", &fails);
    assert_eq!((status, &answer["stable"]), (200, &json!(true)), "{answer}");
    let web =
        answer["moved"].as_array().and_then(|all| all.iter().find(|m| m["resource"] == "web"));
    assert_eq!(web.expect("web moves")["after"][0]["node"], "cleo");
    let (_, why) = ask(address, "/api/why", &json!({"id": "web", "changes": fails["changes"]}));
    assert_eq!(why["summary"], "web is active on cleo");

    let configured = json!({"changes": [
        {"change": "constraint", "id": "web-likes-anna", "set": ["score", "-INFINITY"]},
        {"change": "standby", "node": "bert", "on": true},
        {"change": "option", "name": "no-quorum-policy", "value": "freeze"},
        {"change": "meta", "resource": "db", "name": "target-role", "value": "Stopped"},
    ]});
    let (_, answer) = ask(address, "/api/what-if", &configured);
    let commands: Vec<&str> =
        answer["commands"].as_array().expect("commands").iter().filter_map(Value::as_str).collect();
    assert_eq!(commands.len(), 4);
    assert!(commands[0].contains("score=\"-INFINITY\""), "{commands:?}");
    assert_eq!(commands[1], "crm_attribute --node bert --name standby --update on");
    assert!(answer["moved"].to_string().contains("cleo"), "{answer}");
    let export = ask_for_text(address, "/api/export", &configured);
    assert!(export.contains("no-quorum-policy") && export.contains("target-role"), "{export}");

    let (_, failures) = ask(address, "/api/survey", &json!({"changes": []}));
    assert_eq!(failures.as_array().map(Vec::len), Some(6), "three nodes and three pairs");
    assert_eq!(get(address, "/api/state"), before, "the cluster is as it was");
}

fn ask_for_text(address: SocketAddr, path: &str, question: &Value) -> String {
    let body = question.to_string();
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    exchange(address, &(head + &body)).1
}

#[test]
fn questions_that_make_no_sense_are_refused_with_the_reason() {
    let address = serve(board(), Access::default());
    let many = vec![json!({"change": "node-fails", "node": "anna"}); 65];
    for (changes, status, reason) in [
        (json!([{"change": "node-fails", "node": "nobody"}]), 422, "no node is called 'nobody'"),
        (
            json!([{"change": "constraint", "id": "web", "set": null}]),
            422,
            "no constraint is called 'web'",
        ),
        (
            json!([{"change": "constraint", "id": "web-likes-anna", "set": ["score", "much"]}]),
            422,
            "a cluster would refuse this",
        ),
        (json!([{"change": "explode"}]), 400, "unknown variant"),
        (json!(many), 422, "too many changes in one request: 65 (limit 64)"),
    ] {
        let (got, answer) = ask(address, "/api/what-if", &json!({"changes": changes}));
        assert_eq!(got, status, "{answer}");
        assert!(answer["error"].as_str().is_some_and(|error| error.contains(reason)), "{answer}");
    }
}

#[test]
fn the_request_in_the_manual_is_accepted() {
    let manual = include_str!("../../../docs/reference/http-api.md");
    let body = manual.split_once(" -d '").and_then(|(_, rest)| rest.split('\'').next());
    let question = serde_json::from_str(body.expect("a curl command")).expect("JSON");
    let (status, answer) = ask(serve(board(), Access::default()), "/api/what-if", &question);
    assert_eq!(status, 200, "{answer}");
}

#[test]
fn changes_are_pushed_as_events() {
    let board = board();
    let address = serve(Arc::clone(&board), Access::default());
    let mut stream = TcpStream::connect(address).expect("it listens");
    write!(stream, "GET /api/events HTTP/1.1\r\nHost: {address}\r\n\r\n").expect("it reads");
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let mut next =
        |wanted: &str| lines.find(|line| line.starts_with("data: {") && line.contains(wanted));
    assert!(next("present").is_some());
    board.show(shop_with(7), now());
    assert!(next("present").is_some());
    board.lose("the node has stopped");
    assert!(next("the node has stopped").is_some());
}

#[test]
fn metrics_have_the_names_that_dashboards_know() {
    let board = board();
    let address = serve(Arc::clone(&board), Access::default());
    let (_, text) = get(address, "/metrics");
    for line in [
        "ha_cluster_pacemaker_nodes{node=\"anna\",status=\"online\",type=\"member\"} 1",
        "ha_cluster_pacemaker_resources{agent=\"ocf:pacemaker:Dummy\",clone=\"\",group=\"\",managed=\"true\",\
         node=\"anna\",resource=\"web\",role=\"started\",status=\"active\"} 1",
        "ha_cluster_pacemaker_location_constraints{constraint=\"web-likes-anna\",node=\"anna\",resource=\"web\",role=\"\"} 100",
        "ha_cluster_pacemaker_fail_count{node=\"anna\",resource=\"web\"} 0",
        "ha_cluster_pacemaker_stonith_enabled 1",
        "ha_cluster_scrape_success{collector=\"pacemaker\"} 1",
    ] {
        assert!(text.lines().any(|known| known == line), "{line}\n{text}");
    }
    assert!(text.ends_with("# EOF\n"));
    board.lose("gone");
    let (_, text) = get(address, "/metrics");
    assert!(
        !text.contains("ha_cluster_pacemaker_nodes"),
        "old values are not told as present ones"
    );
    assert!(text.contains("ha_cluster_scrape_success{collector=\"pacemaker\"} 0"));
    assert!(text.contains("\nunderstudy_health 3\n"), "{text}");
}

#[test]
fn names_are_data_whatever_they_contain() {
    let hostile = "&lt;/script&gt;&lt;img src=x onerror=alert(1)&gt;";
    let board = Arc::new(Board::new("</title><script>alert(1)</script>"));
    board.show(cluster(&[(hostile, String::new())], &primitive(hostile), ""), now());
    let address = serve(board, Access::default());
    let (_, page) = get(address, "/");
    assert!(!page.contains("alert(1)"), "the page itself has no names in it");
    let (_, state) = get(address, "/api/state");
    let state: Value = serde_json::from_str(&state).expect("JSON");
    assert_eq!(state["cluster"]["nodes"][0]["name"], "</script><img src=x onerror=alert(1)>");
}

#[test]
fn requests_from_other_pages_and_under_other_names_are_refused() {
    let address = serve(board(), Access::default());
    let with =
        |headers: &str| exchange(address, &format!("GET /api/state HTTP/1.1\r\n{headers}\r\n\r\n"));
    assert_eq!(with(&format!("Host: localhost:{}", address.port())).0, 200);
    assert_eq!(with("Host: rebound.example").0, 403);
    assert_eq!(with("X: y").0, 403);
    assert_eq!(with(&format!("Host: {address}\r\nOrigin: http://elsewhere.example")).0, 403);
    assert_eq!(with(&format!("Host: {address}\r\nSec-Fetch-Site: cross-site")).0, 403);
    let form = format!(
        "POST /api/what-if HTTP/1.1\r\nHost: {address}\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\n{{}}"
    );
    assert_eq!(exchange(address, &form).0, 415);
    let long = format!("GET /{} HTTP/1.1\r\nHost: {address}\r\n\r\n", "x".repeat(20_000));
    assert_eq!(exchange(address, &long).0, 431);
}

#[test]
fn idle_connections_give_way_to_new_ones() {
    let address = serve(board(), Access::default());
    let mut idle: Vec<TcpStream> =
        (0..MOST_CONNECTIONS).map(|_| TcpStream::connect(address).expect("it listens")).collect();
    assert_eq!(get(address, "/metrics").0, 200);
    let mut answer = String::new();
    idle[0].read_to_string(&mut answer).expect("the oldest is closed");
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 408"), "{answer}");
}

#[test]
fn beyond_this_machine_only_with_token_and_tls() {
    let open = "0.0.0.0:0".parse().expect("an address");
    let token = || Access::default().with_token("0123456789abcdefghij").expect("long enough");
    for (access, missing) in
        [(Access::default(), "a token and TLS"), (token(), "TLS (--certificate")]
    {
        match Server::bind(open, access, board()) {
            Err(ServeError::Access(error @ AccessError::Open(..))) => {
                assert!(error.to_string().contains(missing), "{error}");
            }
            other => panic!("{other:?}"),
        }
    }
    assert!(matches!(Access::default().with_token("short"), Err(AccessError::ShortToken(5))));
}

#[test]
fn strangers_need_the_token() {
    let here = "127.0.0.1:7680".parse().expect("an address");
    let token = "0123456789abcdefghij";
    let access = Access::default().with_token(token).expect("long enough");
    let admit = |access: &Access, target: &str, headers: &str, user: Option<u32>| {
        let text = format!("GET {target} HTTP/1.1\r\nHost: 127.0.0.1:7680\r\n{headers}\r\n\r\n");
        let request = Request::read(&mut text.as_bytes()).expect("a request");
        access.admit(&request, here, || user)
    };
    let stranger = Some(u32::MAX - 7);
    let refused = Err(Refusal::Stranger);
    assert_eq!(admit(&access, "/", "X: y", Some(0)), Ok(()));
    assert_eq!(admit(&access, "/", "X: y", stranger), refused);
    assert_eq!(admit(&access, "/", "X: y", None), refused);
    for header in [
        format!("Authorization: Bearer {token}"),
        format!("Cookie: a=b; cluster-page-7680={token}"),
    ] {
        assert_eq!(admit(&access, "/api/state", &header, stranger), Ok(()));
        assert_eq!(admit(&access, "/api/state", &header[..header.len() - 1], stranger), refused);
        assert_eq!(
            admit(&Access::default(), "/api/state", &header, stranger),
            refused,
            "there is no token"
        );
    }
    assert_eq!(admit(&access, &format!("/?token={token}"), "X: y", stranger), Ok(()));
}

const TOKEN: &str = "0123456789+bcdefghij=";

fn admit_stranger(access: &Access, target: &str, header: &str) -> Result<(), Refusal> {
    let text = format!("GET {target} HTTP/1.1\r\nHost: 127.0.0.1:7680\r\n{header}\r\n\r\n");
    let request = Request::read(&mut text.as_bytes()).expect("a request");
    access.admit(&request, "127.0.0.1:7680".parse().expect("an address"), || None)
}

#[test]
fn a_token_is_accepted_as_clients_send_it() {
    let access = Access::default().with_token(TOKEN).expect("a token");
    for scheme in ["Bearer", "bearer", "BEARER "] {
        assert_eq!(
            admit_stranger(&access, "/", &format!("authorization: {scheme} {TOKEN}")),
            Ok(())
        );
    }
    for written in [TOKEN, &TOKEN.replace('+', "%2B")] {
        assert_eq!(admit_stranger(&access, &format!("/?token={written}"), "X: y"), Ok(()));
    }
    let cookie =
        format!("Authorization: Bearer of-a-proxy\r\nCookie: a=b;cluster-page-7680={TOKEN}");
    assert_eq!(admit_stranger(&access, "/", &cookie), Ok(()));
}

#[test]
fn the_metrics_token_opens_the_metrics_alone() {
    let access = Access::default().with_metrics_token(TOKEN).expect("a token");
    let header = format!("Authorization: Bearer {TOKEN}");
    assert_eq!(admit_stranger(&access, "/metrics", &header), Ok(()));
    assert_eq!(admit_stranger(&access, "/metrics", "X: y"), Err(Refusal::Stranger));
    for path in ["/", "/api/export", "/api/state", "/api/events", "/metrics/../api/state"] {
        assert_eq!(admit_stranger(&access, path, &header), Err(Refusal::MetricsOnly), "{path}");
    }
    assert!(matches!(access.with_token(TOKEN), Err(AccessError::SameTokens)));
}

#[test]
fn only_the_right_token_becomes_a_cookie() {
    let address = serve(board(), Access::default().with_token(TOKEN).expect("a token"));
    let head = |token: &str| {
        let mut stream = TcpStream::connect(address).expect("it listens");
        write!(stream, "GET /?token={token} HTTP/1.1\r\nHost: {address}\r\n\r\n")
            .expect("it reads");
        std::io::read_to_string(stream).expect("an answer")
    };
    assert!(head(TOKEN).contains(&format!("={TOKEN}; HttpOnly")));
    for wrong in ["x%0d%0aX-Mine:%201", "x;%20Domain=example.org"] {
        let head = head(wrong);
        assert!(
            head.starts_with("HTTP/1.1 303") && !head.contains("Cookie") && !head.contains("Mine"),
            "{head}"
        );
    }
}

/// The shop, with text inserted after markers.
fn shop_and(found: u8, insertions: &[(&str, &str)]) -> Arc<Board> {
    let mut text = shop_with(found).root().to_xml_compact().replace('"', "'");
    for (marker, more) in insertions {
        assert!(text.contains(marker), "{marker}");
        text = text.replacen(marker, &format!("{marker}{more}"), 1);
    }
    let board = Board::new("shop.xml").with_ring(|| None);
    board.show(cib_model::Document::parse(&text).expect("XML"), now());
    Arc::new(board)
}

#[test]
fn no_answer_has_a_secret() {
    let set = |id: &str| {
        format!(
            "<instance_attributes id='{id}'><nvpair value='xyzzy' id='{id}1' name='passwd'/>\
             <nvpair id='{id}2' name='options' value='user=me,password=xyzzy'/></instance_attributes>"
        )
    };
    let attributes = format!("<transient_attributes id='1'>{}</transient_attributes>", set("t"));
    let board = shop_and(
        7,
        &[
            ("type='fence_dummy'>", &set("f")),
            (
                "type='fence_dummy'>",
                "<instance_attributes id='p'><nvpair id='p1' name='pin' value='xyzzy'/></instance_attributes>",
            ),
            ("<lrm_rsc_op ", "op-secure-params=' pin ' "),
            ("expected='member'>", &attributes),
            ("<cluster_property_set id='o'>", "<nvpair id='o2' name='api-token' value='xyzzy'/>"),
            ("no process", " at db://me:xyzzy@anna"),
        ],
    );
    let address = serve(board, Access::default());
    let changes = json!({"changes": [{"change": "node-fails", "node": "bert"}]});
    let masked = [
        ask_for_text(address, "/api/export", &changes),
        get(address, "/api/state").1,
        get(address, "/api/why?id=web").1,
        get(address, "/api/why?id=fence").1,
        get(address, "/api/health").1,
        get(address, "/metrics").1,
        ask(address, "/api/what-if", &changes).1.to_string(),
    ];
    let others = ["/api/advice", "/api/survey", "/api/survival", "/api/steps", "/api/policy"]
        .map(|path| ask_for_text(address, path, &changes));
    for answer in &masked {
        assert!(answer.contains("****"), "{answer}");
    }
    for answer in masked.iter().chain(&others) {
        assert!(!answer.contains("xyzzy") && !answer.starts_with("{\"error"), "{answer}");
    }
}

#[test]
fn metrics_report_maintenance_rules_and_a_ring_that_does_not_answer() {
    let rule = "<rsc_location id='ruled' rsc='db'><rule id='r' score='50'>\
                <expression id='e' attribute='site' operation='defined'/></rule></rsc_location>";
    let option = "<nvpair id='o2' name='maintenance-mode' value='true'/>";
    let live = shop_and(0, &[("<constraints>", rule), ("<cluster_property_set id='o'>", option)]);
    let (_, text) = get(serve(live, Access::default()), "/metrics");
    for line in [
        "ha_cluster_pacemaker_maintenance_mode_enabled 1",
        "understudy_health 1",
        "understudy_finding{code=\"maintenance\",severity=\"warning\",subject=\"cluster\"} 1",
        "ha_cluster_pacemaker_location_constraints{constraint=\"ruled\",node=\"\",resource=\"db\",role=\"\"} 0",
        "ha_cluster_scrape_success{collector=\"corosync\"} 0",
    ] {
        assert!(text.lines().any(|known| known == line), "{line}\n{text}");
    }
    let (_, of_a_file) = get(serve(board(), Access::default()), "/metrics");
    assert!(!of_a_file.contains("corosync") && of_a_file.contains("maintenance_mode_enabled 0"));
}
