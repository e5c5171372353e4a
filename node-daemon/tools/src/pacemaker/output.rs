//! Output formats and destinations of the tools.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};

use cib_model::Element;
use cib_text::pacemaker::VERSION as PACEMAKER;
use clap::{ArgMatches, Command};
pub use understudy_policy::xml::{escape, result};

use super::{command_line, exit};

/// The form in which a result is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Text for people.
    Text,
    /// XML for programs.
    Xml,
    /// A page for browsers.
    Html,
    /// JSON.
    Json,
    /// Only the exit code.
    None,
}

/// Collects output until the end.
#[derive(Clone)]
pub struct Output {
    /// The form asked for.
    pub format: Format,
    /// Print only the requested value.
    pub quiet: bool,
    text: String,
    request: String,
    errors: Vec<String>,
    /// The file to write instead of standard output.
    pub to: Option<String>,
    held: bool,
    /// XML has the root `crm_mon` and no status, as from `crm_mon --as-xml`.
    pub legacy: bool,
}

impl Output {
    /// Parses the command line and sets up the output of a tool with text and XML formats. On failure returns the exit
    /// code.
    pub fn begin(command: Command, arguments: &[OsString]) -> Result<(ArgMatches, Output), u8> {
        let matches = command_line::parse(command, arguments)?;
        let out = Output::of(&matches, arguments, &[Format::Xml])?;
        Ok((matches, out))
    }

    /// Creates the output that the command line selects.
    pub fn of(
        matches: &ArgMatches,
        arguments: &[OsString],
        formats: &[Format],
    ) -> Result<Output, u8> {
        let format = match command_line::text(matches, "output-as") {
            None | Some("text" | "console") => Format::Text,
            Some("xml") => Format::Xml,
            Some("html") => Format::Html,
            Some("json") => Format::Json,
            Some("none") => Format::None,
            Some(other) => {
                eprintln!("{}: Invalid value '{other}' for --output-as", program(arguments));
                return Err(exit::USAGE);
            }
        };
        if !matches!(format, Format::Text | Format::None) && !formats.contains(&format) {
            eprintln!("{}: this output format is not supported", program(arguments));
            return Err(exit::USAGE);
        }
        let to =
            command_line::text(matches, "output-to").filter(|to| *to != "-").map(str::to_owned);
        Ok(Output {
            format,
            quiet: false,
            text: String::new(),
            request: request(arguments),
            errors: Vec::new(),
            to,
            held: false,
            legacy: command_line::given(matches, "xml-legacy"),
        })
    }

    /// Whether the format is XML.
    pub fn is_xml(&self) -> bool {
        self.format == Format::Xml
    }

    /// A line of text; nothing in other forms.
    pub fn line(&mut self, text: impl AsRef<str>) {
        if self.format == Format::Text && !self.held {
            self.text.push_str(text.as_ref());
            self.text.push('\n');
        }
    }

    /// Turns the suppression of text lines on or off.
    pub fn hold(&mut self, held: bool) {
        self.held = held;
    }

    /// Text as it is.
    pub fn raw(&mut self, text: &str) {
        if matches!(self.format, Format::Text | Format::Html | Format::Json) {
            self.text.push_str(text);
        }
    }

    /// Reports an error: immediately on standard error, or in the status element of XML output.
    pub fn error(&mut self, text: impl AsRef<str>) {
        match self.format {
            Format::Xml if !self.legacy => self.errors.push(text.as_ref().to_owned()),
            _ => eprintln!("{}", text.as_ref()),
        }
    }

    /// An element of XML output.
    pub fn element(&mut self, element: Element<'_>) {
        if self.is_xml() {
            self.text.push_str(&element.to_xml_at(1));
        }
    }

    /// Elements of XML output as text, for those that have text in them.
    pub fn xml(&mut self, text: &str) {
        if self.is_xml() {
            self.text.push_str(text);
        }
    }

    /// A list of names as XML output.
    pub fn items(&mut self, title: &str, item: Option<&str>, names: &[String]) {
        let item = item.map(|item| format!(" name=\"{item}\"")).unwrap_or_default();
        let open = format!("  <list name=\"{title}\" count=\"{}\"", names.len());
        if names.is_empty() {
            return self.xml(&format!("{open}/>\n"));
        }
        self.xml(&format!("{open}>\n"));
        for name in names {
            self.xml(&format!("    <item{item}>{}</item>\n", escape(name)));
        }
        self.xml("  </list>\n");
    }

    /// XML that is the result itself: in XML output, as text within it.
    pub fn document(&mut self, text: &str) {
        self.document_in("output", text);
    }

    /// As [`Output::document`]; in XML output, within an element of this name.
    pub fn document_in(&mut self, element: &str, text: &str) {
        if self.is_xml() {
            self.text.push_str(&format!("  <{element}>{}</{element}>\n", verbatim(text)));
        } else {
            self.raw(text);
        }
    }

    /// Everything that was collected, for a tool that exits with this code.
    pub fn text(&self, code: u8) -> String {
        match self.format {
            Format::Xml if self.legacy && self.text.is_empty() => {
                format!("<crm_mon version=\"{PACEMAKER}\"/>\n")
            }
            Format::Xml if self.legacy => {
                format!("<crm_mon version=\"{PACEMAKER}\">\n{}</crm_mon>\n", self.text)
            }
            Format::Xml => result(&self.request, &self.text, &self.errors, code),
            _ => self.text.clone(),
        }
    }

    /// Writes the collected output and returns the exit code.
    pub fn finish(self, code: u8) -> u8 {
        if self.format == Format::None {
            return code;
        }
        let text = self.text(code);
        let written = match &self.to {
            None => io::stdout().lock().write_all(text.as_bytes()),
            Some(path) => File::create(path).and_then(|mut file| file.write_all(text.as_bytes())),
        };
        match written {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                eprintln!("{}: {error}", self.to.as_deref().unwrap_or("standard output"));
                exit::CANNOT_CREATE
            }
            _ => code,
        }
    }
}

/// The command line as XML output repeats it.
pub fn request(arguments: &[OsString]) -> String {
    let words = arguments.iter().skip(1).map(|word| quoted(&word.to_string_lossy()));
    std::iter::once(program(arguments)).chain(words).collect::<Vec<_>>().join(" ")
}

/// XML as the content of an element that holds text.
pub fn verbatim(xml: &str) -> String {
    format!("<![CDATA[{}]]>", xml.replace("]]>", "]]]]><![CDATA[>"))
}

/// A word of the command line as XML output repeats it: in quotes if there is a space in it.
fn quoted(word: &str) -> String {
    match word.contains(' ') {
        true => format!("'{}'", word.replace('\'', "\\'")),
        false => word.to_owned(),
    }
}

/// The program's name, for messages.
pub fn program(arguments: &[OsString]) -> String {
    let path = arguments.first().map(std::path::Path::new);
    let name = path.and_then(std::path::Path::file_name);
    name.map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
