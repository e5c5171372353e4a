//! `survey`: predicts the outcome of every single failure and every pair of failures.

mod arguments;
mod findings;
mod page;
mod plots;
mod table;

pub use arguments::{Arguments, Invocation};

use crate::progress::with_progress;
use crate::simulate::{Voice, input, now};
use cluster_infrastructure::Environment;
use findings::Findings;
use policy_engine::forecast::infrastructure::Basis;
use policy_engine::simulate::Request;
use policy_engine::survey::{Outcome, Surveyor, UnknownDomain};
use rayon::prelude::*;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};

fn voice() -> Voice {
    Voice { tool: cluster_configuration::command_name!("survey"), classic: false }
}

/// Why there is no survey.
#[derive(Debug, thiserror::Error)]
enum SurveyError {
    #[error("{}", .0.text(voice()).unwrap_or_default())]
    Input(#[from] input::InputError),
    #[error("{tool}: --threads: {0}", tool = voice().tool)]
    Threads(#[from] rayon::ThreadPoolBuildError),
    #[error("{tool}: --domain: {0}", tool = voice().tool)]
    Domain(#[from] UnknownDomain),
    #[error("{tool}: nothing to survey: no {0} is up or active", tool = voice().tool)]
    Nothing(&'static str),
    #[error("{tool}: {0}", tool = voice().tool)]
    Votes(cluster_operations::votes::Error),
    #[error("{tool}: could not write '{path}': {reason}", tool = voice().tool)]
    Output { path: String, reason: std::io::Error },
    #[error("{tool}: could not write JSON: {0}", tool = voice().tool)]
    Json(#[from] serde_json::Error),
}

/// Makes the survey and shows it.
pub fn run(arguments: &Arguments) -> ExitCode {
    invoke(&Invocation {
        arguments: arguments.clone(),
        live_check: false,
        votes: Default::default(),
    })
}

/// The same with all options of the command line.
pub fn invoke(invocation: &Invocation) -> ExitCode {
    match execute(invocation) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            match error {
                SurveyError::Input(input) => ExitCode::from(input.exit_code()),
                _ => ExitCode::FAILURE,
            }
        }
    }
}

fn execute(invocation: &Invocation) -> Result<(), SurveyError> {
    let arguments = &invocation.arguments;
    let warn = &mut |line: &str| eprintln!("{line}");
    let (environment, document) = if invocation.live_check {
        let document = input::complete(voice(), input::read_live(voice())?, warn)?;
        (invocation.votes.of_cluster().map(Environment::of), document)
    } else {
        let (bytes, assumed) = input::read_with_environment(voice(), arguments.file())?;
        let document = input::prepare(voice(), bytes, warn)?;
        (invocation.votes.complete(assumed, &document), document)
    };
    let assumptions = environment.map_err(SurveyError::Votes)?.assumptions();
    let time = Request { now: Some(now()), ..Request::default() }.evaluation_time(&document);
    let surveyor = Surveyor::prepare_with(&document, time, &arguments.survey(), &assumptions);
    if let Some(unknown) = surveyor.unknown_domains().first() {
        return Err(unknown.clone().into());
    }
    if surveyor.scenarios().is_empty() {
        let wanted = if arguments.resources_only { "resource" } else { "node" };
        return Err(SurveyError::Nothing(wanted));
    }
    let pool = rayon::ThreadPoolBuilder::new().num_threads(arguments.threads).build()?;
    let outcomes = pool.install(|| all(&surveyor));
    let title =
        if invocation.live_check { "the running cluster".into() } else { arguments.title() };
    write(arguments, &title, &Findings::of(&surveyor, outcomes))
}

/// Runs all scenarios on all threads; their order stays.
fn all(surveyor: &Surveyor) -> Vec<(Outcome, Basis)> {
    let scenarios = surveyor.scenarios();
    let done = AtomicUsize::new(0);
    with_progress(|report| {
        let run = |scenario| {
            let outcome = surveyor.run_with_basis(scenario);
            report(done.fetch_add(1, Ordering::Relaxed) + 1, scenarios.len());
            outcome
        };
        scenarios.par_iter().map(run).collect()
    })
}

fn write(arguments: &Arguments, title: &str, findings: &Findings) -> Result<(), SurveyError> {
    if let Some(path) = &arguments.html {
        save(path, &page::page(findings, title))?;
    }
    if arguments.json {
        let mut json = serde_json::to_string_pretty(findings)?;
        json.push('\n');
        save(Path::new("-"), &json)
    } else if arguments.html.is_none() || arguments.table {
        save(Path::new("-"), &table::table(findings))
    } else {
        Ok(())
    }
}

fn save(path: &Path, text: &str) -> Result<(), SurveyError> {
    let result = if path == Path::new("-") {
        std::io::stdout().write_all(text.as_bytes())
    } else {
        std::fs::write(path, text)
    };
    result.map_err(|reason| SurveyError::Output { path: path.display().to_string(), reason })
}
