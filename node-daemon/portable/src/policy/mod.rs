//! `export`, `verify`, `plan` and `apply`: thin commands over [`cluster_policy`].

pub mod apply;
pub mod arguments;
pub mod error;
pub mod text;

pub use apply::apply;
pub(crate) use arguments::suppression;
pub use arguments::{ApplyArguments, ExportArguments, PlanArguments, VerifyArguments};

use std::io;
use std::path::Path;
use std::process::ExitCode;

use anstream::{eprintln, print, println};
use cib_model::configuration::{Configuration, ExportOptions, KeyPath, OnConflict};
use cib_model::{DateTime, Document};
use cluster_infrastructure::Votes;
use cluster_policy::input::cause;
use cluster_policy::time::now;
use cluster_policy::{Context, Error, Plan, Policy, Store};
use policy_engine::lint::{Agents, NoAgents, Severity};
use policy_engine::simulate::Request;
use serde_json::json;

use self::arguments::PolicyArguments;
use self::error::{CommandError, about, with_advice};
use crate::agents::Metadata;
use crate::cib_file;
use crate::file::{File, Form, masked, warn_of_masks};
use crate::host::{Connection, Host};

/// The exit status of `plan --detailed-exitcode` if there are changes.
const HAS_CHANGES: u8 = 2;
const UNCHECKED: &str = "parameters were not checked";

pub fn finish(
    host: &dyn Host,
    command: &str,
    result: Result<ExitCode, impl std::fmt::Display>,
) -> ExitCode {
    result.unwrap_or_else(|error| {
        eprintln!("{} {command}: {error}", host.program());
        ExitCode::FAILURE
    })
}

fn open(path: &Path) -> Result<File, CommandError> {
    File::open(path).map_err(|error| about(path, error))
}

/// A policy or a saved CIB, as a CIB.
pub(crate) fn configuration(path: &Path) -> Result<Document, CommandError> {
    open(path)?.policy().and_then(|it| it.to_cib()).map_err(|error| about(path, error))
}

pub fn print_json(value: &impl serde::Serialize) -> Result<(), CommandError> {
    println!("{}", serde_json::to_string_pretty(value)?);
    Ok(())
}

pub fn connect(host: &dyn Host) -> Result<(Box<dyn Connection>, Document), CommandError> {
    let (source, cib) = host.connect("apply").map_err(CommandError::Query)?;
    if cib.root().attribute("epoch").is_none()
        || source.is_live() && cib_model::acl::is_partial(&cib)
    {
        return Err(CommandError::HiddenByAcls);
    }
    Ok((source, cib))
}

fn choose_remedies(host: &dyn Host, findings: &mut [cluster_policy::Finding]) {
    for finding in findings.iter_mut().filter(|_| !host.has_daemon()) {
        finding.lint.remedy = finding.lint.code.remedy_without_daemon();
    }
}

/// The time at which a saved CIB was scheduled, if it has one.
fn time_of(cib: &Document) -> DateTime {
    Request { now: Some(now()), ..Request::default() }.evaluation_time(cib)
}

impl PolicyArguments {
    fn parse(&self, file: &File) -> Result<Policy, Error> {
        let policy =
            if file.form == Form::Xml { Policy::parse(&file.bytes) } else { file.policy() };
        let suppress =
            |policy: Policy, (code, subject): &(String, String)| policy.suppress(code, subject);
        Ok(self.checks.suppress.iter().fold(policy?, suppress))
    }

    fn load(&self, is_applied: bool) -> Result<Policy, CommandError> {
        let file = open(&self.file)?;
        if is_applied && matches!(file.form, Form::Commands(_)) {
            let reason = "commands add to a configuration, while `apply` replaces all of it; convert them with `export`, and complete that policy";
            return Err(about(&self.file, reason));
        }
        self.parse(&file).map_err(|error| about(&self.file, error))
    }

    fn with_votes_of(&self, file: &File) -> PolicyArguments {
        let mut arguments = self.clone();
        arguments.checks.votes = self.checks.votes.or_report(file.corosync_conf.as_deref());
        arguments
    }

    fn agents(&self, host: &dyn Host, is_live: bool) -> Result<Metadata, CommandError> {
        if self.checks.no_agents {
            return Ok(Metadata::default());
        }
        Ok(Metadata::new(host, self.checks.agents.saved(Some(&self.file))?, is_live))
    }

    fn with_context<T>(
        &self,
        agents: &dyn Agents,
        now: DateTime,
        votes: Option<Votes>,
        work: impl FnOnce(Context<'_>) -> T,
    ) -> T {
        let directory = self.file.parent().unwrap_or(Path::new(""));
        crate::progress::with_progress(|progress| {
            work(Context::at(now).agents(agents).progress(progress).secrets(directory).votes(votes))
        })
    }

    /// A saved CIB, or the cluster of an earlier version of the policy, with the same secrets.
    fn saved_cluster(
        &self,
        next: &Policy,
        path: &Path,
        file: &File,
    ) -> Result<Document, CommandError> {
        if file.form != Form::Toml {
            let cib = file.policy().and_then(|it| it.to_cib());
            return cib.inspect(warn_of_masks).map_err(|error| about(path, error));
        }
        let at_rest = |mut earlier: Policy| {
            for node in earlier.add_nodes_of(next) {
                eprintln!(
                    "note: {node} is a new node; this plan assumes that it has already joined"
                );
            }
            self.with_context(&NoAgents, now(), None, |context| earlier.before(next, &context))
        };
        file.policy().and_then(at_rest).map_err(|error| about(path, error))
    }

    /// A mistake in the policy's assumptions is left for the check itself to report.
    fn offline_votes(
        &self,
        host: &dyn Host,
        policy: &Policy,
        cib: &Document,
    ) -> Result<Option<Votes>, CommandError> {
        match policy.environment(cib) {
            Ok(assumed) if assumed.votes.is_none() => {
                Ok(self.checks.votes.complete(host, assumed, cib)?.votes)
            }
            _ => Ok(self.checks.votes.given()?),
        }
    }

    pub fn plan(
        &self,
        host: &dyn Host,
        policy: &Policy,
        current: &Document,
        store: Option<&dyn Store>,
        on_conflict: OnConflict,
    ) -> Result<Plan, CommandError> {
        let cluster = store.filter(|store| store.is_live());
        let is_live = cluster.is_some();
        let votes = if is_live {
            self.checks.votes.of_cluster(host)?
        } else {
            self.offline_votes(host, policy, current)?
        };
        let agents = self.agents(host, is_live)?;
        let plan = self.with_context(&agents, time_of(current), votes, |context| {
            let context = context.on_conflict(on_conflict).check_installed(!self.checks.no_agents);
            cluster_policy::plan(
                policy,
                current,
                &cluster.into_iter().fold(context, Context::cluster),
            )
        });
        let mut plan = plan.map_err(|error| about(&self.file, error))?;
        plan.verification.notes.extend(agents.notes(UNCHECKED));
        choose_remedies(host, &mut plan.verification.findings);
        choose_remedies(host, &mut plan.existing_findings);
        Ok(plan)
    }
}

fn show(plan: &Plan) {
    print!("{}", text::plan(plan));
    plan.verification.notes.iter().for_each(|note| eprintln!("note: {note}"));
}

/// As [`open`], and also the directory of a stopped `cluster-failover` daemon.
fn open_for_export(path: &Path) -> Result<File, CommandError> {
    let recovered = crate::failover::read(path).map_err(|error| about(path, error))?;
    let Some(recovered) = recovered else { return open(path) };
    recovered.notes.iter().for_each(|note| eprintln!("note: {note}"));
    recovered.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    Ok(File { form: Form::Xml, bytes: recovered.cib.to_xml().into_bytes(), corosync_conf: None })
}

/// Prints a configuration as TOML.
pub fn export(host: &dyn Host, arguments: &ExportArguments) -> ExitCode {
    let run = || -> Result<ExitCode, CommandError> {
        let (votes, cib) = match &arguments.file {
            Some(path) => {
                let file = open_for_export(path)?;
                let cib =
                    file.policy().and_then(|it| it.to_cib()).map_err(|error| about(path, error))?;
                if file.form == Form::Toml {
                    eprintln!(
                        "note: only what a CIB stores is exported: no expectations, assumptions or sources of secrets"
                    );
                } else if let Some(ids) = masked(&cib) {
                    eprintln!("note: secrets of {ids} are masked, so their values are unknown");
                }
                (arguments.votes.or_report(file.corosync_conf.as_deref()).given()?, cib)
            }
            None if host.cib_file().is_some() => (arguments.votes.given()?, connect(host)?.1),
            None => (arguments.votes.of_cluster(host)?, connect(host)?.1),
        };
        let mut options = ExportOptions::default();
        options.hide_secrets = !arguments.show_secrets;
        options.omit_run_time_state = arguments.no_run_time_state;
        let agents = Metadata::new(host, arguments.agents.saved(arguments.file.as_deref())?, false);
        let secrets = agents.secrets_in(host, &cib);
        if options.hide_secrets {
            agents
                .notes("secrets with unusual names may be shown")
                .iter()
                .for_each(|note| eprintln!("note: {note}"));
        }
        let mut export = Configuration::export_with(&cib, options, &secrets)?;
        cluster_policy::assume_as_recorded(
            &mut export,
            options,
            &cib,
            time_of(&cib),
            votes.as_ref(),
        )?;
        export.notes.iter().for_each(|note| eprintln!("note: {note}"));
        io::Write::write_all(&mut io::stdout(), export.configuration.to_toml().as_bytes())
            .or_else(
                |error| if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) },
            )
            .map_err(|error| CommandError::Io("write the configuration", error))?;
        Ok(ExitCode::SUCCESS)
    };
    finish(host, "export", run())
}

/// Lints a policy and checks its expectations.
pub fn verify(host: &dyn Host, arguments: &VerifyArguments) -> ExitCode {
    let VerifyArguments { policy: input, json, strict } = arguments;
    let run = || -> Result<ExitCode, CommandError> {
        let file = match File::open(&input.file) {
            Err(error) if *json && !matches!(error, cluster_policy::input::Error::Io(_)) => {
                let error = KeyPath::default().error(error.to_string()).into();
                return print_json(&invalid(&error)).map(|()| ExitCode::FAILURE);
            }
            file => file.map_err(|error| about(&input.file, error))?,
        };
        let input = &input.with_votes_of(&file);
        let parsed = input.parse(&file).and_then(|policy| Ok((policy.to_cib()?, policy)));
        let votes = parsed
            .as_ref()
            .map_or(Ok(None), |(cib, policy)| input.offline_votes(host, policy, cib))?;
        let agents = input.agents(host, false)?;
        let result = parsed.and_then(|(cib, policy)| {
            input.with_context(&agents, time_of(&cib), votes, |context| {
                cluster_policy::verify(&policy, &context)
            })
        });
        let mut verification = match result {
            Err(error) if *json => return print_json(&invalid(&error)).map(|()| ExitCode::FAILURE),
            result => result.map_err(|error| about(&input.file, error))?,
        };
        choose_remedies(host, &mut verification.findings);
        verification.notes.extend(agents.notes(UNCHECKED));
        if *json {
            print_json(&verification)?;
        } else {
            print!("{}", text::verification(&verification));
        }
        let is_clean = verification.count(Severity::Warning) == 0
            && !agents.is_incomplete()
            && verification.expectations.iter().all(|it| it.holds());
        let passes = verification.passes() && (is_clean || !*strict);
        Ok(if passes { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    };
    finish(host, "verify", run())
}

/// A file that cannot be checked, in the shape of a verification.
fn invalid(error: &Error) -> serde_json::Value {
    let mut finding = json!({ "code": "invalid", "severity": "error", "subject": "", "message": error.to_string(), "remedy": "Correct the file." });
    if let Error::Configuration(error) = error {
        finding["subject"] = error.path.to_string().into();
        finding["message"] = error.message.clone().into();
        if let Some(position) = error.position {
            (finding["line"], finding["column"]) = (position.line.into(), position.column.into());
        }
    }
    json!({ "findings": [finding], "suppressed": 0, "expectations": [], "notes": [] })
}

/// Shows what applying a policy would do.
pub fn plan(host: &dyn Host, arguments: &PlanArguments) -> ExitCode {
    let run = || -> Result<ExitCode, CommandError> {
        let policy = arguments.policy.load(false)?;
        let (input, (source, current)) = match &arguments.against {
            Some(path) => {
                let file = open(path)?;
                (
                    arguments.policy.with_votes_of(&file),
                    (None, arguments.policy.saved_cluster(&policy, path, &file)?),
                )
            }
            None => {
                (arguments.policy.clone(), connect(host).map(|(source, cib)| (Some(source), cib))?)
            }
        };
        let store = source.as_deref().map(|it| it as &dyn Store);
        let on_conflict = arguments.conflicts.action();
        let plan = input.plan(host, &policy, &current, store, on_conflict)?;
        if arguments.json {
            print_json(&plan)?;
        } else {
            show(&plan);
        }
        if let Some(path) = &arguments.save_cib {
            plan.check_cib()
                .map_err(|error| about(path, format!("not saved: {}", with_advice(&error))))?;
            if let Some(ids) = masked(plan.cib()).filter(|_| !store.is_some_and(Store::is_live)) {
                return Err(about(
                    path,
                    format!(
                        "not saved: secrets of {ids} are masked; give their real values in the policy"
                    ),
                ));
            }
            crate::file::check_output(path)
                .and_then(|()| cib_file::write(path, plan.cib().to_xml().as_bytes()))
                .map_err(|error| about(path, cause(&error)))?;
        }
        if on_conflict == OnConflict::Refuse && !plan.conflicts.is_empty() {
            return Err(Error::Conflict(plan.conflicts).into());
        }
        Ok(match plan.verification.passes() {
            false => ExitCode::FAILURE,
            true if arguments.detailed_exitcode && plan.has_changes() => HAS_CHANGES.into(),
            true => ExitCode::SUCCESS,
        })
    };
    finish(host, "plan", run())
}
