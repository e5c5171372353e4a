//! Modules of the crate use only those before them. The compiler would allow a circle.

use std::path::{Path, PathBuf};

const LAYERS: [&str; 24] = [
    "model",
    "options",
    "cluster",
    "fence_devices",
    "estimate",
    "start_rules",
    "related",
    "unmanaged",
    "units",
    "status",
    "placement",
    "actions",
    "ordering",
    "transition",
    "report",
    "explain",
    "lint",
    "plan",
    "healing",
    "trial",
    "simulate",
    "survey",
    "forecast",
    "expect",
];

fn files(path: PathBuf) -> Vec<PathBuf> {
    match path.read_dir() {
        Ok(entries) => entries.flat_map(|entry| files(entry.unwrap().path())).collect(),
        Err(_) => vec![path],
    }
}

/// The names behind `crate::`, outside comments and unit tests.
fn used(source: &str) -> Vec<&str> {
    let code = source.lines().take_while(|line| *line != "mod tests {");
    let code = code.filter(|line| !line.trim_start().starts_with("//"));
    code.flat_map(|line| line.split("crate::").skip(1))
        .flat_map(|path| {
            path.strip_prefix('{').map_or(vec![path], |list| list.split(", ").collect())
        })
        .filter_map(|path| path.split(|c: char| !c.is_alphanumeric() && c != '_').next())
        .collect()
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the sources are what is tested")]
fn no_module_uses_a_later_one() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    for file in files(src.clone()).iter().filter(|file| !file.ends_with("lib.rs")) {
        let module = file.strip_prefix(&src).unwrap().with_extension("");
        let layer = LAYERS.iter().position(|layer| module.starts_with(layer));
        let allowed = &LAYERS[..=layer.expect("each module has its place among the layers")];
        let source = std::fs::read_to_string(file).unwrap();
        for name in used(&source) {
            assert!(allowed.contains(&name), "{} uses crate::{name}", module.display());
        }
    }
}
