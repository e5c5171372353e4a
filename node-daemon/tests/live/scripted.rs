//! The scenarios in `benches/lab/scenarios` for what Understudy promises beyond Pacemaker.

use cluster_lab::scenario::Player;

fn holds(name: &str) {
    let scenario = crate::differential::read(name);
    let mut player = Player::with_setup(&scenario, crate::bed::setup);
    for step in &scenario.steps {
        let seen = player.step(step);
        assert!(seen.errors().next().is_none(), "{step}: {seen:#?}");
    }
}

macro_rules! tests {
    ($($name:ident)*) => {$(
        #[test]
        #[ignore = "needs root"]
        fn $name() {
            holds(&stringify!($name).replace('_', "-"));
        }
    )*};
}

tests! {
    agent_change_beside_maintenance
    agent_change_frozen
    agent_change_restart
    nameless
    notify_remote
    overtaking
    unblock
}
