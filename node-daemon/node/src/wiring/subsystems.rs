//! Builds and runs each subsystem on a real host.

use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use cluster_admin::calls::drill_result;
use cluster_admin::preflight;
use cluster_configuration::sbd::{Sbd, StartSync};
use cluster_configuration::understood::Understood;
use cluster_configuration::{directories, settings};
use cluster_controller::Controller;
use cluster_ipc::Place;
use cluster_ipc::accounts::cluster_user;
use cluster_messages::{Address, CibKept, Ending, Envelope, RelayAnswer, SubsystemId, Target};
use cluster_policy::time::LOCAL;
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::cib::{BackgroundStore, CibFiles, CibManager};
use cluster_subsystems::clients::Server;
use cluster_subsystems::executor::{ExecutorSubsystem, RealExecutor};
use cluster_subsystems::fencer::{BootMark, FencerSubsystem, RealAgents, WatchdogCheck};
use cluster_subsystems::scheduler::Scheduler;
use cluster_subsystems::scheduler::inputs::InputFiles;
use cluster_subsystems::transport::make_private;
use cluster_types::log;
use fencing::process::{ProcessDriver, SecretStore};
use lrm::driver::{AgentPaths, DriverConfig};
use mio::event::Event;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};

use super::activity::Activity;
use super::event_loop::{EventLoop, FIRST_TOKEN, PolledSubsystem};
use super::executor::Executor;
use super::fence_agents::AllAgents;
use super::{
    Clock, Mail, NodeSettings, Outbox, Program, attribute_snapshot, definitions, priority,
};

impl PolledSubsystem for CibManager {}
impl PolledSubsystem for Attributes {}
impl PolledSubsystem for Controller {}
impl PolledSubsystem for Scheduler {}

impl PolledSubsystem for Server {
    fn register(&mut self, registry: &Registry) -> io::Result<()> {
        self.register(registry)
    }

    fn ready(&mut self, event: &Event) {
        self.note(event);
    }
}

impl PolledSubsystem for ExecutorSubsystem<RealExecutor> {
    fn register(&mut self, registry: &Registry) -> io::Result<()> {
        let descriptor = self.local().as_raw_fd();
        registry.register(&mut SourceFd(&descriptor), Token(FIRST_TOKEN), Interest::READABLE)?;
        self.settle_links(registry, FIRST_TOKEN)
    }
}

impl PolledSubsystem for FencerSubsystem<RealAgents> {
    fn ready(&mut self, event: &Event) {
        self.agents_mut().ready(event);
    }

    fn is_fit(&self) -> bool {
        self.may_live()
    }
}

impl PolledSubsystem for FencerSubsystem<AllAgents> {
    fn ready(&mut self, event: &Event) {
        self.agents_mut().ready(event);
    }

    fn is_fit(&self) -> bool {
        self.may_live()
    }
}

/// Runs one subsystem until it exits.
///
/// # Errors
/// When the subsystem cannot start, or polling fails.
pub fn run(
    subsystem: SubsystemId,
    node: &NodeSettings,
    clock: Clock,
    outbox: &dyn Outbox,
    inside: EventLoop,
) -> io::Result<Ending> {
    run_with(subsystem, node, clock, outbox, inside, None)
}

/// `program` is the one that embeds the node, if one does.
pub(crate) fn run_with(
    subsystem: SubsystemId,
    node: &NodeSettings,
    clock: Clock,
    outbox: &dyn Outbox,
    inside: EventLoop,
    program: Option<Program>,
) -> io::Result<Ending> {
    let (me, name) = (node.id, node.name.as_str());
    let seed = fastrand::u64(..);
    priority::take(subsystem, node);
    let inside = match subsystem {
        // It holds the program's resources, so it cannot restart. The next controller takes its results.
        SubsystemId::Executor if program.is_some() => inside,
        // The others only answer.
        SubsystemId::Controller | SubsystemId::Executor | SubsystemId::Fencer => {
            inside.detecting_stalls(node.clone())
        }
        _ => inside,
    };
    match subsystem {
        SubsystemId::Cib => {
            let files = CibFiles::new(&directories::directory(&node.state, "cib"))?;
            let from = Address { node: me, subsystem };
            let own = inside.mailbox();
            let store = BackgroundStore::new(files, move || {
                let (to, body) = (Target::Here(SubsystemId::Cib), CibKept.into());
                own.put(Mail::Envelope(Box::new(Envelope { from, to, body })));
            })?;
            let state = node.state.clone();
            store.observe(move |cib| {
                if let Err(error) = drill_result::apply_acls(&state, cib) {
                    log::warn!("cib: failed to restrict access to the last drill result: {error}");
                }
            });
            let clients = Understood::here();
            let schema = clients.schema_of_new(&node.schema);
            let manager = CibManager::new(me, name, Box::new(store), schema);
            let manager = manager.with_newest_schema(clients.schema);
            let check = WatchdogCheck { node: name.to_owned(), own: watchdog_time(node) };
            inside.run(me, clock, outbox, manager.with_system_groups().with_watchdog(check))
        }
        SubsystemId::Attributes => inside.run(me, clock, outbox, attribute_snapshot::manager(node)),
        SubsystemId::Scheduler => {
            let inputs = InputFiles::new(&directories::directory(&node.state, "pengine"))?;
            let scheduler = Scheduler::new(0).with_zone(LOCAL).keeping(Box::new(inputs));
            inside.run(me, clock, outbox, scheduler.warning_of(preflight::unsupported))
        }
        SubsystemId::Controller => {
            let controller = definitions::restore(Controller::new(me, name, seed), node);
            let controller = super::health_checks::restore(controller, node)?;
            let controller = match program {
                None => super::assessments::attach(controller, node, &inside)?,
                Some(_) => controller,
            };
            let controller = controller.with_watchdog(node.watchdog.is_some());
            let controller = controller.with_cluster_name(node.cluster().cluster_name.clone());
            let start_state = variable("PCMK_node_start_state");
            let standby = start_state.as_deref().and_then(preflight::variables::standby);
            let limit = variable("PCMK_node_action_limit").and_then(|text| text.parse().ok());
            let has_crashed =
                program.is_some_and(|it| it.has_orphans.swap(false, Ordering::AcqRel));
            let controller = controller.with_start_state(standby).after_crash(has_crashed);
            let controller = controller.with_action_limit(limit.unwrap_or(0));
            let controller = controller.with_meter(Box::new(load_average));
            let controller = controller.with_clients_of(&Understood::here().feature_set);
            inside.run(me, clock, outbox, controller.with_zone(LOCAL))
        }
        SubsystemId::Executor => {
            let scratch = scratch(node)?;
            let mut paths = AgentPaths::below(node.ocf_root.clone());
            paths.fence.clone_from(&node.fence_agents);
            let mut environment = node.environment.clone();
            if node.ipc != Place::Namespace {
                environment.push(("HA_RSCTMP".to_owned(), Some(scratch.clone().into_os_string())));
            }
            let config = DriverConfig {
                paths,
                environment,
                journal: Some(journal(&node.state, &node.ipc)),
                agent_directory: Some(scratch),
                secrets: Some(settings::secrets_of(&node.state)),
                alert_user: alert_user(),
                ..DriverConfig::default()
            };
            let local = RealExecutor::new(config, clock.began())?;
            let local = local.with_unit_gate(node.ipc == Place::Namespace);
            let local =
                local.with_boot_mark(BootMark::of(&directories::runtime(&node.state, &node.ipc)));
            // Programs that spoke with an executor before this one are to connect anew.
            let (from, to) = (Address { node: me, subsystem }, Target::Here(SubsystemId::Clients));
            outbox.post(Envelope { from, to, body: RelayAnswer::Began.into() });
            let executor = |local| ExecutorSubsystem::new(name, local);
            #[cfg(feature = "remote")]
            let executor = |local| {
                let key = variable("PCMK_authkey_location");
                let key = key.as_deref().unwrap_or(lrm::remote::KEY_FILE);
                let ciphers =
                    variable("PCMK_tls_priorities").unwrap_or_else(|| "NORMAL".to_owned());
                let links =
                    cluster_subsystems::executor::NetworkLinks::new(name, key.into(), &ciphers);
                executor(local).with_links(Box::new(links))
            };
            match program {
                None => inside.run(
                    me,
                    clock,
                    outbox,
                    executor(local).with_checks("/proc/self/exe".into()),
                ),
                Some(program) => {
                    let executor = executor(local.with_rust_resources());
                    inside.run(me, clock, outbox, Executor::new(node, executor, program, clock)?)
                }
            }
        }
        SubsystemId::Fencer => {
            let secrets = SecretStore::new(settings::secrets_of(&node.state));
            let mut environment = node.environment.clone();
            environment.extend(fencing::process::fencer_environment());
            let processes = ProcessDriver::new(&node.fence_agents, secrets.clone(), FIRST_TOKEN);
            let processes = processes.with_environment(environment);
            let programs = RealAgents::new(processes, inside.registry())?;
            let devices = program.map(|program| program.agents.fence_devices).unwrap_or_default();
            let agents = AllAgents::new(name, programs, devices, secrets, inside.registry())?;
            let fencer = FencerSubsystem::new(me, name, agents, seed).map_err(io::Error::other)?;
            let fencer = fencer.with_watchdog(watchdog_time(node)).with_zone(LOCAL);
            let fencer = fencer.with_supervisor(
                Sbd::in_use(&node.ipc).is_some_and(|sbd| !sbd.resets_failed_node()),
            );
            let guaranteed =
                node.watchdog.as_ref().map(cluster_admin::watchdog::Host::guaranteed_timeout);
            let (fencer, activity) =
                (fencer.with_guaranteed_timeout(guaranteed), Activity::of(node));
            let fencer = fencer.with_activity(move || activity.is_any());
            inside.run(
                me,
                clock,
                outbox,
                fencer.with_boot_mark(BootMark::of(&directories::runtime(&node.state, &node.ipc))),
            )
        }
        SubsystemId::Clients => {
            let server = Server::new(me, name, &node.ipc, FIRST_TOKEN)?;
            let awaits =
                Sbd::in_use(&node.ipc).is_some_and(|sbd| sbd.start_sync() != StartSync::Off);
            inside.run(me, clock, outbox, server.awaiting_sbd(awaits))
        }
        SubsystemId::Messaging
        | SubsystemId::Supervisor
        | SubsystemId::Watchdog
        | SubsystemId::Observer => {
            Err(io::Error::other(format!("{subsystem} cannot be run as an ordinary subsystem")))
        }
    }
}

/// After this the watchdog of the machine resets it, if it has one.
fn watchdog_time(node: &NodeSettings) -> Option<std::time::Duration> {
    node.watchdog.as_ref().map(|watchdog| watchdog.timeout)
}

/// Whom alert agents run as: the cluster's user, if the machine knows it.
pub fn alert_user() -> Option<lrm::driver::User> {
    cluster_user().map(|(uid, gid)| lrm::driver::User { uid, gid })
}

/// Where agents note what runs. It must be gone when the machine was without power; nodes that share a
/// machine need places of their own.
fn scratch(node: &NodeSettings) -> io::Result<PathBuf> {
    if node.ipc == Place::Namespace {
        return Ok(PathBuf::from("/run/resource-agents"));
    }
    let own = node.state.join("agents");
    make_private(&own)?;
    Ok(own)
}

/// Where an executor notes the agents that run.
pub fn journal(state: &Path, place: &Place) -> PathBuf {
    let (before, now) = (
        state.join("executor.journal"),
        directories::runtime(state, place).join("executor.journal"),
    );
    // Releases that had it in the state directory may have left agents running.
    if before != now && before.exists() {
        let moved = std::fs::copy(&before, &now).and_then(|_| std::fs::remove_file(&before));
        if let Err(error) = moved {
            log::warn!(
                "executor: failed to move the journal of running agents {}: {error}",
                before.display()
            );
        }
    }
    now
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Average of the last minute.
fn load_average() -> f64 {
    // The system counts in parts of 65536.
    rustix::system::sysinfo().loads[0] as f64 / 65536.0
}
