//! Pieces of CIB XML. Values are not escaped.

/// `nvpair` elements with the ids `PREFIX-NAME`.
pub fn pairs(prefix: &str, pairs: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
    let pairs = pairs.iter().map(|(name, value)| (name.as_ref(), value.as_ref()));
    let pair =
        |(name, value)| format!(r#"<nvpair id="{prefix}-{name}" name="{name}" value="{value}"/>"#);
    pairs.map(pair).collect()
}

/// A `meta_attributes` or similar element, with the id that the CLI tools would give it. Nothing if it is empty.
pub fn set(element: &str, owner: &str, values: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
    if values.is_empty() {
        return String::new();
    }
    let id = format!("{owner}-{element}");
    format!(r#"<{element} id="{id}">{}</{element}>"#, pairs(&id, values))
}

/// A resource for the lab's power switch, which can fence `hosts`.
pub fn fence_device(id: &str, hosts: &str, parameters: &[(&str, &str)]) -> String {
    let parameters = [&[("pcmk_host_list", hosts)], parameters].concat();
    let parameters = set("instance_attributes", id, &parameters);
    format!(r#"<primitive id="{id}" class="stonith" type="fence_lab">{parameters}</primitive>"#)
}

/// A whole CIB that Pacemaker 2.1 accepts too.
pub fn document(options: &str, nodes: &str, resources: &str, constraints: &str) -> String {
    format!(
        r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">{options}</cluster_property_set></crm_config>
<nodes>{nodes}</nodes><resources>{resources}</resources><constraints>{constraints}</constraints>
</configuration><status/></cib>"#
    )
}
