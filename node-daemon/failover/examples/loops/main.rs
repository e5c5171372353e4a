//! The four drivers in one thread, in three kinds of event loop.
//!
//! `cargo run -p cluster-failover --example loops -- plain`, or `mio` or `tokio`. Each driver does one thing and
//! prints the result.

mod drivers;
mod plain;
mod with_mio;
mod with_tokio;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result<()> {
    let run = match std::env::args().nth(1).as_deref() {
        Some("plain") => plain::run,
        Some("mio") => with_mio::run,
        Some("tokio") => with_tokio::run,
        _ => return Err("usage: loops plain|mio|tokio".into()),
    };
    let directory = tempfile::tempdir()?;
    run(&mut drivers::Drivers::start(directory.path())?)
}
