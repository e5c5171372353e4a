//! A node is lost while an unrelated action is slow.

use std::time::Duration;

use crate::scene::{Bed, each_seed};
use crate::world::{Fault, id, name};

#[test]
fn fencing_and_takeover_do_not_wait_but_dependent_resources_do() {
    each_seed(|seed| {
        // Each node is the lost one once, so the DC is too.
        for lost in 1..=3 {
            let (survivor, lost) = (id(lost % 3 + 1), id(lost));
            let mut bed = Bed::three()
                .service("slow", survivor)
                .service("later", survivor)
                .service("app", lost);
            bed.constraints += "<rsc_order id='o' first='slow' then='later'/>";
            let mut scene = bed.option("stonith-action", "off").settled(seed);
            scene
                .reality()
                .slow
                .insert(("slow".to_owned(), "start".to_owned()), Duration::from_secs(19));
            scene.reality().dies(survivor, "slow");
            scene.until("the restart", |world| {
                world.reality.lock().unwrap().pending.iter().any(|(_, id, _)| id == "slow")
            });
            scene.world.fault(Fault::Kill(lost));
            scene.run(14.0);
            assert_eq!(
                (scene.fenced(), scene.places("app").len(), scene.places("later")),
                (vec![name(lost)], 1, vec![])
            );
            scene.finish();
            assert_eq!(scene.places("later"), [survivor]);
        }
    });
}
