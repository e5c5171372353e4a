//! Alerts about the health, and the unit for Prometheus.

use std::process::Command;

use cluster_lab::recipe::{Site, with_lab_addresses};
use cluster_lab::{Outcome, UNPACKED, run_on_all};

use crate::setup::BINARY;

const GUIDE: &str = include_str!("../../../docs/how-to/monitoring.md");

/// Appends the text of each message to `/share/chat`. It answers 503 while `/share/away` exists.
const CHAT: &str = r#"import http.server, json, os
class Chat(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"]
        is_away = os.path.exists("/share/away")
        with open("/share/rejected" if is_away else "/share/chat", "a") as file:
            print(text, file=file)
        self.send_response(503 if is_away else 200)
        self.end_headers()
http.server.HTTPServer(("", 8000), Chat).serve_forever()
"#;

fn site() -> Site {
    let site = Site::formed(BINARY);
    site.follow("service", "Set up");
    site
}

fn listing(text: &str) -> String {
    let listing = GUIDE.split("```").skip(1).step_by(2).find(|block| block.contains(text));
    with_lab_addresses(listing.expect(text).split_once('\n').unwrap().1)
}

#[test]
#[ignore = "needs root and systemd"]
fn a_stopped_node_is_reported_once_although_the_chat_fails_and_the_dc_changes() {
    let site = site();
    let [anna, ..] = &site.nodes;
    site.client.write("/share/chat.py", CHAT);
    let _chat = site.client.spawn("chat", "python3 /share/chat.py");
    anna.run(&format!(
        r#"cd; printf '%s\n' '[alert.chat]' 'path = "/usr/share/understudy/alerts/alert_webhook"' 'meta.summary = true' \
               'recipients = [{{ value = "http://{}:8000/" }}]' >>service.toml
           understudy apply service.toml --yes; touch /share/away"#,
        site.client.address()
    ));
    anna.until("understudy status");
    let dc = site.lab.machine(anna.run("crmadmin --dc_lookup --quiet").trim());
    let mut others = site.nodes.iter().filter(|node| node.name() != dc.name());
    let stopped = others.next().unwrap();

    stopped.run("systemctl stop understudy-messaging");
    dc.until("grep WARNING /share/rejected");
    dc.run("rm /share/away");
    dc.until("grep WARNING /share/chat");
    dc.run("systemctl restart understudy");
    stopped.run("systemctl start understudy");
    dc.until("grep ': OK' /share/chat");
    let offline = format!("Node {} is offline", stopped.name());
    dc.exits(
        0,
        "grep ^Cluster /share/chat",
        &format!(r"\ACluster shop: WARNING, seen from \w+\. {offline}\..*\nCluster shop: OK.* Resolved: .*{offline}.*\n\z"),
    );
}

#[test]
#[ignore = "needs root and systemd"]
fn prometheus_scrapes_the_unit_and_its_rules_see_a_fault() {
    let site = site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run(&listing("enable --now"));
    anna.until("curl -sf 127.0.0.1:7682/health | grep -x ok");
    let status = |options: &str| format!("curl -s -o /dev/null -w '%{{http_code}}' {options}");
    anna.exits(0, &format!("runuser -u nobody -- {}", status("127.0.0.1:7682/metrics")), "403");
    anna.exits(0, &status("127.0.0.1:7682/api/export"), "403");
    site.client.exits(7, &format!("curl -s {}:7682/metrics", anna.address()), "");

    anna.run("cp -a /var/lib/understudy-metrics /share/files; cp /usr/share/understudy/*.yml /share/files");
    for node in [bert, cleo] {
        node.run("cp -a /share/files /var/lib/understudy-metrics");
    }
    run_on_all(&site.nodes, &listing("METRICS_LISTEN"));
    site.client.until(&format!(
        "{} | grep 403",
        status(&format!("-k https://{}:7682/metrics", anna.address()))
    ));
    let times = "global: { scrape_interval: 2s, evaluation_interval: 2s }";
    site.client
        .write("/share/files/prometheus.yml", format!("{times}\n{}", listing("scrape_configs")));
    let _prometheus = site.client.spawn(
        "prometheus",
        &format!("{UNPACKED}/prometheus --config.file /share/files/prometheus.yml --storage.tsdb.path /share/data"),
    );
    let until = |query: &str| {
        site.client.until(&format!(
            "{UNPACKED}/promtool query instant http://127.0.0.1:9090 '{query}' | grep '=>'"
        ))
    };
    until("count(understudy_health == 0) == 3");

    cleo.run("systemctl stop understudy-messaging");
    until(
        r#"ALERTS{alertname="UnderstudyWarning", cluster="shop", code="node-offline", subject="cleo"}"#,
    );
    until(r#"ALERTS{alertname="UnderstudyCritical", alertstate="firing", code="not-running"}"#);
    cleo.run("systemctl restart understudy-metrics");
    cleo.until("curl -sk -w '%{http_code}' https://127.0.0.1:7682/health | tr -d '\\n' | grep -x critical503");
    cleo.run("systemctl start understudy");
    until("count(understudy_health == 0) == 3 and on () absent(ALERTS)");
}

#[test]
#[ignore = "needs promtool"]
fn each_rule_fires_after_its_time() {
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/systemd/prometheus-rules.yml");
    Outcome::of(Command::new(format!("{UNPACKED}/promtool")).args(["test", "rules", cases]))
        .unwrap();
}
