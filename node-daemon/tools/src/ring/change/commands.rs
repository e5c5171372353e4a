//! The subcommands of `ring` that change `corosync.conf` or the key on all nodes.

use std::collections::BTreeMap;
use std::path::Path;

use anstream::println;
use clap::{Args, Subcommand};
use cluster_configuration::edit::{Document, Edit};

use super::{Applied, Change, ChangeError, Ring, refused, removal};

/// Ten keys in a row have the id of the present one with a probability of 255^-10.
const KEY_ATTEMPTS: usize = 10;

#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub(in crate::ring) enum Command {
    /// Shut nodes down cleanly, and remove them from corosync.conf and the CIB
    RemoveNode {
        /// Names or ids of the nodes; all offline nodes must be removed together
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<String>,
        /// Go on although a resource would stay stopped, or an offline node may still run one or could have quorum
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Add a link on all nodes
    AddLink {
        /// The address of each node on the new link
        #[arg(required = true, value_name = "NODE=ADDRESS", value_parser = address)]
        addresses: Vec<(String, String)>,
        /// Number of the link (default: the lowest unused one)
        #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u8).range(0..8))]
        link: Option<u8>,
        /// UDP port (default: 5405 plus the link's number)
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
        port: Option<u16>,
        #[command(flatten)]
        options: Options,
    },
    /// Remove a link on all nodes; another link must work between all of them
    RemoveLink {
        /// Number of the link
        link: u8,
        #[command(flatten)]
        options: Options,
    },
    /// Replace the ring's encryption key on all nodes
    RotateKey {
        #[command(flatten)]
        options: Options,
    },
    /// Set the token timeout on all nodes
    SetToken {
        /// New totem.token, such as 5s; a bare number is milliseconds. Each node beyond two adds totem.token_coefficient to it
        #[arg(value_name = "DURATION", value_parser = crate::arguments::milliseconds_in(1..=u32::MAX))]
        milliseconds: u32,
        /// Go on although a node warns, for example that its watchdog may expire first
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Remove the quorum device on all nodes
    RemoveDevice {
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Args)]
pub(in crate::ring) struct Options {
    /// Validate on every node and show the changes, but apply nothing
    #[arg(long)]
    pub dry_run: bool,
}

fn address(text: &str) -> Result<(String, String), String> {
    let (node, address) = text.split_once('=').ok_or("expected NODE=ADDRESS")?;
    Ok((node.to_owned(), address.to_owned()))
}

/// Runs a command, and returns its exit status.
pub(in crate::ring) fn run(state: &Path, command: &Command) -> u8 {
    let result = Ring::open(state).and_then(|ring| execute(ring, command));
    result.map_or_else(
        |error| {
            eprintln!("{} ring: {error}", cluster_configuration::program::name());
            1
        },
        |()| 0,
    )
}

fn execute(ring: Ring, command: &Command) -> Result<(), ChangeError> {
    let (change, options) = match command {
        Command::RemoveNode { nodes, force, options } => {
            return removal::run(ring, nodes, *force, *options);
        }
        Command::AddLink { addresses, link, port, options } => {
            (new_link(&ring.file, addresses, *link, *port)?.into(), options)
        }
        Command::RemoveLink { link, options } => (Edit::RemoveLink(*link).into(), options),
        Command::RotateKey { options } => {
            (Change { key: Some(new_key(&ring)?), ..Edit::Version.into() }, options)
        }
        Command::SetToken { milliseconds, options, .. } => {
            (Edit::SetToken(*milliseconds).into(), options)
        }
        Command::RemoveDevice { options } => (Edit::RemoveDevice.into(), options),
    };
    let before = ring.file.clone();
    let staged = ring.stage(&change)?;
    if let Command::SetToken { force: false, .. } = command {
        let warnings = staged.check()?.warnings;
        if !warnings.is_empty() {
            return Err(refused(warnings.join("\n") + "\nUse --force to set it anyway."));
        }
    }
    let applied = if options.dry_run { staged.check()? } else { staged.commit()? };
    if change.key.is_some() {
        println!("~ the key");
    }
    report(&before, &applied, *options);
    if change.edit == Edit::RemoveDevice && !options.dry_run {
        let name = before.map().text("totem.cluster_name").unwrap_or_default();
        let program = cluster_configuration::program::name();
        println!("If the server is an arbiter, run `{program} arbiter forget {name}` there.");
    }
    Ok(())
}

fn new_link(
    file: &Document,
    given: &[(String, String)],
    link: Option<u8>,
    port: Option<u16>,
) -> Result<Edit, ChangeError> {
    let addresses: BTreeMap<String, String> = given.iter().cloned().collect();
    if addresses.len() < given.len() {
        return Err(refused("a node is given twice"));
    }
    let used = file.links();
    let link = link.or_else(|| (0..u8::MAX).find(|link| !used.contains(link))).unwrap_or(u8::MAX);
    Ok(Edit::AddLink { link, addresses, port })
}

/// Datagrams name their key by a one-byte id, which must differ from that of the present key.
fn new_key(ring: &Ring) -> Result<Vec<u8>, ChangeError> {
    let present = ring.key_id(None)?;
    for _ in 0..KEY_ATTEMPTS {
        let key = crate::keygen::generate().map_err(refused)?.to_vec();
        if present.is_none() || ring.key_id(Some(key.clone()))? != present {
            return Ok(key);
        }
    }
    Err(refused("failed to generate a key with a new id"))
}

/// The settings of a file. Nodes go by name, because a removal shifts their positions.
fn settings(file: &Document) -> BTreeMap<String, String> {
    let others = file.map().iter();
    let others = others.filter(|(key, _)| !key.starts_with("nodelist.") && *key != "totem.key");
    let links = file.nodes().into_iter().flat_map(|node| {
        let addresses = node.addresses.into_iter();
        addresses.map(move |(link, at)| (format!("node {}, link {link}", node.name), at))
    });
    others.map(|(key, value)| (key.to_owned(), value.to_string())).chain(links).collect()
}

/// Prints what has changed in this node's file, and the nodes' warnings.
pub(super) fn report(before: &Document, applied: &Applied, options: Options) {
    let old = settings(before);
    let new = Document::parse(applied.configuration.as_bytes());
    let new = new.as_ref().map_or_else(|_| old.clone(), settings);
    for (key, value) in old.iter().filter(|(key, _)| !new.contains_key(*key)) {
        println!("- {key}: {value}");
    }
    for (key, value) in &new {
        match old.get(key) {
            None => println!("+ {key}: {value}"),
            Some(previous) if previous != value => println!("~ {key}: {previous} -> {value}"),
            Some(_) => {}
        }
    }
    applied.warnings.iter().for_each(|warning| eprintln!("Warning: {warning}"));
    match options.dry_run {
        true => println!("Valid on all nodes. Nothing was changed."),
        false => println!("Applied on all nodes."),
    }
}
