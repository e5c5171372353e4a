//! Finds the listings in the project's Markdown files.

use std::fs;
use std::path::{Path, PathBuf};

/// A fenced code block.
pub struct Listing {
    /// File and line, for messages.
    pub place: String,
    pub language: String,
    pub text: String,
}

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Paths relative to [`root`].
pub fn all() -> Vec<String> {
    let mut pages = Vec::new();
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root().join(&folder)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let path = format!("{folder}{name}");
            if path.ends_with(".md") {
                pages.push(path);
            } else if !name.starts_with('.') && name != "target" && root().join(&path).is_dir() {
                folders.push(format!("{path}/"));
            }
        }
    }
    // A library's README is its rustdoc page, so rustdoc checks it.
    let is_rustdoc = |page: &str| {
        let library = root().join(page).with_file_name("src/lib.rs");
        page.ends_with("README.md")
            && fs::read_to_string(library).is_ok_and(|text| text.contains("../README.md"))
    };
    pages.retain(|page| !is_rustdoc(page));
    pages.sort();
    pages
}

pub fn listings(page: &str) -> Vec<Listing> {
    let text = fs::read_to_string(root().join(page)).unwrap();
    let mut listings = Vec::new();
    let mut lines = text.lines().zip(1..);
    let mut previous = "";
    while let Some((line, number)) = lines.next() {
        let place = format!("{page}:{number}");
        let is_indented_code = previous.is_empty() && line.starts_with("    ");
        assert!(!is_indented_code, "{place}: fence this listing, so that it is tested");
        if let Some(language) = line.strip_prefix("```") {
            let body = lines.by_ref().take_while(|(line, _)| *line != "```");
            let text = body.map(|(line, _)| format!("{line}\n")).collect();
            listings.push(Listing { place, language: language.to_owned(), text });
        }
        previous = line;
    }
    listings
}

/// A shell command and the output that the manual shows for it.
pub struct Command {
    pub line: String,
    pub shown: Vec<String>,
}

impl Listing {
    /// In `sh` every line is a command. In `console`, a command follows `$ ` and other lines are its output.
    pub fn commands(&self) -> Vec<Command> {
        let mut commands: Vec<Command> = Vec::new();
        for line in self.text.lines() {
            let code = line.split(" # ").next().unwrap().trim_end();
            let typed = if self.language == "sh" { Some(code) } else { code.strip_prefix("$ ") };
            match (commands.last_mut(), typed) {
                (Some(last), _) if last.line.matches('\'').count() % 2 == 1 => last.line += code,
                (Some(last), _)
                    if last.line.contains("<<'EOF'") && !last.line.ends_with("\nEOF") =>
                {
                    last.line += &format!("\n{line}");
                }
                (_, Some(line)) => {
                    commands.push(Command { line: line.to_owned(), shown: Vec::new() })
                }
                (Some(last), None) => last.shown.push(line.to_owned()),
                (None, None) => panic!("{}: output before the first command", self.place),
            }
        }
        commands
    }
}
