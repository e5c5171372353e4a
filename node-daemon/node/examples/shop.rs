//! Three nodes on one host, of which one listens on port 7440. Run it three times, with `a`, `b` and `c`.

use std::net::{TcpListener, UdpSocket};

use cluster_node::{Activity, Context, Failure, FenceDevice, Node, Resource};

const POLICY: &str = r#"
resource.web = { agent = "ocf:rust:Listener", monitor = "1s", params.address = "127.0.0.1:7440" }
resource.power = { agent = "stonith:fence_port", params.pcmk_host_map = "a:1;b:2;c:3" }"#;

struct Listener(Option<TcpListener>);

impl Resource for Listener {
    fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.0 = None;
        self.0 = Some(TcpListener::bind(context.parameter("address").ok_or("no address")?)?);
        Ok(())
    }
    fn stop(&mut self, _: &mut Context) -> Result<(), Failure> {
        self.0 = None;
        Ok(())
    }
    fn monitor(&mut self, _: &mut Context) -> Result<Activity, Failure> {
        Ok(if self.0.is_some() { Activity::Running } else { Activity::Stopped })
    }
}

/// Stands in for a power switch: a node is off once its port is free.
struct Port;

impl FenceDevice for Port {
    fn off(&self, host: &str, _: &Context) -> Result<(), Failure> {
        Ok(UdpSocket::bind(format!("127.0.0.{host}:7441")).map(drop)?)
    }
}

fn main() -> Result<(), Failure> {
    let name = std::env::args().nth(1).ok_or("usage: shop a|b|c")?;
    let node = Node::builder(&name, std::env::temp_dir().join(format!("shop-{name}")))
        .peers([("a", "127.0.0.1:7441"), ("b", "127.0.0.2:7441"), ("c", "127.0.0.3:7441")])
        .key([7; 128]) // not secret: an example
        .policy(POLICY)
        .resource("Listener", || Listener(None))
        .fence_device("fence_port", Port)
        .start()?;
    node.events().for_each(|event| println!("{event}"));
    Ok(())
}
