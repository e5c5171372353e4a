//! Runs a state machine under random faults: no transfer may create or lose money.

use std::time::Duration;

use cluster_member::durable::{StateMachine, TestCluster};

#[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
struct Bank([u64; 3]);

impl StateMachine for Bank {
    type Command = (usize, usize);
    type Output = Result<(), &'static str>;

    fn apply(&mut self, (from, to): (usize, usize)) -> Self::Output {
        self.0[from] = self.0[from].checked_sub(10).ok_or("not enough money")?;
        self.0[to] += 10;
        Ok(())
    }
}

fn main() {
    for seed in 0..10 {
        let mut cluster = TestCluster::new(3, seed, || Bank([50; 3]));
        for round in 0..50 {
            let node = cluster.any_node();
            let _result = cluster.propose(node, &(round % 3, round / 3 % 3));
            cluster.inject_fault();
            cluster.run_for(Duration::from_millis(500));
        }
        assert_eq!(cluster.settle().0.iter().sum::<u64>(), 150, "seed {seed}");
    }
}
