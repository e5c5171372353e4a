//! Plays one fencing operation on real fencers, with virtual time and an in-memory network.

use std::collections::BTreeSet;

use fencing::clock::Moment;
use fencing::device::Device;
use fencing::executor::{AgentRun, CallId};
use fencing::fencer::{Configuration, FenceOrder};
use fencing::name::NodeName;
use fencing::outcome::Outcome;
use fencing::{Fencer, Input, Output, Request, Response};

use crate::agents::{self, Reach};

/// Far more outputs and timeouts than nine levels with retries take.
const MAX_STEPS: usize = 1_000_000;

/// A node, with the devices that it may use against the target.
pub(crate) type Member<'d> = (NodeName, Vec<(&'d Device, Reach)>);

#[derive(Default)]
pub(crate) struct Played<'d> {
    pub is_fenced: bool,
    /// Whether an agent has succeeded with an action that can fence.
    pub has_effect: bool,
    /// Whether an agent has timed out. No simulated time passes for that.
    pub has_timeout: bool,
    /// The devices whose agents were asked to fence, in order.
    pub tried: Vec<(&'d Device, Reach)>,
}

/// The first member makes the request.
pub(crate) fn play<'d>(
    common: &Configuration,
    members: &[Member<'d>],
    order: &FenceOrder,
    has_exclusive_quorum: bool,
) -> Played<'d> {
    let (mut now, mut played) = (Moment::default(), Played::default());
    let mut names: BTreeSet<NodeName> = members.iter().map(|(name, _)| name.clone()).collect();
    let start = |((name, devices), seed): (&Member<'_>, u64)| {
        let mut fencer = Fencer::new(name.clone(), "forecast", seed);
        let devices = devices.iter().map(|(device, _)| device.definition.clone()).collect();
        fencer.handle(now, Input::Configure(Configuration { devices, ..common.clone() }));
        fencer.handle(now, Input::Membership(names.clone()));
        fencer.set_quorum(now, has_exclusive_quorum);
        fencer
    };
    let mut fencers: Vec<Fencer> = members.iter().zip(0..).map(start).collect();
    let Some(owner) = fencers.first_mut() else { return played };
    let (call, request) = (CallId { client: 1, call: 1 }, Request::Fence(order.clone()));
    owner.handle(
        now,
        Input::Request { call, client: "forecast".to_owned(), privileged: true, request },
    );
    for _ in 0..MAX_STEPS {
        let next = fencers
            .iter_mut()
            .enumerate()
            .find_map(|(at, fencer)| Some((at, fencer.poll_output()?)));
        let Some((at, output)) = next else {
            let Some(due) = fencers.iter().filter_map(Fencer::poll_timeout).min() else { break };
            now = Moment { elapsed: due, wall: due };
            fencers.iter_mut().for_each(|fencer| fencer.handle(now, Input::Tick));
            continue;
        };
        let from = fencers[at].local().clone();
        match output {
            Output::Send { to, message } => {
                for fencer in
                    fencers.iter_mut().filter(|it| to.as_ref().is_none_or(|to| to == it.local()))
                {
                    fencer.handle(
                        now,
                        Input::Message { from: from.clone(), message: message.clone() },
                    );
                }
            }
            Output::ReadMetadata(agent) => {
                fencers[at].handle(now, Input::MetadataRead { agent, answer: agents::metadata() })
            }
            Output::Run(run) => {
                let mut own = members
                    .iter()
                    .filter(|(name, _)| *name == from)
                    .flat_map(|(_, devices)| devices);
                let used = own.find(|(device, _)| *device.id() == run.device);
                let outcome =
                    used.map_or_else(Outcome::ok, |used| played.run(used, &run, &order.target));
                fencers[at].handle(now, Input::AgentEnded { run: run.run, report: outcome.into() });
            }
            Output::SelfFence { .. } if at == 0 => return Played { is_fenced: true, ..played },
            Output::SelfFence { .. } => {
                names.remove(fencers.remove(at).local());
                fencers
                    .iter_mut()
                    .for_each(|fencer| fencer.handle(now, Input::Membership(names.clone())));
            }
            Output::Reply { response: Response::Ended(outcome), .. } => {
                return Played { is_fenced: outcome.is_ok(), ..played };
            }
            Output::Reply { .. } | Output::Notify(_) | Output::Log(_) => {}
        }
    }
    played
}

impl<'d> Played<'d> {
    fn run(
        &mut self,
        (device, reach): &(&'d Device, Reach),
        run: &AgentRun,
        target: &NodeName,
    ) -> Outcome {
        if !run.action.is_fencing() {
            let plug = device.options.host_map.port(target).unwrap_or(target.as_str());
            return Outcome { output: plug.to_owned(), ..Outcome::ok() };
        }
        let timed_out = agents::timed_out(device, run);
        self.has_timeout |= timed_out.is_some();
        let reach = timed_out.as_ref().unwrap_or(reach);
        self.has_effect |= !matches!(reach, Reach::Fails(_)) && agents::has_effect(device, run);
        if !self.tried.iter().any(|(known, before)| known.id() == device.id() && before == reach) {
            self.tried.push((device, reach.clone()));
        }
        Outcome::exited(matches!(reach, Reach::Fails(_)).into())
    }

    /// The devices that acted.
    pub fn used(&self) -> impl Iterator<Item = &'d Device> {
        self.tried
            .iter()
            .filter(|(_, reach)| !matches!(reach, Reach::Fails(_)))
            .map(|(device, _)| *device)
    }
}
