//! Services for which the configuration has no monitor.

use crate::scene::{Bed, each_seed, with_init_defaults};

#[test]
fn a_service_without_a_monitor_is_recovered_unless_the_user_wants_none() {
    let disabled =
        "<operations><op id='off' name='monitor' interval='10s' enabled='false'/></operations>";
    each_seed(|seed| {
        for (has_defaults, operations, is_recovered) in
            [(true, "", true), (true, disabled, false), (false, "", false)]
        {
            let bed = Bed::three().resource(&format!(
                "<primitive id='plain' class='ocf' provider='virtual' type='Dummy'>{operations}</primitive>"
            ));
            let mut scene = bed.dark(seed);
            if has_defaults {
                scene.world.configure(&with_init_defaults(&bed.xml()));
            }
            scene.world.start_all();
            scene.settle();
            let node = scene.place("plain");
            scene.reality().dies(node, "plain");
            scene.run(25.0);
            assert_eq!(
                scene.places("plain") == [node],
                is_recovered,
                "{has_defaults} {operations}"
            );
        }
    });
}
