//! Lines of the score report (`crm_simulate --show-scores`).

use cib_model::Score;

/// One line of the score report, in the order in which placement writes them.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum ScoreLine {
    /// `STAGE: RSC allocation score on NODE: SCORE`.
    Allocation {
        /// The kind of resource that was being assigned when the score was reported.
        stage: AssignStage,
        /// The resource id, including any clone instance number.
        resource: Box<str>,
        /// Node name.
        node: Box<str>,
        /// The resource's allocation score on the node.
        #[serde(serialize_with = "score_text")]
        score: Score,
    },
    /// `RSC promotion score on NODE: SCORE`.
    Promotion {
        /// Id of the clone instance.
        resource: Box<str>,
        /// The name of the instance's node; `None` if it is unassigned.
        node: Option<Box<str>>,
        /// The promotion score. The instances with the highest scores are promoted.
        #[serde(serialize_with = "score_text")]
        score: Score,
    },
    /// `Original:`/`Remaining: NODE capacity: ...`.
    Capacity {
        /// `Original` before placement, `Remaining` after it.
        comment: &'static str,
        /// Node name.
        node: Box<str>,
        /// Name and remaining value of each utilization attribute.
        values: Vec<(String, String)>,
    },
    /// `pcmk__assign_resource: RSC utilization on NODE: ...`.
    Utilization {
        /// Id of the primitive.
        resource: Box<str>,
        /// The name of the node that the primitive was assigned to.
        node: Box<str>,
        /// The name and value of each utilization attribute that the primitive consumes.
        values: Vec<(String, String)>,
    },
}

/// Writes infinite scores as `INFINITY` and `-INFINITY`.
fn score_text<S: serde::Serializer>(score: &Score, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(score)
}

/// The kind of resource that was being assigned when a score line was produced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum AssignStage {
    /// A primitive, group member or clone instance.
    Primitive,
    /// A group, with all its members.
    Group,
    /// A clone, with all its instances.
    Clone,
    /// A bundle, with all its parts.
    Bundle,
}

impl AssignStage {
    /// The Pacemaker function name that prefixes this stage's score lines.
    pub fn function(self) -> &'static str {
        match self {
            AssignStage::Primitive => "pcmk__primitive_assign",
            AssignStage::Group => "pcmk__group_assign",
            AssignStage::Clone => "pcmk__clone_assign",
            AssignStage::Bundle => "pcmk__bundle_assign",
        }
    }
}
