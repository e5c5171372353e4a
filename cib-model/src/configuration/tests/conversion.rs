use crate::Document;
use crate::configuration::trial::{Instances, Outcome, RunningCounts, Trial};
use crate::configuration::{Configuration, Difference, ExportOptions, Rendered, TimeSpan};

const EVERY_FORM: &str = include_str!("every_form.toml");

fn cib(toml: &str) -> Document {
    Configuration::from_toml(toml).unwrap().to_cib().unwrap()
}

fn render(toml: &str, current: &Document) -> Rendered {
    Configuration::from_toml(toml).unwrap().render(Some(current), &|_| Ok(None)).unwrap()
}

fn differences(before: &Document, after: &Document) -> Vec<String> {
    Difference::between(before, after, &Default::default())
        .unwrap()
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn attribute<'d>(cib: &'d Document, id: &str, name: &str) -> &'d str {
    cib.get_by_id(id)
        .and_then(|element| element.attribute(name))
        .unwrap_or_else(|| panic!("{id} in {cib:?}"))
}

#[test]
fn every_form_survives_export_and_import() {
    let original = cib(EVERY_FORM);
    let exported = Configuration::from_cib(&original).unwrap();
    let text = exported.to_toml();
    assert_eq!(Configuration::from_toml(&text).unwrap(), exported, "{text}");
    // Constraints of different kinds change places.
    let sorted_lines = |cib: &Document| {
        let mut lines: Vec<String> = cib.to_xml().lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    assert_eq!(sorted_lines(&cib(&text)), sorted_lines(&original));
    let json = serde_json::to_string(&exported).unwrap();
    assert_eq!(serde_json::from_str::<Configuration>(&json).unwrap(), exported);
    assert_eq!(render(EVERY_FORM, &original).cib.elements().count(), original.elements().count());
    assert_eq!(differences(&original, &render(EVERY_FORM, &original).cib), [""; 0]);
}

#[test]
fn values_reach_the_cib_as_they_were_meant() {
    let cib = cib(EVERY_FORM);
    for (id, name, value) in [
        ("options-cluster-recheck-interval", "value", "90s"),
        ("rsc_defaults-meta-resource-stickiness", "value", "INFINITY"),
        ("op_defaults-meta-timeout", "value", "1.5m"),
        ("nodes-7-params-firmware", "value", "1.10"),
        ("power-params-password", "value", "lrm://"),
        ("web", "type", "web@a:b"),
        ("db-ops-monitor-10", "role", "Promoted"),
        ("guest-on-edge", "score", "-INFINITY"),
        ("shop-with-guest", "score", "INFINITY"),
        ("db-before-shop", "first", "db"),
        ("connected-rule", "boolean-op", "or"),
        ("connected-rule", "role", "Promoted"),
        ("season-date_expression", "start", "2030-01-01"),
    ] {
        assert_eq!(attribute(&cib, id, name), value, "{id}");
    }
}

#[test]
fn durations_are_read_completely_or_rejected() {
    for (text, ms) in [
        ("10", Some(10_000)),
        ("1m30s", Some(90_000)),
        ("1.5 h", Some(5_400_000)),
        ("0.5s", Some(500)),
        ("2d", Some(172_800_000)),
        ("PT5M", Some(300_000)),
        ("1 month", None),
        ("1m30", None),
        ("1,5s", None),
        ("-1s", None),
        ("50d", None),
        ("", None),
    ] {
        assert_eq!(TimeSpan::from(text).duration().map(|time| time.as_millis()), ms, "{text}");
    }
}

#[test]
fn errors_have_a_position_and_the_nearest_name() {
    let web = "[resource.web]\nagent = 'systemd:nginx'\n";
    for (more, expected) in [
        ("monitr = '10s'", "line 3, column 1: unknown key `monitr`; did you mean `monitor`?"),
        (
            "monitor = { interval = 1, timout = 2 }",
            "line 3, column 27: unknown key `timout`; did you mean `timeout`?",
        ),
        (
            "monitor = ['1s', '1 fortnight']",
            "line 3, column 18: resource.web.monitor[1].interval: \"1 fortnight\" is not a",
        ),
        (
            "monitor = { timeout = 1 }",
            "line 3, column 1: resource.web.monitor: a monitor needs an `interval`",
        ),
        (
            "op.stop = { on-fail = 'fense' }",
            "column 13: resource.web.op.stop.on-fail: \"fense\" is not valid",
        ),
        ("op.stop = '10s'", "line 3, column 11: invalid type"),
        ("params = { mode = 0o755 }", "line 3, column 19: write this number in decimal"),
        ("params = { a = { env = 'A', file = 'b' } }", "`file` cannot be combined"),
        (
            "params = { a = \"\\u0001\" }",
            "line 3, column 12: resource.web.params.a: the CIB cannot store",
        ),
        (
            "after = 'wbe'",
            "line 3, column 1: resource.web.after.first: `wbe` is not defined; did you mean `web`?",
        ),
        (
            "[resource.g]\ngroup = ['web', 'webb']",
            "line 4, column 17: resource.g.group[1]: there is no resource `webb`; did",
        ),
        ("[resource.g]\ngroup = ['g']", "a group cannot contain the group `g`"),
        ("[resource.g]\ngroup = ['web', 'web']", "`web` is already part of `g`"),
        (
            "[resource.'a b']\nagent = 'lsb:a'",
            "line 3, column 11: resource.a b.id: \"a b\" is not valid",
        ),
        ("[resource.a]\nagent = 'sytemd:a'", "did you mean `systemd`?"),
        (
            "[[location]]\nresource = 'web'\nnode = 'a'\nscore = '1k'",
            "line 6, column 9: invalid value",
        ),
        (
            "[[location]]\nresource = 'web'\nrule = 'a>1'\nscore = 1",
            "line 5, column 1: location[0].rule: `a>1` is not a test",
        ),
        (
            "[[order]]\nfirst = 'web'",
            "line 3, column 1: order[0]: one of `then`, `sets` is required",
        ),
        ("[[expect]]\nruns-on = 'a'", "`resource` and `runs-on` need each other"),
        (
            "[[expect]]\napart = ['a', 'b', 'c']",
            "line 4, column 1: expect[0].apart: name exactly two",
        ),
        ("monitor =\u{a0}'10s'", "this line has U+00A0"),
        ("[resources.a]", "did you mean `resource`?"),
        ("agent = 'lsb:b'", "line 3, column 1: duplicate key"),
    ] {
        let error = Configuration::from_toml(&format!("{web}{more}\n")).unwrap_err().to_string();
        assert!(error.contains(expected), "{more}: {error}");
    }
}

#[test]
fn files_from_other_editors_give_the_same_configuration() {
    let clean = Configuration::from_toml(EVERY_FORM).unwrap();
    let windows = format!("\u{feff}{}", EVERY_FORM.replace('\n', "\r\n"));
    let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [windows.as_bytes(), &wide] {
        assert_eq!(
            Configuration::from_toml(&Configuration::decode(bytes).unwrap()).unwrap(),
            clean
        );
    }
    let error = Configuration::decode(b"a = 1\n# gr\xf6\xdfe").unwrap_err();
    assert!(error.to_string().starts_with("line 2, column 5: the file is not UTF-8"), "{error}");
}

fn running_cluster() -> Document {
    Document::parse(
        "<cib validate-with='pacemaker-3.0' admin_epoch='0' epoch='5' num_updates='2'><configuration>
           <crm_config>
             <cluster_property_set id='cib-bootstrap-options'>
               <nvpair id='o1' name='dc-version' value='2.1.5'/><nvpair id='o2' name='maintenance-mode' value='true'/>
             </cluster_property_set>
             <cluster_property_set id='replication'><nvpair id='o3' name='db_REPL_INFO' value='anna'/></cluster_property_set>
           </crm_config>
           <nodes>
             <node id='4' uname='anna'>
               <instance_attributes id='n'><nvpair id='n1' name='standby' value='on'/></instance_attributes>
             </node>
             <node id='9' uname='bert'/>
           </nodes>
           <resources>
             <primitive id='web' class='lsb' type='web'>
               <meta_attributes id='m'><nvpair id='m1' name='target-role' value='Stopped'/></meta_attributes>
               <instance_attributes id='p'>
                 <nvpair id='p1' name='port' value='80'/><nvpair id='p2' name='password' value='hunter2'/>
               </instance_attributes>
             </primitive>
           </resources>
           <constraints>
             <rsc_location id='cli-prefer-web' rsc='web' node='bert' score='INFINITY'/>
             <rsc_location id='likes' rsc='web' node='bert' score='5'/>
           </constraints>
         </configuration><status/></cib>",
    )
    .unwrap()
}

const WEB: &str = "nodes = ['anna']
keep = ['*_REPL_*']
[resource.web]
agent = 'lsb:web'
params = { port = 80, password = { env = 'PASSWORD' } }
prefers = { bert = 5 }
";

#[test]
fn run_time_state_stays_unless_the_file_sets_it() {
    let current = running_cluster();
    let same = render(WEB, &current);
    assert_eq!(differences(&current, &same.cib), [""; 0]);
    assert_eq!(
        same.kept,
        [
            "maintenance-mode=true",
            "db_REPL_INFO",
            "standby=on of anna",
            "target-role=Stopped of web",
            "constraint cli-prefer-web"
        ]
    );
    assert_eq!(attribute(&same.cib, "o1", "value"), "2.1.5");
    assert_eq!(same.cib.root().attribute("validate-with"), Some("pacemaker-3.0"));

    let changed =
        render(&format!("{}meta.target-role = 'Started'", WEB.replace("80", "81")), &current);
    assert_eq!(
        differences(&current, &changed.cib),
        [
            "~ resource.web.params.port = 80 -> 81",
            "~ resource.web.meta.target-role = \"Stopped\" -> \"Started\""
        ]
    );
    assert_eq!(attribute(&changed.cib, "p1", "value"), "81");
    assert!(
        render("nodes = []", &current).cib.get_by_id("cli-prefer-web").is_none(),
        "its resource is gone"
    );
}

#[test]
fn the_schema_is_raised_only_as_far_as_needed() {
    let rendered = render(
        &format!("{WEB}monitor = {{ interval = 5, role = 'promoted' }}"),
        &running_cluster(),
    );
    assert_eq!(rendered.cib.root().attribute("validate-with"), Some("pacemaker-3.7"));
}

#[test]
fn a_misspelt_node_is_not_added_to_a_cluster() {
    let configuration = Configuration::default().nodes(["ana"]);
    let error = configuration.render(Some(&running_cluster()), &|_| Ok(None)).unwrap_err();
    assert!(error.message.ends_with("did you mean `anna`?"), "{error}");
}

#[test]
fn secrets_are_neither_exported_nor_shown() {
    let current = running_cluster();
    let options = ExportOptions { hide_secrets: true, omit_run_time_state: true };
    let text = Configuration::export(&current, options).unwrap().configuration.to_toml();
    assert!(text.contains("password = { env = \"WEB_PASSWORD\" }"), "{text}");
    assert!(
        ["hunter2", "standby", "cli-prefer", "Stopped"].iter().all(|word| !text.contains(word)),
        "{text}"
    );

    let unset = render(&text, &current);
    assert!(unset.unresolved[0].is_kept);
    assert_eq!(differences(&current, &unset.cib), [""; 0]);
    let lookup = |_: &_| Ok(Some("swordfish".to_owned()));
    let rotated = Configuration::from_toml(&text).unwrap().render(Some(&current), &lookup).unwrap();
    assert_eq!(attribute(&rotated.cib, "p2", "value"), "swordfish");
    assert_eq!(
        differences(&current, &rotated.cib),
        ["~ resource.web.params.password = \"(secret 1)\" -> \"(secret 2)\""]
    );
}

#[test]
fn a_revert_keeps_what_was_changed_during_the_trial() {
    let running_counts = |online_nodes, active| RunningCounts {
        online_nodes,
        resources: vec![Instances { resource: "new".to_owned(), active, promoted: 0 }],
    };
    let before = running_cluster();
    let mut cib =
        render(&format!("{}[resource.new]\nagent = 'lsb:new'", WEB.replace("80", "81")), &before)
            .cib;
    Trial::new(&before, &cib, 1000, running_counts(3, 3)).write(&mut cib);
    cib.set_attribute(cib.get_by_id("n1").unwrap().id(), "value", "off");
    cib.set_attribute(cib.get_by_id("cli-prefer-web").unwrap().id(), "rsc", "new");

    let trial = Trial::read(&cib).unwrap();
    assert_eq!(trial.decide(&cib, &running_counts(3, 3)).1, Outcome::Kept);
    assert_eq!(
        trial.decide(&cib, &running_counts(2, 2)).1,
        Outcome::Kept,
        "a node took its instance with it"
    );
    let (reverted, outcome) = trial.decide(&cib, &running_counts(3, 2));
    assert_eq!(outcome, Outcome::Reverted("new runs 2 of 3 instances".to_owned()));
    assert!(Trial::read(&reverted).is_none());
    let left = differences(&before, &reverted);
    assert_eq!(left[0], "~ node.anna.attributes.standby = \"on\" -> \"off\"");
    assert!(left[1].starts_with("- location.cli-prefer-web") && left.len() == 2, "{left:?}");
}

#[test]
fn a_password_stays_with_its_rule() {
    let set =
        |node, password| format!("{{ rule = '#uname == {node}', values.password = {password} }},");
    let policy = |sets: String| format!("resource.db = {{ agent = 'lsb:db', params = [{sets}] }}");
    let current = cib(&policy(set("anna", "'first'") + &set("bert", "'second'")));
    let rendered = render(&policy(set("bert", "{ env = 'UNSET' }")), &current).cib.to_xml();
    assert!(rendered.contains("second") && !rendered.contains("first"), "{rendered}");
}

#[test]
fn odd_but_valid_cibs_survive_export() {
    let original = Document::parse(
        "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration><crm_config/>
           <nodes><node id='2' uname='a'/><node id='2' uname='b'/><node id='3' uname='b'/></nodes>
           <resources><primitive id='r' class='upstart' type='r'>
             <meta_attributes id='m'>
               <nvpair id='m1' name='x' value='1'/><nvpair id='m2' name='x' value='2'/><nvpair id='m3' name='y'/>
             </meta_attributes>
             <operations><op id='o' name='monitor' interval='1.5s' timeout='soon'/></operations>
           </primitive></resources>
           <constraints>
             <rsc_location id='no-score' rsc='r'><rule id='outer'><rule id='inner'>
               <expression id='e' attribute='and' operation='eq' value='it&apos;s (so)'/>
             </rule></rule></rsc_location>
             <rsc_location id='always' rsc='r'><rule id='a' score='1'><rule id='b'>
               <date_expression id='d' operation='date_spec'><date_spec id='s'/></date_expression>
             </rule></rule></rsc_location>
           </constraints>
         </configuration></cib>",
    )
    .unwrap();
    let text = Configuration::from_cib(&original).unwrap().to_toml();
    assert_eq!(differences(&original, &render(&text, &original).cib), [""; 0], "{text}");
    assert_eq!(differences(&original, &cib(&text)), [""; 0], "{text}");
}
