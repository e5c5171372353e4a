//! Stores what `drill --fence` has proven, on every node.

use std::path::Path;
use std::{fs, io};

use cluster_admin::calls::{Call, Here};
use cluster_policy::drill::Proof;
use cluster_types::files::AtomicFile;
use serde::{Deserialize, Serialize};

const FILE: &str = "fencing-proofs";
const HEADER: &str = "understudy fencing proofs 1\n";

/// Without a readable file, nothing is proven.
pub(super) fn load(state: &Path) -> Vec<Proof> {
    let text = fs::read_to_string(state.join(FILE)).unwrap_or_default();
    text.strip_prefix(HEADER).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

/// Replaces the record for the same node and devices.
#[derive(Serialize, Deserialize)]
pub(crate) struct Store(pub Proof);

impl Call for Store {
    const NAME: &'static str = "drill-proof";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        let (mut proofs, new) = (load(&here.state), self.0);
        proofs.retain(|old| old.target != new.target || old.method.devices != new.method.devices);
        proofs.push(new);
        let text = HEADER.to_owned() + &serde_json::to_string(&proofs)?;
        AtomicFile::new(&here.state.join(FILE)).write(text.as_bytes())
    }
}

#[test]
fn the_stored_proofs_of_0_6_0_are_read_whole() {
    let state = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/stored/0.6.0/files");
    let (proofs, text) = (load(&state), fs::read_to_string(state.join(FILE)).unwrap());
    assert!(matches!(&proofs[..], [proof] if proof.target == "cleo" && proof.holds));
    let stored: serde_json::Value = serde_json::from_str(&text[HEADER.len()..]).unwrap();
    assert_eq!(serde_json::to_value(proofs).unwrap(), stored);
}
