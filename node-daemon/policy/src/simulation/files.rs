//! Creates a simulation from files.

use std::path::Path;
use std::sync::OnceLock;

use super::open::unreadable;
use super::{Facts, Simulation};
use crate::input::{Input, votes};
use crate::{Error, Policy};

/// Files. These need the default feature `input`.
impl Simulation {
    /// Opens a CIB, a scheduler input, a TOML policy, crmsh's text, pcs commands, or a report as an archive or a folder (`crm_report`, sos or
    /// supportconfig). Each may be compressed, and is recognised by its content. A report's `corosync.conf` supplies
    /// the votes.
    ///
    /// # Errors
    /// [`Error::Input`] if it is unreadable, invalid or too large.
    pub fn open(path: impl AsRef<Path>) -> Result<Simulation, Error> {
        let path = path.as_ref();
        let opened = crate::input::open(path).map_err(unreadable).and_then(Simulation::of_input);
        opened.map_err(|error| Error::Input(format!("{}: {error}", path.display())))
    }

    /// As [`Simulation::open`], from the content of a file.
    ///
    /// # Errors
    /// If it is invalid or too large.
    pub fn parse(content: impl AsRef<[u8]>) -> Result<Simulation, Error> {
        Simulation::of_input(
            crate::input::from_reader(Path::new(""), content.as_ref()).map_err(unreadable)?,
        )
    }

    /// Takes the votes from a `corosync.conf`, as `--corosync-conf` does. Without any votes each node has one, and
    /// the answers for two nodes are [conditional](crate::Verdict::Conditional).
    ///
    /// # Errors
    /// If the file is unreadable, or a node would not start with it.
    pub fn with_corosync_conf(mut self, path: impl AsRef<Path>) -> Result<Simulation, Error> {
        self.environment = Facts(self.environment).with_corosync_conf(path)?.0;
        Ok(Simulation { rest: OnceLock::new(), ..self })
    }

    fn of_input(input: Input) -> Result<Simulation, Error> {
        let report = match input {
            Input::Xml(bytes) => {
                return Simulation::from_cib(crate::input::cib::parse(bytes).map_err(unreadable)?);
            }
            Input::Toml(bytes) => return Simulation::from_policy(&Policy::parse(&bytes)?),
            Input::Commands(commands) => {
                let mut simulation = Simulation::from_cib(commands.cib)?;
                simulation.notes.extend(commands.notes);
                return Ok(simulation);
            }
            Input::Report(report) => report,
        };
        drop(report.inputs);
        let mut simulation =
            Simulation::of_input(Input::Xml(report.cib.content().map_err(unreadable)?))?;
        simulation.notes.extend(report.warnings);
        match report.corosync_conf.map(|file| file.votes).transpose() {
            Ok(votes) => simulation.environment.votes = votes,
            Err(error) => simulation.notes.push(format!("ignoring the report's votes: {error}")),
        }
        Ok(simulation)
    }
}

impl Facts {
    /// Takes the votes from a `corosync.conf`.
    ///
    /// # Errors
    /// If the file is unreadable, or a node would not start with it.
    pub fn with_corosync_conf(mut self, path: impl AsRef<Path>) -> Result<Facts, Error> {
        let votes =
            votes::of_file(path.as_ref()).map_err(|error| Error::Input(error.to_string()))?;
        self.0.votes = Some(votes);
        Ok(self)
    }
}
