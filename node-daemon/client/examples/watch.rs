//! Prints the cluster's changes from a `poll` loop, across restarts of the node.
//!
//!     cargo run -p cluster-client --example watch

use std::error::Error;

use cluster_client::{Cluster, Event};
use rustix::event::{PollFd, PollFlags, poll};

fn main() -> Result<(), Box<dyn Error>> {
    let mut watch = Cluster::local().watch()?;
    loop {
        poll(&mut [PollFd::new(&watch, PollFlags::IN)], None)?;
        while let Some(event) = watch.try_next() {
            match event {
                Event::Connected(status) => println!("connected at version {}", status.version()),
                Event::Changed(update) => update.changes().iter().for_each(|c| println!("{c}")),
                Event::Resynced(update) => println!("after a gap: {:?}", update.changes()),
                Event::Disconnected(error) => println!("reconnecting: {error}"),
                _ => {}
            }
        }
    }
}
