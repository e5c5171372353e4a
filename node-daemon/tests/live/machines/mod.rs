//! Real containers. `install.sh` installs what they need; `.ci/run` leaves them out.

mod bundle;
mod image;

use crate::bed::namespaces::output;
use crate::bed::{Bed, Node};

/// Runs a shell script on a node; what it prints.
fn shell(node: &Node, script: &str) -> String {
    output(node.command("sh").args(["-ec", script])).unwrap()
}

/// Three nodes with a token time-out that holds while podman copies images.
fn patient_bed() -> Bed {
    let totem = vec![("token", "5000".into()), ("token_coefficient", "0".into())];
    Bed { totem, link: Vec::new(), ..Bed::three() }
}
