//! Prints what happens if `bert` fails while `cleo` is in standby.

use cluster_policy::{Edit, Simulation};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = Simulation::open(std::env::args().nth(1).ok_or("usage: what-if FILE")?)?;
    let drained = cluster.edit([Edit::standby("cleo")])?.then();
    let failure = drained.fail_node("bert")?;
    println!("{failure}");
    for change in failure.changes() {
        println!("{change}");
    }
    Ok(())
}
