//! Shows a CIB file in the web UI: `cargo run -p cluster-page --example file -- cib.xml 127.0.0.1:7680`.

use cib_model::{DateTime, Document, schema};
use cluster_page::{Access, Board, Server};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let path = arguments.next().ok_or("a file with a CIB is needed")?;
    let address = arguments.next().unwrap_or_else(|| "127.0.0.1:7680".to_owned());
    let mut cib = Document::parse_bytes(&std::fs::read(&path)?)?;
    schema::upgrade(&mut cib)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let board = Arc::new(Board::of_file(&path));
    board.show(cib, DateTime::from_epoch(i64::try_from(now)?, 0));
    let server = Server::bind(address.parse()?, Access::default(), board)?;
    println!("{}", server.url());
    server.run();
    Ok(())
}
