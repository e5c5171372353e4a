//! Inspects a systemd unit.

use std::collections::BTreeMap;
use std::path::Path;

use agent_process::Command;
use cluster_admin::calls::Here;
use cluster_admin::calls::agents::Terms;
use cluster_admin::preflight::Environment;
use cluster_policy::drill::answer::{Origin, ResourceAnswer, Validation};
use cluster_policy::drill::question::Role;
use lrm::systemd::UnitName;

use super::known::Known;
use super::needs::Needs;
use super::program::{self, Censor};
use super::{read_text, server, sockets};

const PROPERTIES: &str = "Id,LoadState,ActiveState,UnitFileState,RefuseManualStart,FragmentPath,DropInPaths,\
    ControlGroup,Requires,Requisite,BindsTo,ExecStartPre,ExecStart,Environment,EnvironmentFiles,User,Group,DynamicUser,\
    WorkingDirectory,RootDirectory,RootImage,What,Where";

/// The output of `systemctl show` for one unit.
struct Unit(String);

/// One command line of a unit.
struct Exec<'u> {
    path: &'u str,
    /// systemd shows them without their quotes.
    arguments: &'u str,
    may_fail: bool,
}

impl Unit {
    fn show(terms: &Terms, names: &[&str]) -> Option<Vec<Unit>> {
        let words = ["systemctl", "show", "--property", PROPERTIES, "--"]
            .into_iter()
            .chain(names.iter().copied());
        let arguments: Vec<String> = words.map(str::to_owned).collect();
        let command = Command { arguments: &arguments, ..Command::new("/usr/bin/env".as_ref()) };
        let ran = program::run(&command, terms.timeout).ok().filter(|ran| ran.exit == Some(0))?;
        Some(ran.stdout.split("\n\n").map(|text| Unit(text.to_owned())).collect())
    }

    fn all<'u>(&'u self, name: &'u str) -> impl Iterator<Item = &'u str> {
        let values =
            self.0.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='));
        values.filter(|value| !value.is_empty())
    }

    fn get<'u>(&'u self, name: &'u str) -> &'u str {
        self.all(name).next().unwrap_or_default()
    }

    fn commands<'u>(&'u self, name: &'u str) -> impl Iterator<Item = Exec<'u>> {
        self.all(name).filter_map(|text| {
            let (path, rest) = text.strip_prefix("{ path=")?.split_once(" ; argv[]=")?;
            let (words, rest) = rest.rsplit_once(" ; ignore_errors=")?;
            let arguments = words.split_once(' ').map_or("", |(_, arguments)| arguments);
            Some(Exec { path, arguments, may_fail: rest.starts_with("yes") })
        })
    }

    fn load_fault(&self) -> Option<String> {
        let fault = match self.get("LoadState") {
            "loaded" => return None,
            "not-found" => "is not installed",
            "masked" => "is masked",
            _ => "has an invalid unit file",
        };
        Some(format!("{} {fault}", self.get("Id")))
    }

    fn is_enabled(&self) -> bool {
        self.get("UnitFileState") == "enabled"
    }

    fn is_active(&self) -> bool {
        matches!(self.get("ActiveState"), "active" | "reloading")
    }

    /// `None` if it cannot be determined.
    fn environment(&self) -> Option<BTreeMap<String, String>> {
        let files = self.all("EnvironmentFiles").map(|it| {
            Some(it.rsplit_once(" (ignore_errors=")?.0).filter(|it| !it.contains(['*', '?', '[']))
        });
        let files = Environment::of_files(&files.collect::<Option<Vec<_>>>()?);
        let own = shlex::split(self.get("Environment"))?;
        let pairs = own.iter().filter_map(|it| it.split_once('=')).chain(files.iter());
        Some(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Its files, without comments and without the drop-ins that the cluster adds.
    fn text(&self) -> String {
        let drop_ins = self
            .get("DropInPaths")
            .split_whitespace()
            .filter(|path| !path.ends_with("/50-pacemaker.conf") && !path.contains("/~understudy"));
        let files: Vec<String> =
            [self.get("FragmentPath")].into_iter().chain(drop_ins).map(read_text).collect();
        let lines = files.iter().flat_map(|file| file.lines()).map(str::trim);
        lines
            .filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
            .collect::<Vec<_>>()
            .join("\n")
    }
}

/// The name of a service that is enabled but not running.
pub(super) fn dormant(terms: &Terms, kind: &str) -> Option<String> {
    let name = UnitName::for_action(kind);
    // This spares most resources a query.
    Path::new("/etc/systemd/system/multi-user.target.wants")
        .join(name.as_str())
        .is_symlink()
        .then_some(())?;
    let unit = Unit::show(terms, &[name.as_str()])?.pop()?;
    (unit.is_enabled() && !unit.is_active()).then(|| name.as_str().to_owned())
}

pub(super) fn runs_but_is_disabled(terms: &Terms, name: &str) -> bool {
    let units = Unit::show(terms, &[name]).unwrap_or_default();
    // A disabled unit that has an alias is `indirect`. A runtime link is lost at boot.
    units.iter().any(|unit| {
        unit.is_active()
            && matches!(unit.get("UnitFileState"), "disabled" | "indirect" | "enabled-runtime")
    })
}

pub(super) fn inspect(
    here: &Here,
    terms: &Terms,
    kind: &str,
    role: Role,
    known: &mut Known,
) -> Result<ResourceAnswer, String> {
    let name = UnitName::for_action(kind);
    let Some(unit) = Unit::show(terms, &[name.as_str()]).and_then(|mut units| units.pop()) else {
        if !Path::new("/run/systemd/system").is_dir() {
            return Err("systemd is not running".to_owned());
        }
        let validation =
            Some(Validation::Inconclusive(format!("`systemctl show {}` failed", name.as_str())));
        return Ok(ResourceAnswer { validation, ..ResourceAnswer::default() });
    };
    if let Some(fault) = unit.load_fault() {
        return Err(fault);
    }
    let text = unit.text();
    let mut answer = ResourceAnswer {
        fingerprint: Some(terms.fingerprint(&text)),
        is_running: unit.is_active(),
        started_at_boot: (unit.is_enabled() && !cluster_admin::bus::is_gated(name.as_str()))
            .then(|| name.as_str().to_owned()),
        makes_directories: true,
        ..ResourceAnswer::default()
    };
    if role >= Role::Active {
        let mut needs = Needs::new(here, terms);
        add_needs(&unit, &text, &mut needs);
        answer.needs = needs.finish();
    }
    if role == Role::Active {
        answer.listeners = sockets::of_control_group(known, unit.get("ControlGroup"));
    } else if role > Role::Active {
        answer.unusable = start_fault(terms, &unit);
        answer.configuration_test = test_configuration(terms, &unit);
    }
    Ok(answer)
}

fn start_fault(terms: &Terms, unit: &Unit) -> Option<String> {
    let id = unit.get("Id");
    if unit.get("RefuseManualStart") == "yes" {
        return Some(format!("{id} has RefuseManualStart=yes"));
    }
    let required = ["Requires", "Requisite", "BindsTo"]
        .into_iter()
        .flat_map(|name| unit.get(name).split_whitespace());
    let required: Vec<&str> = required.filter(|name| !name.contains('"')).collect();
    let required = (!required.is_empty()).then(|| Unit::show(terms, &required))??;
    let mut stopped = required.iter().filter(|other| !other.is_active());
    stopped.find_map(Unit::load_fault).map(|fault| format!("{id} requires another unit: {fault}"))
}

fn add_needs(unit: &Unit, text: &str, needs: &mut Needs<'_>) {
    if unit.get("DynamicUser") != "yes" {
        for name in ["User", "Group"] {
            unit.all(name).for_each(|account| needs.account(name, account, Origin::Required));
        }
    }
    if ["RootDirectory", "RootImage"].iter().any(|name| !unit.get(name).is_empty()) {
        // All other paths are inside it.
        return ["RootDirectory", "RootImage"]
            .iter()
            .for_each(|name| needs.path(name, unit.get(name), Origin::Required));
    }
    // What an earlier command may create is needed only if the active node shows so.
    let is_prepared = unit.commands("ExecStartPre").next().is_some()
        || text.contains("\nRuntimeDirectory=")
        || text.contains("\nStateDirectory=");
    let origin = if is_prepared { Origin::Configured } else { Origin::Required };
    needs.path("WorkingDirectory", unit.get("WorkingDirectory"), origin);
    for file in unit.all("EnvironmentFiles").filter_map(|it| it.strip_suffix(" (ignore_errors=no)"))
    {
        if !file.contains(['*', '?', '[']) {
            needs.path("EnvironmentFile", file, Origin::Required);
        }
    }
    for name in ["ExecStartPre", "ExecStart"] {
        for command in unit.commands(name).filter(|command| !command.may_fail) {
            needs.program(name, command.path);
            needs.parameter(&format!("{name} argument"), command.arguments, Origin::Configured);
        }
    }
    let settings = text.lines().filter_map(|line| line.split_once('='));
    for (name, value) in
        settings.filter(|(name, _)| name.starts_with("Condition") || name.starts_with("Assert"))
    {
        needs.path(name, value.trim(), Origin::Configured);
    }
    ["What", "Where"].iter().for_each(|name| needs.path(name, unit.get(name), Origin::Configured));
}

fn test_configuration(terms: &Terms, unit: &Unit) -> Option<Validation> {
    let Exec { path, arguments, .. } = unit.commands("ExecStart").next()?;
    let is_plain = ["RootDirectory", "RootImage"].iter().all(|name| unit.get(name).is_empty());
    let Some(variables) = unit.environment().filter(|_| is_plain) else {
        return server::untested(path, arguments);
    };
    let censor = Censor::new(variables.iter().map(|(name, value)| (&**name, &**value)), |_| false);
    server::test(terms, path, &expand(arguments, &variables), &variables, &censor)
}

/// As systemd does: `$NAME` as a whole word, and `${NAME}` anywhere.
fn expand(arguments: &str, variables: &BTreeMap<String, String>) -> String {
    let is_name = |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let words = arguments.split(' ').map(|word| match word.strip_prefix('$').filter(is_name) {
        Some(name) => variables.get(name).cloned().unwrap_or_default(),
        None => variables.iter().fold(word.to_owned(), |word, (name, value)| {
            word.replace(&format!("${{{name}}}"), value)
        }),
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_come_from_the_unit_and_then_from_its_files() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "CONFIG='/b'\n").unwrap();
        let files = format!("EnvironmentFiles={} (ignore_errors=yes)", file.path().display());
        let unit = Unit(format!("Environment=CONFIG=/a \"MORE=-S /s\"\n{files}"));
        let expanded = expand("-f $CONFIG $MORE ${CONFIG}.d ${X} $X", &unit.environment().unwrap());
        assert_eq!(expanded, "-f /b -S /s /b.d ${X} ");
    }

    #[test]
    fn commands_are_read_from_the_output_of_systemctl() {
        let unit = Unit(
            "ExecStartPre={ path=/bin/rm ; argv[]=/bin/rm ; ignore_errors=yes ; pid=0 }\n\
             ExecStart={ path=/usr/sbin/nginx ; argv[]=/usr/sbin/nginx -g daemon on; ; ignore_errors=no ; pid=0 }"
                .to_owned(),
        );
        let read = |name| {
            unit.commands(name).map(|it| (it.path, it.arguments, it.may_fail)).collect::<Vec<_>>()
        };
        assert_eq!(read("ExecStartPre"), [("/bin/rm", "", true)]);
        assert_eq!(read("ExecStart"), [("/usr/sbin/nginx", "-g daemon on;", false)]);
    }
}
