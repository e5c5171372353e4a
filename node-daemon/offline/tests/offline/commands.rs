//! Each command, on files.

#[test]
fn the_version_has_the_name_of_the_binary() {
    let binary = env!("CARGO_BIN_EXE_understudy-policy");
    let output = std::process::Command::new(binary).arg("--version").output().unwrap();
    assert!(output.stdout.starts_with(b"understudy-policy "));
}
