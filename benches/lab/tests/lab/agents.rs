use cluster_lab::{Fault, FenceMode, Kind, Lab, Machine};

fn pair() -> (Lab, Machine, Machine) {
    let lab = Lab::default();
    let (a, b) = (lab.add("a", Kind::Loopback), lab.add("b", Kind::Loopback));
    (lab, a, b)
}

fn call(machine: &Machine, variables: &str, agent_and_action: &str) -> Option<i32> {
    let agent = format!("$LAB_HOME/../ocf/resource.d/lab/{agent_and_action}");
    machine.sh(&format!("OCF_RESOURCE_INSTANCE=web {variables} {agent}")).status
}

#[test]
fn overlaps_are_noticed_and_handovers_are_not() {
    let clone = "OCF_RESKEY_CRM_meta_clone_max=2";
    let migration = "OCF_RESKEY_CRM_meta_migrate_target=b";
    for (variables, steps, overlaps) in [
        ("", "a Service start, b Service start", 1),
        ("", "a Service start, a Service stop, b Service start", 0),
        ("", "a Service start, a off, b Service start", 0),
        ("", "a App start, a Vm stop, a Vm start", 1),
        (migration, "a Vm start, a Vm migrate_to, b Vm migrate_from", 0),
        (migration, "a Vm start, a Vm migrate_to, a Vm start", 1),
        (clone, "a App start, b App start, a App promote, b App promote", 1),
        (clone, "a App start, b App start, a App promote, a App demote, b App promote", 0),
    ] {
        let (lab, ..) = pair();
        for step in steps.split(", ") {
            match step.split_once(' ').unwrap() {
                (name, "off") => drop(lab.machine(name).power_off()),
                (name, line) => assert_eq!(call(&lab.machine(name), variables, line), Some(0)),
            }
        }
        assert_eq!(lab.agents().overlaps().len(), overlaps, "{steps}");
    }
}

#[test]
fn calls_are_recorded_with_parameters_and_exit_statuses() {
    let (lab, a, b) = pair();
    lab.agents().inject("web.start@a", Fault::Exit(5));
    call(&a, "OCF_RESKEY_port='8 0'", "App start");
    call(&b, "OCF_RESKEY_port=81", "App start");
    let calls = lab.agents().calls();
    let seen: Vec<_> = calls.iter().map(|c| (&*c.node, &*c.variables["port"], c.status)).collect();
    assert_eq!(seen, [("a", "8 0", Some(5)), ("b", "81", Some(0))]);
    assert_eq!(lab.agents().places("web"), ["b"]);
}

#[test]
fn only_a_working_fence_device_kills_its_target() {
    let (lab, a, b) = pair();
    b.spawn("sleeper", "sleep 1000");
    for (mode, status, survives) in
        [(FenceMode::Fails, 1, true), (FenceMode::Lies, 0, true), (FenceMode::Works, 0, false)]
    {
        lab.fence_device().set_mode(mode);
        let fenced = a.sh("printf 'action=off\nplug=b\n' | $LAB_HOME/../fence/fence_lab");
        assert_eq!((fenced.status, !b.processes().is_empty()), (Some(status), survives));
    }
}
