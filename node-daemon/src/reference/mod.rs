//! Generates `docs/reference/` from the program's tables, and tests that the files are current.
//!
//! `UPDATE_REFERENCE=1 cargo test -p node-daemon --bin node-daemon` rewrites them. This is a module of the binary
//! because the command line is defined there.

mod commands;
mod corosync;
mod lab_table;
mod options;
mod schema;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const UPDATE: &str = "UPDATE_REFERENCE=1 cargo test -p node-daemon --bin node-daemon";
/// Starts each generated file, which distinguishes it from a written one.
const MARK: &str = "<!-- Generated";

/// A Markdown page.
struct Page {
    file: String,
    title: String,
    text: String,
}

impl Page {
    fn new(file: &str, title: &str, introduction: &str) -> Page {
        let text = format!("{MARK}; see docs/reference/README.md -->\n# {title}\n");
        let mut page = Page { file: file.to_owned(), title: title.to_owned(), text };
        page.paragraph(introduction);
        page
    }

    fn paragraph(&mut self, text: &str) {
        self.text += &format!("\n{text}\n");
    }

    fn heading(&mut self, title: &str) {
        self.paragraph(&format!("## {title}"));
    }

    /// Leaves out a table without rows, and columns without content.
    fn table<const N: usize>(
        &mut self,
        head: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) {
        let rows: Vec<[String; N]> = rows.into_iter().collect();
        let used: Vec<usize> =
            (0..N).filter(|i| rows.iter().any(|row| !row[*i].is_empty())).collect();
        let line = |row: &[String; N]| {
            let cells = used.iter().map(|i| row[*i].replace('|', "\\|").replace('\n', " "));
            format!("| {} |", cells.collect::<Vec<_>>().join(" | "))
        };
        if !rows.is_empty() {
            let top = [line(&head.map(str::to_owned)), "|---".repeat(used.len()) + "|"];
            self.paragraph(
                &top.into_iter().chain(rows.iter().map(line)).collect::<Vec<_>>().join("\n"),
            );
        }
    }
}

/// Such as `` `a`, `b` ``.
fn code<T: AsRef<str>>(words: impl IntoIterator<Item = T>) -> String {
    words.into_iter().map(|word| format!("`{}`", word.as_ref())).collect::<Vec<_>>().join(", ")
}

fn docs() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs")
}

fn pages() -> Vec<Page> {
    let mut pages = schema::pages(&fs::read_to_string(docs().join("policy.schema.json")).unwrap());
    pages.extend(options::pages());
    pages.extend([corosync::page(), commands::overview()]);
    let introduction = "These pages are generated from the program's own tables. After changing a table, a help text or\n\
                        [the schema](../policy.schema.json), regenerate them:";
    let mut index = Page::new("README.md", "Reference", introduction);
    index.paragraph(&format!("```sh\n{UPDATE}\n```"));
    let links: Vec<String> =
        pages.iter().map(|page| format!("- [{}]({})", page.title, page.file)).collect();
    index.paragraph(&links.join("\n"));
    pages.push(index);
    pages.extend(commands::pages());
    pages
}

/// The generated files that exist, with their texts.
fn existing(root: &Path) -> BTreeMap<PathBuf, String> {
    let entries = [root.to_owned(), root.join("commands")]
        .into_iter()
        .flat_map(fs::read_dir)
        .flatten()
        .flatten();
    let files =
        entries.filter_map(|entry| Some((entry.path(), fs::read_to_string(entry.path()).ok()?)));
    files.filter(|(_, text)| text.starts_with(MARK)).collect()
}

#[test]
fn the_reference_is_current() {
    let root = docs().join("reference");
    let wanted: BTreeMap<PathBuf, String> =
        pages().into_iter().map(|page| (root.join(page.file), page.text)).collect();
    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        existing(&root).keys().for_each(|path| fs::remove_file(path).unwrap());
        fs::create_dir_all(root.join("commands")).unwrap();
        wanted.iter().for_each(|(path, text)| fs::write(path, text).unwrap());
    }
    let found = existing(&root);
    let differs = |path: &&PathBuf| found.get(*path) != wanted.get(*path);
    let outdated: std::collections::BTreeSet<_> =
        wanted.keys().chain(found.keys()).filter(differs).collect();
    assert!(outdated.is_empty(), "outdated: {outdated:#?}\nRun `{UPDATE}`");
}
