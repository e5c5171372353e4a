//! The steps that `resource`, `node` and `maintenance` share: check the names, forecast the change on a copy of the CIB,
//! announce it, commit it, and wait for its goal.

mod error;
pub mod goal;
pub mod settings;
mod wait;

pub use error::Error;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cib_model::operation::{CallOptions, Operation};
use cib_model::{Document, schema};
use cib_text::without_number;
use cluster_client::cib::{Cib, CibError};
use cluster_client::edit::{self, Edit};
use cluster_client::{Account, Cluster, Pending, Place, Status, now};
use cluster_infrastructure::Environment;
use cluster_policy::{Prediction, Simulation};
use policy_engine::forecast::{self, Forecast};
use policy_engine::healing::{self, retried};
use policy_engine::nearest;
use policy_engine::status::{self, Node, Resource};

use goal::Goal;

/// What the cluster would do if these events followed.
pub fn continued(
    from: &Prediction,
    events: &[forecast::Event],
) -> Result<Prediction, forecast::Error> {
    Ok(from.then().inject(events)?)
}

/// The client name in logs, the CIB and the fencing history.
pub const CLIENT: &str = "understudy";
/// How often a change is planned if the configuration keeps changing meanwhile.
const ATTEMPTS: usize = 10;

/// The options of every operation.
pub struct Options<'o> {
    /// The local node's sockets.
    pub place: Place,
    /// The votes, for forecasts.
    pub environment: Environment,
    /// Return after [`Event::Forecast`].
    pub dry_run: bool,
    /// The limit for all waiting after the confirmation.
    pub timeout: Duration,
    /// Called between the forecast and the first change.
    pub confirm: &'o dyn Fn() -> bool,
    /// Polled while waiting.
    pub is_cancelled: &'o dyn Fn() -> bool,
}

/// The progress of an operation.
#[derive(Debug)]
pub enum Event<'e> {
    /// The predicted effects, before any change. It replaces an earlier forecast.
    Forecast(&'e Forecast),
    /// The operation has something to change. It does that next, unless it is a dry run.
    Changing,
    /// Something that the forecast does not show.
    Note(String),
    /// The command to run on a new host. It contains a token.
    Join(&'e str),
    /// The cluster has changed.
    Observed(&'e cluster_client::Change),
    /// Nothing has changed for a while, and this is outstanding.
    Waiting(&'e str),
}

/// The receiver of an operation's events.
pub type Events<'e> = &'e mut dyn FnMut(Event<'_>);

/// The success of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing was changed.
    DryRun,
    /// The goal holds, as the text describes.
    Reached(String),
}

/// One operation in progress.
pub struct Pipeline<'p> {
    pub options: &'p Options<'p>,
    pub events: Events<'p>,
    pub cluster: Cluster,
    /// The latest status that was read.
    pub status: Status,
    started: Instant,
    /// The primitives that the operation names or is predicted to affect.
    affected: BTreeSet<String>,
    /// The primitives that had operations due before. Unless they are affected, they are not waited for.
    busy: BTreeSet<String>,
    /// The failures of affected primitives since the start.
    failures: Vec<cluster_client::Failure>,
    /// What has happened since the announcement.
    pub account: Option<Account>,
    /// The cleanups that forecasts take for done.
    pub assumed: Vec<healing::Step>,
    /// Whether a change is in effect.
    pub has_changed: bool,
}

/// Runs `operation` once the cluster has a DC, and again if its plan becomes outdated before its first change.
pub fn run(
    options: &Options<'_>,
    events: Events<'_>,
    operation: impl Fn(&mut Pipeline<'_>) -> Result<Outcome, Error>,
) -> Result<Outcome, Error> {
    for _ in 0..ATTEMPTS {
        let cluster = Cluster::at(options.place.clone()).with_name(CLIENT);
        let status = cluster.status()?;
        // ACLs hide all attributes of the root, or none.
        if status.cib().root().attribute("epoch").is_none() {
            return Err(Error::Hidden);
        }
        let mut pipeline = Pipeline {
            options,
            events,
            cluster,
            status,
            started: Instant::now(),
            affected: BTreeSet::new(),
            busy: BTreeSet::new(),
            failures: Vec::new(),
            account: None,
            assumed: Vec::new(),
            has_changed: false,
        };
        pipeline.wait_for_dc()?;
        let result = operation(&mut pipeline);
        match pipeline.with_unannounced(result) {
            Err(error) if pipeline.has_changed => return Err(Error::InEffect(Box::new(error))),
            Err(Error::Outdated) => {}
            result => return result,
        }
    }
    Err(Error::Outdated)
}

impl Pipeline<'_> {
    /// A configured resource.
    pub fn resource(&self, name: &str) -> Result<Resource, Error> {
        let id = edit::resource::find(self.status.cib(), name).and_then(|it| it.xml_id());
        let name = name.to_owned();
        match (id, self.status.typed().resource(&name)) {
            (Some(id), _) if id != name => Err(Error::Part { name, whole: id.to_owned() }),
            (Some(_), Some(resource)) => Ok(resource.clone()),
            (Some(_), None) => Err(Error::Empty(name)),
            _ if self.status.node(&name).is_some() => Err(Error::IsNode(name)),
            _ => Err(self.unknown("resource", &name)),
        }
    }

    /// Looks up the resource on which the operation acts.
    pub fn subject(&mut self, name: &str) -> Result<Resource, Error> {
        let resource = self.resource(name)?;
        self.affects(resource.instances().map(status::Instance::name));
        Ok(resource)
    }

    /// A node of any kind, by name or id.
    pub fn node(&self, name: &str) -> Result<Node, Error> {
        let status = self.status.typed();
        status.node(name).cloned().ok_or_else(|| match status.resource(name) {
            Some(_) => Error::IsResource(name.to_owned()),
            None => self.unknown("node", name),
        })
    }

    /// `kind` is `node`, `resource` or `node or resource`.
    pub fn unknown(&self, kind: &'static str, name: &str) -> Error {
        let nodes = self.status.nodes().iter().map(|it| &it.name).filter(|_| kind != "resource");
        let resources = self.status.resources().iter().filter(|_| kind != "node");
        let resources = resources.flat_map(|it| it.parents.iter().chain([&it.id]));
        let names = nodes.chain(resources).map(|name| without_number(name));
        Error::Unknown {
            kind,
            name: name.to_owned(),
            nearest: nearest(name, names).map(str::to_owned),
        }
    }

    /// Makes the operation wait for these primitives, even if their actions were already due.
    pub fn affects<'n>(&mut self, primitives: impl IntoIterator<Item = &'n str>) {
        self.affected.extend(primitives.into_iter().map(|id| without_number(id).to_owned()));
    }

    /// Leaves out what self-healing is retrying, which may never come up.
    pub fn affects_unless_retried<'n>(&mut self, primitives: impl IntoIterator<Item = &'n str>) {
        let retried = retried(self.status.cib(), now());
        self.affects(primitives.into_iter().filter(|id| !retried.contains(without_number(id))));
    }

    pub fn note(&mut self, text: impl Into<String>) {
        (self.events)(Event::Note(text.into()));
    }

    /// What the cluster would do with this CIB.
    pub fn settle(&self, cib: Document) -> Result<Forecast, Error> {
        self.predict_for(cib).map(Forecast::from)
    }

    fn predict_for(&self, cib: Document) -> Result<Prediction, Error> {
        let mut cib = upgraded(cib)?;
        complete_pending(&mut cib);
        healing::apply(&self.assumed, &mut cib);
        let cluster = Simulation::new(cib, now(), self.options.environment.clone());
        Ok(cluster.settle().map_err(forecast::Error::from)?)
    }

    /// As [`Pipeline::forecast`], for a forecast that [continues](continued).
    pub fn predict(&self, edits: &[Edit]) -> Result<Prediction, Error> {
        self.predict_for(edit::applied(self.status.cib(), edits)?)
    }

    /// What the cluster would do after these edits.
    pub fn forecast(&self, edits: &[Edit]) -> Result<Forecast, Error> {
        self.settle(edit::applied(self.status.cib(), edits)?)
    }

    /// The event that replaces a forecast's configuration with the current one and these edits.
    pub fn configuration(&self, edits: &[Edit]) -> Result<forecast::Event, Error> {
        Ok(forecast::Event::Configuration(
            upgraded(edit::applied(self.status.cib(), edits)?)?.into(),
        ))
    }

    /// Refuses a change that stops commits or ends a subscriber's replication, unless it is forced.
    pub fn protect_replication(&mut self, forecast: &Forecast, force: bool) -> Result<(), Error> {
        let losses = forecast.replication_losses();
        if losses.is_empty() {
            return Ok(());
        }
        let due = self.forecast(&[])?.replication_losses();
        for (_, loss) in losses.into_iter().filter(|it| !due.contains(it)) {
            let loss = format!("with this change, {loss}");
            if !force {
                return Err(Error::Replication(loss));
            }
            self.note(loss);
        }
        Ok(())
    }

    /// Reports the forecast, and returns whether to go on. An operation that `changes` nothing only waits for its goal.
    pub fn announce(&mut self, forecast: &Forecast, changes: bool) -> Result<bool, Error> {
        let due = self.forecast(&[])?;
        let is_due = BTreeSet::from_iter(due.operations.iter().map(ToString::to_string));
        let caused = forecast.operations.iter().filter(|it| !is_due.contains(&it.to_string()));
        self.affects_unless_retried(caused.map(|operation| &*operation.resource));
        self.busy =
            self.pending()?.iter().filter_map(Pending::primitive).map(str::to_owned).collect();
        self.busy.extend(due.operations.iter().map(|it| without_number(&it.resource).to_owned()));
        self.busy.extend(retried(self.status.cib(), now()));
        (self.events)(Event::Forecast(forecast));
        if self.options.dry_run {
            changes.then(|| (self.events)(Event::Changing));
            return Ok(false);
        } else if changes && !(self.options.confirm)() {
            return Err(Error::NotConfirmed);
        } else if (self.options.is_cancelled)() {
            return Err(Error::Interrupted);
        } else if self.cluster.status()?.version().fields()[..2]
            != self.status.version().fields()[..2]
        {
            return Err(Error::Outdated);
        }
        changes.then(|| (self.events)(Event::Changing));
        let account = self.account.insert(Account::default());
        account.announce(forecast);
        account.observe(self.status.cib(), self.status.typed());
        self.started = Instant::now();
        Ok(true)
    }

    /// Adds what has happened besides the forecast to the result.
    fn with_unannounced(&mut self, result: Result<Outcome, Error>) -> Result<Outcome, Error> {
        let Some(events) = self.account.as_ref().and_then(Account::unannounced) else {
            return result;
        };
        match result {
            Ok(Outcome::Reached(state)) if events.has_cost_a_node => {
                self.has_changed = false;
                let reason = format!("{events}. {state}");
                Err(Error::Failed {
                    subject: "the result".to_owned(),
                    wanted: "as announced".to_owned(),
                    reason,
                })
            }
            Ok(Outcome::Reached(state)) => {
                Ok(Outcome::Reached(format!("{state}. Not announced: {events}")))
            }
            result => {
                self.note(format!("not announced: {events}"));
                result
            }
        }
    }

    pub fn time_left(&self) -> Duration {
        self.options.timeout.saturating_sub(self.started.elapsed())
    }

    fn connect(&self) -> Result<Cib, Error> {
        Ok(Cib::connect(&self.options.place, CLIENT)?)
    }

    /// Applies all edits or none.
    pub fn commit(&mut self, edits: &[Edit]) -> Result<(), Error> {
        self.connect()?.apply(edits)?;
        self.has_changed |= !edits.is_empty();
        Ok(())
    }

    /// [`Pipeline::commit`], unless the configuration has changed since the edits were planned.
    fn commit_planned(&mut self, edits: &[Edit]) -> Result<(), Error> {
        const NO_SUCH_OBJECT: i32 = -6;
        if edits.is_empty() {
            return Ok(());
        }
        match self.connect()?.apply(&[&[guard(&self.status)], edits].concat()) {
            Err(CibError::Refused { code: NO_SUCH_OBJECT, .. }) => return Err(Error::Outdated),
            result => result?,
        }
        self.has_changed = true;
        Ok(())
    }

    /// The whole pipeline for a change of one step. `describe` words the result.
    pub fn change(
        &mut self,
        change: &settings::Change,
        goal: &Goal,
        describe: impl FnOnce(&status::Status) -> String,
    ) -> Result<Outcome, Error> {
        let forecast = self.settle(change.applied_to(self.status.cib())?)?;
        goal.require(&forecast)?;
        if !self.announce(&forecast, change.has_effect_on(self.status.cib()))? {
            return Ok(Outcome::DryRun);
        }
        self.carry_out(change, goal, &forecast)?;
        Ok(Outcome::Reached(describe(self.status.typed())))
    }

    /// Commits an announced change, and waits for its goal.
    pub fn carry_out(
        &mut self,
        change: &settings::Change,
        goal: &Goal,
        forecast: &Forecast,
    ) -> Result<(), Error> {
        if change.has_effect_on(self.status.cib()) {
            change.commit(self)?;
        }
        let result = self.finish(goal, forecast);
        if matches!(result, Err(Error::Failed { .. } | Error::TimedOut(_)))
            && change.is_undone_in(self.status.cib())
        {
            return Err(self.superseded());
        }
        result
    }

    pub fn superseded(&mut self) -> Error {
        self.has_changed = false;
        let [subject, wanted, reason] =
            ["the request", "in effect any more", "another command has replaced it"]
                .map(str::to_owned);
        Error::Failed { subject, wanted, reason }
    }
}

/// An edit that fails, and with it those that are applied together with it, if the configuration has changed since.
pub fn guard(status: &Status) -> Edit {
    let [admin_epoch, epoch, _] = status.version().fields();
    let path = format!("/cib[@admin_epoch={admin_epoch} and @epoch={epoch}]");
    Edit {
        options: CallOptions::XPATH.0,
        ..Edit::new(Operation::Modify, &path, Document::new("cib"))
    }
}

fn upgraded(mut cib: Document) -> Result<Document, Error> {
    schema::upgrade(&mut cib).map_err(cluster_policy::Error::from)?;
    Ok(cib)
}

/// Records the expected result for each operation in flight. A forecast would otherwise wait for it for ever. The
/// start of a retry counts as not begun, because the resource serves nobody.
fn complete_pending(cib: &mut Document) {
    let retried = retried(cib, now());
    let calls = cib.elements().filter_map(|it| it.attribute("call-id")?.parse::<i32>().ok());
    let call = calls.max().unwrap_or(0).saturating_add(1).to_string();
    let pending = cib.elements().filter(|it| it.attribute("op-status") == Some("-1"));
    let pending = pending.filter_map(|it| {
        Some((it.id(), it.attribute("transition-key")?.split(':').nth(2)?.to_owned()))
    });
    for (entry, expected) in Vec::from_iter(pending) {
        let started = cib
            .element(entry)
            .attribute("operation_key")
            .and_then(|key| key.strip_suffix("_start_0"));
        if started.is_some_and(|id| retried.contains(without_number(id))) {
            cib.set_attribute(entry, "operation", "stop");
        }
        for (name, value) in [("op-status", "0"), ("rc-code", &expected), ("call-id", &call)] {
            cib.set_attribute(entry, name, value);
        }
    }
}
