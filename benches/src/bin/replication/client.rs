//! etcd's `Put` call over gRPC.

use std::net::SocketAddr;

use bytes::Bytes;
use h2::client::SendRequest;
use http::{Request, Response};
use tokio::net::TcpStream;

use crate::Failure;

/// The frame header, then field 1 with 8 bytes of key and field 2 with 256 bytes of value.
pub const KEY: std::ops::Range<usize> = 7..15;
pub const VALUE: std::ops::RangeFrom<usize> = 18..;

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
        let length = u32::try_from(message.len())?.to_be_bytes();
        body.send_data([&[0][..], &length, message].concat().into(), true)?;
        let (mut body, mut answer) = (response.await.map(Response::into_body)?, Vec::new());
        while let Some(data) = body.data().await.transpose()? {
            body.flow_control().release_capacity(data.len())?;
            answer.extend(data);
        }
        let trailers = body.trailers().await?.unwrap_or_default();
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(answer),
            _ => Err(format!("{path} failed: {trailers:?}").into()),
        }
    }

    pub async fn put(&self, key: u64) -> Result<(), Failure> {
        let message = [&[0x0a, 8][..], &key.to_be_bytes(), &[0x12, 0x80, 2], &[b'v'; 256]].concat();
        self.call("/etcdserverpb.KV/Put", &message).await.map(drop)
    }
}
