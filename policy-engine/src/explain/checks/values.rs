//! Finds values that do not mean what they look like. No message quotes a parameter, which may be secret.

use super::{Code, Finding, Severity, Urgency, pairs};
use crate::cluster::Cluster;
use cib_model::{DateTime, Element};
use std::net::IpAddr;

/// The fields of a `date_spec`, with their lowest and highest values.
const CALENDAR: [(&str, u32, u32); 10] = [
    ("years", 1970, 9999),
    ("weekyears", 1970, 9999),
    ("months", 1, 12),
    ("weeks", 1, 53),
    ("yeardays", 1, 366),
    ("monthdays", 1, 31),
    ("weekdays", 1, 7),
    ("hours", 0, 23),
    ("minutes", 0, 59),
    ("seconds", 0, 59),
];

pub(super) fn check<'d>(cluster: &Cluster<'d>, configuration: Element<'d>) -> Vec<Finding> {
    let mut out = Vec::new();
    for element in configuration.descendants() {
        let values = || {
            pairs(cluster, element).into_iter().filter_map(|(name, pair)| {
                Some((name, pair.attribute("value").filter(|it| !is_placeholder(it))?, pair))
            })
        };
        match element.name() {
            "date_spec" => {
                out.extend(CALENDAR.iter().filter_map(|field| calendar(element, *field)))
            }
            "date_expression" => out.extend(reversed_period(element, cluster.now)),
            "duration" => {
                let parts = element.attributes().filter(|(name, _)| *name != "id");
                out.extend(parts.filter_map(|(name, value)| integer(element, name, value)));
            }
            "expression" if element.attribute("type") == Some("integer") => {
                let value = element.attribute("value").filter(|it| has_suffix(it));
                out.extend(value.and_then(|value| integer(element, "a rule's value", value)));
            }
            "utilization" => out.extend(values().filter_map(|(name, value, pair)| {
                integer(pair, &format!("the utilization {name}"), value)
            })),
            "instance_attributes" => {
                out.extend(values().filter(|(_, value, _)| has_variable(value)).map(
                    |(name, _, pair)| {
                        finding(
                            Code::UnexpandedVariable,
                            pair,
                            name,
                            "contains a variable, which the cluster does not expand",
                        )
                    },
                ));
            }
            _ => {}
        }
    }
    out
}

/// The subject is the resource, node, alert or constraint that contains the element, or else the section.
fn finding(code: Code, element: Element<'_>, what: &str, problem: &str) -> Finding {
    let owner = element.ancestors().find(|it| {
        matches!(
            it.name(),
            "primitive"
                | "template"
                | "group"
                | "clone"
                | "bundle"
                | "node"
                | "alert"
                | "rsc_location"
        ) || it.parent().is_some_and(|parent| parent.name() == "configuration")
    });
    let subject =
        owner.map_or("cluster", |it| it.attribute("uname").or(it.xml_id()).unwrap_or(it.name()));
    Finding::new(code, subject, format!("{what} of {subject} {problem}")).at(element.xml_id())
}

/// Whether a value is empty, or stands for a secret that is stored elsewhere, not read or masked.
pub(super) fn is_placeholder(value: &str) -> bool {
    matches!(value, "lrm://" | "(not set)") || value.chars().all(|c| c == '*')
}

/// Whether digits are followed by something that the cluster ignores, as in `2k` or `0.5`.
pub(super) fn has_suffix(value: &str) -> bool {
    let digits = value.trim().trim_start_matches(['+', '-']);
    digits.find(|c: char| !c.is_ascii_digit()).is_some_and(|at| at > 0)
}

fn integer(element: Element<'_>, what: &str, value: &str) -> Option<Finding> {
    value.trim().parse::<i32>().err()?;
    let problem =
        format!("is '{value}', but must be a whole number without a unit, up to {}", i32::MAX);
    Some(finding(Code::MisreadNumber, element, what, &problem))
}

fn reversed_period(test: Element<'_>, now: DateTime) -> Option<Finding> {
    let time = |name| Some(DateTime::parse(test.attribute(name)?, now).ok()?.epoch());
    let is_range = test.attribute("operation").is_none_or(|it| it == "in_range");
    (is_range && time("end")? < time("start")?)
        .then(|| finding(Code::InvalidCalendar, test, "a period", "ends before it starts"))
}

fn calendar(spec: Element<'_>, (name, min, max): (&str, u32, u32)) -> Option<Finding> {
    let text = spec.attribute(name)?;
    let (low, high) = text.split_once('-').unwrap_or((text, text));
    let bound = |part: &str, open| match part {
        "" => (text.len() > 1).then_some(open),
        _ => part.parse::<u32>().ok().filter(|_| !part.starts_with('+')),
    };
    let problem =
        format!("is '{text}', but must be a number or an ascending range within {min}-{max}");
    let finding = finding(Code::InvalidCalendar, spec, name, &problem);
    match bound(low, min).zip(bound(high, max)) {
        Some((low, high)) if min <= low && low <= high && high <= max => None,
        // Such as hours 18-24, which still matches in part.
        Some((low, high)) if low.max(min) <= high.min(max) => {
            Some(Finding { severity: Severity::Warning, urgency: Urgency::Note, ..finding })
        }
        _ => Some(finding),
    }
}

/// Finds `${NAME}`, `$NAME` and `{{ name }}`, except in a command line, which an agent may pass to a shell.
fn has_variable(value: &str) -> bool {
    let is_name = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
    };
    let has_braces = value.split_once("${").is_some_and(|(_, rest)| rest.contains('}'));
    has_braces && !value.contains(char::is_whitespace)
        || value.strip_prefix('$').is_some_and(is_name)
        || value.starts_with("{{") && value.ends_with("}}")
}

/// The code and the problem, if a parameter of this agent is an unusable IP address or prefix length.
pub(super) fn address(
    agent: &str,
    name: &str,
    value: &str,
    ring: &[IpAddr],
) -> Option<(Code, &'static str)> {
    let floats = cib_model::self_healing::address_parameter(agent).is_some();
    if floats && name == "cidr_netmask" {
        let is_valid = matches!(value.parse(), Ok(0..=128_u8)) || value.parse::<IpAddr>().is_ok();
        return (!is_valid).then_some((Code::InvalidValue, "is not a prefix length"));
    }
    if !matches!(name, "ip" | "ipaddr" | "ipaddress" | "ipv6addr") && !name.ends_with("_ip") {
        return None;
    }
    if let Ok(address) = value.parse() {
        return (floats && ring.contains(&address))
            .then_some((Code::RingAddress, "is a node's own ring address"));
    }
    // Other agents also take host names, lists and networks.
    let is_dotted = value.contains('.') && value.chars().all(|c| c.is_ascii_digit() || c == '.');
    let is_name = !value.starts_with(|c: char| c.is_ascii_digit()) && !value.contains(':');
    (is_dotted || floats && !is_name).then_some((Code::InvalidValue, "is not a valid IP address"))
}
