//! The tutorial's daemon, as three processes.

use std::env;
use std::fs::{self, File};
use std::process::{Child, Command};

use cluster_lab::wait_for;

struct Daemon(Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

#[test]
fn the_listener_moves_when_its_process_is_killed() {
    let directory = tempfile::tempdir().unwrap();
    let program = env::current_exe().unwrap().ancestors().nth(2).unwrap().join("examples/shop");
    let output = |name: &str| directory.path().join(name);
    let mut daemons = Vec::from(["a", "b", "c"].map(|name| {
        let mut command = Command::new(&program);
        command
            .arg(name)
            .env("TMPDIR", directory.path())
            .stdout(File::create(output(name)).unwrap());
        (name, Daemon(command.spawn().unwrap()))
    }));
    let host_of_web = |daemons: &[(&str, Daemon)]| {
        wait_for("web starts", || {
            daemons.iter().position(|(name, _)| {
                let (text, own) =
                    (fs::read_to_string(output(name)).unwrap(), format!("web on {name}:"));
                text.lines().any(|line| line.starts_with(&own) && line.ends_with("-> Started"))
            })
        })
    };
    drop(daemons.remove(host_of_web(&daemons)));
    host_of_web(&daemons);
    std::net::TcpStream::connect("127.0.0.1:7440").unwrap();
}
