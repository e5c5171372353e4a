//! With self-healing, monitors the services for which the configuration has no monitor.
//!
//! Each node does this by itself, and records only failures. To the scheduler of Pacemaker's `crm_resource --wait` or
//! of another release, a recorded monitor that is not configured would be an action that is due for ever.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cib_model::settings::{MetaAttribute, Settings};
use cib_text::without_number;
use cluster_messages::tenure::Terms;
use cluster_messages::{
    Acceptance, ExecutorPlace, ExecutorRequest, Operation, OperationEnd, ToExecutor,
};
use lrm::outcome::OcfExit;
use policy_engine::unmanaged::Unmanaged;

use super::Resources;
use super::history::{CANCELLED, DONE, get};
use crate::context::Context;

/// The executor identifies a monitor by its interval, and a configured one is unlikely to have this.
const INTERVAL_MS: u32 = 20_001;
const INTERVAL: Duration = Duration::from_millis(INTERVAL_MS as u64);
const TIMEOUT: Duration = Duration::from_secs(20);
/// In their transition keys, in place of a DC's.
const UUID: &str = "00000000-0000-0000-0000-000000000001";

#[derive(Default)]
pub(super) struct DefaultMonitors {
    /// The timeout for each primitive that has no monitor.
    timeouts: BTreeMap<String, Duration>,
    unmanaged: Unmanaged,
}

impl DefaultMonitors {
    fn is_unmanaged(&self, node: &str, resource: &str) -> bool {
        self.unmanaged.nodes.contains(node)
            || self.unmanaged.resources.contains(without_number(resource))
    }
}

pub(super) fn key() -> (String, u32) {
    ("monitor".to_owned(), INTERVAL_MS)
}

pub(super) fn is_result(end: &OperationEnd) -> bool {
    end.key.ends_with(UUID)
}

pub(super) fn is_accepted(accepted: &Acceptance) -> bool {
    get(&accepted.entry, "transition-key").is_some_and(|key| key.ends_with(UUID))
}

impl Resources {
    pub fn configure_default_monitors(&mut self, cx: &mut Context, configuration: &Document) {
        let settings = Settings::at(configuration, cx.date());
        let primitives =
            configuration.elements().filter(|it| cx.self_healing && it.name() == "primitive");
        let unmonitored =
            primitives.filter_map(|it| it.xml_id()).filter(|id| !settings.defines_monitor(id));
        let timeout = |id| settings.operation(id, "monitor", INTERVAL).time(MetaAttribute::Timeout);
        let timeouts = BTreeMap::from_iter(
            unmonitored.map(|id| (id.to_owned(), timeout(id).unwrap_or(TIMEOUT))),
        );
        let unmanaged = if timeouts.is_empty() {
            Unmanaged::default()
        } else {
            Unmanaged::at(configuration, cx.date())
        };
        self.default_monitors = DefaultMonitors { timeouts, unmanaged };
        let remotes = cx.remotes.connected_to(cx.me).into_iter().map(ExecutorPlace::Remote);
        for place in remotes.chain([ExecutorPlace::Here]) {
            for resource in Vec::from_iter(self.places.of(&place).keys().cloned()) {
                // After a maintenance, the monitor waits for the DC's probe.
                let known = self.places.known(&place, &resource);
                if let Some(known) = known
                    .filter(|_| self.default_monitors.is_unmanaged(cx.name_at(&place), &resource))
                {
                    known.last_parameters = None;
                }
                self.review_default_monitor(cx, &place, &resource);
            }
        }
    }

    /// Starts or cancels the monitor. Any action that changes the resource cancels it too.
    pub(super) fn review_default_monitor(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        resource: &str,
    ) {
        let Some(known) = self.places.known(place, resource).filter(|it| it.is_service()) else {
            return;
        };
        let last =
            known.last.as_ref().and_then(|last| get(last, "operation").zip(get(last, "rc-code")));
        let expected = match last {
            Some(("promote", "0") | ("monitor", "8")) => Some(OcfExit::Promoted),
            Some((name, "0")) if !matches!(name, "stop" | "migrate_to") => Some(OcfExit::Ok),
            _ => None,
        };
        let timeout = self.default_monitors.timeouts.get(without_number(resource));
        let timeout =
            timeout.filter(|_| !self.default_monitors.is_unmanaged(cx.name_at(place), resource));
        if known
            .default_monitor
            .is_some_and(|running| Some(running) != expected || timeout.is_none())
        {
            known.default_monitor = None;
            let (resource, (action, interval_ms)) = (resource.to_owned(), key());
            cx.ask_executor(place, ExecutorRequest::Cancel { resource, action, interval_ms });
        }
        let is_idle =
            known.pending.is_empty() && known.attempt.is_none() && known.default_monitor.is_none();
        let (Some(expected), Some(timeout), Some(parameters), true) =
            (expected, timeout, &known.last_parameters, is_idle)
        else {
            return;
        };
        let timeout_ms = timeout.as_millis().try_into().unwrap_or(u64::MAX);
        let mut parameters = (**parameters).clone();
        parameters.insert("CRM_meta_name".to_owned(), "monitor".to_owned());
        parameters.insert("CRM_meta_interval".to_owned(), INTERVAL_MS.to_string());
        parameters.insert("CRM_meta_timeout".to_owned(), timeout_ms.to_string());
        let operation = Box::new(Operation {
            resource: resource.to_owned(),
            agent: known.agent.clone(),
            action: "monitor".to_owned(),
            interval_ms: INTERVAL_MS,
            timeout_ms,
            start_delay_ms: 0,
            parameters: parameters.into(),
            key: format!("0:{}:{}:{UUID}", cx.token() % (1 << 31), expected.code()),
        });
        known.default_monitor = Some(expected);
        cx.out.send(ToExecutor::Execute {
            place: place.clone(),
            operation,
            terms: Terms::STRICTEST,
        });
    }

    /// Whether the result of a default monitor is a failure, of one that has not been cancelled meanwhile.
    pub(super) fn has_default_monitor_failed(
        &mut self,
        place: &ExecutorPlace,
        end: &OperationEnd,
    ) -> bool {
        let expected =
            self.places.known(place, &end.resource).and_then(|known| known.default_monitor);
        let exit = OcfExit::from_code(end.exit).map(OcfExit::healthy);
        expected.is_some_and(|it| it.code() == lrm::history::expected_exit(&end.key))
            && end.status != CANCELLED
            && (end.status != DONE || exit != expected)
    }
}
