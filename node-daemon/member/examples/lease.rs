//! Three processes compete for a lease, which at most one holds at a time.
//!
//! Run `cargo run -p cluster-member --example lease -- 1`, and 2 and 3 in other terminals. Kill the holder, and another
//! takes over.

use std::time::Duration;

use cluster_member::{Cluster, Event, Member};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let me: u32 = arguments.next().ok_or("which node is this: 1, 2 or 3?")?.parse()?;
    let port: u16 = arguments.next().map_or(Ok(7400), |port| port.parse())?;
    let mut cluster = Cluster::new(&[7; 128]).token(Duration::from_millis(300)); // not secret: an example
    for node in 1..=3 {
        cluster = cluster.node(node, ([127, 0, 0, 1], port + node as u16).into());
    }
    let state = std::env::temp_dir().join(format!("lease-{port}-{me}"));
    let mut member = Member::start(&cluster, me, state)?;
    let mut held = false;
    loop {
        member.turn(Some(Duration::from_millis(20)))?;
        while let Some(event) = member.next_event() {
            if let Event::Trouble(trouble) = event {
                eprintln!("{trouble}");
            }
        }
        if member.leads() != held {
            held = !held;
            println!("{}", if held { "held" } else { "lost" });
        }
    }
}
