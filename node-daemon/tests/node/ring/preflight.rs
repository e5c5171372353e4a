//! `check` and `run` agree about a configuration, and name the settings that have no effect.

use std::process::{Command, Output};

use crate::bed::{Bed, File, text};

const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" remote-tls-port="1234">
  <configuration><crm_config/><nodes><node id="1" uname="node1"><instance_attributes id="own">
    <nvpair id="own-standby" name="standby" value="off"/>
  </instance_attributes></node></nodes><resources/><constraints/></configuration><status/></cib>"#;

type Fault<'f> = &'f dyn Fn(&Bed);

fn command(bed: &Bed, name: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_node-daemon"));
    command.env_remove("SBD_WATCHDOG_DEV");
    command.args([name, "--name", "node1", "--state"]).arg(bed.home(1).join("state"));
    if name == "run" {
        command.arg("--ipc-directory").arg(bed.home(1).join("state")).arg("--config");
    }
    command.arg(bed.home(1));
    command
}

fn all_text(output: &Output) -> String {
    text(&output.stdout) + &text(&output.stderr)
}

fn with_cib() -> Bed {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "");
    let directory = bed.home(1).join("state/cib");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("cib.xml"), CIB).unwrap();
    bed
}

#[test]
fn check_fails_where_run_does() {
    let faults: [(&str, Fault<'_>); 3] = [
        ("authkey", &|bed| std::fs::remove_file(bed.home(1).join("authkey")).unwrap()),
        ("two_node", &|bed| bed.write(1, &File { quorum: "two_node: x\n", ..File::default() })),
        ("is not a directory", &|bed| std::fs::write(bed.home(1).join("state"), "").unwrap()),
    ];
    for (reason, fault) in faults {
        let bed = Bed::new();
        bed.configure(1, 1, 1, "");
        fault(&bed);
        for name in ["check", "run"] {
            let output = command(&bed, name).output().unwrap();
            assert_eq!(output.status.code(), Some(78), "{name}, {reason}: {output:?}");
            assert!(all_text(&output).contains(reason), "{name}, {reason}: {output:?}");
        }
    }
}

#[test]
fn check_and_the_log_name_the_same_settings() {
    let bed = with_cib();
    let variable = ("PCMK_cert_file", "/etc/pacemaker/node.pem");
    let checked = command(&bed, "check").env(variable.0, variable.1).output().unwrap();
    assert!(checked.status.success(), "{checked:?}");
    let _node = bed.start_with_variable(1, variable);
    bed.until("the DC has read the CIB", || bed.log(1).contains("scheduler: CIB: remote-tls-port"));
    for warning in ["PCMK_cert_file has no effect", "remote-tls-port has no effect"] {
        assert!(all_text(&checked).contains(warning), "{checked:?}");
        assert!(bed.log(1).contains(warning), "{}", bed.log(1));
    }
}

#[test]
fn the_start_state_replaces_the_standby_attribute() {
    let bed = with_cib();
    let _node = bed.start_with_variable(1, ("PCMK_node_start_state", "standby"));
    let stored = || std::fs::read_to_string(bed.home(1).join("state/cib/cib.xml")).unwrap();
    bed.until("standby is on", || stored().contains(r#"name="standby" value="on""#));
    assert!(!stored().contains("own-standby"), "{}", stored());
}
