//! Reports as nested lists, and their form as text.

/// One entry of a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// A titled list.
    List {
        /// Title, without the colon that is printed after it; empty if it has none.
        title: String,
        /// Entries below the title.
        entries: Vec<Entry>,
    },
    /// A list item.
    Item {
        /// Label before the text, with a colon.
        label: Option<String>,
        /// Text after the label.
        text: String,
    },
    /// A line without indentation at any level.
    Info(String),
    /// An empty line.
    Spacer,
}

impl Entry {
    /// An item without label.
    pub fn item(text: impl Into<String>) -> Entry {
        Entry::Item { label: None, text: text.into() }
    }

    /// An item with label.
    pub fn labelled(label: impl Into<String>, text: impl Into<String>) -> Entry {
        Entry::Item { label: Some(label.into()), text: text.into() }
    }

    /// The text of an item, or the title of a list.
    pub fn text(&self) -> String {
        match self {
            Entry::List { title, .. } => title.clone(),
            Entry::Item { text, .. } | Entry::Info(text) => text.clone(),
            Entry::Spacer => String::new(),
        }
    }

    /// A list with a title.
    pub fn list(title: impl Into<String>, entries: Vec<Entry>) -> Entry {
        Entry::List { title: title.into(), entries }
    }
}

/// Form of the lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// With titles, indentation and bullets.
    Fancy,
    /// Only the texts of the items.
    Plain,
}

/// Writes entries as text. `level` is the number of lists around them.
pub fn render(entries: &[Entry], level: usize, style: Style, out: &mut String) {
    for entry in entries {
        match entry {
            Entry::List { title, entries } => {
                if style == Style::Fancy && !title.is_empty() {
                    indent(level, out);
                    out.push_str(title);
                    out.push_str(":\n");
                }
                render(entries, level + 1, style, out);
            }
            Entry::Item { label, text } => {
                if style == Style::Fancy {
                    indent(level, out);
                    if let Some(label) = label {
                        out.push_str(label);
                        out.push_str(": ");
                    }
                }
                out.push_str(text);
                out.push('\n');
            }
            Entry::Info(text) => {
                out.push_str(text);
                out.push('\n');
            }
            Entry::Spacer => out.push('\n'),
        }
    }
}

fn indent(level: usize, out: &mut String) {
    for _ in 0..level {
        out.push_str("  ");
    }
    if level > 0 {
        out.push_str("* ");
    }
}

/// `[ a b c ]`, or `[ ]` when there is none.
pub(crate) fn bracketed<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    let mut out = String::from("[");
    for word in words {
        out.push(' ');
        out.push_str(word);
    }
    out.push_str(" ]");
    out
}
