//! Tasks and resources in a [`TestCluster`], which panics if anything runs twice.

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use cluster_node::cluster_client::NodeState;
use cluster_node::{Activity, Builder, Context, Failure, Node, Resource, TestCluster, Token};

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
const MINUTE: Duration = Duration::from_secs(60);
const JOB: &str =
    "resource.job = { agent = 'ocf:rust-task:Polite', prefers = { a = 20, b = 10 } }\n";
const DISK: &str = "resource.disk = { agent = 'ocf:rust:Flag', prefers = { a = 20, b = 10 } }\n";
const POWER: &str =
    "resource.power = { agent = 'stonith:fence_any', params.pcmk_host_list = 'a b c' }\n";

thread_local! {
    /// Lets the task `Slow` return.
    static HAS_DRAINED: Cell<bool> = const { Cell::new(false) };
}

/// The resource and the token of each start of a task.
type Starts = Arc<Mutex<Vec<(String, Token)>>>;

struct Flag(Activity);

impl Resource for Flag {
    fn start(&mut self, _: &mut Context) -> Result<(), Failure> {
        self.0 = Activity::Running;
        Ok(())
    }

    fn stop(&mut self, _: &mut Context) -> Result<(), Failure> {
        self.0 = Activity::Stopped;
        Ok(())
    }

    fn monitor(&mut self, _: &mut Context) -> Result<Activity, Failure> {
        Ok(self.0)
    }
}

fn builder(name: &str, policy: &str, starts: &Starts) -> Builder {
    let starts = starts.clone();
    Node::builder(name, "unused")
        .policy(policy)
        .resource("Flag", || Flag(Activity::Stopped))
        .task("Polite", async move |run| {
            starts.lock().unwrap().push((run.resource().to_owned(), run.token()));
            run.ready();
            assert!(run.parameter("broken-on").ok() != Some(run.node()), "out of order");
            run.stopping().await;
            Ok(())
        })
        .task("Slow", async move |run| {
            run.ready();
            run.stopping().await;
            std::future::poll_fn(|task| {
                task.waker().wake_by_ref();
                if HAS_DRAINED.get() { Poll::Ready(Ok(())) } else { Poll::Pending }
            })
            .await
        })
        .task("Deaf", async |run| {
            run.ready();
            std::future::pending().await
        })
}

fn start(count: usize, seed: u64, policy: &str) -> (TestCluster, Starts) {
    let (starts, policy) = (Starts::default(), policy.to_owned());
    let shared = starts.clone();
    (
        TestCluster::new(&NAMES[..count], seed, move |name| builder(name, &policy, &shared))
            .unwrap(),
        starts,
    )
}

/// Returns how long it took.
#[track_caller]
fn await_on(cluster: &mut TestCluster, resource: &str, nodes: &[&str]) -> Duration {
    let began = cluster.elapsed();
    assert!(
        cluster.run_until(MINUTE, |it| it.holders(resource) == nodes),
        "{resource} is on {:?}",
        cluster.holders(resource)
    );
    cluster.elapsed() - began
}

#[test]
fn a_task_moves_without_a_fence_device() {
    type Fault = fn(&mut TestCluster);
    let faults: [(Fault, u64); 3] = [
        (|it| it.crash("a"), 2600),
        (|it| it.partition(["a"]), 2900),
        (|it| it.shut_down("a"), 100),
    ];
    for (seed, (fault, limit_ms)) in (0..12).zip(faults.iter().cycle()) {
        let (mut cluster, _) = start(3, seed, JOB);
        await_on(&mut cluster, "job", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        fault(&mut cluster);
        let outage = await_on(&mut cluster, "job", &["b"]);
        assert!(outage <= Duration::from_millis(*limit_ms), "seed {seed}: {outage:?}");
        cluster.run_for(Duration::from_secs(5));
        cluster.heal();
        cluster.start("a");
        cluster.run_for(Duration::from_secs(20));
        let count = cluster.status("b").unwrap().fail_count("job", "a");
        assert_eq!(
            (cluster.holders("job"), count),
            (vec!["a"], u32::from(seed % 3 == 0)),
            "seed {seed}"
        );
    }
}

#[test]
fn the_loss_of_another_node_does_not_interrupt_a_task() {
    for (seed, lost) in (0..8).zip(["b", "c"].iter().cycle()) {
        let (mut cluster, starts) = start(3, seed, JOB);
        await_on(&mut cluster, "job", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        if seed < 4 {
            cluster.crash(lost)
        } else {
            cluster.partition([*lost])
        }
        cluster.run_for(Duration::from_secs(20));
        assert_eq!(
            (cluster.holders("job"), starts.lock().unwrap().len()),
            (vec!["a"], 1),
            "seed {seed}"
        );
    }
}

#[test]
fn a_task_that_does_not_return_ends_its_process_in_time() {
    for fault in
        [|it: &mut TestCluster| it.partition(["a"]), |it: &mut TestCluster| it.shut_down("a")]
    {
        let (mut cluster, _) = start(3, 1, &JOB.replace("Polite", "Deaf"));
        await_on(&mut cluster, "job", &["a"]);
        fault(&mut cluster);
        await_on(&mut cluster, "job", &["b"]);
        assert!(!cluster.is_running("a"));
    }
}

#[test]
fn a_panic_is_a_failure_with_its_message() {
    let (mut cluster, _) = start(3, 1, &JOB.replace("prefers", "params.broken-on = 'a', prefers"));
    cluster.run_for(Duration::from_secs(10));
    let status = cluster.status("b").unwrap();
    assert_eq!((cluster.holders("job"), status.fail_count("job", "a")), (vec!["b"], 3));
    assert!(format!("{:?}", status.failures()).contains("the task panicked: out of order"));
}

#[test]
fn a_crash_loop_fails_over() {
    let (mut cluster, _) = start(3, 1, JOB);
    for _ in 0..3 {
        await_on(&mut cluster, "job", &["a"]);
        cluster.crash("a");
        cluster.start("a");
    }
    cluster.run_for(MINUTE);
    assert_eq!(cluster.holders("job"), ["b"]);
}

#[test]
fn a_quick_restart_gets_the_node_of_a_resource_fenced() {
    let (mut cluster, _) = start(3, 1, &format!("{DISK}{POWER}"));
    await_on(&mut cluster, "disk", &["a"]);
    cluster.crash("a");
    cluster.start("a");
    await_on(&mut cluster, "disk", &["b"]);
    assert!(!cluster.is_running("a"));
}

#[test]
fn so_does_a_crash_of_all_nodes_but_only_once() {
    let (mut cluster, _) = start(3, 1, &format!("{DISK}{POWER}"));
    await_on(&mut cluster, "disk", &["a"]);
    NAMES[..3].iter().for_each(|name| cluster.crash(name));
    NAMES[..3].iter().for_each(|name| cluster.start(name));
    await_on(&mut cluster, "disk", &["b"]);
    cluster.start("a");
    cluster.run_for(MINUTE);
    assert!(NAMES[..3].iter().all(|name| cluster.is_running(name)));
}

#[test]
fn groups_and_clones_of_tasks_follow_their_nodes_in_maintenance() {
    let policy = "options.maintenance-mode = true\nresource.every.clone = 'each'\n\
        resource.both = { group = ['first', 'second'], prefers = { a = 20, b = 10 } }\n";
    let tasks = ["each", "first", "second"]
        .map(|id| format!("resource.{id}.agent = 'ocf:rust-task:Polite'\n"));
    for fault in [TestCluster::crash, TestCluster::shut_down] {
        let (mut cluster, _) = start(3, 1, &format!("{policy}{}", tasks.concat()));
        await_on(&mut cluster, "second", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        fault(&mut cluster, "a");
        cluster.run_for(Duration::from_secs(5));
        assert_eq!(
            (cluster.holders("second"), cluster.holders("each")),
            (vec!["b"], vec!["b", "c"])
        );
        assert!(!cluster.is_running("a"));
    }
}

#[test]
fn a_node_that_cannot_be_fenced_holds_up_only_its_other_resources() {
    let (mut cluster, _) = start(
        3,
        1,
        &format!(
            "{JOB}{DISK}{}suppress = [{{ code = 'unfenceable-node', subject = 'a' }}]",
            POWER.replace("a b c", "b c")
        ),
    );
    await_on(&mut cluster, "disk", &["a"]);
    await_on(&mut cluster, "job", &["a"]);
    cluster.crash("a");
    assert!(await_on(&mut cluster, "job", &["b"]) < Duration::from_secs(4));
    cluster.run_for(MINUTE);
    assert_eq!(cluster.holders("disk"), ["a"]);
}

#[test]
fn a_task_is_recovered_while_fencing_is_slow() {
    let power = POWER.replace("params.", "params.pcmk_delay_base = '50s', params.");
    let job = JOB.replace("b = 10", "b = 10, c = 5");
    for seed in 0..4 {
        let (mut cluster, _) =
            start(5, seed, &format!("{job}{DISK}{}", power.replace("a b c", "a b c d e")));
        await_on(&mut cluster, "disk", &["a"]);
        await_on(&mut cluster, "job", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        for (lost, next) in [("a", "b"), ("b", "c")] {
            cluster.crash(lost);
            assert!(await_on(&mut cluster, "job", &[next]) < Duration::from_secs(4), "seed {seed}");
            cluster.run_for(Duration::from_secs(5));
        }
        assert_eq!(cluster.holders("disk"), ["a"]);
        cluster.run_for(3 * MINUTE);
        assert!(
            matches!(cluster.holders("disk")[..], ["c" | "d" | "e"])
                && cluster.holders("job") == ["c"]
        );
    }
}

#[test]
fn a_stop_that_times_out_costs_the_process_and_not_the_host() {
    // Fencing would take longer than the test, and leave the node unclean.
    let power = POWER.replace("params.", "prefers.a = 9, params.pcmk_delay_base = '100s', params.");
    for seed in 0..4 {
        let (mut cluster, _) = start(
            3,
            seed,
            &format!("{}{power}{}", JOB.replace("Polite", "Deaf"), DISK.replace("a = 20", "c = 5")),
        );
        await_on(&mut cluster, "job", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        cluster.shut_down("a");
        await_on(&mut cluster, "job", &["b"]);
        cluster.run_for(Duration::from_secs(5));
        assert_eq!(
            cluster.status("b").unwrap().node("a").unwrap().state,
            NodeState::Offline,
            "seed {seed}"
        );
    }
}

#[test]
fn a_task_may_drain_after_a_short_cut_a_pause_of_all_nodes_or_a_shutdown_of_all() {
    let faults: [fn(&mut TestCluster); 3] = [
        |it| {
            it.partition(["a"]);
            it.run_for(Duration::from_millis(1500));
            it.heal();
        },
        |it| NAMES[..3].iter().for_each(|name| it.pause(name, Duration::from_secs(5))),
        |it| NAMES[..3].iter().for_each(|name| it.shut_down(name)),
    ];
    for (seed, fault) in (0..9).zip(faults.iter().cycle()) {
        HAS_DRAINED.set(false);
        let (mut cluster, _) = start(3, seed, &JOB.replace("Polite", "Slow"));
        await_on(&mut cluster, "job", &["a"]);
        cluster.run_for(Duration::from_secs(5));
        fault(&mut cluster);
        cluster.run_for(Duration::from_secs(12));
        assert!(cluster.is_running("a") && cluster.holders("job") == ["a"], "seed {seed}");
        HAS_DRAINED.set(true);
        cluster.run_for(Duration::from_secs(5));
        assert_eq!(cluster.holders("job").len(), usize::from(seed % 3 < 2), "seed {seed}");
    }
}

#[test]
fn a_node_that_resumes_does_not_disturb_its_successor() {
    for seed in 0..4 {
        HAS_DRAINED.set(false);
        let (mut cluster, _) = start(3, seed, "resource.job.agent = 'ocf:rust-task:Slow'");
        assert!(cluster.run_until(MINUTE, |it| it.holders("job").len() == 1));
        cluster.run_for(Duration::from_secs(5));
        let paused = cluster.holders("job")[0].to_owned();
        cluster.pause(&paused, Duration::from_secs(5));
        cluster.run_for(Duration::from_millis(5600));
        let successor =
            cluster.holders("job").into_iter().find(|it| *it != paused).unwrap().to_owned();
        HAS_DRAINED.set(true);
        assert!(
            !cluster.run_until(MINUTE, |it| !it.holders("job").contains(&&*successor)),
            "seed {seed}"
        );
    }
}

#[test]
fn a_task_that_always_fails_starts_once_a_second() {
    let (mut cluster, starts) =
        start(1, 1, &JOB.replace("prefers = { a = 20, b = 10 }", "params.broken-on = 'a'"));
    cluster.run_for(MINUTE);
    assert!((30..=60).contains(&starts.lock().unwrap().len()), "{}", starts.lock().unwrap().len());
}

#[test]
#[should_panic = "disk runs twice"]
fn a_second_copy_fails_the_test() {
    let (mut cluster, _) = start(3, 1, &format!("{DISK}options.fencing-enabled = false"));
    await_on(&mut cluster, "disk", &["a"]);
    cluster.crash("a");
    cluster.run_for(MINUTE);
}

#[test]
fn one_of_two_nodes_needs_the_arbiter() {
    for has_arbiter in [false, true] {
        let build = move |name: &str| {
            let builder = builder(name, JOB, &Starts::default());
            if has_arbiter { builder.arbiter("arbiter", "unused") } else { builder }
        };
        let mut cluster = TestCluster::new(["a", "b"], 1, build).unwrap();
        await_on(&mut cluster, "job", &["a"]);
        cluster.crash("a");
        cluster.run_for(MINUTE);
        assert_eq!(cluster.holders("job"), if has_arbiter { &["b"][..] } else { &[] });
    }
}

#[test]
fn maintenance_neither_extends_a_lease_nor_keeps_a_task_down() {
    let (mut cluster, _) = start(3, 1, &format!("{JOB}options.maintenance-mode = true"));
    await_on(&mut cluster, "job", &["a"]);
    cluster.partition(["a"]);
    await_on(&mut cluster, "job", &["b"]);
    cluster.heal();
    cluster.run_for(MINUTE);
    cluster.shut_down("b");
    await_on(&mut cluster, "job", &["a"]);
}

#[test]
fn random_faults_cause_no_overlap_and_no_old_token() {
    let seeds = std::env::var("TASK_SEEDS").map_or(12, |count| count.parse().unwrap());
    let policy = format!(
        "{JOB}resource.both.group = ['first', 'second']\nresource.first.agent = 'ocf:rust-task:Polite'\n\
         resource.second.agent = 'ocf:rust-task:Polite'\nresource.deaf.agent = 'ocf:rust-task:Deaf'"
    );
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut random = fastrand::Rng::with_seed(seed);
        let (names, starts) = (&NAMES[..random.usize(2..=5)], Starts::default());
        let (policy, shared, has_arbiter) = (policy.clone(), starts.clone(), names.len() == 2);
        let build = move |name: &str| {
            let builder = builder(name, &policy, &shared);
            if has_arbiter { builder.arbiter("arbiter", "unused") } else { builder }
        };
        let mut cluster = TestCluster::new(names, seed, build).unwrap();
        for _ in 0..30 {
            let (node, other) =
                (names[random.usize(..names.len())], names[random.usize(..names.len())]);
            match random.u8(0..9) {
                0 => cluster.crash(node),
                1 => cluster.shut_down(node),
                2 => cluster.partition([node, other]),
                3 => cluster.pause(node, Duration::from_millis(random.u64(100..6000))),
                4 | 5 => cluster.heal(),
                _ => names.iter().for_each(|name| cluster.start(name)),
            }
            let longest = if random.bool() { 300 } else { 6000 };
            cluster.run_for(Duration::from_millis(random.u64(0..longest)));
        }
        cluster.heal();
        // A shutdown may still be in progress.
        let has_recovered = (0..12).any(|_| {
            names.iter().for_each(|name| cluster.start(name));
            cluster.run_for(Duration::from_secs(10));
            ["job", "first", "second", "deaf"].iter().all(|id| cluster.holders(id).len() == 1)
        });
        assert!(has_recovered, "{:?}", cluster.status("a").map(|it| it.cib().to_xml()));
        for id in ["job", "first", "second"] {
            let starts = starts.lock().unwrap();
            assert!(
                starts.iter().filter(|(of, _)| of == id).is_sorted_by(|old, new| old.1 < new.1),
                "{starts:?}"
            );
        }
    }
}
