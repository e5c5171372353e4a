//! The subcommands of `ring` that make a single change.

use std::collections::BTreeMap;
use std::fmt;

use cluster_admin::calls;
use cluster_admin::calls::ring_files::Change;
use cluster_configuration::DEFAULT_PORT;
use cluster_configuration::edit::{Document, Edit};
use cpg::security::{Cipher, Key};

use super::{Applied, CALL_TIMEOUT, Cause, Error, Ring, Staged};

/// Ten keys in a row have the id of the present one with a probability of 85^-10.
const KEY_ATTEMPTS: usize = 10;
/// A key has an id for each.
const CIPHERS: [Cipher; 3] = [Cipher::Aes256Gcm, Cipher::Aes128Gcm, Cipher::ChaCha20Poly1305];

#[derive(Debug)]
pub enum Request {
    /// By default with the lowest unused number. `addresses` are pairs of a node and its address.
    AddLink {
        addresses: Vec<(String, String)>,
        link: Option<u8>,
        port: Option<u16>,
    },
    /// Also revokes all join tokens, which would give the new key.
    RotateKey,
    /// Without `force`, a node's warning refuses it.
    SetToken {
        milliseconds: u32,
        force: bool,
    },
    Edit(Edit),
}

#[derive(Debug)]
pub enum Event {
    Revoked { node: String, tokens: usize },
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Revoked { node, tokens } => {
                write!(f, "Revoked {tokens} join token(s) on {node}")
            }
        }
    }
}

#[derive(Debug)]
pub struct Outcome {
    /// `totem.cluster_name`.
    pub cluster: String,
    /// In the local node's files.
    pub differences: Vec<Difference>,
    pub warnings: Vec<String>,
    pub dry_run: bool,
}

#[derive(Debug)]
pub enum Difference {
    /// The encryption key.
    Key,
    Removed {
        key: String,
        value: String,
    },
    Added {
        key: String,
        value: String,
    },
    Changed {
        key: String,
        from: String,
        to: String,
    },
}

impl Ring {
    /// Whether all members have what is requested, in their files and in effect.
    pub(crate) fn has(&self, request: &Request) -> Result<bool, Cause> {
        let is_met = |file: &Document| {
            let edit = match request {
                Request::RotateKey | Request::Edit(Edit::Version) => return false,
                Request::AddLink { addresses, link, port } => {
                    let mut links = file.links().into_iter();
                    return links
                        .any(|it| link.unwrap_or(it) == it && is_link(file, it, addresses, *port));
                }
                Request::Edit(Edit::RemoveLink(link)) => return !file.links().contains(link),
                Request::Edit(Edit::RemoveDevice) => return !file.has_device(),
                Request::SetToken { milliseconds, .. } => &Edit::SetToken(*milliseconds),
                Request::Edit(edit) => edit,
            };
            let settings_after = |edit| file.edited(edit).map(|file| settings(&file));
            settings_after(edit).is_ok_and(|new| Ok(new) == settings_after(&Edit::Version))
        };
        Ok(is_met(&self.file) && self.has_in_effect(&self.file) && self.files()?.iter().all(is_met))
    }

    /// Makes the change on all nodes or on none.
    pub(crate) fn change(
        &self,
        request: &Request,
        dry_run: bool,
        report: &mut dyn FnMut(Event),
    ) -> Result<Outcome, Error> {
        let change = match request {
            Request::AddLink { addresses, link, port } => {
                new_link(&self.file, addresses, *link, *port)?.into()
            }
            Request::RotateKey => Change { key: Some(new_key(self)?), ..Edit::Version.into() },
            Request::SetToken { milliseconds, .. } => Edit::SetToken(*milliseconds).into(),
            Request::Edit(edit) => edit.clone().into(),
        };
        let staged = self.clone().stage(&change)?;
        if let Request::SetToken { force: false, .. } = request {
            let warnings = staged.check()?.warnings;
            if !warnings.is_empty() {
                return Err(Cause::NeedsForce(warnings).into());
            }
        }
        if change.key.is_some() && !dry_run {
            revoke_tokens(&staged, report)?;
        }
        let applied = if dry_run { staged.check()? } else { staged.commit()? };
        let mut outcome = Outcome::new(&self.file, applied, dry_run);
        outcome.differences.splice(..0, change.key.map(|_| Difference::Key));
        Ok(outcome)
    }
}

fn revoke_tokens(
    Staged { ring, nodes, .. }: &Staged,
    report: &mut dyn FnMut(Event),
) -> Result<(), Cause> {
    for node in nodes.iter().map(|id| ring.name(*id)) {
        match calls::ask(&ring.state, &node, &cluster_admin::calls::tokens::Revoke, CALL_TIMEOUT) {
            Ok(0) => {}
            Ok(tokens) => report(Event::Revoked { node, tokens }),
            Err(error) => return Err(Cause::Nodes(vec![(node, error)])),
        }
    }
    Ok(())
}

fn is_link(file: &Document, link: u8, addresses: &[(String, String)], port: Option<u16>) -> bool {
    let has_address = |(node, address): &(String, String)| {
        file.node(node).is_ok_and(|node| node.addresses.get(&link) == Some(address))
    };
    let own_port = file.map().number(&format!("totem.interface.{link}.mcastport"));
    let own_port = own_port.unwrap_or(u64::from(DEFAULT_PORT) + u64::from(link));
    addresses.len() == file.nodes().len()
        && addresses.iter().all(has_address)
        && port.is_none_or(|port| own_port == u64::from(port))
}

fn new_link(
    file: &Document,
    given: &[(String, String)],
    link: Option<u8>,
    port: Option<u16>,
) -> Result<Edit, Cause> {
    let addresses: BTreeMap<String, String> = given.iter().cloned().collect();
    if addresses.len() < given.len() {
        return Err(Cause::DuplicateNode);
    }
    let used = file.links();
    let link = link.or_else(|| (0..u8::MAX).find(|link| !used.contains(link))).unwrap_or(u8::MAX);
    Ok(Edit::AddLink { link, addresses, port })
}

/// Datagrams name their key by a one-byte id, which must differ from that of the present key.
fn new_key(ring: &Ring) -> Result<Vec<u8>, Cause> {
    let present = ring.key_id()?;
    for _ in 0..KEY_ATTEMPTS {
        let key = crate::commands::keygen::generate().map_err(Cause::NoKey)?.to_vec();
        let id = |cipher| Key::new(&key, cipher).ok().map(|key| key.id());
        if present.is_none() || CIPHERS.into_iter().all(|cipher| id(cipher) != present) {
            return Ok(key);
        }
    }
    Err(Cause::NoKey(std::io::Error::other("each has the id of the present one")))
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

impl Outcome {
    pub(super) fn new(before: &Document, applied: Applied, dry_run: bool) -> Outcome {
        let mut old = settings(before);
        let new = Document::parse(applied.configuration.as_bytes());
        let new = new.as_ref().map_or_else(|_| old.clone(), settings);
        let set =
            Vec::from_iter(new.into_iter().filter_map(|(key, value)| match old.remove(&key) {
                None => Some(Difference::Added { key, value }),
                Some(from) => {
                    (from != value).then_some(Difference::Changed { key, from, to: value })
                }
            }));
        let removed = old.into_iter().map(|(key, value)| Difference::Removed { key, value });
        let cluster = before.map().text("totem.cluster_name").unwrap_or_default().to_owned();
        Outcome {
            cluster,
            differences: removed.chain(set).collect(),
            warnings: applied.warnings,
            dry_run,
        }
    }
}
