//! The bounds of the check.

use cluster_tenure::Role::{Active, Promoted};

use crate::family::Cost::*;
use crate::family::Family;
use crate::family::Quorum::{Device, Ignored, Majority, TwoNode};
use crate::replicas::{Purpose, REMOTE};
use crate::step::Action::{self, Form};
use crate::step::{Delay, Step};

const START_ON_FIRST: Action = Action::Request(0, Purpose::Start(0));

const fn close(node: u8) -> Action {
    Action::Close { node, only_if_idle: false }
}

const fn now(action: Action) -> Step {
    Step(action, Delay::None)
}

const COLD: &[Step] = &[];
const TWO: &[Step] = &[now(Form(0b11))];
const THREE: &[Step] = &[now(Form(0b111))];
const TWO_RUNNING: &[Step] = &[now(Form(0b11)), now(START_ON_FIRST)];
const THREE_RUNNING: &[Step] = &[now(Form(0b111)), now(START_ON_FIRST)];
const FOUR_RUNNING: &[Step] = &[now(Form(0b1111)), now(START_ON_FIRST)];
const REMOTE_RUNNING: &[Step] =
    &[now(Form(0b111)), now(Action::Connect(0)), now(Action::Request(0, Purpose::Start(REMOTE)))];
const REMOTE_FROZEN: &[Step] = &[
    now(Form(0b111)),
    now(Action::Connect(0)),
    now(Action::Request(0, Purpose::Start(REMOTE))),
    now(Form(0b001)),
];
const CONNECTED: &[Step] = &[now(Form(0b111)), now(Action::Connect(0))];
/// Node 1 has shut down cleanly and booted alone. The others are current, and take it for closed.
const ONE_RETURNS: &[Step] = &[
    now(Form(0b111)),
    now(Action::Vote(0)),
    now(close(0)),
    now(Form(0b110)),
    now(Action::PowerLoss(0)),
    now(Form(0b001)),
];
/// The same without a quorum device.
const ONE_ALONE: &[Step] = &[
    now(Form(0b111)),
    now(close(0)),
    now(Form(0b110)),
    now(Action::PowerLoss(0)),
    now(Form(0b001)),
];
/// Then node 2 is confirmed off on node 1.
const CONFIRMED: &[Step] = &[
    now(Form(0b111)),
    now(close(0)),
    now(Form(0b110)),
    now(Action::PowerLoss(0)),
    now(Form(0b001)),
    now(Action::Confirm(0, 1)),
];
/// Nodes 1 and 2 have closed, and node 1 has seen node 2 leave. Node 3 is current.
const SEEN_CLOSED: &[Step] = &[
    now(Form(0b111)),
    now(Action::Vote(0)),
    now(close(0)),
    now(close(1)),
    now(Form(0b100)),
    now(Form(0b011)),
    now(Form(0b001)),
];
/// Two nodes have shut down cleanly and booted together.
const TWO_RETURN: &[Step] = &[
    now(Form(0b1111)),
    now(Action::Vote(0)),
    now(close(0)),
    now(close(1)),
    now(Form(0b1100)),
    now(Action::PowerLoss(0)),
    now(Action::PowerLoss(1)),
    now(Form(0b0011)),
];
/// Then node 2 cuts the power of node 3, which rejoins node 4 and starts the resource before the result arrives.
#[rustfmt::skip]
const STALE_TICKET: &[Step] = &[
    now(Form(0b1111)), now(Action::Vote(0)), now(close(0)), now(close(1)), now(Form(0b1100)),
    now(Action::PowerLoss(0)), now(Action::PowerLoss(1)), now(Form(0b0011)),
    now(Action::Fence { node: 1, target: 2, is_slow: true }), now(Action::Cut(0)),
    now(Form(0b1100)), now(Action::Request(2, Purpose::Start(2))),
];
/// Node 3 has closed and left.
const ONE_LEFT: &[Step] =
    &[now(Form(0b111)), now(Action::Vote(0)), now(close(2)), now(Form(0b011))];

/// Then node 1 closes, and only node 2 delivers that.
const CLOSE_LOST: &[Step] = &[
    now(Form(0b111)),
    now(Action::Vote(0)),
    now(close(2)),
    now(Form(0b011)),
    Step(close(0), Delay::Hold(0)),
    now(Action::Leave { node: 0, is_safe_first: true, tail: 0 }),
    now(Action::Leave { node: 1, is_safe_first: true, tail: 1 }),
];

#[rustfmt::skip]
pub const SMALL: &[Family] = &[
    Family::new("two_node, cold", 2, TwoNode, COLD,
        &[(2, Start), (3, View), (1, Fence), (1, SlowFence), (1, Restart)]),
    Family::new("late results", 2, TwoNode, TWO,
        &[(2, Start), (1, View), (1, Restart), (1, Hold), (2, Operation), (2, LateResult)]),
    Family::new("majority, delays", 3, Majority, THREE,
        &[(2, Start), (1, View), (1, Fence), (1, Restart), (1, Hold), (1, Lag)]),
    Family::new("promotion", 3, Majority, THREE,
        &[(2, Start), (2, View), (1, Fence), (1, Restart), (1, Operation), (1, LateResult)]).promoted(),
    Family::new("migration, two nodes", 2, TwoNode, TWO_RUNNING,
        &[(1, Start), (1, View), (1, Restart), (1, Lag), (2, Operation), (1, Migration)]),
    Family::new("remote, three nodes", 3, Majority, THREE,
        &[(2, Start), (2, View), (1, Fence), (1, PowerLoss), (1, Operation), (1, Connect)]).with_remote(),
    Family::new("commands", 3, Majority, THREE_RUNNING,
        &[(1, Start), (2, View), (1, Restart), (1, Close), (1, Failure), (1, Command)]),
    Family::new("confirmation, two nodes", 2, Device, COLD,
        &[(2, Start), (3, View), (2, Confirm), (2, Vote)]).with_clock(),
    Family::new("confirmation, majority", 3, Majority, ONE_ALONE,
        &[(2, Start), (2, View), (1, Confirm), (1, PowerLoss)]).with_clock(),
    Family::new("freeze", 3, Device, ONE_LEFT,
        &[(3, Start), (2, View), (1, Fence), (1, Vote), (1, Operation)]).keeping(Promoted),
    Family::new("freeze, remote", 3, Majority, CONNECTED,
        &[(3, Start), (2, View), (1, Fence), (1, Operation)]).keeping(Promoted).with_remote(),
    Family::new("demote", 3, Majority, REMOTE_RUNNING,
        &[(2, Start), (2, View), (2, Fence), (1, Operation)]).keeping(Active).with_remote(),
    Family::new("demote, promotion", 3, Majority, CONNECTED,
        &[(2, Start), (2, View), (1, Fence)]).keeping(Active).promoted().with_remote(),
    Family::new("no fencing", 3, Majority, THREE,
        &[(2, Start), (2, View), (1, PowerLoss), (1, Connect)]).without_fencing().with_remote(),
    Family::new("requires nothing", 2, Ignored, TWO_RUNNING,
        &[(1, Start), (2, View), (1, Restart), (1, Operation), (1, Migration)]).without_fencing(),
    Family::new("no startup fencing", 3, Majority, COLD,
        &[(2, Start), (3, View), (1, Fence)]).without_startup_fencing().keeping(Promoted),
];

#[rustfmt::skip]
pub const LARGE: &[Family] = &[
    Family::new("two_node, fence races", 2, TwoNode, COLD,
        &[(2, Start), (3, View), (2, Fence), (2, SlowFence), (1, Close)]),
    Family::new("two_node, delays", 2, TwoNode, TWO,
        &[(2, Start), (2, View), (1, Fence), (1, Restart), (1, Close), (1, Hold), (1, Lag)]),
    Family::new("quorum ignored", 2, Ignored, TWO,
        &[(2, Start), (2, View), (2, Fence), (1, SlowFence), (2, Close)]),
    Family::new("majority, cold", 3, Majority, COLD,
        &[(2, Start), (3, View), (1, Fence), (1, SlowFence), (1, PowerLoss)]),
    Family::new("majority, restarts", 3, Majority, THREE_RUNNING,
        &[(1, Start), (3, View), (1, Fence), (1, Restart), (1, Close)]),
    Family::new("majority, late fencing", 3, Majority, THREE_RUNNING,
        &[(1, Start), (2, View), (2, Fence), (2, SlowFence), (1, PowerLoss)]),
    Family::new("majority, four nodes", 4, Majority, FOUR_RUNNING,
        &[(1, Start), (2, View), (1, Fence), (1, SlowFence), (1, Restart)]),
    Family::new("device, return", 3, Device, ONE_RETURNS,
        &[(2, Start), (2, View), (3, Fence), (3, Vote)]),
    Family::new("device, late fencing", 3, Device, ONE_RETURNS,
        &[(2, Start), (1, View), (2, Fence), (2, SlowFence), (2, Vote)]),
    Family::new("device, delays", 3, Device, ONE_RETURNS,
        &[(2, Start), (1, View), (2, Fence), (1, Vote), (1, Hold), (1, Lag)]),
    Family::new("device, four nodes", 4, Device, TWO_RETURN,
        &[(2, Start), (1, View), (2, Fence), (1, SlowFence), (2, Vote)]),
    Family::new("device, stale ticket", 4, Device, STALE_TICKET,
        &[(1, Start), (1, View), (1, Fence), (1, Vote), (1, Hold), (1, Lag)]),
    Family::new("device, close", 3, Device, ONE_LEFT,
        &[(2, Start), (2, View), (1, Fence), (1, Close), (1, Vote)]),
    Family::new("device, lost close", 3, Device, CLOSE_LOST,
        &[(2, Start), (2, View), (1, Fence), (2, Vote)]),
    Family::new("migration, there and back", 2, TwoNode, TWO_RUNNING,
        &[(1, Start), (1, Lag), (3, Operation), (2, Migration)]),
    Family::new("migration, close", 2, TwoNode, TWO_RUNNING,
        &[(1, Start), (2, View), (1, Fence), (1, PowerLoss), (1, Close), (1, Operation), (1, Migration)]),
    Family::new("migration, three nodes", 3, Majority, THREE_RUNNING,
        &[(1, Start), (1, View), (1, Fence), (1, Restart), (1, Hold), (1, Operation), (1, Migration)]),
    Family::new("remote, late results", 2, TwoNode, TWO,
        &[(2, Start), (3, View), (1, Close), (1, Operation), (1, LateResult), (1, Connect)]).with_remote(),
    Family::new("remote, late fencing", 2, TwoNode, TWO,
        &[(2, Start), (2, View), (1, Fence), (1, SlowFence), (1, PowerLoss), (1, Lag), (1, Connect)]).with_remote(),
    Family::new("confirmation, device", 3, Device, ONE_RETURNS,
        &[(2, Start), (2, View), (2, Confirm), (1, Fence), (2, Vote)]).with_clock(),
    Family::new("confirmation, delays", 3, Majority, CONFIRMED,
        &[(2, Start), (2, View), (1, Hold)]).with_clock(),
    Family::new("departures, majority", 3, Majority, ONE_ALONE,
        &[(2, Start), (2, View), (1, Fence), (1, SlowFence), (1, PowerLoss)]).with_clock(),
    Family::new("departures, device", 3, Device, SEEN_CLOSED,
        &[(2, Start), (2, View), (1, Fence), (1, Restart), (1, Vote)]).with_clock(),
    Family::new("departures, quorum ignored", 2, Ignored, TWO,
        &[(2, Start), (3, View), (1, Fence), (2, Close)]).with_clock(),
    Family::new("freeze, delays", 3, Majority, REMOTE_FROZEN,
        &[(2, Start), (1, View), (1, Fence), (1, Hold), (1, Operation)]).keeping(Promoted).with_remote(),
    Family::new("freeze, late results", 3, Majority, REMOTE_RUNNING,
        &[(2, Start), (2, View), (1, Fence), (1, Operation), (1, LateResult), (1, Connect)]).keeping(Promoted).with_remote(),
];

/// The family that has a counterexample once the rule is removed.
#[cfg(feature = "mutations")]
pub fn needing(rule: cluster_tenure::rule::Rule) -> &'static str {
    use cluster_tenure::rule::Rule::*;

    match rule {
        Barrier | UnknownIsOpen | Exclusion | FenceByTenure | Restore => "two_node, cold",
        Stable | ReleaseInOrder => "late results",
        ForgetInNewView => "quorum ignored",
        Quorum | ConfirmQuorum | CurrentNeedsQuorum | ForgetWithQuorum => "device, return",
        ForgetTickets => "device, late fencing",
        CloseEndsCurrent => "device, close",
        PendingCloseEndsCurrent => "device, lost close",
        KeepInbound | TargetAccepts | GrantOnAccept => "migration, two nodes",
        Merge => "remote, three nodes",
        RemoteResultsInView => "remote, late results",
        FailureProvesNothing | PurgeKeepsClaims => "commands",
        DepartureNeedsWitness => "confirmation, device",
        WitnessesRemember => "confirmation, majority",
        FrozenNeedsCurrent => "freeze",
        FrozenRemoteClaims => "freeze, remote",
        FrozenConnections => "demote",
        _ => panic!("no family is named for {rule:?}"),
    }
}
