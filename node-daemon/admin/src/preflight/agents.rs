//! The OCF agents that the stored CIB names and this host lacks.

use std::collections::BTreeSet;

use cib_model::Document;
use cluster_configuration::NodeSettings;
use lrm::agent::{AgentSpec, Standard};
use lrm::driver::AgentPaths;

/// `drill` knows where an agent is needed, but in maintenance mode it finds no such node. These warnings do not depend on
/// the placement.
pub fn agent_warnings(node: &NodeSettings) -> Vec<String> {
    let Some(cib) = super::stored_cib(node) else { return Vec::new() };
    let warning =
        |agent| format!("{agent} is not installed, so its resources cannot run on this node");
    missing(&cib, &crate::installed::paths()).into_iter().map(warning).collect()
}

fn missing(cib: &Document, paths: &AgentPaths) -> BTreeSet<String> {
    let resources = cib.elements().filter(|element| {
        matches!(element.name(), "primitive" | "template")
            && element.parent().is_some_and(|parent| parent.name() != "bundle")
    });
    let agents = resources.filter_map(|resource| {
        let [class, provider, kind] =
            ["class", "provider", "type"].map(|name| resource.attribute(name));
        AgentSpec::new(class?, provider, kind?).ok()
    });
    agents
        .filter(|agent| *agent.standard() == Standard::Ocf && paths.find(agent).is_none())
        .filter(|agent| !agent.provider().is_some_and(cib_text::rust::is_provider))
        .map(|agent| agent.to_string())
        // The controller runs this one itself.
        .filter(|name| name != "ocf:pacemaker:remote")
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_agents_that_would_run_on_the_host_are_missed() {
        let root = tempfile::tempdir().unwrap();
        let provider = root.path().join("resource.d/own");
        std::fs::create_dir_all(&provider).unwrap();
        std::fs::write(provider.join("Here"), "").unwrap();
        let cib = Document::parse(
            "<cib><configuration><resources>
               <primitive id='a' class='ocf' provider='own' type='Here'/>
               <group id='g'><primitive id='b' class='ocf' provider='own' type='Gone'/></group>
               <primitive id='c' class='ocf' provider='pacemaker' type='remote'/>
               <primitive id='d' class='systemd' type='nginx'/>
               <bundle id='e'><primitive id='f' class='ocf' provider='own' type='InTheImage'/></bundle>
             </resources></configuration></cib>",
        );
        let missing = missing(&cib.unwrap(), &AgentPaths::below(root.path().into()));
        assert_eq!(Vec::from_iter(missing), ["ocf:own:Gone"]);
    }
}
