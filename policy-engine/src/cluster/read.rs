//! Reads a cluster from the CIB in stages, so that each caller reads only the sections that it needs.

use super::history::{self, definition_changes};
use super::{criteria, input};
use crate::cluster::{Cluster, Switches};
use cib_model::{DateTime, Document};

impl<'d> Cluster<'d> {
    /// Reads options, nodes, resources and the status with its history: all that listings need.
    pub fn read(
        document: &'d Document,
        generated: &'d Document,
        now: DateTime,
        switches: Switches,
    ) -> Cluster<'d> {
        let mut cluster = Cluster::new(document, generated, now, switches);
        if input::configuration(&mut cluster) {
            if input::status(&mut cluster) {
                history::unpack(&mut cluster);
                super::rust_agents::resume_in_maintenance(&mut cluster);
            }
            input::counts::count(&mut cluster);
        }
        cluster
    }

    /// Reads options, nodes and resources: no status and no constraints.
    pub fn read_configuration(
        document: &'d Document,
        generated: &'d Document,
        now: DateTime,
    ) -> Cluster<'d> {
        let mut cluster = Cluster::new(document, generated, now, Switches::default());
        input::configuration(&mut cluster);
        cluster
    }

    /// Reads no status, and of the constraints only locations: on which nodes a resource is allowed
    /// at all. The fencer uses it to find the devices of a node.
    pub fn read_locations(
        document: &'d Document,
        generated: &'d Document,
        now: DateTime,
    ) -> Cluster<'d> {
        let mut cluster = Cluster::new(document, generated, now, Switches::default());
        if input::configuration(&mut cluster) {
            input::locations(&mut cluster);
            criteria::apply(&mut cluster);
        }
        cluster
    }

    /// Adds the configured constraints to a cluster from [`Cluster::read`], so that they can be listed.
    pub fn with_constraints(mut self) -> Cluster<'d> {
        input::constraints(&mut self);
        self.list_colocations();
        self
    }

    /// Applies the location constraints of [`Cluster::with_constraints`], which decide where resources are probed.
    pub fn with_discovery(mut self) -> Cluster<'d> {
        criteria::locations::apply_all(&mut self);
        self
    }

    /// Prepares a cluster from [`Cluster::read`] for scheduling: adds the configured and implicit constraints, applies
    /// their scores, and detects changed resource definitions.
    pub fn for_planning(mut self) -> Cluster<'d> {
        input::constraints(&mut self);
        criteria::apply(&mut self);
        criteria::nesting::apply(&mut self);
        self.list_colocations();
        definition_changes::find(&mut self);
        self
    }
}
