//! A node's part in adding an arbiter.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Call, Here};

/// The cluster's credentials, beside `corosync.conf`.
pub const CREDENTIALS: &str = "arbiter.pem";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Checks that a node reaches the arbiter's port.
#[derive(Serialize, Deserialize)]
pub struct Probe {
    pub host: String,
    pub port: u16,
}

impl Call for Probe {
    const NAME: &'static str = "probe-arbiter";
    type Answer = ();
    type Error = io::Error;

    fn answer(self, _: &Here) -> io::Result<()> {
        let mut failure = io::Error::other("the name has no address");
        let addresses = (self.host.as_str(), self.port).to_socket_addrs();
        for address in addresses?.take(4) {
            match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
                Ok(_) => return Ok(()),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}
