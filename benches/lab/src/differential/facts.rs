//! The facts that only one stack has, with `-` before Pacemaker's and `+` before Understudy's.

use std::collections::BTreeSet;

use crate::scenario::Observation;

/// Each call that the other stack lacks at that point of its sequence is a fact of its own.
pub(super) fn differing(ours: &Observation, theirs: &Observation) -> Vec<String> {
    let (mut facts, mut sequences) = (Vec::new(), BTreeSet::new());
    for fact in ours.facts.symmetric_difference(&theirs.facts) {
        let fact = format!("{}{fact}", if ours.facts.contains(fact) { '+' } else { '-' });
        match parts(&fact) {
            [kind @ ("calls" | "notified"), place, _] => {
                sequences.insert(format!("{kind} {place} "));
            }
            _ => facts.push(fact),
        }
    }
    for prefix in sequences {
        let [theirs, ours] = [theirs, ours].map(|seen| {
            let calls = seen.facts.iter().filter_map(|fact| fact.strip_prefix(&prefix));
            calls.flat_map(str::split_whitespace).collect::<Vec<_>>()
        });
        facts.extend(diff(&theirs, &ours).map(|(side, call)| format!("{side}{prefix}{call}")));
    }
    let calls = Vec::from_iter(facts.iter().filter(|fact| kind(fact) != "variable").cloned());
    // Monitors are observed only in a settled cluster.
    let has_monitors = ours.has_settled() && theirs.has_settled();
    facts.retain(|fact| match kind(fact) {
        "variable" => !calls.iter().any(|call| follows_from(fact, call)),
        "monitor" => has_monitors,
        _ => true,
    });
    facts.sort_by(|a, b| parts(a)[..2].cmp(&parts(b)[..2]));
    facts
}

/// The kind, the subject and the rest.
pub(super) fn parts(fact: &str) -> [&str; 3] {
    let mut words = fact[1..].splitn(3, ' ');
    [(); 3].map(|()| words.next().unwrap_or_default())
}

pub(super) fn kind(fact: &str) -> &str {
    parts(fact)[0]
}

/// Whether a variable differs because a call does: it belongs to such a call, or describes another transition.
fn follows_from(variable: &str, call: &str) -> bool {
    let ([_, place, variable], [kind, call_place, call]) = (parts(variable), parts(call));
    let [action, called] = [variable, call].map(|text| text.split(['.', ' ', '=']).nth(1));
    let own_kind = match action {
        Some("monitor") => "monitor",
        Some(action) if action.starts_with("pre-") || action.starts_with("post-") => "notified",
        _ => "calls",
    };
    (own_kind, place) == (kind, call_place)
        && (kind == "monitor" || action == called || variable.contains(" CRM_meta_notify_"))
}

/// The items outside a longest common subsequence, with their signs.
pub(super) fn diff<'a, T: Eq>(
    theirs: &'a [T],
    ours: &'a [T],
) -> impl Iterator<Item = (char, &'a T)> {
    let mut common = vec![vec![0; ours.len() + 1]; theirs.len() + 1];
    for (t, their) in theirs.iter().enumerate() {
        for (o, our) in ours.iter().enumerate() {
            let paired = common[t][o] + u32::from(their == our);
            common[t + 1][o + 1] = paired.max(common[t][o + 1]).max(common[t + 1][o]);
        }
    }
    let (mut t, mut o, mut found) = (theirs.len(), ours.len(), Vec::new());
    while t + o > 0 {
        if o > 0 && common[t][o] == common[t][o - 1] {
            o -= 1;
            found.push(('+', &ours[o]));
        } else if common[t][o] == common[t - 1][o] {
            t -= 1;
            found.push(('-', &theirs[t]));
        } else {
            (t, o) = (t - 1, o - 1);
        }
    }
    found.into_iter().rev()
}
