//! Selects the attributes that the options refer to and locates them in the CIB.

use cib_model::operation::Operation;
use cib_model::settings::MetaAttribute;
use cluster_cli::local_node;
use cluster_cli::source::{Failure, Source};
use cluster_client::edit::attribute::{Selector, Setting, query};
use regex::Regex;

use crate::pacemaker::exit;
use crate::pacemaker::output::Output;

/// The settings that a command line selects.
pub struct Subject {
    pub selector: Selector,
    /// The name of the node.
    pub node: Option<String>,
    pub pattern: Option<Regex>,
}

/// The settings that a selector matches.
///
/// # Errors
/// When the CIB cannot be read.
pub fn find(source: &mut Source, selector: &Selector) -> Result<Vec<Setting>, Failure> {
    match source.call(Operation::Query, &query(&selector.xpath())) {
        Err(Failure { code: -6, .. }) => Ok(Vec::new()),
        answer => Ok(answer?.iter().flat_map(Setting::in_answer).collect()),
    }
}

/// The id and the name of a node, by its name in any case.
///
/// # Errors
/// When the CIB cannot be read.
pub fn node_id(source: &mut Source, name: &str) -> Result<Option<(String, String)>, Failure> {
    let cib = source.whole()?;
    let same = |value: Option<&str>| value.is_some_and(|value| value.eq_ignore_ascii_case(name));
    for element in cib.root().descendants() {
        let attribute = |key| element.attribute(key);
        let found = match element.name() {
            "node" if same(attribute("uname")) => {
                let remote = attribute("type") == Some("remote");
                if remote { attribute("uname") } else { attribute("id") }
            }
            "primitive"
                if attribute("provider") == Some("pacemaker")
                    && attribute("type") == Some("remote") =>
            {
                attribute("id").filter(|id| same(Some(id)))
            }
            "nvpair" if attribute("name") == Some(MetaAttribute::RemoteNode.name()) => {
                attribute("value").filter(|value| same(Some(value)))
            }
            "node_state" if attribute("remote_node") == Some("true") => {
                attribute("id").filter(|id| same(Some(id)))
            }
            _ => None,
        };
        if let Some(id) = found {
            return Ok(Some((id.to_owned(), attribute("uname").unwrap_or(name).to_owned())));
        }
    }
    Ok(None)
}

impl Subject {
    /// Resolves the node that owns the attribute, unless the attribute is a cluster option.
    pub fn find_node(
        &mut self,
        name: Option<&str>,
        source: &mut Source,
        out: &mut Output,
    ) -> Result<(), u8> {
        if matches!(self.selector.section.as_str(), "crm_config" | "tickets") {
            return Ok(());
        }
        let wanted = name.filter(|node| !matches!(*node, "auto" | "localhost"));
        let node = match wanted.map(str::to_owned).or_else(local_node::of_agent) {
            Some(node) => node,
            None if source.is_live() => local_node::name("crm_attribute").map_err(|error| {
                out.error(format!("crm_attribute: Could not determine the local node: {error}"));
                exit::of_connection(&error)
            })?,
            None => local_node::host_name(),
        };
        let found = node_id(source, &node).map_err(|failure| {
            out.error(format!("crm_attribute: {}", failure.text()));
            failure.exit()
        })?;
        let Some((id, name)) = found else {
            out.error(format!("crm_attribute: Could not map name={node} to a UUID"));
            return Err(exit::NO_SUCH);
        };
        (self.node, self.selector.node_id) = (Some(name), Some(id));
        Ok(())
    }

    /// The matching attributes in the CIB.
    pub fn find(&self, source: &mut Source) -> Result<Vec<Setting>, Failure> {
        let mut settings = find(source, &self.selector)?;
        if let Some(pattern) = &self.pattern {
            settings.retain(|setting| pattern.is_match(&setting.name));
        }
        Ok(settings)
    }
}
