//! Shortened histories that have shown a defect.

fn play(story: &str) {
    super::play(&serde_json::from_str(story).unwrap());
}

/// The DC still has a part of the history of a node whose executor began anew.
#[test]
fn nothing_is_stopped_before_what_depends_on_it_was_looked_for() {
    play(
        r#"{"seed":1189,"nodes":4,"features":["Group","Topology"],"faults":[
          [3676,{"Pause":[3,{"secs":4,"nanos":335000000}]}],
          [4368,{"Crash":[4,"Executor"]}],
          [4459,{"Pause":[2,{"secs":1,"nanos":589000000}]}]]}"#,
    );
}

/// The DC ordered `migrate_from` fifty times a second, for ever.
#[test]
fn nothing_migrates_to_a_remote_node_that_stays_off() {
    play(
        r#"{"seed":2750,"nodes":2,"features":["Remote","Migration","Topology"],"faults":[
          [8318,{"Kill":101}]]}"#,
    );
}

/// Some exclude the node as silent while others already hear it again.
#[test]
fn a_node_that_starts_anew_at_once_does_not_split_the_others() {
    let seeds = if cfg!(debug_assertions) { 4..=5 } else { 1..=200 };
    let faults = r#"[[6214,{"Kill":5}],[6431,{"Start":5}]]"#;
    for seed in seeds {
        play(&format!(r#"{{"seed":{seed},"nodes":6,"features":[],"faults":{faults}}}"#));
    }
}
