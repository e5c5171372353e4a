//! A history and its name, such as `drbd switchover dc=c hold=fs.stop@a lose:c`.

use std::fmt::{self, Debug, Display};
use std::str::FromStr;

use super::{LAYOUTS, Layout};

/// A node's part in a layout. Resources usually start on `A` and move to `B`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    A,
    B,
    C,
    Remote,
}

impl Role {
    pub const MEMBERS: [Role; 3] = [Role::A, Role::B, Role::C];
    pub const ALL: [Role; 4] = [Role::A, Role::B, Role::C, Role::Remote];
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// The layout's resources are created.
    Start,
    /// To `B`.
    Move,
    /// To `B`.
    Switchover,
    /// Of `A`.
    Shutdown,
    /// The layout's dependent resource crashes.
    Restart,
    /// The unrelated service on `C` crashes.
    Unrelated,
}

impl Operation {
    pub const ALL: [Operation; 6] =
        [Self::Start, Self::Move, Self::Switchover, Self::Shutdown, Self::Restart, Self::Unrelated];
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The node loses power and stays off.
    Lose(Role),
    /// The same, while the remote node answers seconds late and a node attribute changes.
    LoseLate(Role),
    /// The node loses power, is fenced and boots.
    Rejoin(Role),
    /// A subsystem is killed.
    Kill(Role, String),
    /// A resource crashes.
    Crash(String),
    /// A transient node attribute changes.
    Attribute,
    Standby(Role),
    /// The remote node's connection is moved to this node.
    Reconnect(Role),
    /// A parameter of a resource changes.
    Edit(String),
    /// All ordering and colocation constraints are deleted.
    Unconstrain,
    /// The layout's dependent resource is deleted with its constraints.
    Delete,
}

/// The agent call that is kept in flight.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Held {
    pub resource: String,
    /// `monitor` is a probe. A notification is named by its kind, such as `pre-stop`.
    pub action: String,
    /// `None` for a call inside a guest.
    pub node: Option<Role>,
    /// The call takes effect before it is held, not after its release.
    pub lingers: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    pub layout: &'static Layout,
    pub operation: Operation,
    pub dc: Role,
    /// Before the operation. The cluster settles after each, and nobody runs a cleanup.
    pub old_failures: Vec<Fault>,
    pub held: Option<Held>,
    pub faults: Vec<Fault>,
}

fn word(variant: impl Debug) -> String {
    format!("{variant:?}").to_lowercase()
}

fn variant<T: Debug + Copy>(all: &[T], text: &str) -> Result<T, String> {
    let found = all.iter().copied().find(|one| word(one) == text);
    found.ok_or_else(|| format!("`{text}` is not one of {}", word(all)))
}

impl Display for Role {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&word(self))
    }
}

impl Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Lose(node) => write!(out, "lose:{node}"),
            Fault::LoseLate(node) => write!(out, "lose-late:{node}"),
            Fault::Rejoin(node) => write!(out, "rejoin:{node}"),
            Fault::Kill(node, subsystem) => write!(out, "kill:{node}:{subsystem}"),
            Fault::Crash(resource) => write!(out, "crash:{resource}"),
            Fault::Standby(node) => write!(out, "standby:{node}"),
            Fault::Reconnect(node) => write!(out, "reconnect:{node}"),
            Fault::Edit(resource) => write!(out, "edit:{resource}"),
            Fault::Attribute | Fault::Unconstrain | Fault::Delete => out.write_str(&word(self)),
        }
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        let role = |text| variant(&Role::ALL, text);
        let member = |text| variant(&Role::MEMBERS, text);
        Ok(match text.split(':').collect::<Vec<_>>()[..] {
            ["lose", node] => Fault::Lose(role(node)?),
            ["lose-late", node] => Fault::LoseLate(member(node)?),
            ["rejoin", node] => Fault::Rejoin(role(node)?),
            ["kill", node, subsystem] => Fault::Kill(member(node)?, subsystem.into()),
            ["crash", resource] => Fault::Crash(resource.into()),
            ["standby", node] => Fault::Standby(member(node)?),
            ["reconnect", node] => Fault::Reconnect(member(node)?),
            ["edit", resource] => Fault::Edit(resource.into()),
            ["attribute"] => Fault::Attribute,
            ["unconstrain"] => Fault::Unconstrain,
            ["delete"] => Fault::Delete,
            _ => return Err(format!("unknown fault `{text}`")),
        })
    }
}

impl Display for History {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {} dc={}", self.layout.name, word(self.operation), self.dc)?;
        self.old_failures.iter().try_for_each(|fault| write!(out, " old={fault}"))?;
        if let Some(Held { resource, action, node, lingers }) = &self.held {
            write!(out, " {}={resource}.{action}", if *lingers { "linger" } else { "hold" })?;
            node.iter().try_for_each(|node| write!(out, "@{node}"))?;
        }
        self.faults.iter().try_for_each(|fault| write!(out, " {fault}"))
    }
}

impl FromStr for History {
    type Err = String;

    fn from_str(text: &str) -> Result<History, String> {
        let [name, operation, ref rest @ ..] = text.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return Err("a history starts with a layout and an operation".into());
        };
        let layout = LAYOUTS.iter().find(|layout| layout.name == name);
        let layout = layout.ok_or_else(|| format!("unknown layout `{name}`"))?;
        let mut history = History::new(layout, variant(&Operation::ALL, operation)?);
        for text in rest {
            match text.split_once('=') {
                Some(("dc", node)) => history.dc = variant(&Role::MEMBERS, node)?,
                Some(("old", fault)) => history.old_failures.push(fault.parse()?),
                Some(("hold", call)) => history.held = Some(held(call, false)?),
                Some(("linger", call)) => history.held = Some(held(call, true)?),
                _ => history.faults.push(text.parse()?),
            }
        }
        Ok(history)
    }
}

fn held(text: &str, lingers: bool) -> Result<Held, String> {
    let (resource, action, node) = match text.split(['.', '@']).collect::<Vec<_>>()[..] {
        [resource, action] => (resource, action, None),
        [resource, action, node] => (resource, action, Some(variant(&Role::ALL, node)?)),
        _ => return Err(format!("`{text}` is not RESOURCE.ACTION[@NODE]")),
    };
    Ok(Held { resource: resource.into(), action: action.into(), node, lingers })
}
