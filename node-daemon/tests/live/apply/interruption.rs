//! A rename is interrupted while its stop stage waits for the agent.

use cluster_lab::{Cluster, Daemon, Fault, Machine, Signal, Stack, TIMEOUT, wait_until};

use super::{BASE, BINARY, FILE, assert_unchanged, cluster, cluster_of, run};

/// The resource `old` runs on the client's node, which is not the DC.
struct Rename {
    cluster: Cluster,
    client: Machine,
}

impl Rename {
    fn new(cluster: Cluster) -> Rename {
        let dc = cluster.settle();
        let client = cluster.nodes().into_iter().find(|node| node.name() != dc).unwrap();
        let rename = Rename { cluster, client };
        rename.apply("old");
        rename
    }

    fn policy(&self, id: &str) -> String {
        format!(
            "{BASE}[resource.{id}]
            agent = 'ocf:lab:App'
            params.service = 'web'
            op.stop.timeout = '5m'
            prefers.{} = 100",
            self.client.name()
        )
    }

    fn apply(&self, id: &str) {
        run(&self.client, "apply --yes", &self.policy(id)).unwrap();
    }

    /// Returns when the stop of `old` has begun. It lasts until [`Rename::release`].
    fn begin(&self, options: &str) -> Daemon {
        self.cluster.agents().inject("old.stop", Fault::Hold);
        self.client.write(FILE, self.policy("new"));
        let apply = self.client.spawn("apply", &format!("{BINARY} apply --yes {options} {FILE}"));
        wait_until("the stop begins", || self.cluster.agents().is_delayed("old.stop"));
        apply
    }

    fn release(&self) {
        self.cluster.agents().clear("old.stop");
    }

    /// Checks that the service was started again under this id, and that nothing is left of the stage.
    #[track_caller]
    fn assert_runs_as(&self, id: &str, fenced: &[&str]) {
        let agents = self.cluster.agents();
        wait_until("the service has started again", || {
            let last = agents.calls().into_iter().rfind(|call| call.action != "monitor").unwrap();
            (&*last.resource, &*last.action, last.status) == (id, "start", Some(0))
        });
        self.cluster.settle();
        assert_eq!(agents.places("web"), [self.client.name()]);
        assert_eq!(agents.overlaps(), []);
        assert_eq!(self.cluster.fence_device().targets(), fenced);
        assert_unchanged(run(&self.client, "plan", &self.policy(id)));
        assert!(!self.client.run("cibadmin -Q -o configuration").contains("understudy-stage"));
    }
}

#[test]
#[ignore = "needs root"]
fn sigint_or_a_timeout_undoes_the_stage() {
    let rename = Rename::new(cluster());
    let is_undone = |apply: Daemon, cause| {
        assert_eq!(apply.wait(TIMEOUT), Some(1), "{}", apply.log());
        assert!(apply.log().contains(cause), "{}", apply.log());
        rename.release();
        rename.assert_runs_as("old", &[]);
    };
    let apply = rename.begin("");
    apply.signal(Signal::INT);
    is_undone(apply, "interrupted; nothing was applied");
    is_undone(rename.begin("--timeout 5s"), "timed out waiting for");
}

#[test]
#[ignore = "needs root"]
fn after_sigkill_the_old_file_undoes_the_stage_and_the_new_one_finishes_it() {
    let rename = Rename::new(cluster());
    for id in ["old", "new"] {
        let apply = rename.begin("");
        apply.signal(Signal::KILL);
        assert_eq!(apply.wait(TIMEOUT), Some(137));
        rename.release();
        rename.cluster.settle();
        assert_eq!(rename.cluster.agents().instances(), []);
        rename.apply(id);
        rename.assert_runs_as(id, &[]);
    }
}

#[test]
#[ignore = "needs root"]
fn the_change_is_completed_when_the_dc_dies() {
    let rename = Rename::new(cluster());
    let dc = rename.cluster.settle();
    let apply = rename.begin("");
    rename.cluster.machine(&dc).power_off();
    rename.release();
    assert_eq!(apply.wait(TIMEOUT), Some(0), "{}", apply.log());
    rename.assert_runs_as("new", &[&dc]);
}

#[test]
#[ignore = "needs root and Pacemaker"]
fn on_pacemaker_a_stage_is_finished_or_undone_after_a_concurrent_change() {
    let rename = Rename::new(cluster_of(Stack::Pacemaker));
    let client = &rename.client;
    assert_unchanged(run(client, "plan", &client.run(&format!("{BINARY} export -L"))));
    let tried = run(client, "apply --yes --try 1m", &rename.policy("new")).text();
    assert!(tried.contains("cannot try this change: only a DC that runs Understudy"), "{tried}");

    let apply = rename.begin("");
    client.run("crm_attribute --name batch-limit --update 9");
    rename.release();
    assert_eq!(apply.wait(TIMEOUT), Some(1), "{}", apply.log());
    assert!(apply.log().contains("has changed since the plan was made"), "{}", apply.log());
    client.run(
        "crm_attribute --name batch-limit --query && crm_attribute --name batch-limit --delete",
    );
    rename.assert_runs_as("old", &[]);

    rename.apply("new");
    rename.assert_runs_as("new", &[]);
}
