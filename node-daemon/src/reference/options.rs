//! The pages from `policy_engine::options`.

use policy_engine::options::{self, Described, Kind};

use super::{Page, code};

pub(super) fn pages() -> [Page; 4] {
    [cluster(), meta_attributes(), operations(), fencing()]
}

fn row(option: &Described) -> [String; 4] {
    assert!(!option.about.is_empty(), "{} has no description", option.name);
    let values = match option.kind {
        Kind::Select(words) => code(words),
        Kind::NonNegative => "integer, 0 or more".to_owned(),
        Kind::Timeout => "duration".to_owned(),
        other => other.name().to_owned(),
    };
    let former = option.former.map(|name| format!(" Older name: `{name}`.")).unwrap_or_default();
    [code([&option.name]), values, code(&option.default), format!("{}.{former}", option.about)]
}

/// The common options, then those that few need.
fn tables(page: &mut Page, options: &[Described]) {
    let section = |option: &Described| match option {
        Described { deprecated: true, .. } => "Deprecated",
        Described { generated: true, .. } => "Set by the cluster",
        Described { advanced: true, .. } => "Advanced",
        _ => "",
    };
    for title in ["", "Advanced", "Set by the cluster", "Deprecated"] {
        let rows: Vec<_> =
            options.iter().filter(|option| section(option) == title).map(row).collect();
        if !title.is_empty() && !rows.is_empty() {
            page.heading(title);
        }
        page.table(HEAD, rows);
    }
}

const HEAD: [&str; 4] = ["name", "values", "default", "meaning"];

fn cluster() -> Page {
    let mut page = Page::new(
        "cluster-options.md",
        "Cluster options",
        "Set one with `crm_attribute --name NAME --update VALUE`, or under `[options]` in a \
         [policy file](policy-format.md).\nA duration is a number of seconds, or has a unit as in `500ms`, `30s` or \
         `2min`. A score is an integer, `INFINITY` or `-INFINITY`.",
    );
    tables(&mut page, &options::cluster());
    page
}

fn meta_attributes() -> Page {
    let mut page = Page::new(
        "meta-attributes.md",
        "Meta attributes",
        "Meta attributes tell the cluster how to manage a [resource](resources.md). Set one with\n\
         `crm_resource -r ID --meta -p NAME -v VALUE`, or in `meta` of a resource in a \
         [policy file](policy-format.md).\nA primitive inherits those of its group, clone or bundle, and then the \
         resource defaults.",
    );
    for (title, options) in [
        ("All resources", [options::primitive(), options::other_meta()].concat()),
        ("Groups", options::group()),
        ("Clones and promotable clones", options::clone()),
    ] {
        page.heading(title);
        page.table(HEAD, options.iter().map(row));
    }
    page
}

fn operations() -> Page {
    let mut page = Page::new(
        "operations.md",
        "Operation options",
        "An operation is an action of a [resource](resources.md)'s agent. In a [policy file](policy-format.md), its \
         options are\nunder `monitor` or `op.ACTION`, and defaults for all resources under `[op-defaults]`. A resource \
         is monitored if it has\na `monitor` operation with an interval. With [self-healing](../how-to/failures.md), one \
         that has no `monitor` at all is monitored every 20 s,\nunless it is a fence device; only its failures are recorded, as `asyncmon`. To have no monitor, give it \
         one with `enabled = false`.",
    );
    tables(&mut page, &options::operation());
    page
}

fn fencing() -> Page {
    let mut page = Page::new(
        "fence-devices.md",
        "Fence device parameters",
        "A fence device is a [resource](resources.md) with an agent such as `stonith:fence_ipmilan`. It takes these \
         parameters besides\nthose of its agent, which `stonith_admin --metadata --agent NAME` lists. See also\n\
         [the default of `pcmk_host_check`](../../fencing/DESIGN.md#which-device-can-fence-whom).",
    );
    let (mut per_action, others): (Vec<_>, Vec<_>) =
        options::fencing().into_iter().partition(|option| {
            ["_action", "_timeout", "_retries"].iter().any(|suffix| option.name.ends_with(suffix))
        });
    per_action.retain(|option| option.name.starts_with("pcmk_reboot_"));
    tables(&mut page, &[others, per_action].concat());
    page.paragraph("The last three also exist for `off`, `on`, `list`, `monitor` and `status`, as in `pcmk_off_timeout`.");
    page
}
