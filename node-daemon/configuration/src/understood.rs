//! The CIB schema and feature set that the CLI tools installed on this host support.
//!
//! The tools reject a CIB with a newer schema or feature set than their own. `cibadmin --empty` prints both.

use std::io::Read;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use cib_model::Document;
use cib_model::scalar::Version;
use cib_model::schema::{Schema, claimed};
use cib_text::pacemaker::FEATURE_SET;
use cluster_types::log;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// Environment variable that overrides the output of `cibadmin`, as `FEATURE-SET SCHEMA`. The supervisor sets it for
/// its subsystems.
pub const VARIABLE: &str = "UNDERSTUDY_CLIENTS";
/// Schema of a new CIB unless another one is asked for.
pub const USUAL_SCHEMA: &str = "pacemaker-3.9";
/// The feature set of Pacemaker 3.0.0, which the tools of every 3.x release accept.
const PACEMAKER_3: &str = "3.20.0";
/// How long `cibadmin` may take.
const WAIT_LIMIT: Duration = Duration::from_secs(5);
/// Most bytes of an empty CIB.
const LONGEST: usize = 1 << 16;

/// A feature set, and the newest schema that goes with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Understood {
    /// The feature set, such as `3.20.5`.
    pub feature_set: String,
    /// The newest supported schema.
    pub schema: Schema,
}

impl Default for Understood {
    /// By this program itself.
    fn default() -> Understood {
        Understood { feature_set: FEATURE_SET.to_owned(), schema: Schema::NEWEST }
    }
}

impl Understood {
    /// The versions that the installed CLI tools support, capped at Pacemaker 3.0.0's. Detected once and cached.
    pub fn here() -> &'static Understood {
        static HERE: OnceLock<Understood> = OnceLock::new();
        HERE.get_or_init(|| match std::env::var(VARIABLE) {
            Ok(text) if !text.trim().is_empty() => Understood::parse(&text).unwrap_or_else(|| {
                log::warn!("ignoring invalid {VARIABLE} '{text}': expected a feature set and a schema, such as '{FEATURE_SET} {USUAL_SCHEMA}'");
                Understood::default()
            }),
            _ => Understood::by("cibadmin").unwrap_or_default().for_later_tools(),
        })
    }

    /// Tools of any Pacemaker 3 may be installed while the node runs.
    fn for_later_tools(self) -> Understood {
        let feature_set = Version(&self.feature_set).min(Version(PACEMAKER_3)).0.to_owned();
        Understood { feature_set, ..self }
    }

    fn parse(text: &str) -> Option<Understood> {
        let (feature_set, schema) = text.trim().split_once(' ')?;
        Understood::new(feature_set, schema.trim().parse().ok()?)
    }

    fn new(feature_set: &str, schema: Schema) -> Option<Understood> {
        feature_set.parse::<quorum::election::FeatureSet>().ok()?;
        let feature_set = Version(feature_set).min(Version(FEATURE_SET)).0.to_owned();
        Some(Understood { feature_set, schema })
    }

    /// By a `cibadmin`; nothing if there is none, or it does not say.
    fn by(program: &str) -> Option<Understood> {
        let mut command = Command::new(program);
        command.arg("--empty").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().ok()?;
        let text = child.stdout.take().map(|output| read(output, Instant::now() + WAIT_LIMIT));
        // One that goes on is not waited for.
        let _ = child.kill();
        let _ = child.wait();
        Understood::of(&Document::parse_bytes(&text?).ok()?)
    }

    /// What an empty CIB claims. A schema that this program does not know is later than all it does.
    fn of(empty: &Document) -> Option<Understood> {
        let schema = claimed(empty).unwrap_or(Schema::NEWEST).min(Schema::NEWEST);
        Understood::new(empty.root().attribute("crm_feature_set")?, schema)
    }

    /// The schema for a new CIB: `told`, except that the default schema is used only if the CLI tools support it.
    pub fn schema_of_new<'s>(&self, told: &'s str) -> &'s str {
        match told.parse::<Schema>() {
            Ok(usual) if told == USUAL_SCHEMA => usual.min(self.schema).name(),
            _ => told,
        }
    }
}

/// What a program prints until it ends, or until the time is over.
fn read(mut output: impl Read + AsFd, end: Instant) -> Vec<u8> {
    let mut text = Vec::new();
    let mut buffer = [0; 4096];
    while text.len() < LONGEST {
        let left = end.saturating_duration_since(Instant::now());
        let left =
            Timespec { tv_sec: left.as_secs().cast_signed(), tv_nsec: left.subsec_nanos().into() };
        let ready = poll(&mut [PollFd::new(&output, PollFlags::IN)], Some(&left));
        match ready.map(|ready| if ready > 0 { output.read(&mut buffer) } else { Ok(0) }) {
            Ok(Ok(length)) if length > 0 => text.extend_from_slice(&buffer[..length]),
            _ => break,
        }
    }
    text
}

impl std::fmt::Display for Understood {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.feature_set, self.schema.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_empty_cib_claims_is_understood_but_never_more_than_here() {
        let by = |feature_set: &str, schema: &str| {
            let text = format!("<cib crm_feature_set='{feature_set}' validate-with='{schema}'/>");
            Understood::of(&Document::parse(&text).unwrap()).map(|found| found.to_string())
        };
        assert_eq!(by("3.16.1", "pacemaker-3.9").as_deref(), Some("3.16.1 pacemaker-3.9"));
        let own = Understood::default().to_string();
        assert_eq!(by("3.99.0", "pacemaker-9.9"), Some(own));
        assert_eq!(by("new", "pacemaker-3.9"), None);
        let told = format!(" {} ", Understood::default());
        assert_eq!(Understood::parse(&told), Some(Understood::default()));
    }

    #[test]
    fn the_usual_schema_gives_way_to_old_clients_and_one_that_was_asked_for_does_not() {
        let old = Understood::parse("3.0.1 pacemaker-3.0").unwrap();
        assert_eq!(old.schema_of_new(USUAL_SCHEMA), "pacemaker-3.0");
        assert_eq!(old.schema_of_new("pacemaker-4.0"), "pacemaker-4.0");
        assert_eq!(Understood::default().schema_of_new(USUAL_SCHEMA), USUAL_SCHEMA);
    }

    #[test]
    fn a_program_that_does_not_say_is_none() {
        assert_eq!(Understood::by("/no/such/program"), None);
        assert_eq!(Understood::by("true"), None);
    }
}
