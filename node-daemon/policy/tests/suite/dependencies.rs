//! What a program that depends on this crate alone has to build.

use std::process::Command;

#[test]
fn no_tls_library_is_built() {
    let arguments = "tree --frozen --package cluster-policy --edges no-dev --prefix none";
    let output = Command::new(env!("CARGO")).args(arguments.split(' ')).output().unwrap();
    let tree = String::from_utf8(output.stdout).unwrap();
    let has = |name| tree.lines().any(|line| line.split(' ').next() == Some(name));
    assert!(has("cib-model"), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(!has("rustls") && !has("ring"), "{tree}");
}
