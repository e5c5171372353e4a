//! A key-value store on `cluster-member` that answers etcd's `Put`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cluster_member::Cluster;
use cluster_member::durable::{Event, Handle, Node, Role, StateMachine};
use h2::RecvStream;
use h2::server::SendResponse;
use http::{HeaderMap, HeaderValue, Request, Response};
use tokio::net::{TcpListener, TcpStream};

use crate::Failure;
use crate::client::{HEADER, frame, parse_put};
use crate::network::Addresses;
use crate::nodes::TIMEOUT;

/// Succeeds at the leader only.
pub const LEADER_PATH: &str = "/leader";
/// Succeeds at a voter only.
pub const VOTER_PATH: &str = "/voter";
/// Returns the number of this process's `Elected` events, in decimal.
pub const ELECTIONS_PATH: &str = "/elections";
/// Replaces the node whose id is the message, in decimal. The node may not have joined yet when it returns.
pub const REPLACE_PATH: &str = "/replace";

static ELECTIONS: AtomicU64 = AtomicU64::new(0);

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Store(BTreeMap<Bytes, Bytes>);

impl StateMachine for Store {
    type Command = (Bytes, Bytes);
    type Output = ();

    fn apply(&mut self, (key, value): (Bytes, Bytes)) {
        self.0.insert(key, value);
    }
}

pub async fn serve(me: u16, addresses: Addresses, directory: &Path) -> Result<(), Failure> {
    let mut cluster = Cluster::new(&[7; 128]).token(TIMEOUT);
    for node in 1..=3 {
        cluster = cluster.node(node.into(), addresses.peer(node));
    }
    let node = Node::open(&cluster, me.into(), directory, Store::default())?.spawn()?;
    let mut events = node.events();
    tokio::spawn(async move {
        while let Some(event) = events.next().await {
            ELECTIONS.fetch_add(matches!(event, Event::Elected(_)).into(), Ordering::Relaxed);
        }
    });
    let listener = TcpListener::bind(addresses.client(me)).await?;
    loop {
        tokio::spawn(connection(listener.accept().await?.0, node.clone(), addresses));
    }
}

async fn connection(
    stream: TcpStream,
    node: Handle<Store>,
    addresses: Addresses,
) -> Result<(), Failure> {
    stream.set_nodelay(true)?;
    let mut connection = h2::server::handshake(stream).await?;
    while let Some((request, response)) = connection.accept().await.transpose()? {
        tokio::spawn(answer(request, response, node.clone(), addresses));
    }
    Ok(())
}

async fn answer(
    mut request: Request<RecvStream>,
    mut response: SendResponse<Bytes>,
    node: Handle<Store>,
    addresses: Addresses,
) -> Result<(), Failure> {
    let mut message = Vec::new();
    while let Some(data) = request.body_mut().data().await.transpose()? {
        request.body_mut().flow_control().release_capacity(data.len())?;
        message.extend_from_slice(&data);
    }
    let (message, mut reply) = (message.get(HEADER..).ok_or("short message")?, String::new());
    match request.uri().path() {
        LEADER_PATH => {
            node.leadership().ok_or("not the leader")?;
        }
        VOTER_PATH => {
            let mut nodes = node.status().nodes.into_iter();
            nodes
                .find(|own| own.id == node.id() && own.role == Role::Voter)
                .ok_or("not a voter")?;
        }
        ELECTIONS_PATH => reply = ELECTIONS.load(Ordering::Relaxed).to_string(),
        REPLACE_PATH => {
            let id: u16 = str::from_utf8(message)?.parse()?;
            if let Err(error) = node.replace_node(id.into(), addresses.peer(id)).await
                && !error.may_take_effect()
            {
                return Err(error.into());
            }
        }
        _ => {
            let (key, value) = parse_put(message).ok_or("short message")?;
            node.propose((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value))).await?;
        }
    }
    let mut body = response.send_response(Response::new(()), false)?;
    body.send_data(frame(reply.as_bytes())?, false)?;
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    Ok(body.send_trailers(trailers)?)
}
