//! Fence devices of existing clusters on a running node, and who may use them.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::live::{LiveNode, executable};
use crate::surroundings::{wait, without_fencing};

/// Stands for cluster-glue's program, and records the power actions.
const STONITH: &str = r#"#!/bin/sh
case $* in
-L) echo external/lab ;;
*-m) echo '<resource-agent name="external/lab"/>' ;;
*-T*) echo "$* $passwd $PCMK_service $HA_LOGFACILITY" >>"$0.calls" ;;
esac
"#;

fn output(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

fn configure(node: &LiveNode, section: &str, xml: &str) {
    let done = node.tool("cibadmin").args(["-M", "-c", "-o", section, "-X", xml]).status();
    assert!(done.unwrap().success(), "{xml}");
}

#[test]
fn a_linux_ha_plugin_is_listed_described_started_and_used() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    executable(&home.join("fence/stonith"), STONITH).unwrap();
    let node = LiveNode::start_with(home, |command| command.args(["--log-facility", "local3"]));
    let run = |tool: &str, line: &str| {
        let mut command = node.tool(tool);
        output(command.env("UNDERSTUDY_FENCE_AGENTS", home.join("fence")).args(line.split(' ')))
    };
    assert!(run("stonith_admin", "-I").1.starts_with("external/lab\nfence_demo\n"));
    assert!(run("crm_resource", "--list-agents stonith").1.starts_with("external/lab\n"));
    assert!(run("stonith_admin", "-M -a external/lab").1.contains("external/lab"));
    assert_eq!(run("stonith_admin", "-M -a external/other").0, Some(105));
    assert_eq!(run("stonith_admin", "-K -a external/lab").0, Some(3));
    configure(
        &node,
        "resources",
        "<primitive id='power' class='stonith' type='external/lab'><instance_attributes id='i'>\
         <nvpair id='h' name='pcmk_host_list' value='node2'/><nvpair id='p' name='passwd' value='x'/>\
         <nvpair id='a' name='action' value='off'/></instance_attributes></primitive>",
    );
    wait("the device does not start", || run("crm_resource", "-r power -W").1.contains("node1"));
    assert_eq!(run("stonith_admin", "--reboot node2").0, Some(0));
    let calls = std::fs::read_to_string(home.join("fence/stonith.calls")).unwrap();
    assert_eq!(calls, "-t external/lab -E -T off node2 x pacemaker-fenced local3\n");
}

#[test]
#[ignore = "needs root and the group haclient"]
fn members_of_haclient_fence_while_the_acls_permit() {
    assert!(rustix::process::geteuid().is_root(), "needs root, to be another user");
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    std::fs::set_permissions(home, std::fs::Permissions::from_mode(0o755)).unwrap();
    // Other users may have no access to where it was built.
    let program = home.join("bin/stonith_admin");
    std::fs::create_dir(home.join("bin")).unwrap();
    let copied = Command::new("cp").arg(env!("CARGO_BIN_EXE_node-daemon")).arg(&program).status();
    assert!(copied.unwrap().success());
    let node = LiveNode::start(home);
    without_fencing(&node);
    let register = ["-R", "d", "-a", "fence_demo"];
    assert!(node.tool("stonith_admin").args(register).status().unwrap().success());
    let as_member = |line: &[&str]| {
        let mut command = node.command("setpriv");
        command.args(["--reuid=nobody", "--regid=haclient", "--clear-groups"]).arg(&program);
        output(command.env("PATH", "/usr/bin:/bin").args(line)).0
    };
    assert_eq!(as_member(&["-F", "node2"]), Some(0));
    assert_eq!(as_member(&register), Some(4));

    let option = "<cluster_property_set id='o'><nvpair id='acl' name='enable-acl' value='true'/>\
                  </cluster_property_set>";
    configure(&node, "crm_config", option);
    for (kind, code) in [("read", 4), ("write", 0)] {
        let acls = format!(
            "<configuration><acls><acl_target id='nobody'><role id='r'/></acl_target><acl_role id='r'>\
             <acl_permission id='p' kind='{kind}' xpath='/cib/status'/></acl_role></acls></configuration>"
        );
        configure(&node, "configuration", &acls);
        for line in [&["-F", "node3"][..], &["-C", "node3"], &["-H", "*", "-c"]] {
            assert_eq!(as_member(line), Some(code), "{kind}: {line:?}");
        }
        assert_eq!(as_member(&["-H", "*"]), Some(0));
    }
    assert!(!output(node.tool("cibadmin").arg("-Q")).1.contains("fencing-permission"));

    configure(&node, "nodes", "<node id='7' uname='absent'/>");
    for (name, code) in [("abesnt", 105), ("absent", 0)] {
        assert_eq!(output(node.tool("stonith_admin").args(["-C", name])).0, Some(code));
    }
}
