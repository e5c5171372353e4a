//! The host's choice between the output of Pacemaker 2.1 and 3.0, with only our tools installed.

use cluster_lab::{Setup, Stack};

use super::{stop, wait_for_output};
use crate::PROGRAM;

const FILE: &str = "/etc/default/understudy-tools";
const HANDLER: &str = "/usr/lib/drbd/crm-fence-peer.9.sh";
/// Without an environment, as the kernel starts DRBD's handler.
const NODE_STATE: &str = "env -i /usr/sbin/cibadmin -Q -o status";

#[test]
#[ignore = "needs namespaces"]
fn a_new_node_suits_the_hosts_scripts_and_an_upgraded_one_changes_only_on_request() {
    // The other two nodes stay down, so there is no quorum.
    let lab = Setup::new(Stack::Understudy(PROGRAM.into()), 3).option("dc-deadtime", "1s").build();
    let node = &lab.nodes()[0];
    let status =
        |command: &str| node.run(&format!("{command} >/dev/null 2>&1 && echo 0 || echo $?"));
    let check = || node.run("node-daemon check");
    node.run(&format!("ln -sf {PROGRAM} /usr/sbin/cibadmin; mkdir -p /usr/lib/drbd"));
    node.write(HANDLER, "[[ $in_ccm = false ]]");
    assert!(!check().contains(HANDLER));

    let daemon = lab.start(node.name());
    wait_for_output(node, NODE_STATE, r#"crmd="online""#);
    assert_eq!(status("crm_node -q"), "106\n");
    assert_eq!(status("UNDERSTUDY_DIALECT=3.0 crm_node -q"), "0\n");
    // The tools of Pacemaker 3.0.0 refuse a higher feature set.
    node.run(r#"cibadmin -M -X '<cib crm_feature_set="3.20.5"/>'; crm_attribute -n a -v b"#);
    wait_for_output(node, "cibadmin -Q -n", r#"crm_feature_set="3.20.0""#);
    stop(&daemon);
    assert_eq!(status("crm_mon -s"), "2\n");

    // A host without the file.
    node.run(&format!("rm {FILE}"));
    assert_eq!(status("crm_mon -s"), "102\n");
    lab.start(node.name());
    wait_for_output(node, NODE_STATE, r#"crmd="1"#);
    assert_eq!(status("crm_node -q"), "0\n");
    let notes = check();
    let note = notes.lines().find(|line| line.contains(HANDLER)).expect(&notes);
    node.run(note.split('`').nth(1).unwrap());
    wait_for_output(node, NODE_STATE, r#"crmd="online""#);
    assert!(!check().contains(HANDLER));

    node.write(FILE, "UNDERSTUDY_DIALECT=2\nUNDERSTUDY_DIALEKT=2.1");
    node.write(HANDLER, "[[ $in_ccm =~ [0-9] ]]");
    let notes = check();
    assert!(notes.contains("UNDERSTUDY_DIALEKT has no effect"), "{notes}");
    assert!(notes.contains("use 2.1 or 3.0") && !notes.contains(HANDLER), "{notes}");
}
