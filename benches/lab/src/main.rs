//! Plays scenarios and random histories. See `benches/lab/README.md`.

mod sweep_command;

use std::io::Write;
use std::num::NonZeroUsize;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use clap::{Parser, Subcommand, ValueEnum};
use cluster_lab::Stack;
use cluster_lab::differential::{Comparison, compare, generate, shrink};
use cluster_lab::scenario::{Player, Scenario};
use cluster_lab::soak::{self, Fault};

/// Plays scenarios on Understudy and on the installed Pacemaker. Exits with 1 after an unlisted difference, a
/// failed soak or sweep, an error or a rejected edit in a scenario file, or if every history ended early;
/// with 2 if it could not start.
#[derive(Parser)]
struct Options {
    #[command(subcommand)]
    command: Command,
    /// Understudy's binary [default: node-daemon beside this program]
    #[arg(long, global = true)]
    binary: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Play a scenario on one stack, and print what each step causes
    Play {
        file: PathBuf,
        /// Use corosync and Pacemaker
        #[arg(long, conflicts_with = "binary")]
        pacemaker: bool,
        /// Also print the agents' variables
        #[arg(long)]
        variables: bool,
    },
    /// Play a scenario on both stacks, and print the first unlisted difference
    Compare {
        file: PathBuf,
        #[command(flatten)]
        search: Search,
    },
    /// Compare the stacks on random histories
    Seeds {
        first: u32,
        #[arg(default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        count: u64,
        #[command(flatten)]
        length: Length,
        #[command(flatten)]
        search: Search,
    },
    /// Play faults in mid-operation on both stacks, and check the order of the agents' calls
    Sweep(sweep_command::Sweep),
    /// Inject random faults and administration into the PostgreSQL recipe while a client writes
    Soak {
        seed: u32,
        #[arg(default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
        count: u32,
        /// The kinds of fault [default: all]
        #[arg(long, value_delimiter = ',')]
        only: Option<Vec<Fault>>,
        /// Use five nodes instead of the seed's two or three
        #[arg(long)]
        five: bool,
    },
    /// Print the history of a seed as a scenario
    Show {
        seed: u32,
        #[command(flatten)]
        length: Length,
    },
}

#[derive(clap::Args)]
struct Length {
    /// The least number of steps in a history
    #[arg(long, default_value_t = 15)]
    steps: u16,
}

#[derive(clap::Args)]
struct Search {
    /// Reduce a difference to a short scenario, which takes minutes
    #[arg(long)]
    shrink: bool,
    /// How often Pacemaker may play a history again to show another outcome
    #[arg(long, default_value_t = 1)]
    replays: usize,
    /// How many pairs of clusters run at once
    #[arg(long, default_value = "4")]
    jobs: NonZeroUsize,
}

fn main() -> ExitCode {
    match run(Options::parse()) {
        Ok(passed) => u8::from(!passed).into(),
        Err(reason) => {
            eprintln!("error: {reason}");
            2.into()
        }
    }
}

fn run(Options { command, binary }: Options) -> Result<bool, String> {
    if !matches!(command, Command::Show { .. }) && !rustix::process::geteuid().is_root() {
        return Err("the lab's machines need root".into());
    }
    let binary =
        binary.unwrap_or_else(|| std::env::current_exe().unwrap().with_file_name("node-daemon"));
    let found = binary.canonicalize().ok().filter(|path| is_understudy(path));
    let binary =
        found.ok_or(format!("{} is missing, or is not Understudy's binary", binary.display()));
    Ok(match command {
        Command::Play { file, pacemaker, variables } => {
            let stack = if pacemaker { Stack::Pacemaker } else { Stack::Understudy(binary?) };
            play(&read(&file)?, &stack, variables)
        }
        Command::Compare { file, search } => {
            let result =
                search.check(&file.to_string_lossy(), &read(&file)?, &binary?, search.jobs.get());
            result.rejected.iter().for_each(|step| println!("# {step}: the edit was rejected"));
            result.difference.is_none()
                && !result.ended_early
                && result.errors.is_empty()
                && result.rejected.is_empty()
        }
        Command::Seeds { first, count, length, search } => {
            search.seeds(first, count, &length, &binary?)
        }
        Command::Sweep(sweep) => sweep.run(binary)?,
        Command::Soak { seed, count, only, five } => {
            let kinds = only.as_deref().unwrap_or(Fault::value_variants());
            soak::run(&binary?, seed, count, kinds, five)
        }
        Command::Show { seed, length } => {
            write!(std::io::stdout(), "{}", generate(seed.into(), length.steps.into())).is_ok()
        }
    })
}

fn is_understudy(binary: &Path) -> bool {
    let version = std::process::Command::new(binary).arg0("node-daemon").arg("--version").output();
    version.is_ok_and(|output| output.stdout.starts_with(b"node-daemon "))
}

fn read(file: &Path) -> Result<Scenario, String> {
    let text =
        std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?;
    text.parse().map_err(|error| format!("{}: {error}", file.display()))
}

fn play(scenario: &Scenario, stack: &Stack, variables: bool) -> bool {
    let (mut player, mut passed) = (Player::new(scenario, stack), true);
    for step in &scenario.steps {
        println!("{step}");
        let seen = player.step(step);
        seen.output.lines().for_each(|line| println!("    > {line}"));
        let facts = seen.facts.iter().filter(|fact| variables || !fact.starts_with("variable "));
        facts.for_each(|fact| println!("    {fact}"));
        passed &= seen.errors().next().is_none() && !seen.has_rejected_edit;
    }
    // Only a report: a scenario may break constraints on purpose, for example with `--force-start`.
    cluster_lab::order::check(&player.trace())
        .iter()
        .for_each(|one| println!("# violation at {one}"));
    passed
}

impl Search {
    fn check(&self, title: &str, scenario: &Scenario, binary: &Path, jobs: usize) -> Comparison {
        let comparison = compare(scenario, binary, self.replays);
        println!("# {title}, {} steps: {comparison}", scenario.steps.len());
        if let Some(difference) = comparison.difference.clone().filter(|_| self.shrink) {
            println!("# {title}, shrunk:\n{}", shrink(difference, binary, jobs));
        }
        comparison
    }

    fn seeds(&self, first: u32, count: u64, length: &Length, binary: &Path) -> bool {
        let [next, passed, early] = [0; 3].map(AtomicU64::new);
        let workers = self.jobs.get().min(count as usize);
        let work = || {
            let offsets = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
            for seed in
                offsets.take_while(|offset| *offset < count).map(|offset| offset + u64::from(first))
            {
                let (title, scenario) =
                    (format!("seed {seed}"), generate(seed, length.steps.into()));
                let check = || self.check(&title, &scenario, binary, self.jobs.get() / workers);
                match std::panic::catch_unwind(check) {
                    Ok(result) if result.difference.is_some() => {}
                    Ok(result) if result.ended_early => drop(early.fetch_add(1, Ordering::Relaxed)),
                    Ok(_) => drop(passed.fetch_add(1, Ordering::Relaxed)),
                    Err(_) => println!("# {title} could not be played"),
                }
            }
        };
        std::thread::scope(|scope| (0..workers).for_each(|_| drop(scope.spawn(work))));
        let (passed, early) = (passed.into_inner(), early.into_inner());
        let failed = count - passed - early;
        println!("{passed} passed, {early} ended early, {failed} failed");
        failed == 0 && passed > 0
    }
}
