//! Every listing in the manual is checked according to its language.
//!
//! | language | check |
//! |---|---|
//! | `rust` | it is an excerpt of a file that is compiled, or a whole example |
//! | `sh`, `console` | each command succeeds and prints the lines shown, unless it is in one of the two lists below |
//! | `sh` that begins with `# on`, in a recipe | none here: the `systemd` tests run it on those machines |
//! | `xml` | it is saved as `shop.xml` for the commands that follow |
//! | `toml` | it is saved under the name in its first line, or else added to the last such file, which must verify |
//! | `yaml` | the arguments of each `understudy-policy` command in it are valid |
//! | `text` | none: diagrams, log lines and sample output |

mod dependencies;
mod limits;
mod links;
mod pages;
mod terminal;

use std::fs;

use pages::{Command, Listing};
use terminal::Terminal;

/// Each has a test of its own that runs it.
const WHOLE_EXAMPLES: [&str; 2] =
    ["node-daemon/member/examples/kv.rs", "node-daemon/node/examples/shop.rs"];

const EXCERPTED: [&str; 3] = [
    "node-daemon/node/examples/shop.rs",
    "node-daemon/policy/examples/what-if.rs",
    "policy-engine/src/plan/mod.rs",
];

/// These change the host, need a running node or its files, or do not exit. Only their arguments are checked.
const PARSED_ONLY: &[&str] = &[
    "node-daemon adopt",
    "node-daemon alert",
    "node-daemon apply --try",
    "node-daemon arbiter",
    "node-daemon check",
    "node-daemon claims",
    "node-daemon cluster",
    "node-daemon demo",
    "node-daemon drill",
    "node-daemon force-start",
    "node-daemon history",
    "node-daemon init",
    "node-daemon install",
    "node-daemon join",
    "node-daemon keygen",
    "node-daemon maintenance",
    "node-daemon node",
    "node-daemon page",
    "node-daemon release",
    "node-daemon resource",
    "node-daemon ring",
    "node-daemon roll",
    "node-daemon run",
    "node-daemon self-healing",
    "node-daemon simulate /var/lib/",
    "node-daemon status --",
    "node-daemon token",
    "node-daemon watchdog",
    "node-daemon why",
    "pacemakerd",
];

/// Other programs. The web UI's tests send the request that `curl` does.
const NOT_RUN: [&str; 14] = [
    ".ci/",
    "apt",
    "benches/",
    "cargo",
    "curl",
    "dnf",
    "echo METRICS_LISTEN",
    "firewall-cmd",
    "git",
    "node-daemon/",
    "rpm",
    "scp",
    "ssh",
    "systemctl",
];

fn source(file: &str) -> String {
    fs::read_to_string(pages::root().join(file)).unwrap()
}

fn check_rust(listing: &Listing) -> Result<(), String> {
    let unindented = |text: &str| text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let is_whole = |file: &&str| source(file).split_once("\n\n").unwrap().1 == listing.text;
    let is_excerpt = |file: &&str| unindented(&source(file)).contains(&unindented(&listing.text));
    if WHOLE_EXAMPLES.iter().any(is_whole) || EXCERPTED.iter().any(is_excerpt) {
        return Ok(());
    }
    Err("no compiled file has this code".to_owned())
}

/// The manual may leave out lines, but not change or reorder them.
fn check_output(shown: &[String], output: &str) -> Result<(), String> {
    let mut lines = output.lines().map(str::trim_end);
    let mut shown = shown.iter().filter(|line| line.trim() != "...");
    match shown.find(|wanted| !lines.any(|line| line == *wanted)) {
        Some(missing) => Err(format!("`{missing}` is missing in\n{output}")),
        None => Ok(()),
    }
}

fn check_command(terminal: &Terminal, command: &Command) -> Result<(), String> {
    let line = command
        .line
        // In the tutorial, `cargo run` is the reader's own daemon.
        .replace("cargo run -- demo", "node-daemon demo")
        .replace("cargo run -- verify", "node-daemon verify")
        .replace("cargo run -- simulate", "node-daemon simulate")
        .replace("cargo run -p policy-engine --example plan --", "example-plan")
        .replace("~/.cargo/bin/", "");
    // The same rules apply to all three names.
    let canonical =
        line.replace("understudy-policy ", "node-daemon ").replace("understudy ", "node-daemon ");
    let is_in = |list: &[&str]| list.iter().any(|prefix| canonical.starts_with(prefix));
    let sets_variable = line.split(' ').next().is_some_and(|word| word.contains('='));
    if is_in(&NOT_RUN) || sets_variable && line.contains(" cargo ") {
        return Ok(());
    }
    if is_in(PARSED_ONLY) {
        // After `--`, `--help` would be an argument of another command.
        let options = line.split('>').next().unwrap().split(" -- ").next().unwrap();
        return terminal.run(&format!("{options} --help")).map(drop);
    }
    let output = terminal.run(&line)?;
    let should_plan = canonical.starts_with("node-daemon simulate") && !line.contains("--explain");
    if should_plan && !output.contains("Transition Summary:") {
        return Err(format!("no transition in\n{output}"));
    }
    if canonical.contains("node-daemon apply")
        || line.starts_with("cibadmin")
        || line.starts_with("crm_resource")
    {
        terminal.settle();
    }
    check_output(&command.shown, &output)
}

fn check_toml(terminal: &Terminal, text: &str) -> Result<(), String> {
    let named =
        text.split_once('\n').and_then(|(first, rest)| Some((first.strip_prefix("# ")?, rest)));
    let named = named.filter(|(name, _)| name.ends_with(".toml"));
    if named.is_some_and(|(name, rest)| name.contains('/') && source(name) != rest) {
        return Err("the project's file has another text".to_owned());
    }
    let name = terminal.save_policy(named.map(|(name, _)| name), text);
    terminal.run(&format!("node-daemon verify --no-agents {name}")).map(drop)
}

fn check(terminal: &Terminal, listing: &Listing) -> Result<(), String> {
    match listing.language.as_str() {
        "rust" => check_rust(listing),
        "sh" if listing.place.starts_with("docs/recipes/") && listing.text.starts_with("# on ") => {
            Ok(())
        }
        "sh" | "console" => listing.commands().iter().try_for_each(|command| {
            check_command(terminal, command).map_err(|error| format!("{}: {error}", command.line))
        }),
        "xml" => {
            terminal.save("shop.xml", &listing.text);
            Ok(())
        }
        "toml" => check_toml(terminal, &listing.text),
        "yaml" => {
            let mut commands =
                listing.text.lines().filter_map(|line| line.split_once(": understudy-policy "));
            commands.try_for_each(|(_, arguments)| {
                terminal.run(&format!("understudy-policy {arguments} --help")).map(drop)
            })
        }
        "text" => Ok(()),
        other => Err(format!("no check for the language `{other}`")),
    }
}

#[test]
#[ignore = "slow"]
fn every_listing_compiles_or_runs() {
    let (mut count, mut errors) = (0, Vec::new());
    for page in pages::all() {
        let terminal = Terminal::new();
        for listing in pages::listings(&page) {
            count += 1;
            errors.extend(
                check(&terminal, &listing).err().map(|error| format!("{}: {error}", listing.place)),
            );
        }
    }
    assert!(count > 0, "no listing was found");
    assert!(errors.is_empty(), "{}", errors.join("\n\n"));
}

/// The other crates' READMEs run as doctests.
#[test]
fn the_client_readme_shows_the_example_that_the_live_tests_run() {
    let shown = &pages::listings("node-daemon/client/README.md")[0].text;
    assert_eq!(shown, source("node-daemon/client/examples/drain.rs").split_once("\n\n").unwrap().1);
}

#[test]
fn wrong_listings_are_reported() {
    for (language, text) in [
        ("rust", "let plan = policy_engine::plan(cib)?;\n"),
        ("sh", "node-daemon simulate -x shop.xml -f anna\n"),
        ("sh", "node-daemon install --no-such-option\n"),
        ("console", "$ node-daemon survey shop.xml\nnothing is lost\n"),
        ("toml", "# shop.toml\n[resource.web]\nagnet = 'systemd:nginx'\n"),
        ("yaml", "- run: understudy-policy verify --no-such-option shop.toml\n"),
        ("", "crm_mon -1\n"),
    ] {
        let listing =
            Listing { place: String::new(), language: language.into(), text: text.into() };
        assert!(check(&Terminal::new(), &listing).is_err(), "{text}");
    }
}
