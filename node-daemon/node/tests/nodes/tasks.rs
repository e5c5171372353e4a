//! Tasks on real threads. `tests/simulated.rs` has the faults of the cluster.

use std::env;
use std::process::Command;
use std::time::Duration;

use cluster_lab::TIMEOUT;
use cluster_node::{Error, Node, Run};

use crate::bed::{Bed, await_on};

const IS_ALONE: &str = "TASK_TEST_IS_ALONE";
const JOB: &str = "resource.job = { agent = 'ocf:rust-task:Job', op.stop.timeout = '1s' }";

async fn polite(run: Run) -> Result<(), cluster_node::Failure> {
    run.ready();
    run.stopping().await;
    Ok(())
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// Runs this test again in a process of its own, after the shell command `before`. `None` in that process.
fn alone(test: &str, before: &str) -> Option<Option<i32>> {
    env::var_os(IS_ALONE).is_none().then(|| {
        let mut command = Command::new("bash");
        command
            .args(["-c", &format!("{before}; exec \"$0\" --exact tasks::{test}")])
            .arg(env::current_exe().unwrap());
        command.env(IS_ALONE, "1").status().unwrap().code()
    })
}

#[test]
fn the_handle_follows_a_task_until_the_node_ends() {
    let bed = Bed::new(1);
    let node = bed.builder("anna").policy(JOB).task("Job", polite).start().unwrap();
    let mut statuses = node.statuses();
    let work = async move {
        let has_started = async {
            while !statuses.recv().await.unwrap().is_running("job") {}
            let metrics = node.metrics();
            assert!(
                metrics.contains(r#"resource="job",role="started",status="active"} 1"#),
                "{metrics}"
            );
            assert!(metrics.ends_with("ha_cluster_corosync_quorate 1\n# EOF\n"), "{metrics}");
        };
        assert_eq!(node.run(has_started).await, Ok(()));
        assert!(statuses.recv().await.is_none() && statuses.latest().is_none());
    };
    runtime().block_on(async { tokio::spawn(work).await }).unwrap();
}

#[test]
fn a_shutdown_lets_the_tasks_of_a_dropped_run_return() {
    let bed = Bed::new(1);
    let node = bed.builder("anna").policy(JOB).task("Job", polite).start().unwrap();
    let mut statuses = node.statuses();
    runtime().block_on(async {
        tokio::select! {
            _ = node.run(std::future::pending::<()>()) => panic!("the node has ended"),
            () = async { while !statuses.recv().await.unwrap().is_running("job") {} } => {}
        }
    });
    await_on(&node, "job", "anna");
    assert_eq!(node.shutdown(TIMEOUT), Ok(()));
}

#[test]
fn a_task_that_blocks_the_runtime_ends_the_process_at_its_stop_timeout() {
    if let Some(status) =
        alone("a_task_that_blocks_the_runtime_ends_the_process_at_its_stop_timeout", ":")
    {
        return assert_eq!(status, Some(70));
    }
    let bed = Bed::new(1);
    let blocking = async |run: Run| {
        run.ready();
        run.stopping().await;
        std::thread::sleep(TIMEOUT);
        Ok(())
    };
    let node = bed.builder("anna").policy(JOB).task("Job", blocking).start().unwrap();
    let mut statuses = node.statuses();
    let has_started = async {
        while !statuses.recv().await.unwrap().is_running("job") {}
        // No destructor will run.
        bed.directory.close().unwrap();
    };
    runtime().block_on(node.run(has_started)).unwrap();
}

#[test]
fn a_program_that_does_not_run_its_tasks_is_told_so() {
    let bed = Bed::new(1);
    let node = bed
        .builder("anna")
        .policy(JOB.replace("op.stop", "op.start"))
        .task("Job", polite)
        .start()
        .unwrap();
    let status = node.client().wait_until(TIMEOUT, |status| !status.failures().is_empty()).unwrap();
    assert!(format!("{:?}", status.failures()).contains("must await Node::run"));
    assert_eq!(node.shutdown(Duration::MAX), Ok(()));
}

#[test]
fn a_process_that_ignores_sigchld_is_refused() {
    if let Some(status) = alone("a_process_that_ignores_sigchld_is_refused", "trap '' CHLD") {
        return assert_eq!(status, Some(0));
    }
    let result = Node::builder("anna", "unused").start();
    assert!(
        matches!(&result, Err(Error::Settings(reason)) if reason.contains("SIGCHLD")),
        "{result:?}"
    );
}
