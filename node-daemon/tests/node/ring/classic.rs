//! The classic tools of the messaging layer, by link name, on a running node.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::symlink;
use std::process::{Command, Output, Stdio};

use crate::bed::{Bed, text};

fn members(bed: &Bed, n: u32) -> Vec<u64> {
    let ring = bed.status(n).unwrap_or_default();
    let members = ring["ring"]["members"].as_array().cloned().unwrap_or_default();
    members.iter().filter_map(serde_json::Value::as_u64).collect()
}

#[test]
fn the_classic_tools_look_at_a_running_node_and_change_it() {
    let bed = Bed::new();
    for n in 1..=2 {
        bed.configure(n, 2, 1, "  token: 4000\n  fast_exclusion: no\n");
    }
    let [first, _second] = [bed.start(1), bed.start(2)];
    bed.until("a ring of two", || (1..=2).all(|n| bed.is(n, 2, 2)));
    let tool = |line: &str| -> Output {
        let mut words = line.split(' ');
        let name = words.next().unwrap();
        let link = bed.home(1).join(name);
        let _ = symlink(env!("CARGO_BIN_EXE_node-daemon"), &link); // it may be there already
        let mut command = Command::new(link);
        command.args(words).env("UNDERSTUDY_STATE_DIRECTORY", bed.home(1).join("state"));
        command.output().unwrap()
    };
    let said = |line: &str| {
        let output = tool(line);
        assert!(output.status.success(), "{line}: {}", text(&output.stderr));
        text(&output.stdout)
    };
    assert_eq!(
        said("corosync-cfgtool -s"),
        "Local node ID 1, transport knet\nLINK ID 0 udp\n\taddr\t= 127.0.0.1\n\tstatus:\n\t\tnodeid:          \
         1:\tlocalhost\n\t\tnodeid:          2:\tconnected\n"
    );
    assert_eq!(said("corosync-cfgtool -a 2"), "127.0.0.2\n");
    let groups = said("corosync-cpgtool");
    assert!(groups.starts_with("Group Name\t       PID\t   Node ID\n"), "{groups}");
    assert!(groups.contains("\nvotes\n\t\t         1\t         1 (127.0.0.1)\n"), "{groups}");
    for (key, value) in [
        ("totem.token", "(u32) = 4000"),
        ("runtime.config.totem.consensus", "(u32) = 4800"),
        ("runtime.config.totem.tolerance", "(u64) = 8800"),
        ("nodelist.node.1.ring0_addr", "(str) = 127.0.0.2"),
        ("runtime.members.2.status", "(str) = joined"),
        ("runtime.votequorum.ev_barrier", "(u32) = 2"),
    ] {
        assert_eq!(said(&format!("corosync-cmapctl -g {key}")), format!("{key} {value}\n"));
    }
    assert!(
        said("corosync-cmapctl -m stats stats.srp").contains("stats.srp.orf_token_rx (u64) = ")
    );
    assert_eq!(
        said("corosync-quorumtool -lH"),
        "\nMembership information\n----------------------\n    Nodeid      Votes Name\n0x00000001          1 \
         node1 (local)\n0x00000002          1 node2\n"
    );
    assert!(
        said("corosync-quorumtool")
            .contains("\nQuorum:           2  \nFlags:            Quorate \n")
    );
    let refused = tool("corosync-quorumtool -e 1");
    assert_eq!(refused.status.code(), Some(1));
    assert!(
        text(&refused.stderr).starts_with("Unable to set expected votes: CS_ERR_INVALID_PARAM\n")
    );
    said("corosync-quorumtool -v 2 -n 2");
    bed.until("its votes count", || said("corosync-quorumtool").contains("Total votes:      3\n"));
    let list = |votes: u32| {
        format!(
            "    Nodeid      Votes    Qdevice Name\n         1          1         NR 127.0.0.1 (local)\n{:>10} \
             {votes:>10}         NR 127.0.0.2\n",
            2
        )
    };
    let listed = said("corosync-quorumtool -lip");
    assert!(listed.ends_with(&list(2)), "{listed}");
    assert_eq!(said("corosync-cfgtool -R"), "Reloading corosync.conf...\nDone\n");
    assert_eq!(said("corosync-cfgtool -H"), "Shutting down corosync\n");
    assert_eq!(first.wait(), 0, "it stopped in order");
    bed.until("the other one has heard of it", || {
        !bed.log(2).contains("Failed to receive the leave message") && members(&bed, 2) == [2]
    });
    assert_eq!(tool("corosync-cfgtool -s").status.code(), Some(1), "nobody is there");
}

/// Every line as Debian's corosync 3.1.7 answers it.
#[test]
fn keys_of_the_map_are_set_watched_and_deleted_and_some_are_nobodys_to_change() {
    let bed = Bed::new();
    bed.configure(1, 1, 1, "  token: 4000\n");
    let _node = bed.start(1);
    bed.until("a ring of one", || bed.is(1, 1, 1));
    let link = bed.home(1).join("corosync-cmapctl");
    symlink(env!("CARGO_BIN_EXE_node-daemon"), &link).unwrap();
    let tool = |line: &str| {
        let mut command = Command::new(&link);
        command.env("UNDERSTUDY_STATE_DIRECTORY", bed.home(1).join("state"));
        command.args(line.split(' ').filter(|word| !word.is_empty()));
        command
    };
    // `| head` has had enough.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let unread = tool("").stdout(writer).output().unwrap();
    assert!(unread.status.success() && unread.stderr.is_empty(), "{unread:?}");
    let refused =
        |what: &str, key: &str, why: &str| format!("{what} key {key}. Error CS_ERR_{why}\n");
    let (set, delete) = ("Failed to set", "Can't delete");
    for (line, out, error, code) in [
        ("-s my.key u8 5", "", String::new(), 0),
        ("-g my.key", "my.key (u8) = 5\n", String::new(), 0),
        ("-s my.key str five", "", String::new(), 0),
        ("-s my.other i8 -- -7", "", String::new(), 0),
        ("my.", "my.key (str) = five\nmy.other (i8) = -7\n", String::new(), 0),
        ("-d my.key", "", String::new(), 0),
        ("-d my.key", "", refused(delete, "my.key", "NOT_EXIST"), 1),
        ("-D my.", "", String::new(), 0),
        ("my.", "", String::new(), 1),
        ("-s ab u8 1", "", refused(set, "ab", "NAME_TOO_LONG"), 1),
        ("-s bad!key u8 1", "", refused(set, "bad!key", "NAME_TOO_LONG"), 1),
        ("-s totem.version u32 3", "", refused(set, "totem.version", "ACCESS"), 1),
        ("-s totem.transport str udpu", "", refused(set, "totem.transport", "ACCESS"), 1),
        (
            "-s nodelist.node.0.nodeid u32 7",
            "",
            refused(set, "nodelist.node.0.nodeid", "ACCESS"),
            1,
        ),
        (
            "-s runtime.config.totem.token u32 2",
            "",
            refused(set, "runtime.config.totem.token", "ACCESS"),
            1,
        ),
        ("-d totem.version", "", refused(delete, "totem.version", "ACCESS"), 1),
        ("-s totem.token u32 2000", "", String::new(), 0),
        (
            "-g runtime.config.totem.token",
            "runtime.config.totem.token (u32) = 2000\n",
            String::new(),
            0,
        ),
        ("-d totem.token", "", String::new(), 0),
        (
            "-g runtime.config.totem.token",
            "runtime.config.totem.token (u32) = 3000\n",
            String::new(),
            0,
        ),
        ("-s runtime.force_gather str yes", "", String::new(), 0),
        ("-C all", "", String::new(), 0),
    ] {
        let output = tool(line).output().unwrap();
        let got = (text(&output.stdout), text(&output.stderr), output.status.code());
        assert_eq!(got, (out.to_owned(), error, Some(code)), "{line}");
    }
    // Where the classic tool takes a value that cannot work, and the node goes on with another.
    let impossible = tool("-s totem.token u32 10").output().unwrap();
    assert!(text(&impossible.stderr).contains("CS_ERR_INVALID_PARAM\n"), "{impossible:?}");

    let mut watching = tool("-T my.").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(watching.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "Type \"q\" to finish");
    for (line, told) in [
        ("-s my.key u8 5", "create> my.key (u8) = 5"),
        ("-s my.key u8 6", "modify> my.key (u8) = 6"),
        ("-d my.key", "delete> my.key (u8) = 6"),
    ] {
        assert!(tool(line).status().unwrap().success());
        assert_eq!(lines.next().unwrap().unwrap(), told);
    }
    watching.stdin.take().unwrap().write_all(b"q\n").unwrap();
    assert!(watching.wait().unwrap().success());
}

#[test]
fn a_killed_node_ends_at_once_and_the_others_find_it_gone() {
    let bed = Bed::new();
    for n in 1..=2 {
        bed.configure(n, 2, 1, "  token: 1000\n");
    }
    let [_first, second] = [bed.start(1), bed.start(2)];
    bed.until("a ring of two", || (1..=2).all(|n| bed.is(n, 2, 2)));
    let link = bed.home(1).join("corosync-cfgtool");
    symlink(env!("CARGO_BIN_EXE_node-daemon"), &link).unwrap();
    let kill = |node: &str| {
        let mut command = Command::new(&link);
        command.env("UNDERSTUDY_STATE_DIRECTORY", bed.home(1).join("state"));
        let output = command.args(["-k", node]).output().unwrap();
        (text(&output.stdout), text(&output.stderr), output.status.code())
    };
    assert_eq!(kill("2"), ("Killing node 2\n".to_owned(), String::new(), Some(0)));
    assert_ne!(second.wait(), 0);
    assert!(bed.log(2).contains("Killed by node 1 : Killed by corosync-cfgtool"));
    bed.until("the other one finds it gone", || members(&bed, 1) == [1]);
    bed.until_logged(1, "Failed to receive the leave message. failed: 2");
    let error = "Could not kill node (error = CS_ERR_NOT_EXIST)\n";
    assert_eq!(kill("2"), ("Killing node 2\n".to_owned(), error.to_owned(), Some(1)));
}
