//! Descriptions of configuration options: `--list-options`, and the `metadata` command of Pacemaker's daemons, which
//! `pcs` calls.

use std::borrow::Cow;
use std::ffi::OsString;

use cib_text::pacemaker::VERSION as PACEMAKER;
use policy_engine::options::{Daemon, Described, Kind};

use super::output::{Output, escape};
use super::{exit, output};

pub use policy_engine::options::{cluster, fencing, primitive};

/// Daemons by the names of their programs, with what they are.
const DAEMONS: [(&str, Daemon, &str); 4] = [
    ("pacemaker-based", Daemon::Cib, "Options of the CIB manager"),
    ("pacemaker-controld", Daemon::Controller, "Options of the controller"),
    ("pacemaker-fenced", Daemon::Fencer, "Parameters of all fence devices"),
    ("pacemaker-schedulerd", Daemon::Scheduler, "Options of the scheduler"),
];

/// Under all its names: the present one, and an older one as something deprecated.
fn names(option: Described) -> impl Iterator<Item = (Described, Option<Cow<'static, str>>)> {
    let older = option.former.map(|former| {
        let older = Described { name: Cow::Borrowed(former), deprecated: true, ..option.clone() };
        (older, Some(option.name.clone()))
    });
    std::iter::once((option, None)).chain(older)
}

fn content(option: &Described, kind: &str) -> String {
    let default = option.default.as_ref();
    let default = default.map(|value| format!(" default=\"{value}\"")).unwrap_or_default();
    let Kind::Select(words) = option.kind else {
        return format!("        <content type=\"{kind}\"{default}/>\n");
    };
    let words = words.iter().map(|word| format!("          <option value=\"{word}\"/>\n"));
    let words: String = words.collect();
    format!("        <content type=\"{kind}\"{default}>\n{words}        </content>\n")
}

fn descriptions(option: &Described) -> String {
    let about = escape(&option.about);
    let short = about.split(". ").next().unwrap_or_default().trim_end_matches('.');
    format!(
        "        <longdesc lang=\"en\">{about}</longdesc>\n        <shortdesc lang=\"en\">{short}</shortdesc>\n"
    )
}

/// Metadata in the form of OCF agents.
fn agent(name: &str, about: &str, parameters: &str) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let about = escape(about);
    format!(
        "  <resource-agent name=\"{name}\" version=\"{version}\">\n    <version>1.1</version>\n    \
         <longdesc lang=\"en\">{about}</longdesc>\n    <shortdesc lang=\"en\">{about}</shortdesc>\n    \
         <parameters>\n{parameters}    </parameters>\n  </resource-agent>\n"
    )
}

/// Lists of options by the names that `--list-options` takes.
pub struct Listing {
    /// The word after `--list-options`, such as `cluster`.
    pub word: &'static str,
    /// The name that the metadata gives the list.
    pub name: &'static str,
    /// One line about the options.
    pub about: &'static str,
    pub options: fn() -> Vec<Described>,
}

/// Implements `--list-options`. Text output omits advanced options unless `all` is set.
pub fn list(listings: &[Listing], word: &str, all: bool, program: &str, out: &mut Output) -> u8 {
    let Some(listing) = listings.iter().find(|listing| listing.word == word) else {
        let allowed: Vec<&str> = listings.iter().map(|listing| listing.word).collect();
        out.error(format!(
            "{program}: Invalid --list-options value '{word}'. Allowed values: {}",
            allowed.join(", ")
        ));
        return exit::USAGE;
    };
    let named = || (listing.options)().into_iter().flat_map(names);
    let mut parameters = String::new();
    for (option, present) in named() {
        let flag = |set: bool| u8::from(set);
        parameters.push_str(&format!(
            "      <parameter name=\"{}\" advanced=\"{}\" generated=\"{}\">\n",
            option.name,
            flag(option.advanced),
            flag(option.generated)
        ));
        match present {
            Some(present) => parameters.push_str(&format!(
                "        <deprecated>\n          <replaced-with name=\"{present}\"/>\n        </deprecated>\n"
            )),
            None if option.deprecated => parameters.push_str("        <deprecated/>\n"),
            None => {}
        }
        parameters.push_str(&descriptions(&option));
        parameters.push_str(&content(&option, option.kind.name()));
        parameters.push_str("      </parameter>\n");
    }
    out.xml(&agent(listing.name, listing.about, &parameters));
    out.line(listing.about);
    for (option, present) in named() {
        let hidden = option.advanced || option.generated || option.deprecated;
        if all || !hidden {
            tell(&option, present.as_deref(), out);
        }
    }
    exit::OK
}

fn tell(option: &Described, present: Option<&str>, out: &mut Output) {
    let mut remarks = Vec::new();
    match present {
        Some(present) => remarks.push(format!("older name of {present}")),
        None if option.deprecated => remarks.push("deprecated".to_owned()),
        None => {}
    }
    remarks.extend(option.advanced.then(|| "advanced".to_owned()));
    remarks.extend(option.generated.then(|| "set by the cluster".to_owned()));
    let values = match option.kind {
        Kind::Select(words) => words.join(", "),
        kind => kind.name().replace('_', " "),
    };
    let default = option.default.as_ref().map(|value| format!("; default: {value}"));
    let remarks = match remarks.is_empty() {
        true => String::new(),
        false => format!(" ({})", remarks.join(", ")),
    };
    out.line(format!("\n  * {}{remarks}: {}", option.name, option.about));
    out.line(format!("    * {values}{}", default.unwrap_or_default()));
}

/// Whether this is the name of a Pacemaker daemon for which only `metadata` is implemented.
pub fn is_daemon(name: &str) -> bool {
    DAEMONS.iter().any(|(known, ..)| *known == name)
}

/// The names of the Pacemaker daemons that have metadata.
pub fn daemons() -> Vec<&'static str> {
    DAEMONS.iter().map(|(name, ..)| *name).collect()
}

/// `pacemaker-schedulerd metadata` and the like, and `pacemaker-controld version`.
pub fn metadata(arguments: &[OsString]) -> u8 {
    let program = output::program(arguments);
    let known = DAEMONS.iter().find(|(name, ..)| *name == program);
    if arguments.get(1).is_some_and(|word| word == "version") {
        anstream::println!("CRM Version: {PACEMAKER} (understudy-{})", env!("CARGO_PKG_VERSION"));
        return exit::OK;
    }
    let asked = arguments.get(1).is_some_and(|word| word == "metadata") && arguments.len() == 2;
    let Some((name, daemon, about)) = known.filter(|_| asked) else {
        eprintln!(
            "{program}: this subsystem is started by the node; the only supported command is: {program} metadata"
        );
        return exit::USAGE;
    };
    let all = cluster().into_iter().chain(fencing()).filter(|option| option.daemon == *daemon);
    let mut parameters = String::new();
    for (option, _) in all.flat_map(names) {
        parameters.push_str(&format!("      <parameter name=\"{}\">\n", option.name));
        parameters.push_str(&descriptions(&option));
        parameters.push_str(&content(&option, option.kind.ocf_name()));
        parameters.push_str("      </parameter>\n");
    }
    anstream::print!("<?xml version=\"1.0\"?>\n{}", agent(name, about, &parameters));
    exit::OK
}
