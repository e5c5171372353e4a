//! What a node does to the process that it runs in.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{env, fs};

use cluster_lab::TIMEOUT;
use cluster_node::{Activity, Context, Event, Failure, Resource};

use crate::bed::{Bed, await_on, writer};

const IS_ALONE: &str = "GUEST_TEST_IS_ALONE";
const NOBODY: u32 = 65534;

/// The threads, descriptors, children, limits, signal handlers, locked memory and name of this process.
fn process_state() -> Vec<String> {
    let entries = |path| fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    let tasks = entries("/proc/self/task")
        .flat_map(|task| ["comm", "children"].map(|file| task.join(file)));
    let files = tasks.chain(["/proc/self/limits".into()]).flat_map(fs::read_to_string);
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let fields = ["Name", "Umask", "VmLck", "SigIgn", "SigCgt"];
    let status = status.lines().filter(|line| fields.iter().any(|field| line.starts_with(field)));
    let descriptors =
        entries("/proc/self/fd").flat_map(fs::read_link).map(|to| to.display().to_string());
    files.chain(status.map(str::to_owned)).chain(descriptors).collect()
}

#[test]
fn a_node_needs_no_root_and_leaves_the_process_as_it_was() {
    if env::var_os(IS_ALONE).is_none() {
        // Another user may be unable to reach the build directory.
        let mut command = Command::new("/proc/self/exe");
        command.args(["--exact", "guest::a_node_needs_no_root_and_leaves_the_process_as_it_was"]);
        if rustix::process::geteuid().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        return assert!(command.env(IS_ALONE, "1").current_dir("/").status().unwrap().success());
    }
    let bed = Bed::new(3);
    let mut stranger = Command::new("true").spawn().unwrap();
    let before = process_state();
    let nodes = bed.start_all(&writer(""));
    await_on(&nodes[0], "writer", "anna");
    nodes[0].kill();
    await_on(&nodes[1], "writer", "bert");
    drop(nodes);
    assert_eq!(process_state(), before);
    assert!(stranger.wait().unwrap().success());
    assert_eq!(log::max_level(), log::LevelFilter::Off);
}

#[test]
fn a_node_runs_under_tokio() {
    let bed = Bed::new(1);
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
        let node = bed.start("anna", &writer(""));
        let mut events = node.events();
        let task = tokio::spawn(async move {
            while events.recv().await != Some(Event::PolicyInEffect) {}
            let client = node.client();
            let started = move || client.wait_until(TIMEOUT, |status| status.is_running("writer"));
            tokio::task::spawn_blocking(started).await.unwrap().unwrap();
            node.request_shutdown();
            while events.recv().await != Some(Event::Stopped) {}
            (events.recv().await, node.shutdown(TIMEOUT))
        });
        assert_eq!(task.await.unwrap(), (None, Ok(())));
    });
    assert_eq!(
        bed.record.take_until("stop writer anna"),
        ["start writer anna", "stop writer anna"]
    );
}

#[test]
fn a_resource_can_be_called_without_a_cluster() {
    struct Replica;

    impl Resource for Replica {
        fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
            assert_eq!(context.fencing_token(), Some(7));
            let score = context.parameter("score").ok_or("no score")?.parse()?;
            context.set_promotion_score(Some(score));
            Ok(())
        }

        fn stop(&mut self, _: &mut Context) -> Result<(), Failure> {
            Ok(())
        }

        fn monitor(&mut self, _: &mut Context) -> Result<Activity, Failure> {
            Ok(Activity::Stopped)
        }
    }

    let mut context =
        Context::new("db", "anna").with_parameter("score", "54321").with_fencing_token(7);
    Replica.start(&mut context).unwrap();
    assert_eq!(context.attribute("master-db"), Some("54321"));
    assert!(!format!("{context:?}").contains("54321"));
}
