//! The files of each release, from `node-daemon/tests/stored`.

use std::collections::BTreeMap;
use std::process::Command;

use serde::{Deserialize, Serialize};

use crate::durable::{Node, StateMachine};
use crate::{Cluster, list_store};

#[derive(Default, Serialize, Deserialize)]
struct Store(BTreeMap<String, String>);

impl StateMachine for Store {
    type Command = (String, String);
    type Output = ();

    fn apply(&mut self, (key, value): (String, String)) {
        self.0.insert(key, value);
    }
}

fn content(mut node: Node<Store>) -> Vec<String> {
    node.read(|store| store.0.iter().map(|(key, value)| format!("{key}={value}")).collect())
        .unwrap()
}

#[test]
fn the_log_the_backup_and_the_node_lists_are_read_whole() {
    let releases = ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"];
    // All children have exited before a node opens a descriptor that they could inherit.
    let directories = releases.map(|release| {
        let archive =
            format!("{}/../tests/stored/{release}/member.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let directory = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        assert!(tar.args(["-xzf", &archive]).current_dir(&directory).status().unwrap().success());
        directory
    });
    let cluster = || {
        let address = ([127, 0, 0, 1], cluster_lab::reserve_port()).into();
        Cluster::new(&[7; 128]).node(1, address).token(std::time::Duration::from_millis(200))
    };
    let all = ["first=initial", "second=before the backup", "third=last"];
    for (release, directory) in releases.into_iter().zip(&directories) {
        let path = |name| directory.path().join(name);
        let node = Node::open(&cluster(), 1, path("node"), Store::default());
        assert_eq!(content(node.unwrap()), all, "{release}");
        // Release 0.2.0 has no backups.
        if release != "0.2.0" {
            let node = Node::restore(&cluster(), 1, path("new"), path("backup"));
            assert_eq!(content(node.unwrap()), all[..2], "{release}");
        }
        let lists = list_store::load(&path("ring").join(list_store::NAME)).unwrap();
        assert_eq!(lists, [[1].into()].into(), "{release}");
    }
}
