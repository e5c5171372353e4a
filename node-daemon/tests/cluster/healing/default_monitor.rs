//! Services for which the configuration has no monitor.

use cluster_messages::SubsystemId;

use crate::scene::{Bed, each_seed, with_init_defaults};
use crate::world::Fault;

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

#[test]
fn it_pauses_in_maintenance_and_survives_restarts_of_subsystems() {
    each_seed(|seed| {
        let bed = Bed::three()
            .resource("<primitive id='plain' class='ocf' provider='virtual' type='Dummy'/>");
        let mut scene = bed.dark(seed);
        scene.world.configure(&with_init_defaults(&bed.xml()));
        scene.world.start_all();
        scene.settle();
        let node = scene.place("plain");
        let failures = "//nvpair[starts-with(@name,'fail-count-plain')]";
        for is_on in [true, false] {
            let meta = format!(
                "<primitive id='plain'><meta_attributes id='m'><nvpair id='p' name='maintenance' value='{is_on}'/></meta_attributes></primitive>"
            );
            scene.world.modify(node, 0, "resources", &meta);
            scene.settle();
            if is_on {
                scene.reality().dies(node, "plain");
            }
            scene.run(45.0);
        }
        assert_eq!((scene.select(failures, "value"), scene.places("plain").len()), (vec![], 1));
        for (subsystem, count) in [(SubsystemId::Controller, "1"), (SubsystemId::Executor, "2")] {
            let node = scene.place("plain");
            scene.world.fault(Fault::Crash(node, subsystem));
            scene.run(25.0);
            assert_eq!(scene.select("//lrm_rsc_op[@id='plain_monitor_20001']", "id"), [""; 0]);
            scene.reality().dies(node, "plain");
            scene.run(25.0);
            assert_eq!(
                (scene.select(failures, "value"), scene.place("plain")),
                (vec![count.to_owned()], node)
            );
        }
        scene.finish();
    });
}
