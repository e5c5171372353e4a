//! Names of nodes, devices, agents and operations.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// Longest accepted name, in bytes.
pub const MAX_NAME: usize = 255;

/// Why a node, device or agent name is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// A name must have at least one character.
    #[error("a {kind} must not be empty")]
    Empty {
        /// The kind of name, for the error message.
        kind: &'static str,
    },
    /// A name is at most [`MAX_NAME`] bytes long.
    #[error("a {kind} has {length} bytes; at most {MAX_NAME} are accepted")]
    TooLong {
        /// The kind of name, for the error message.
        kind: &'static str,
        /// The length of the rejected name, in bytes.
        length: usize,
    },
    /// The name contains a control character. Names are passed to fence agents as one line of text.
    #[error("a {kind} contains a control character at byte {at}; expected printable text")]
    Control {
        /// The kind of name, for the error message.
        kind: &'static str,
        /// The byte offset of the control character in the name.
        at: usize,
    },
    /// The fence agent name contains `/` but is not a Linux-HA plugin name. Agents cannot be given by path.
    #[error(
        "a fence agent name has `/` at byte {at}; expected a file name, or a Linux-HA plugin such as external/ipmi"
    )]
    Path {
        /// The byte offset of the `/` in the name.
        at: usize,
    },
}

fn check(kind: &'static str, text: &str) -> Result<(), NameError> {
    if text.is_empty() {
        return Err(NameError::Empty { kind });
    }
    if text.len() > MAX_NAME {
        return Err(NameError::TooLong { kind, length: text.len() });
    }
    match text.char_indices().find(|(_, c)| c.is_control()) {
        Some((at, _)) => Err(NameError::Control { kind, at }),
        None => Ok(()),
    }
}

/// Name of a cluster node, which is also the name of its fencer and of a fencing target.
///
/// Node names compare without regard to ASCII case; [`NodeName::as_str`] keeps the case as written.
#[derive(Clone)]
pub struct NodeName(Arc<str>);

impl NodeName {
    /// Validates `text` and creates a node name from it.
    pub fn new(text: &str) -> Result<Self, NameError> {
        check("node name", text)?;
        Ok(Self(text.into()))
    }

    /// The name as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl PartialEq for NodeName {
    fn eq(&self, other: &Self) -> bool {
        self.0.eq_ignore_ascii_case(&other.0)
    }
}

impl Eq for NodeName {}

impl Ord for NodeName {
    fn cmp(&self, other: &Self) -> Ordering {
        let lower = |byte: u8| byte.to_ascii_lowercase();
        self.0.bytes().map(lower).cmp(other.0.bytes().map(lower))
    }
}

impl PartialOrd for NodeName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for NodeName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for byte in self.0.bytes() {
            byte.to_ascii_lowercase().hash(state);
        }
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The id of a configured fence device. Comparison is case-sensitive.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeviceId(Arc<str>);

impl DeviceId {
    /// Validates `text` and creates a device id from it.
    pub fn new(text: &str) -> Result<Self, NameError> {
        check("device id", text)?;
        Ok(Self(text.into()))
    }

    /// The id of the watchdog device.
    pub fn watchdog() -> Self {
        Self("watchdog".into())
    }

    /// Whether this is the watchdog device.
    pub fn is_watchdog(&self) -> bool {
        &*self.0 == "watchdog"
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for DeviceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for DeviceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The Linux-HA plugins that are compiled into cluster-glue.
const BUILT_IN_PLUGINS: [&str; 20] = [
    "apcmaster",
    "apcmastersnmp",
    "apcsmart",
    "baytech",
    "bladehpi",
    "cyclades",
    "drac3",
    "ibmhmc",
    "ipmilan",
    "meatware",
    "null",
    "nw_rpc100s",
    "rcd_serial",
    "riloe",
    "rps10",
    "ssh",
    "suicide",
    "vacm",
    "wti_mpc",
    "wti_nps",
];

/// Whether the text names a script in one of cluster-glue's two plugin directories.
fn is_script_plugin(text: &str) -> bool {
    let script = text.strip_prefix("external/").or_else(|| text.strip_prefix("rhcs/"));
    script.is_some_and(is_shell_word)
}

/// Whether the text is neither an option, a path nor shell syntax. cluster-glue puts the names of
/// scripts and targets into shell commands without quoting them.
pub(crate) fn is_shell_word(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-.+:@".contains(c))
}

/// Name of a fence agent: the file name of an executable, or a Linux-HA plugin such as `external/sbd`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AgentName(Arc<str>);

impl AgentName {
    /// Validates `text` and creates an agent name from it. Paths are rejected, so that a configuration cannot run a
    /// file outside the agent and plugin directories.
    pub fn new(text: &str) -> Result<Self, NameError> {
        check("fence agent name", text)?;
        match text.find('/') {
            Some(at) if !is_script_plugin(text) => Err(NameError::Path { at }),
            _ => Ok(Self(text.into())),
        }
    }

    /// Whether this is a Linux-HA plugin, which runs through cluster-glue's `stonith` program.
    pub fn is_plugin(&self) -> bool {
        is_script_plugin(&self.0) || BUILT_IN_PLUGINS.contains(&&*self.0)
    }

    /// The watchdog agent as an administrator configures it.
    pub fn watchdog() -> Self {
        Self("fence_watchdog".into())
    }

    /// The agent name of the implicit watchdog device, which has no executable.
    pub fn watchdog_internal() -> Self {
        Self("#watchdog".into())
    }

    /// Whether this is the [configured](AgentName::watchdog) or the [implicit](AgentName::watchdog_internal) watchdog
    /// agent.
    pub fn is_watchdog(&self) -> bool {
        matches!(&*self.0, "fence_watchdog" | "#watchdog")
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for AgentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for AgentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Id of one cluster-wide fencing operation: 128 random bits, shown as a UUID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId(pub [u8; 16]);

impl OperationId {
    /// A version 4 UUID drawn from the generator handed in.
    pub fn random(rng: &mut fastrand::Rng) -> Self {
        let mut bytes = rng.u128(..).to_be_bytes();
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        Self(bytes)
    }

    /// The first eight hexadecimal digits, as log lines show the id.
    pub fn short(&self) -> String {
        self.0[..4].iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, byte) in self.0.iter().enumerate() {
            if matches!(at, 4 | 6 | 8 | 10) {
                f.write_str("-")?;
            }
            write!(f, "{byte:02x}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.short())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_names_ignore_case_and_keep_it() {
        let (a, b) = (NodeName::new("Node1").unwrap(), NodeName::new("nODE1").unwrap());
        assert_eq!(a, b);
        assert_eq!(a.cmp(&b), Ordering::Equal);
        assert_eq!(a.as_str(), "Node1");
        assert!(NodeName::new("node2").unwrap() > a);
    }

    #[test]
    fn names_that_would_break_the_agent_protocol_are_refused() {
        assert_eq!(
            NodeName::new("n1\naction=on"),
            Err(NameError::Control { kind: "node name", at: 2 })
        );
        assert!(matches!(NodeName::new(""), Err(NameError::Empty { .. })));
        assert!(matches!(DeviceId::new(&"x".repeat(256)), Err(NameError::TooLong { .. })));
    }

    #[test]
    fn plugins_are_agent_names_and_paths_are_not() {
        for plugin in ["external/sbd", "external/xen0-ha", "rhcs/fence_apc", "null", "suicide"] {
            assert!(AgentName::new(plugin).unwrap().is_plugin(), "{plugin}");
        }
        assert!(!AgentName::new("fence_ipmilan").unwrap().is_plugin());
        for path in [
            "../../bin/sh",
            "/bin/sh",
            "bin/sh",
            "external/",
            "external/..",
            "external/../../x",
            "external/a/b",
            "external/-x",
            "external/a;b",
            "external/a b",
            "external/$(a)",
        ] {
            assert!(matches!(AgentName::new(path), Err(NameError::Path { .. })), "{path}");
        }
    }

    #[test]
    fn operation_ids_are_version_4_and_follow_the_seed() {
        let id = OperationId::random(&mut fastrand::Rng::with_seed(7));
        assert_eq!(id, OperationId::random(&mut fastrand::Rng::with_seed(7)));
        let text = id.to_string();
        assert_eq!(text.len(), 36);
        assert_eq!(&text[14..15], "4");
        assert_eq!(id.short(), text[..8]);
    }
}
