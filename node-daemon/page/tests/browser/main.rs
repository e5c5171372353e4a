//! The web UI in Chromium. `pictures.sh` takes the manual's screenshots with these tests.

mod accessibility;
#[path = "../clusters/mod.rs"]
mod clusters;
mod devtools;
mod hostile;
mod overview;
mod page;
mod scale;
mod verdicts;
mod views;

use cluster_page::{Access, Board};
use clusters::{now, serve, shop};
use std::process::Command;
use std::sync::Arc;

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
