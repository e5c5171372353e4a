//! The options, meta attributes and operations that a configuration can have.

#![allow(missing_docs, reason = "tables that only the project's tools share")]

mod tables;

pub use tables::{clone, cluster, fencing, group, operation, other_meta, primitive};

use cib_model::Score;
use cib_model::scalar::{parse_boolean, parse_integer, parse_interval_ms};
use std::borrow::Cow;

/// Operations that the cluster calls, or that every agent has.
pub(crate) const OPERATIONS: &[&str] = &[
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "notify",
    "migrate_to",
    "migrate_from",
    "reload",
    "reload-agent",
    "meta-data",
    "validate-all",
    "status",
];

/// What values an option has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    BooleanOrPath,
    Duration,
    Integer,
    NonNegative,
    Percentage,
    Port,
    Score,
    Select(&'static [&'static str]),
    Text,
    Timeout,
    Version,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Boolean => "boolean",
            Kind::BooleanOrPath => "boolean or absolute path",
            Kind::Duration => "duration",
            Kind::Integer => "integer",
            Kind::NonNegative => "nonnegative_integer",
            Kind::Percentage => "percentage",
            Kind::Port => "port",
            Kind::Score => "score",
            Kind::Select(_) => "select",
            Kind::Text => "string",
            Kind::Timeout => "timeout",
            Kind::Version => "version",
        }
    }

    /// The name in metadata of OCF agents, which know fewer kinds.
    pub fn ocf_name(self) -> &'static str {
        match self {
            Kind::Duration | Kind::Timeout => "time",
            Kind::NonNegative | Kind::Port | Kind::Score => "integer",
            Kind::BooleanOrPath | Kind::Version => "string",
            other => other.name(),
        }
    }

    /// Is the text a value of this kind?
    pub fn admits(self, text: &str) -> bool {
        match self {
            Kind::Boolean => parse_boolean(text).is_some(),
            Kind::BooleanOrPath => parse_boolean(text).is_some() || text.starts_with('/'),
            Kind::Duration => parse_interval_ms(text).is_ok(),
            Kind::Timeout => parse_interval_ms(text.trim_start_matches('-')).is_ok(),
            Kind::Integer | Kind::Score => Score::parse(text).is_ok(),
            Kind::NonNegative | Kind::Port => parse_integer(text).is_some_and(|n| n >= 0),
            Kind::Percentage => text.trim_end_matches('%').parse::<f64>().is_ok(),
            Kind::Select(words) => words.iter().any(|word| word.eq_ignore_ascii_case(text)),
            Kind::Text | Kind::Version => true,
        }
    }
}

/// The daemon of the classic stack that has an option in its metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Daemon {
    Cib,
    Controller,
    Fencer,
    Scheduler,
}

/// An option with what manual pages and metadata tell of it.
#[derive(Debug, Clone)]
pub struct Described {
    pub name: Cow<'static, str>,
    pub daemon: Daemon,
    pub kind: Kind,
    pub default: Option<Cow<'static, str>>,
    pub about: Cow<'static, str>,
    /// Seldom needed.
    pub advanced: bool,
    /// The cluster sets it itself.
    pub generated: bool,
    pub deprecated: bool,
    /// An older name that is understood, too.
    pub former: Option<&'static str>,
}

impl Described {
    const fn new(
        daemon: Daemon,
        name: &'static str,
        kind: Kind,
        default: &'static str,
        about: &'static str,
    ) -> Described {
        Described {
            name: Cow::Borrowed(name),
            daemon,
            kind,
            default: if default.is_empty() { None } else { Some(Cow::Borrowed(default)) },
            about: Cow::Borrowed(about),
            advanced: false,
            generated: false,
            deprecated: false,
            former: None,
        }
    }

    fn advanced(self) -> Described {
        Described { advanced: true, ..self }
    }

    fn generated(self) -> Described {
        Described { generated: true, ..self }
    }

    fn deprecated(self) -> Described {
        Described { deprecated: true, ..self }
    }

    fn formerly(self, name: &'static str) -> Described {
        Described { former: Some(name), ..self }
    }
}

#[test]
fn apply_takes_no_cluster_option_for_an_agents_property() {
    for option in cluster().iter() {
        for name in option.former.into_iter().chain([&*option.name]) {
            assert!(cib_model::configuration::ownership::is_cluster_option(name), "{name}");
        }
    }
}

#[test]
fn the_documented_defaults_and_former_names_are_those_in_force() {
    let empty = cib_model::Document::new("cib");
    let in_force = cib_model::settings::Settings::unconditional(&empty).options();
    for option in cluster() {
        for name in option.former.into_iter().chain([&*option.name]) {
            assert_eq!(in_force.get(name), option.default.as_deref(), "{name}");
        }
    }
}
