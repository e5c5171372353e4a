//! An exhaustive check of [`cluster_tenure::Replica`]: whatever is requested, the resource is never active twice.
//!
//! All families, and the removal of each rule:
//!
//! ```text
//! cargo test -p cluster-tenure --features mutations --test model -- --include-ignored --nocapture --test-threads 1
//! ```
//!
//! `FAMILY=text` selects the families whose names contain the text, and `RULE=Name` one rule.

// The crate's own restrictions on clocks and hash maps do not apply to its checker.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod choices;
mod families;
mod family;
mod progress;
mod replicas;
mod search;
mod step;
mod world;

use std::time::Instant;

use families::{LARGE, SMALL};
use family::Family;
use search::search;

fn is_selected(variable: &str, name: &str) -> bool {
    std::env::var(variable).ok().is_none_or(|text| name.contains(&text))
}

/// Progress is checked from one in `sample` states.
fn check(families: &[Family], sample: usize) {
    let mut failed = Vec::new();
    println!("\n| family | nodes | quorum | budget | states | recoveries | seconds |");
    for family in families.iter().filter(|family| is_selected("FAMILY", family.name)) {
        let Family { name, nodes, quorum, budget, .. } = family;
        let began = Instant::now();
        match search(*family, Some(sample)) {
            Ok(search::Explored { states, recoveries }) => {
                let seconds = began.elapsed().as_secs_f32();
                println!(
                    "| {name} | {nodes} | {quorum:?} | {budget} | {states} | {recoveries} | {seconds:.1} |"
                );
            }
            Err(found) => {
                println!("{name} fails after {} steps:\n{}", found.steps, found.trace);
                failed.push(name);
            }
        }
    }
    assert!(failed.is_empty(), "counterexamples in {failed:?}");
}

#[test]
fn small_families_are_safe_and_recover() {
    check(SMALL, 16);
}

#[test]
#[ignore = "takes minutes"]
fn large_families_are_safe_and_recover() {
    check(LARGE, 128);
}

#[cfg(feature = "mutations")]
#[test]
fn every_rule_is_needed() {
    use cluster_tenure::rule::Rule;

    let mut unneeded = Vec::new();
    for rule in Rule::ALL.into_iter().filter(|rule| is_selected("RULE", &format!("{rule:?}"))) {
        let name = families::needing(rule);
        let family = SMALL.iter().chain(LARGE).find(|family| family.name == name).unwrap();
        Rule::remove(Some(rule));
        match search(*family, None) {
            Ok(_) => unneeded.push(rule),
            Err(found) => {
                println!("without {rule:?} ({name}), {} steps:\n{}", found.steps, found.trace)
            }
        }
        Rule::remove(None);
    }
    assert!(unneeded.is_empty(), "no counterexample without {unneeded:?}");
}
