//! Edits of `corosync.conf` that keep the administrator's comments and layout. No I/O, and no name resolution.
//!
//! ```
//! use cluster_configuration::edit::{Document, Edit};
//!
//! let one = Document::for_one_node("shop", "anna", &["192.0.2.1".to_owned()], None)?;
//! let two = one.edited(&Edit::AddNode { name: "bert".into(), addresses: vec!["192.0.2.2".into()] })?;
//! assert_eq!(two.version(), 2);
//! assert!(two.text().contains("two_node: 1"));
//! # Ok::<(), cluster_configuration::edit::EditError>(())
//! ```

mod document;
mod nodes;
#[cfg(test)]
mod tests;
mod votes;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cpg::configuration::TotemTiming;
use serde::{Deserialize, Serialize};

pub use self::document::Document;
pub use self::nodes::Node;

const VERSION: &str = "totem.config_version";
/// In milliseconds. Covers a stall of 1 s, the hold of an idle token and one retransmission.
const INITIAL_TOKEN: u32 = 2000;

/// Why an edit is impossible, as a message for the administrator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EditError(String);

impl EditError {
    fn of(error: impl ToString) -> EditError {
        EditError(error.to_string())
    }
}

/// A change of the ring's configuration. Nodes are given by name or id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Edit {
    /// Adds a node with the next id.
    AddNode {
        /// Its name.
        name: String,
        /// Its address on each link, in the order of the links.
        addresses: Vec<String>,
    },
    /// As [`Edit::AddNode`], but without a vote, so that quorum does not depend on a node that may never start.
    AddNonVoter {
        /// Its name.
        name: String,
        /// Its address on each link, in the order of the links.
        addresses: Vec<String>,
    },
    /// Gives a node one vote.
    GiveVote(String),
    /// Removes nodes, and the quorum device if one node remains.
    RemoveNodes(Vec<String>),
    /// Adds a link.
    AddLink {
        /// Its number, from 0 to 7.
        link: u8,
        /// The address of each node.
        addresses: BTreeMap<String, String>,
        /// Its UDP port; by default 5405 plus its number.
        port: Option<u16>,
    },
    /// Changes a node's addresses on these links.
    SetAddresses(String, BTreeMap<u8, String>),
    /// Removes the link with this number.
    RemoveLink(u8),
    /// Sets `totem.token`, in milliseconds.
    SetToken(u32),
    /// Adds the quorum device, or changes its server.
    SetDevice(Device),
    /// Removes the quorum device.
    RemoveDevice,
    /// Only raises `config_version`, for a change of the key or of certificates.
    Version,
    /// Turns `totem.fast_exclusion` on, which removes `totem.consensus`, or off.
    SetFastExclusion(bool),
}

/// A quorum device that is reached with TLS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// The server's name or address.
    pub host: String,
    /// Its TCP port; by default 5403.
    pub port: Option<u16>,
    /// By default that of the present device, or else `ffsplit` for an even number of nodes and `lms` for an odd one.
    pub algorithm: Option<Algorithm>,
    /// The PEM file with the certificates and the key; by default corosync's location.
    pub tls_file: Option<PathBuf>,
}

/// How the quorum device chooses a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Algorithm {
    /// `ffsplit`.
    FiftyFifty,
    /// `lms`.
    LastManStanding,
}

fn path_text(path: &Path) -> Result<&str, EditError> {
    path.to_str().ok_or_else(|| EditError(format!("{} is not valid UTF-8", path.display())))
}

impl Document {
    /// The configuration of a new, encrypted cluster, with a link for each of the node's addresses.
    ///
    /// # Errors
    /// For an invalid name or address.
    pub fn for_one_node(
        cluster: &str,
        node: &str,
        addresses: &[String],
        key_file: Option<&Path>,
    ) -> Result<Document, EditError> {
        let mut new = Document::parse(b"")?;
        let mut totem = vec![
            ("version", "2"),
            ("cluster_name", cluster),
            ("config_version", "1"),
            ("transport", "knet"),
            ("crypto_cipher", "aes256"),
            ("crypto_hash", "sha256"),
        ];
        totem.extend(key_file.map(path_text).transpose()?.map(|path| ("keyfile", path)));
        new.add_section("totem", &totem)?;
        new.add_node(node, addresses)?;
        new.set("quorum.provider", "corosync_votequorum")?;
        new.set("logging.to_syslog", "yes")?;
        Ok(new)
    }

    /// A copy with the timers of a new cluster. `token` is the token timeout in milliseconds, if one was chosen.
    ///
    /// # Errors
    /// When the file has no place for them.
    pub fn with_initial_timing(&self, token: Option<u32>) -> Result<Document, EditError> {
        self.with_key("totem.token", Some(&token.unwrap_or(INITIAL_TOKEN).to_string()))?
            // A longer ring loses its token more often. The default of 650 ms per node is far more than that needs.
            .with_key("totem.token_coefficient", Some("50"))?
            .with_key("totem.fast_exclusion", Some("yes"))
    }

    /// `totem.config_version`; 0 if it is not set.
    pub fn version(&self) -> u64 {
        self.map().number(VERSION).unwrap_or(0)
    }

    /// A copy with the edit, the votes that follow from it, and the next `config_version`.
    ///
    /// # Errors
    /// When the edit does not fit this file, or no node could start with the result.
    pub fn edited(&self, edit: &Edit) -> Result<Document, EditError> {
        let mut new = self.clone();
        match edit {
            Edit::AddNode { name, addresses } => new.add_node(name, addresses)?,
            Edit::AddNonVoter { name, addresses } => {
                new.add_node(name, addresses)?;
                new.set(&new.node(name)?.key("quorum_votes"), 0)?;
            }
            Edit::GiveVote(node) => new.remove(&new.node(node)?.key("quorum_votes"))?,
            Edit::RemoveNodes(nodes) => new.remove_nodes(nodes)?,
            Edit::AddLink { link, addresses, port } => new.add_link(*link, addresses, *port)?,
            Edit::SetAddresses(node, addresses) => new.set_addresses(node, addresses)?,
            Edit::RemoveLink(link) => new.remove_link(*link)?,
            Edit::SetToken(token) => new.set_token(*token)?,
            Edit::SetDevice(device) => new.set_device(device)?,
            Edit::RemoveDevice => new.remove_device()?,
            Edit::Version => {}
            Edit::SetFastExclusion(true) => {
                new.set("totem.fast_exclusion", "yes")?;
                new.remove("totem.consensus")?;
            }
            Edit::SetFastExclusion(false) => new.remove("totem.fast_exclusion")?,
        }
        if !matches!(
            edit,
            Edit::AddLink { .. }
                | Edit::SetAddresses(..)
                | Edit::RemoveLink(_)
                | Edit::SetToken(_)
                | Edit::SetFastExclusion(_)
                | Edit::Version
        ) {
            new.adjust_votes()?;
        }
        let version = self.version().checked_add(1);
        new.set(VERSION, version.ok_or(EditError::of("config_version cannot be raised further"))?)?;
        Ok(new)
    }

    pub(crate) fn timing(&self) -> Result<TotemTiming, EditError> {
        let on_link_0 = self.nodes().iter().filter(|node| node.addresses.contains_key(&0)).count();
        TotemTiming::resolve(self.map(), on_link_0).map_err(EditError::of)
    }

    fn set_token(&mut self, token: u32) -> Result<(), EditError> {
        if token == 0 {
            return Err(EditError::of("the token timeout must not be 0"));
        }
        self.set("totem.token", token)?;
        let timing = self.timing()?;
        if timing.token_retransmit >= timing.token {
            return Err(EditError(format!(
                "totem.token_retransmit ({} ms) must be less than the token timeout; remove it first",
                timing.token_retransmit
            )));
        }
        // corosync.conf(5) demands 1.2 times the token timeout, which is also the default.
        if (1..timing.token * 12 / 10).contains(&timing.consensus) {
            self.remove("totem.consensus")?;
            // That key overrode this one, which must not take effect now.
            self.remove("totem.fast_exclusion")?;
        }
        Ok(())
    }
}
