//! A key-value store on `cluster-member` that answers etcd's `Put`.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use cluster_member::Cluster;
use cluster_member::durable::{Handle, Node, StateMachine};
use h2::RecvStream;
use h2::server::SendResponse;
use http::{HeaderMap, HeaderValue, Request, Response};
use tokio::net::{TcpListener, TcpStream};

use crate::Failure;
use crate::client::{KEY, VALUE};
use crate::nodes::{System, TIMEOUT};

/// Succeeds at the leader only.
pub const LEADER_PATH: &str = "/leader";

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Store(BTreeMap<Bytes, Bytes>);

impl StateMachine for Store {
    type Command = (Bytes, Bytes);
    type Output = ();

    fn apply(&mut self, (key, value): (Bytes, Bytes)) {
        self.0.insert(key, value);
    }
}

pub async fn serve(me: u16, directory: &Path) -> Result<(), Failure> {
    let mut cluster = Cluster::new(&[7; 128]).token(TIMEOUT);
    for node in 1..=3 {
        cluster = cluster.node(node.into(), System::Ours.peer_address(node));
    }
    let node = Node::open(&cluster, me.into(), directory, Store::default())?.spawn()?;
    let listener = TcpListener::bind(System::Ours.client_address(me)).await?;
    loop {
        tokio::spawn(connection(listener.accept().await?.0, node.clone()));
    }
}

async fn connection(stream: TcpStream, node: Handle<Store>) -> Result<(), Failure> {
    stream.set_nodelay(true)?;
    let mut connection = h2::server::handshake(stream).await?;
    while let Some((request, response)) = connection.accept().await.transpose()? {
        tokio::spawn(answer(request, response, node.clone()));
    }
    Ok(())
}

async fn answer(
    mut request: Request<RecvStream>,
    mut response: SendResponse<Bytes>,
    node: Handle<Store>,
) -> Result<(), Failure> {
    let mut message = Vec::new();
    while let Some(data) = request.body_mut().data().await.transpose()? {
        request.body_mut().flow_control().release_capacity(data.len())?;
        message.extend(data);
    }
    if request.uri().path() == LEADER_PATH {
        node.leadership().ok_or("not the leader")?;
    } else {
        let (key, value) = message.get(KEY).zip(message.get(VALUE)).ok_or("short message")?;
        node.propose((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value))).await?;
    }
    let mut body = response.send_response(Response::new(()), false)?;
    body.send_data(Bytes::from_static(&[0; 5]), false)?;
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    Ok(body.send_trailers(trailers)?)
}
