//! Meta-attributes of an action, from its operation's definition and the defaults.

use super::blocks::Context;
use crate::cluster::Cluster;
use crate::cluster::resource::OperationDefinition;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::{Level, Notes};
use crate::model::texts::Texts;
use cib_model::DateTime;
use cib_model::elements::Op;
use cib_model::nvpair::NameValues;
use cib_model::rule::{OperationInput, ResourceInput};
use cib_model::scalar::parse_timeout_ms;
use cib_model::settings::MetaAttribute;
use cib_model::settings::inheritance::{self, DEFAULT_TIMEOUT_MS};

const BLOCK: &str = "meta_attributes";

impl<'d> Cluster<'d> {
    /// All meta-attributes of an action. `notify` is set for the pseudo-actions around
    /// notifications, whose definition is that of the operation `notify`.
    pub fn operation_meta(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
        node: Option<NodeId>,
        notify: bool,
        notes: &mut Notes,
    ) -> Texts<'d> {
        let definition = if notify {
            self.operation(resource, "notify", 0, true)
        } else {
            self.operation(resource, task, interval_ms, true)
        };
        let values = self.operation_values(resource, task, interval_ms, definition, notes);
        let mut meta: Texts<'d> = values.iter().filter(|(name, _)| *name != "id").collect();
        if interval_ms > 0 {
            meta.insert("interval".into(), interval_ms.to_string().into());
        } else {
            meta.remove("interval");
        }
        let is_probe = task == "monitor" && interval_ms == 0;
        if self.resource(resource).flags.fence_device && (task == "start" || is_probe) {
            let timeout = self.parameters(resource, node, notes).get("pcmk_monitor_timeout");
            if let Some(timeout) = timeout {
                meta.insert("timeout".into(), timeout.into());
            }
        }
        let timeout = meta.get("timeout").and_then(|t| parse_timeout_ms(t).ok());
        let timeout = self.unit_timeout(resource, task, timeout.filter(|ms| *ms > 0), &mut meta);
        let startup = self.add_health_check(resource, task, interval_ms, &mut meta);
        let timeout = timeout.unwrap_or(DEFAULT_TIMEOUT_MS).saturating_add(startup);
        meta.insert("timeout".into(), timeout.min(i64::from(i32::MAX)).to_string().into());
        self.validate_on_fail(resource, task, definition, &mut meta, notes);
        self.set_start_delay(interval_ms, &mut meta, notes);
        meta
    }

    pub(super) fn operation_values(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
        definition: Option<OperationDefinition<'d>>,
        notes: &mut Notes,
    ) -> NameValues<'d> {
        let r = self.resource(resource);
        let context = Context {
            resource: (!r.class.is_empty()).then_some(ResourceInput {
                class: r.class,
                provider: r.provider,
                agent: r.agent,
            }),
            operation: Some(OperationInput { name: task, interval_ms }),
            ..Context::default()
        };
        let is_probe = task == "monitor" && interval_ms == 0;
        inheritance::operation(
            definition.map(|definition| definition.element),
            is_probe.then(|| self.most_frequent_monitor_timeout(resource)).flatten(),
            self.operation_defaults,
            |owner, values| self.evaluate_blocks(owner, BLOCK, context, values, notes),
        )
    }

    /// Timeout of the enabled recurring monitor with the smallest interval.
    pub fn most_frequent_monitor_timeout(&self, resource: ResourceId) -> Option<&'d str> {
        let operations = &self.definition(resource).operations;
        operations
            .iter()
            .filter(|o| o.name == "monitor" && o.interval_ms > 0 && o.enabled)
            .min_by_key(|o| o.interval_ms)
            .and_then(|o| Op(o.element).timeout().text())
    }

    fn set_start_delay(&self, interval_ms: u64, meta: &mut Texts<'d>, notes: &mut Notes) {
        let limit = |ms: i64| ms.clamp(0, i64::from(i32::MAX)).to_string();
        if let Some(delay) = meta.get(MetaAttribute::StartDelay.name()) {
            let delay = limit(parse_timeout_ms(delay).unwrap_or(0));
            meta.insert(MetaAttribute::StartDelay.name().into(), delay.into());
            return;
        }
        let Some(origin) =
            meta.get(MetaAttribute::IntervalOrigin.name()).filter(|_| interval_ms > 0)
        else {
            return;
        };
        match DateTime::parse(origin, self.now) {
            Ok(origin) => {
                let ms = delay_to_next(self.now_epoch() - origin.epoch(), interval_ms);
                meta.insert(MetaAttribute::StartDelay.name().into(), limit(ms).into());
            }
            Err(error) => notes.message(Level::Error, format!("Ignoring interval-origin: {error}")),
        }
    }
}

/// Milliseconds until the next multiple of the interval, `since_origin` seconds after the origin.
fn delay_to_next(since_origin: i64, interval_ms: u64) -> i64 {
    let interval = (interval_ms / 1000).max(1) as i64;
    let rest = since_origin % interval;
    let seconds = if rest <= 0 { -rest } else { interval - rest };
    seconds * 1000
}

#[cfg(test)]
mod tests {
    use super::delay_to_next;
    use crate::cluster::input::fixture::{self, cib};

    #[test]
    fn delays_reach_the_next_multiple() {
        for (since, interval, ms) in [
            (0, 60_000, 0),
            (1, 60_000, 59_000),
            (59, 60_000, 1000),
            (60, 60_000, 0),
            (-10, 60_000, 10_000),
        ] {
            assert_eq!(delay_to_next(since, interval), ms, "{since}");
        }
    }

    #[test]
    fn sources_of_operation_meta_attributes() {
        let resources = "<primitive id='p' class='ocf' provider='x' type='y'><operations>
            <op id='m10' name='monitor' interval='10s' timeout='PT30S'>
              <meta_attributes id='b'><nvpair id='b1' name='timeout' value='5'/><nvpair id='b2' name='x' value='block'/></meta_attributes></op>
            <op id='m5' name='monitor' interval='5s' timeout='7s' on-fail='demote'/>
            <op id='st' name='stop' interval='0' timeout='9s' on-fail='standby'/>
            <op id='mg' name='migrate' interval='0' timeout='11'/></operations></primitive>";
        let defaults =
            "<op_defaults><meta_attributes id='d'><nvpair id='d1' name='x' value='default'/>
            <nvpair id='d2' name='timeout' value='99'/></meta_attributes></op_defaults>";
        let text = cib("", "", "", resources, "", "")
            .replace("<constraints>", &format!("{defaults}<constraints>"));
        let cases = [
            ("monitor", 10_000, "interval=10000 name=monitor timeout=20000 x=block"),
            ("monitor", 5_000, "interval=5000 name=monitor timeout=7000 x=default"),
            ("monitor", 0, "timeout=7000 x=default"),
            ("stop", 0, "name=stop timeout=9000 x=default"),
            ("start", 0, "timeout=99000 x=default"),
            ("migrate_to", 0, "name=migrate timeout=11000 x=default"),
        ];
        fixture::with(&text, |c| {
            let p = c.find_resource("p").unwrap();
            for (task, interval, expected) in cases {
                let meta =
                    c.operation_meta(p, task, interval, None, false, &mut Default::default());
                let shown: Vec<_> = meta.iter().map(|(n, v)| format!("{n}={v}")).collect();
                assert_eq!(shown.join(" "), expected, "{task} {interval}");
            }
        });
    }
}
