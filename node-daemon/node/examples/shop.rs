//! Three nodes on one host, of which one serves HTTP on port 7440. Run it three times, with `a`, `b` and `c`.

use axum::{Router, routing::get};
use cluster_node::{Failure, Node};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

const POLICY: &str = r#"
resource.web = { agent = "ocf:rust-task:Api", params.listen = "127.0.0.1:7440" }"#;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let name = std::env::args().nth(1).ok_or("usage: shop a|b|c")?;
    let mut terminated = signal(SignalKind::terminate())?;
    let node = Node::builder(&name, std::env::temp_dir().join(format!("shop-{name}")))
        .peers([("a", "127.0.0.1:7441"), ("b", "127.0.0.2:7441"), ("c", "127.0.0.3:7441")])
        .key([7; 128]) // not secret: an example
        .policy(POLICY)
        .task("Api", async |run| {
            let listener = TcpListener::bind(run.parameter("listen")?).await?;
            let answer = format!("{} {}\n", run.node(), run.token());
            let app = Router::new().route("/", get(async || answer));
            run.ready();
            Ok(axum::serve(listener, app).with_graceful_shutdown(run.stopping()).await?)
        })
        .start()?;
    Ok(node.run(terminated.recv()).await?)
}
