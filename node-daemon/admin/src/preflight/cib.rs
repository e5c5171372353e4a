//! The stored CIB: settings that Pacemaker 2.1 acts on and this stack does not, and settings that weaken the cluster.

use std::io::{self, ErrorKind};
use std::path::Path;

use cib_model::scalar::parse_boolean;
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{Document, Element, schema};
use cluster_configuration::{NodeSettings, dialect, directories, makes_remote_node};

use super::{Environment, Findings};

pub(super) fn check(
    node: &NodeSettings,
    environment: &Environment,
    built_in: &[&str],
    findings: &mut Findings,
) {
    let path = path(node);
    let cib = read(&path);
    let is_used = |agent: &str| {
        cib.iter().flatten().flat_map(configuration).any(|it| it.attribute("type") == Some(agent))
    };
    dialect::check(node, is_used, findings);
    super::dlm::check(cib.iter().flatten().next(), findings);
    let cib = match cib {
        Ok(Some(cib)) => cib,
        Ok(None) => return,
        Err(error) => {
            return findings
                .warning(format!("the CIB was not checked: {}: {error}", path.display()));
        }
    };
    unsupported(&cib).into_iter().for_each(|setting| findings.warning(setting));
    super::fence_devices::check_with(&cib, &node.name, &node.fence_agents, built_in, findings);
    if node.cluster().nodes.len() > 1 {
        unsafe_options(&cib, findings);
    }
    let key = environment.get("PCMK_authkey_location").unwrap_or("/etc/pacemaker/authkey");
    if configuration(&cib).any(makes_remote_node)
        && matches!(Path::new(key).try_exists(), Ok(false))
    {
        findings.warning(format!("{key} is missing: this node cannot connect to remote nodes"));
    }
}

pub(super) fn path(node: &NodeSettings) -> std::path::PathBuf {
    directories::existing(&node.state, "cib").join("cib.xml")
}

/// The CIB, if there is one and the scheduler can use it.
pub(super) fn read(path: &Path) -> io::Result<Option<Document>> {
    match path.metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Ok(file) if !file.is_file() => return Err(io::Error::other("not a regular file")),
        _ => {}
    }
    let bytes = std::fs::read(path)?;
    let cib = Document::parse_bytes(&bytes).map_err(io::Error::other)?;
    schema::claimed(&cib).map_err(io::Error::other)?;
    Ok(Some(cib))
}

fn configuration(cib: &Document) -> impl Iterator<Item = Element<'_>> {
    cib.root().children_named("configuration").flat_map(Element::descendants)
}

/// One message for each setting in a CIB that has no effect in this stack.
pub fn unsupported(cib: &Document) -> Vec<String> {
    let ports = ["remote-tls-port", "remote-clear-port"].into_iter();
    let ports = ports.filter(|name| cib.root().attribute(name).is_some_and(|port| port != "0"));
    let ports = ports.map(|name| {
        format!("CIB: {name} has no effect: the CIB is not served over TCP; use ssh to a node")
    });
    let settings = configuration(cib).filter_map(|element| {
        let id = element.ancestors().find_map(Element::xml_id).unwrap_or(element.name());
        Some(format!("CIB: {id}: {}", why_unsupported(element)?))
    });
    ports.chain(settings).collect()
}

fn why_unsupported(element: Element<'_>) -> Option<String> {
    let parent = element.parent().map_or("", Element::name);
    let (setting, reason) = match element.name() {
        "primitive" | "template" => {
            let class = element.attribute("class")?.to_ascii_lowercase();
            let is_gone = class == "nagios" || class == "upstart";
            return is_gone.then(|| format!("resources of the class {class} are not run"));
        }
        "rkt" => return Some("bundles with rkt are not run".to_owned()),
        "date_spec" if element.attribute("moon").is_some() => ("moon", "it is not evaluated"),
        "lifetime" if parent != "rsc_location" => ("lifetime", "the constraint always applies"),
        "nvpair" => {
            let name = element.attribute("name")?;
            let is_off = element.attribute("value").and_then(parse_boolean) == Some(false);
            let is_meta = parent == "meta_attributes";
            let reason = match name {
                "remove-after-stop" if parent == "cluster_property_set" && !is_off => {
                    "the history of a stopped resource is kept"
                }
                "cluster-ipc-limit" if parent == "cluster_property_set" => {
                    "the backlog of a client has a fixed limit"
                }
                "restart-type" if is_meta => "use ordering constraints",
                "can_fail" if is_meta && !is_off => "use on-fail=ignore",
                "role_after_failure" if is_meta => "use on-fail",
                _ => return None,
            };
            (name, reason)
        }
        _ => return None,
    };
    Some(format!("{setting} has no effect: {reason}"))
}

fn unsafe_options(cib: &Document, findings: &mut Findings) {
    let options = Settings::at(cib, cluster_client::now()).options();
    for (key, consequence) in [
        (ClusterOption::FencingEnabled, "a node that is lost is not fenced"),
        (ClusterOption::StartupFencing, "a node that was never seen is not fenced"),
        (ClusterOption::EnableStartupProbes, "resources that already run are not detected"),
    ] {
        let Some((name, value)) = options.configured(key.name()).filter(|_| !options.flag(key))
        else {
            continue;
        };
        findings.warning(format!(
            "CIB: {name} is {value}: {consequence}, so a resource can run on two nodes"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_without_effect_is_named_with_its_id() {
        let cib = Document::parse(
            "<cib remote-tls-port='1234' remote-clear-port='0'><configuration>
               <crm_config><cluster_property_set id='options'>
                 <nvpair id='remove' name='remove-after-stop' value='false'/>
                 <nvpair id='backlog' name='cluster-ipc-limit' value='2000'/>
               </cluster_property_set></crm_config>
               <resources>
                 <primitive id='check' class='nagios' type='check_http'/>
                 <primitive id='web' class='ocf' provider='heartbeat' type='nginx'>
                   <instance_attributes id='a'><nvpair id='own' name='can_fail' value='1'/></instance_attributes>
                   <meta_attributes id='m'><nvpair id='restart' name='restart-type' value='restart'/></meta_attributes>
                 </primitive>
               </resources>
               <constraints><rsc_order id='order' first='check' then='web'><lifetime/></rsc_order></constraints>
             </configuration></cib>",
        );
        assert_eq!(
            unsupported(&cib.unwrap()),
            [
                "CIB: remote-tls-port has no effect: the CIB is not served over TCP; use ssh to a node",
                "CIB: backlog: cluster-ipc-limit has no effect: the backlog of a client has a fixed limit",
                "CIB: check: resources of the class nagios are not run",
                "CIB: restart: restart-type has no effect: use ordering constraints",
                "CIB: order: lifetime has no effect: the constraint always applies",
            ]
        );
    }
}
