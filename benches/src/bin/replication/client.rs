//! etcd's `Put` call over gRPC.

use std::net::SocketAddr;

use bytes::Bytes;
use h2::client::SendRequest;
use http::{Request, Response};
use tokio::net::TcpStream;

use crate::Failure;

/// The length of the header before each gRPC message.
pub const HEADER: usize = 5;

pub fn frame(message: &[u8]) -> Result<Bytes, Failure> {
    let length = u32::try_from(message.len())?.to_be_bytes();
    Ok([&[0][..], &length, message].concat().into())
}

pub fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// The key and the value of a message from [`Client::put_value`].
pub fn parse_put(message: &[u8]) -> Option<(&[u8], &[u8])> {
    let value = message.get(11..)?.splitn(2, |byte| *byte < 0x80).nth(1)?;
    Some((&message[2..10], value))
}

#[derive(Clone)]
pub struct Client(SendRequest<Bytes>);

impl Client {
    pub async fn connect(address: SocketAddr) -> Result<Client, Failure> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = h2::client::handshake(stream).await?;
        tokio::spawn(connection);
        Ok(Client(sender))
    }

    pub async fn call(&self, path: &str, message: &[u8]) -> Result<Vec<u8>, Failure> {
        let request = Request::post(format!("http://localhost{path}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        let (response, mut body) =
            self.0.clone().ready().await?.send_request(request.body(())?, false)?;
        body.send_data(frame(message)?, true)?;
        let (mut body, mut answer) = (response.await.map(Response::into_body)?, Vec::new());
        while let Some(data) = body.data().await.transpose()? {
            body.flow_control().release_capacity(data.len())?;
            answer.extend(data);
        }
        let trailers = body.trailers().await?.unwrap_or_default();
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(answer.split_off(HEADER.min(answer.len()))),
            _ => Err(format!("{path} failed: {trailers:?}").into()),
        }
    }

    pub async fn put(&self, key: u64) -> Result<(), Failure> {
        self.put_value(key, &[b'v'; 256]).await
    }

    pub async fn put_value(&self, key: u64, value: &[u8]) -> Result<(), Failure> {
        let length = varint(value.len() as u64);
        let message = [&[0x0a, 8][..], &key.to_be_bytes(), &[0x12], &length, value].concat();
        self.call("/etcdserverpb.KV/Put", &message).await.map(drop)
    }
}
