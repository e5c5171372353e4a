//! `cib_model::settings` agrees with the scheduler, before and after an edit.

use cib_model::settings::{Editor, Scope, Settings};
use cib_model::{DateTime, Document};
use policy_engine::report::settings::{Purpose, setting};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

/// The owner, the score, the condition and the value, each as an index.
type Set = (usize, i32, usize, usize);

fn cib(sets: &[Set]) -> Document {
    let mut owners = [const { String::new() }; 5];
    for (id, &(owner, score, condition, value)) in sets.iter().enumerate() {
        let tests = [
            "date_expression operation='gt' start='2001-01-01'",
            "date_expression operation='gt' start='2037-01-01'",
            "rsc_expression type='Dummy'",
        ];
        let rule = tests
            .get(condition)
            .map(|test| format!("<rule id='r{id}'><{test} id='t{id}'/></rule>"));
        let (rule, value) = (rule.unwrap_or_default(), ["red", "blue", "#default"][value]);
        owners[owner] += &format!(
            "<meta_attributes id='s{id}' score='{score}'>{rule}<nvpair id='p{id}' name='colour' value='{value}'/></meta_attributes>"
        );
        if condition == 3 {
            owners[(owner + 2) % 5] += &format!("<meta_attributes id-ref='s{id}'/>");
        }
    }
    let [template, clone, group, primitive, defaults] = owners;
    let text = format!(
        "<cib><configuration><crm_config/><nodes><node id='1' uname='a'/></nodes><resources>\
         <template id='base' class='ocf' provider='x' type='Dummy'>{template}</template>\
         <clone id='all'>{clone}<group id='shop'>{group}<primitive id='web' template='base'>{primitive}</primitive></group></clone>\
         </resources><constraints/><rsc_defaults>{defaults}</rsc_defaults></configuration><status/></cib>"
    );
    Document::parse(&text).unwrap()
}

proptest! {
    #![proptest_config(Config { cases: 1000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn the_scheduler_sees_the_same_values(sets in prop::collection::vec((0..5usize, -1..2, 0..6usize, 0..3usize), 0..7)) {
        let (cib, now) = (cib(&sets), DateTime::from_epoch(1_800_000_000, 0));
        let scheduled = |cib: &Document, id| setting(cib, now, id, Purpose::Cluster, "colour");
        for id in ["all", "shop:0", "web:0"] {
            prop_assert_eq!(Settings::at(&cib, now).meta(id).get("colour").map(str::to_owned), scheduled(&cib, id));
        }
        let mut editor = Editor::at(&cib, now);
        if editor.set(Scope::Resource("all"), "colour", "green").is_ok() {
            prop_assert_eq!(scheduled(&editor.into_cib(), "web:0"), Some("green".to_owned()));
        } else {
            prop_assert!(sets.iter().any(|(_, score, _, value)| *score > 0 || *value == 2));
        }
    }
}
