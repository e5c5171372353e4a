//! Connects the quorum device to the quorum service. The device is registered once a ring exists and is notified of
//! membership and quorum changes; its polls are forwarded to the quorum service.

use std::time::Duration;

use cluster_types::log;
use quorum::device::QuorumDevice;
use quorum::votes::{DeviceRequest, Input, NodeState, Refusal, Request};
use quorum::{NodeId, RingId, Votes};

const REGISTER: u64 = 1;
const POLL: u64 = 2;
/// Its reply is for nobody.
const WITHDRAW: u64 = 3;
const OVERRULE: u64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Registration {
    Wanted,
    Asked,
    Done,
    /// Wanted again with the next ring.
    Refused,
}

/// See the [module](self).
pub(super) struct Device {
    device: Box<dyn QuorumDevice + Send>,
    registration: Registration,
    ring: Option<(RingId, Vec<NodeId>)>,
    verdict: Option<(bool, Vec<(NodeId, NodeState)>)>,
    /// Whether the votes know that it may decide against a majority.
    overrules: bool,
    /// Its latest vote, of which the other nodes may not know yet.
    pub casts: bool,
}

impl Device {
    pub(super) fn new(device: Box<dyn QuorumDevice + Send>) -> Device {
        Device {
            device,
            registration: Registration::Wanted,
            ring: None,
            verdict: None,
            overrules: false,
            casts: false,
        }
    }

    /// What its predecessor would have been told.
    pub(super) fn in_ring(
        self,
        ring: Option<(RingId, Vec<NodeId>)>,
        verdict: (bool, Vec<(NodeId, NodeState)>),
    ) -> Device {
        Device { ring, verdict: Some(verdict), ..self }
    }

    /// What the votes are to be asked when the device goes: its votes no longer count.
    pub(super) fn withdrawal(&self) -> Input {
        let name = self.device.name().to_owned();
        let request = DeviceRequest::Unregister { name };
        Input::Request { token: WITHDRAW, request: Request::Device(request) }
    }

    pub(super) fn synchronising(&mut self, now: Duration, ring: RingId, members: Vec<NodeId>) {
        match self.registration {
            Registration::Done => self.device.synchronising(now, ring, &members),
            Registration::Refused => self.registration = Registration::Wanted,
            Registration::Wanted | Registration::Asked => {}
        }
        self.ring = Some((ring, members));
    }

    pub(super) fn verdict(
        &mut self,
        now: Duration,
        quorate: bool,
        nodes: Vec<(NodeId, NodeState)>,
    ) {
        if self.registration == Registration::Done {
            self.device.verdict(now, quorate, &nodes);
        }
        self.verdict = Some((quorate, nodes));
    }

    pub(super) fn reply(&mut self, now: Duration, token: u64, result: Result<(), Refusal>) {
        match (token, result) {
            (REGISTER, Ok(())) => {
                self.registration = Registration::Done;
                if let Some((ring, members)) = &self.ring {
                    self.device.synchronising(now, *ring, members);
                }
                if let Some((quorate, nodes)) = &self.verdict {
                    self.device.verdict(now, *quorate, nodes);
                }
            }
            (REGISTER, Err(refusal)) => {
                log::warn!(
                    "messaging: failed to register quorum device {}: {refusal}; its votes are not counted",
                    self.device.name()
                );
                self.registration = Registration::Refused;
            }
            (WITHDRAW, _) => {}
            (_, Err(refusal)) => log::debug!(
                "messaging: the quorum service rejected a quorum device poll: {refusal}"
            ),
            (_, Ok(())) => {}
        }
    }

    /// What the votes are to be asked next; to be called again once it was.
    pub(super) fn next_request(&mut self, now: Duration, votes: &Votes) -> Option<Input> {
        let configured = votes.settings().device.as_ref();
        let overrules = configured.is_some_and(|device| device.master_wins);
        let (token, request) = match self.registration {
            Registration::Wanted if self.ring.is_some() && !votes.is_synchronising() => {
                self.registration = Registration::Asked;
                let name = self.device.name().to_owned();
                (REGISTER, DeviceRequest::Register { name })
            }
            Registration::Done if overrules != self.overrules => {
                self.overrules = overrules;
                let name = self.device.name().to_owned();
                (OVERRULE, DeviceRequest::MasterWins { name, allow: overrules })
            }
            Registration::Done => (POLL, self.device.poll(now)?),
            _ => return None,
        };
        if let DeviceRequest::Poll { cast, .. } = request {
            self.casts = cast;
        }
        Some(Input::Request { token, request: Request::Device(request) })
    }

    pub(super) fn turn(&mut self, now: Duration) {
        self.device.turn(now);
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        match self.registration {
            Registration::Done => self.device.poll_timeout(),
            _ => None,
        }
    }
}
