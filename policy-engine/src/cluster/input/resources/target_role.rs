//! `target-role`: the highest role that the administrator allows.

use crate::cluster::Cluster;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use crate::model::role::Role;
use cib_model::settings::MetaAttribute;

/// Sets the resource's next role if `target-role` limits it.
pub(super) fn apply(cluster: &mut Cluster<'_>, id: ResourceId) {
    let Some(text) = cluster.resource(id).meta(MetaAttribute::TargetRole).map(str::to_owned) else {
        return;
    };
    let name = cluster.resource(id).id.clone();
    let complaint = match Role::parse(&text) {
        _ if text.eq_ignore_ascii_case("default") => {
            let text = format!("Support for 'default' as target-role of {name} is deprecated");
            cluster.message(Level::Warning, text);
            None
        }
        None | Some(Role::Unknown) => Some(format!("{name}: 'target-role' cannot be '{text}'")),
        Some(Role::Unpromoted | Role::Promoted) if !top_is_promotable(cluster, id) => {
            Some(format!("target-role '{text}' of {name} only makes sense for promotable clones"))
        }
        Some(_) => None,
    };
    if let Some(text) = complaint {
        cluster.invalid_value(Level::Error, id, text);
    }
    if let Some(role) = cluster.target_role(id) {
        cluster.resource_mut(id).next_role = role;
    }
}

fn top_is_promotable(cluster: &Cluster<'_>, id: ResourceId) -> bool {
    cluster.resource(cluster.top(id)).flags.promotable
}

impl Cluster<'_> {
    /// The role to which `target-role` limits the resource; `None` if it allows all.
    pub fn target_role(&self, id: ResourceId) -> Option<Role> {
        match Role::parse(self.resource(id).meta(MetaAttribute::TargetRole)?)? {
            Role::Stopped => Some(Role::Stopped),
            Role::Unpromoted if top_is_promotable(self, id) => Some(Role::Unpromoted),
            _ => None,
        }
    }

    /// Does `target-role` keep the resource from running, or a clone instance from being promoted?
    pub fn is_disabled(&self, id: ResourceId) -> bool {
        self.target_role(id).is_some()
    }
}
