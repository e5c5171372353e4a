use super::revert::{on_trial, render};
use crate::Document;
use crate::configuration::trial::Trial;
use crate::configuration::{Configuration, OnConflict, versions};
use crate::settings::hold::Holder;
use crate::settings::{Editor, Scope, Settings};

const BOTH: &str = "nodes = ['a']\nresource.ip.agent = 'lsb:ip'\nresource.web.agent = 'lsb:web'\n";

fn grouped(members: &str) -> String {
    format!("{BOTH}resource.shop.group = [{members}]\n")
}

fn with(cib: &Document, scope: Scope<'_>, name: &str, value: &str) -> Document {
    let mut editor = Editor::unconditional(cib);
    editor.set(scope, name, value).unwrap();
    editor.into_cib()
}

#[test]
fn a_resource_that_leaves_its_group_keeps_the_groups_restrictions() {
    let free = render(&grouped("'ip', 'web'"), None).cib;
    for (name, value, lifted) in [
        ("maintenance", "true", "false"),
        ("is-managed", "false", "true"),
        ("target-role", "Stopped", "Started"),
    ] {
        let held = with(&free, Scope::Resource("shop"), name, value);
        assert_eq!(versions::digest(&held), versions::digest(&free));
        let stated = format!("{}resource.shop.meta.{name} = '{lifted}'", grouped("'ip'"));
        for (file, expected) in
            [(&*grouped("'ip'"), Some(value)), (BOTH, Some(value)), (&stated, None)]
        {
            assert_eq!(
                Settings::unconditional(&render(file, Some(&held)).cib).meta("web").get(name),
                expected,
                "{file}"
            );
        }
    }
}

#[test]
fn a_revert_keeps_a_stop_from_during_the_trial() {
    let before = render(BOTH, None).recorded();
    for (file, stopped) in [
        (format!("{BOTH}resource.web.meta.priority = 1"), "web"),
        (grouped("'web'"), "web"),
        (grouped("'web'"), "shop"),
    ] {
        let cib =
            with(&on_trial(&file, &before), Scope::Resource(stopped), "target-role", "Stopped");
        let reverted = Trial::read(&cib).unwrap().revert(&cib).unwrap();
        let meta = Settings::unconditional(&reverted).meta("web");
        assert_eq!(
            (meta.get("target-role"), meta.get("priority")),
            (Some("Stopped"), None),
            "{file}"
        );
    }
}

#[test]
fn a_file_neither_shows_nor_ends_the_hold_of_a_roll() {
    let free = render(BOTH, None).cib;
    let mut editor = Editor::unconditional(&free);
    editor.hold((Holder::Roll, ""), Scope::Node("a"), ("standby", "on"), None).unwrap();
    let held = editor.into_cib();
    assert_eq!(Configuration::from_cib(&held), Configuration::from_cib(&free));
    let applied = render(&format!("{BOTH}node.a.attributes.standby = 'off'"), Some(&held)).cib;
    assert!(
        Settings::unconditional(&applied).node("a").flag(crate::settings::NodeAttribute::Standby)
    );
}

#[test]
fn a_restore_does_not_take_over_the_values_of_init_and_agents() {
    let backup = format!(
        "{BOTH}options.understudy-fence-race-delay = '10s'\nresource-defaults.resource-stickiness = 1\nnode.a.attributes.master-web = 5"
    );
    let empty = render("nodes = ['a']", None).cib;
    let restored = Configuration::from_toml(&backup).unwrap().render_with(
        Some(&empty),
        &|_| Ok(None),
        OnConflict::Keep,
    );
    let restored = restored.unwrap().recorded();
    assert_eq!(
        Configuration::from_cib(&render(BOTH, Some(&restored)).cib),
        Configuration::from_cib(&restored)
    );
}
