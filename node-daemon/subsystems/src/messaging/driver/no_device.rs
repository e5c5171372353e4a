//! Takes the place of `device.rs` without the feature `arbiter`. The configuration then has no quorum device.

use std::io;
use std::sync::Arc;

use cluster_configuration::candidate::Device;
use cluster_ipc::Place;
use mio::{Registry, Token, Waker};
use quorum::Votes;
use quorum::device::QuorumDevice;

#[derive(Debug, thiserror::Error)]
#[error("this program lacks the feature `arbiter` of cluster-node")]
pub struct Error;

pub(super) enum Client {}

pub(super) struct DeviceHost;

impl DeviceHost {
    pub(super) fn new(_: &Registry, _: Arc<Waker>, _: Option<&Place>) -> io::Result<DeviceHost> {
        Ok(DeviceHost)
    }

    pub(super) fn convert(&mut self, _: Option<&mut Device>) -> io::Result<bool> {
        Ok(false)
    }

    pub(super) fn client(&self, device: Option<&Device>) -> Result<Option<Client>, Error> {
        device.map(|_| Err(Error)).transpose()
    }

    pub(super) fn activate(&mut self, _: Option<Client>) -> Option<Box<dyn QuorumDevice + Send>> {
        None
    }

    pub(super) fn listen(&mut self) -> io::Result<()> {
        Ok(())
    }

    pub(super) fn is_ready(&self, _: &[Token]) -> bool {
        false
    }

    pub(super) fn serve(&mut self, _: &[Token], _: Option<&Device>, _: &Votes) {}
}
