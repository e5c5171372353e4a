//! Instance attributes (parameters) of resources.

use super::blocks::Context;
use crate::cluster::Cluster;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use cib_model::Element;
use cib_model::nvpair::NameValues;
use std::borrow::Cow;

const BLOCK: &str = "instance_attributes";

impl<'d> Cluster<'d> {
    /// Parameters of a resource on a node. Without a node, rules see no node attributes.
    pub fn parameters(
        &self,
        resource: ResourceId,
        node: Option<NodeId>,
        notes: &mut Notes,
    ) -> Cow<'_, NameValues<'d>> {
        if let Some(plain) = &self.definition(resource).plain_parameters {
            return Cow::Borrowed(plain);
        }
        let mut values = NameValues::default();
        let context = Context { node, ..Context::default() };
        let mut next = Some(resource);
        while let Some(r) = next {
            let element = self.definition(r).element;
            self.evaluate_blocks(element, BLOCK, context, &mut values, notes);
            next = self.resource(r).parent;
        }
        Cow::Owned(values)
    }

    /// Returns true if the parameters are the same on every node.
    pub fn has_plain_parameters(&self, resource: ResourceId) -> bool {
        self.definition(resource).plain_parameters.is_some()
    }

    /// Reads the parameters of a definition. None if they, or those of an ancestor, depend on a rule.
    pub(super) fn plain_parameters(
        &mut self,
        element: Element<'d>,
        parent: Option<ResourceId>,
    ) -> Option<NameValues<'d>> {
        if self.has_rules(element, BLOCK) || parent.is_some_and(|p| !self.has_plain_parameters(p)) {
            return None;
        }
        let mut values = NameValues::default();
        self.collect_blocks(element, BLOCK, Context::default(), &mut values);
        let mut next = parent;
        while let Some(r) = next {
            self.collect_blocks(self.definition(r).element, BLOCK, Context::default(), &mut values);
            next = self.resource(r).parent;
        }
        Some(values)
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster::input::fixture::{self, cib};

    #[test]
    fn later_blocks_win_and_rules_see_the_node() {
        let resources = "<primitive id='a' class='ocf' provider='p' type='t'>
            <instance_attributes id='i1'><nvpair id='x1' name='x' value='1'/><nvpair id='y1' name='y' value='1'/></instance_attributes>
            <instance_attributes id='i2'><nvpair id='x2' name='x' value='2'/></instance_attributes>
            <instance_attributes id='i3' score='9'>
              <rule id='r' score='0'><expression id='e' attribute='#uname' operation='eq' value='n2'/></rule>
              <nvpair id='x3' name='x' value='3'/></instance_attributes></primitive>";
        fixture::with(
            &cib("", "", "<node id='1' uname='n1'/><node id='2' uname='n2'/>", resources, "", ""),
            |c| {
                let a = c.find_resource("a").unwrap();
                for (node, x) in [
                    (None, "2"),
                    (c.find_node(None, Some("n1")), "2"),
                    (c.find_node(None, Some("n2")), "3"),
                ] {
                    let p = c.parameters(a, node, &mut Default::default());
                    assert_eq!((p.get("x"), p.get("y")), (Some(x), Some("1")));
                }
            },
        );
    }
}
