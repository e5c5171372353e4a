use cib_model::configuration::{
    self, Configuration, ExportOptions, KeyPath, OnConflict, Positions, Rendered, SecretLookup,
};
use cib_model::settings::{ClusterOption, Editor, Scope};
use cib_model::{Document, schema};
use cluster_infrastructure::{Environment, Votes};
use policy_engine::forecast::Assumptions;
use policy_engine::lint::Suppression;

use crate::target::Target;
use crate::{Context, Error, Simulation, checks, limits};

/// A declarative cluster configuration, together with the source text from which it was parsed.
#[derive(Debug, Clone)]
pub struct Policy {
    pub(crate) configuration: Configuration,
    pub(crate) source: Source,
    /// What the conversion of an old schema dropped or changed.
    pub(crate) notes: Vec<String>,
    /// The codes and subjects that are suppressed without being stored.
    accepted: Vec<(String, String)>,
    pub(crate) is_rollback: bool,
}

#[derive(Clone)]
pub(crate) enum Source {
    Built,
    Toml(String),
    Xml(Box<Document>),
}

/// Without the text, which has secrets.
impl std::fmt::Debug for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}

/// Whether a file in UTF-8 or UTF-16 starts like XML, which no TOML does.
pub(crate) fn is_xml(bytes: &[u8]) -> bool {
    let is_padding = |byte: &&u8| {
        matches!(byte, 0 | 0xbb | 0xbf | 0xef | 0xfe | 0xff) || byte.is_ascii_whitespace()
    };
    bytes.iter().find(|byte| !is_padding(byte)) == Some(&b'<')
}

impl From<Configuration> for Policy {
    fn from(configuration: Configuration) -> Policy {
        Policy {
            configuration,
            source: Source::Built,
            notes: Vec::new(),
            accepted: Vec::new(),
            is_rollback: false,
        }
    }
}

impl Policy {
    /// Reads a file: TOML, or the XML of a CIB or of its `configuration` element.
    ///
    /// # Errors
    /// When it is malformed or invalid.
    pub fn parse(bytes: &[u8]) -> Result<Policy, Error> {
        if is_xml(bytes) {
            return Policy::from_cib(Document::parse_bytes(bytes)?);
        }
        let text = Configuration::decode(bytes)?.into_owned();
        let policy = Policy::from(Configuration::from_toml(&text)?);
        let policy = Policy { source: Source::Toml(text), ..policy };
        policy.unstored_suppressions()?;
        policy.target()?;
        Ok(policy)
    }

    /// Creates a policy from a CIB, or from its `configuration` element.
    ///
    /// # Errors
    /// When the configuration is invalid.
    pub fn from_cib(mut cib: Document) -> Result<Policy, Error> {
        if cib.root().name() == "configuration" {
            // The root of the same document, so that findings keep their lines.
            let root = cib.root_id();
            let sections: Vec<_> = cib.root().child_nodes().map(|node| node.id()).collect();
            let configuration = cib.append_element(root, "configuration");
            sections
                .into_iter()
                .for_each(|section| cib.move_child(section, configuration, usize::MAX));
            cib.rename(root, "cib");
            cib.set_attribute(root, "validate-with", schema::Schema::V3_0.name());
            ["admin_epoch", "epoch", "num_updates"]
                .iter()
                .for_each(|name| cib.set_attribute(root, name, "0"));
        }
        limits::check(&cib)?;
        let export = Configuration::export(&cib, ExportOptions::default())?;
        Ok(Policy {
            configuration: export.configuration,
            source: Source::Xml(Box::new(cib)),
            notes: export.notes,
            accepted: Vec::new(),
            is_rollback: false,
        })
    }

    /// The cluster configuration that this policy describes.
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Replaces the expectations, which a CIB does not store.
    #[must_use]
    pub fn expecting(mut self, expectations: &[configuration::Expectation]) -> Policy {
        self.configuration.expect = expectations.to_vec();
        self
    }

    /// Suppresses the lint finding with this code for this subject. Unlike the configuration's own suppressions, it is
    /// not stored in the CIB.
    #[must_use]
    pub fn suppress(mut self, code: &str, subject: &str) -> Policy {
        self.accepted.push((code.to_owned(), subject.to_owned()));
        self
    }

    /// Also checks the codes of the stored ones. In a CIB, an invalid one is only a finding.
    pub(crate) fn unstored_suppressions(&self) -> Result<Vec<Suppression>, Error> {
        if !matches!(self.source, Source::Xml(_)) {
            checks::check_suppressions(&self.configuration).map_err(|error| self.locate(error))?;
        }
        let invalid = |error| KeyPath::default().key("suppress").error(error).into();
        self.accepted
            .iter()
            .map(|(code, subject)| Suppression::new(code, subject).map_err(invalid))
            .collect()
    }

    /// Adds the unstored suppressions that forecasts read to a copy of a CIB.
    pub(crate) fn suppress_in(&self, cib: &mut Document) -> Result<(), Error> {
        let all = self.unstored_suppressions()?;
        all.iter().filter(|entry| entry.is_for_forecasts()).for_each(|entry| entry.add_to(cib));
        Ok(())
    }

    /// Simulates the CIB of a cluster that runs this policy and has started all its resources. If the policy has no
    /// status section, all nodes are taken to be up and the policy's `assume` table applies.
    ///
    /// # Errors
    /// When the policy is invalid.
    pub fn at_rest(&self, context: &Context<'_>) -> Result<Document, Error> {
        let (cib, _) = self.offline(&|source| context.secret(source))?;
        let mut cib = self.simulation(cib, context)?.at_rest()?.cib().clone();
        self.target()?.mark(&mut cib);
        Ok(cib)
    }

    /// Adds the nodes that only `next` lists, and returns them. A node joins a cluster before a policy can name it.
    pub fn add_nodes_of(&mut self, next: &Policy) -> Vec<String> {
        let Configuration { nodes, node, .. } = &mut self.configuration;
        let tables =
            next.configuration.node.iter().filter(|(_, it)| it.id.is_none() && it.kind.is_none());
        let mut added = next.configuration.nodes.clone();
        added.retain(|name| !next.configuration.node.contains_key(name));
        added.extend(tables.map(|(name, _)| name.clone()));
        let has_nodes = !nodes.is_empty() || !node.is_empty();
        added.retain(|name| has_nodes && !nodes.contains(name) && !node.contains_key(name));
        // Last, so that the other nodes keep their ids.
        node.extend(added.iter().map(|name| (name.clone(), Default::default())));
        added
    }

    /// [`Policy::at_rest`] as the target of `next` would store it, to plan that policy against.
    pub fn before(mut self, next: &Policy, context: &Context<'_>) -> Result<Document, Error> {
        let version = next.target()?.pacemaker().map(str::to_owned);
        self.configuration.assume.get_or_insert_default().pacemaker = version.clone();
        // Presumed scores might choose another primary than the new file's, and the plan would show a switchover.
        let mut scored = self.clone();
        let scores = &mut scored.configuration.assume.get_or_insert_default().promotion;
        if let Some(assume) = next.configuration.assume.as_ref().filter(|_| scores.is_empty()) {
            scores.clone_from(&assume.promotion);
        }
        let mut cib = scored.at_rest(context).or_else(|_| self.at_rest(context))?;
        if version.is_some()
            && let (_, Some(rendered)) = self.offline(&|it| context.secret(it))?
        {
            let settled = std::mem::replace(&mut cib, rendered.recorded());
            let root = cib.root_id();
            cib.root().child("status").map(|it| it.id()).into_iter().for_each(|it| cib.remove(it));
            settled.root().child("status").map(|status| cib.copy_subtree(root, status));
            for (name, value) in settled.root().attributes().filter(|it| it.0 != "validate-with") {
                cib.set_attribute(root, name, value);
            }
        }
        Ok(cib)
    }

    /// The software that the policy assumes, or that its CIB names.
    pub fn target(&self) -> Result<Target, Error> {
        Target::of_policy(&self.configuration, self.xml()).map_err(|error| self.locate(error))
    }

    /// What the `assume` table says about the votes and watchdogs of the nodes in `cib`.
    ///
    /// # Errors
    /// When it does not fit those nodes.
    pub fn environment(&self, cib: &Document) -> Result<Environment, Error> {
        let Some(assume) = &self.configuration.assume else { return Ok(Environment::default()) };
        let votes = Votes::assumed(assume, cib).map_err(|error| self.locate(error))?;
        Ok(Environment { watchdog: assume.watchdog, ..Environment::of(votes) })
    }

    pub(crate) fn assumptions(
        &self,
        cib: &Document,
        context: &Context<'_>,
    ) -> Result<Assumptions, Error> {
        Ok(checks::assumptions(
            self.configuration.assume.as_ref(),
            self.environment_in(cib, context)?.assumptions(),
        ))
    }

    /// `cib` is this policy's [`offline`](Policy::offline) form.
    pub(crate) fn simulation(
        &self,
        cib: Document,
        context: &Context<'_>,
    ) -> Result<Simulation, Error> {
        let environment = self.environment_in(&cib, context)?;
        Ok(Simulation::new(cib, context.now, environment)
            .assuming(self.configuration.assume.clone()))
    }

    pub(crate) fn environment_in(
        &self,
        cib: &Document,
        context: &Context<'_>,
    ) -> Result<Environment, Error> {
        if context.votes.is_none() {
            return self.environment(cib);
        }
        // The assumed votes need not fit: the cluster may have grown since the policy was exported.
        let watchdog = self.configuration.assume.as_ref().and_then(|assume| assume.watchdog);
        Ok(Environment { watchdog, ..Environment::of(context.votes.clone()) })
    }

    /// Converts the policy to a CIB as it is written, without filling in secrets.
    ///
    /// # Errors
    /// When the policy is invalid.
    pub fn to_cib(&self) -> Result<Document, Error> {
        match &self.source {
            Source::Xml(cib) => Ok(Document::clone(cib)),
            _ => {
                let cib = self.configuration.to_cib().map_err(|error| self.locate(error))?;
                Ok(limits::check(&cib).map(|()| cib)?)
            }
        }
    }

    /// Checks that the policy makes a valid CIB, without reading its secrets.
    pub fn check_offline(&self) -> Result<(), Error> {
        self.offline(&|_| Ok(None)).map(drop)
    }

    pub(crate) fn xml(&self) -> Option<&Document> {
        if let Source::Xml(cib) = &self.source { Some(cib) } else { None }
    }

    /// The CIB for checks without a cluster, and how it was made unless it was given as XML.
    pub(crate) fn offline(
        &self,
        secrets: SecretLookup<'_>,
    ) -> Result<(Document, Option<Rendered>), Error> {
        let target = self.target()?;
        if let Source::Xml(cib) = &self.source {
            return Ok((target.for_scheduler(cib)?, None));
        }
        let rendered = target.render(&self.configuration, None, secrets, OnConflict::Overwrite);
        let rendered = rendered.map_err(|error| self.locate(error))?;
        limits::check(&rendered.cib)?;
        let mut cib = rendered.recorded();
        if self.configuration.assume.as_ref().and_then(|assume| assume.watchdog_fencing)
            == Some(true)
        {
            configuration::watchdog::assume(&mut cib);
        }
        let lacks_watchdog =
            self.configuration.assume.as_ref().is_some_and(|assume| assume.watchdog == Some(false));
        if lacks_watchdog && configuration::watchdog::wait(&cib).is_some() {
            let mut editor = Editor::unconditional(&cib);
            editor.set(Scope::Cluster, ClusterOption::HaveWatchdog.name(), "false")?;
            cib = editor.into_cib();
        }
        Ok((target.for_scheduler(&cib)?, Some(rendered)))
    }

    pub(crate) fn positions(&self) -> Option<Positions<'_>> {
        let Source::Toml(text) = &self.source else { return None };
        Positions::new(text).ok()
    }

    pub(crate) fn locate(&self, error: configuration::Error) -> Error {
        match self.positions() {
            Some(positions) => positions.locate(error).into(),
            None => error.into(),
        }
    }
}

/// [`Target::for_scheduler`] for the CIB's own target.
pub(crate) fn for_scheduler(cib: &Document) -> Result<Document, Error> {
    Target::of(cib).for_scheduler(cib)
}
