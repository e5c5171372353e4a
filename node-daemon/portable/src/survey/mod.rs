//! `survey`: predicts the outcome of every single failure and every pair of failures.

mod arguments;
mod findings;
mod page;
mod plots;
mod table;

pub use arguments::Arguments;

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster_infrastructure::Environment;
use cluster_policy::Simulation;
use cluster_policy::target::Target;
use cluster_policy::time::now;
use policy_engine::forecast::Basis;
use policy_engine::simulate::Request;
use policy_engine::survey::{Outcome, Surveyor, UnknownDomain};
use rayon::prelude::*;

use crate::host::Host;
use crate::progress::with_progress;
use crate::simulate::{Voice, input};
use findings::Findings;

/// Why there is no survey.
#[derive(Debug, thiserror::Error)]
enum SurveyError {
    #[error(transparent)]
    Input(#[from] input::InputError),
    #[error(transparent)]
    Simulation(#[from] cluster_policy::Error),
    #[error("--threads: {0}")]
    Threads(#[from] rayon::ThreadPoolBuildError),
    #[error("--domain: {0}")]
    Domain(#[from] UnknownDomain),
    #[error("nothing to survey: no {0} is up or active")]
    Nothing(&'static str),
    #[error("{0}")]
    Votes(cluster_policy::input::votes::Error),
    #[error("could not write '{path}': {reason}")]
    Output { path: String, reason: std::io::Error },
    #[error("could not write JSON: {0}")]
    Json(#[from] serde_json::Error),
}

/// Runs the survey and prints it.
pub fn run(host: &dyn Host, arguments: &Arguments) -> ExitCode {
    let voice = Voice::of(host, "survey");
    match execute(host, voice, arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(SurveyError::Input(error)) => {
            eprintln!("{}", error.text(voice).unwrap_or_default());
            ExitCode::from(error.exit_code())
        }
        Err(error) => {
            eprintln!("{}: {error}", voice.tool);
            ExitCode::FAILURE
        }
    }
}

fn execute(host: &dyn Host, voice: Voice, arguments: &Arguments) -> Result<(), SurveyError> {
    let warn = &mut |line: &str| eprintln!("{line}");
    let (environment, mut document) = if arguments.live_check {
        let document = input::complete(voice, input::read_live(host, voice)?, warn)?;
        (arguments.votes.of_cluster(host).map(Environment::of), document)
    } else {
        let path = arguments.file().unwrap_or("-".as_ref());
        let file = input::open(voice, path)?;
        let votes = arguments.votes.or_report(file.corosync_conf.as_deref());
        let (document, assumed) = input::load(host, voice, path, file)?;
        crate::file::warn_of_masks(&document);
        (votes.complete(host, assumed, &document), document)
    };
    let target = Target::of(&document);
    let ignored = target.findings(&document).into_iter().map(|it| it.message);
    ignored.chain(target.caveat()).for_each(|note| eprintln!("note: {note}"));
    target.restrict(&mut document);
    let environment = environment.map_err(SurveyError::Votes)?;
    let threads = threads(arguments.threads, &document);
    let time = Request { now: Some(now()), ..Request::default() }.evaluation_time(&document);
    let mut cluster = Simulation::new(document, time, environment);
    for (code, subject) in &arguments.suppress {
        cluster = cluster.suppress(code, subject)?;
    }
    let surveyor = cluster.survey(&arguments.survey())?;
    if let Some(unknown) = surveyor.unknown_domains().first() {
        return Err(unknown.clone().into());
    }
    if surveyor.scenarios().is_empty() {
        let wanted = if arguments.resources_only { "resource" } else { "node" };
        return Err(SurveyError::Nothing(wanted));
    }
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
    let outcomes = pool.install(|| all(&surveyor));
    let title = if arguments.live_check { "the running cluster".into() } else { arguments.title() };
    let findings = Findings::of(&surveyor, outcomes);
    write(arguments, &title, &findings)
}

/// Each thread has its own copies of the CIB, so a very large one gets fewer by default.
fn threads(wanted: usize, cib: &cib_model::Document) -> usize {
    const XML_NODES_IN_ALL_THREADS: usize = 1_000_000;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    if wanted > 0 { wanted } else { (XML_NODES_IN_ALL_THREADS / cib.id_bound()).clamp(1, cores) }
}

/// Runs all scenarios on all threads; their order stays.
fn all(surveyor: &Surveyor) -> Vec<(Outcome, Basis)> {
    let scenarios = surveyor.scenarios();
    let done = AtomicUsize::new(0);
    with_progress(|report| {
        let run = |scenario| {
            let outcome = surveyor.run(scenario);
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
        crate::file::check_output(path).and_then(|()| std::fs::write(path, text))
    };
    result.map_err(|reason| SurveyError::Output { path: path.display().to_string(), reason })
}
