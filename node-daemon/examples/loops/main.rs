//! Runs four of the libraries' I/O drivers in one thread, in each of three kinds of event loop.
//!
//! Run `cargo run -p node-daemon --example loops -- plain`, or pass `mio` or `tokio`. Each driver performs one
//! task and prints the result.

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
