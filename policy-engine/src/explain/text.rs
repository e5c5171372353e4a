//! Explanations as text.

use super::remarks::{BLOCKED, DECISION};
use super::{
    ActionStory, Because, Contribution, Decision, Explanation, Loss, NodeStory, Outcome, Placement,
    Promotion, Source, Standing, Verdict, together,
};
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

impl Display for Explanation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(reason) = self.reason() {
            writeln!(f, "{reason}")?;
        }
        for placement in &self.placements {
            writeln!(f)?;
            placement.write(f, self.roles(placement), &self.taken(placement))?;
        }
        if !self.placements.is_empty() {
            return together::write(f, &self.reasons());
        }
        for action in &self.actions {
            writeln!(f)?;
            write!(f, "{action}")?;
        }
        Ok(())
    }
}

impl Explanation {
    /// Nodes that other instances of the same clone get.
    fn taken(&self, instance: &Placement) -> Vec<&str> {
        let clones = self.placements.iter().filter(|p| p.variant == "clone");
        let Some(clone) = clones.into_iter().find(|c| c.parts.contains(&instance.resource)) else {
            return Vec::new();
        };
        let others = self
            .placements
            .iter()
            .filter(|p| p.resource != instance.resource && clone.parts.contains(&p.resource));
        others.filter_map(|other| other.assigned.as_deref()).collect()
    }

    /// Where the instances of a promotable clone are in which role, now and then.
    fn roles(&self, clone: &Placement) -> Option<(String, String)> {
        let parts: Vec<&Placement> =
            self.placements.iter().filter(|p| clone.parts.contains(&p.resource)).collect();
        let promoted = |p: &&Placement| [p.role, p.next_role].contains(&"Promoted");
        if clone.variant != "clone" || !parts.iter().any(promoted) {
            return None;
        }
        let now = parts.iter().flat_map(|p| p.active_on.iter().map(|node| (p.role, node.as_str())));
        let then = parts.iter().filter_map(|p| Some((p.next_role, p.assigned.as_deref()?)));
        Some((by_role(now), by_role(then)))
    }
}

/// Such as `Promoted on a, Unpromoted on b and c`.
fn by_role<'p>(places: impl Iterator<Item = (&'static str, &'p str)>) -> String {
    let mut roles: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (role, node) in places {
        roles.entry(role).or_default().push(node);
    }
    if roles.is_empty() {
        return "Stopped".to_owned();
    }
    let told = roles.iter().map(|(role, nodes)| format!("{role} on {}", nodes.join(" and ")));
    told.collect::<Vec<_>>().join(", ")
}

impl Display for Placement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.write(f, None, &[])
    }
}

impl Placement {
    /// `roles`: those of its parts, now and then. `taken`: nodes of which it goes without saying that they are not
    /// chosen.
    fn write(
        &self,
        f: &mut Formatter<'_>,
        roles: Option<(String, String)>,
        taken: &[&str],
    ) -> fmt::Result {
        let (now, then) = roles.unwrap_or_else(|| self.states());
        writeln!(f, "{} ({}): {now} -> {then}", self.resource, self.variant)?;
        if !self.parts.is_empty() && self.variant != "clone" {
            writeln!(f, "  parts: {}", self.parts.join(", "))?;
        }
        if let Some(text) = self.decision.text() {
            writeln!(f, "  {text}")?;
        }
        for remark in self.remarks.iter().filter(|r| ![BLOCKED, DECISION].contains(&r.kind)) {
            writeln!(f, "  {}", remark.text)?;
        }
        self.write_nodes(f, taken)?;
        if let Some(promotion) = &self.promotion {
            write!(f, "{promotion}")?;
        }
        Ok(())
    }

    /// Nodes with the same story share a line.
    fn write_nodes(&self, f: &mut Formatter<'_>, taken: &[&str]) -> fmt::Result {
        let mut alike: Vec<(Vec<&str>, &NodeStory)> = Vec::new();
        let is_told = |n: &&NodeStory| {
            !matches!(n.outcome, Outcome::Lost(_)) || !taken.contains(&n.node.as_str())
        };
        for node in self.nodes.iter().filter(is_told) {
            match alike.iter_mut().find(|(_, story)| story.is_like(node)) {
                Some((names, _)) => names.push(&node.node),
                None => alike.push((vec![&node.node], node)),
            }
        }
        let common = if alike.len() > 1 { self.common() } else { Vec::new() };
        if !common.is_empty() {
            writeln!(f, "  every node:")?;
        }
        for contribution in &common {
            writeln!(f, "    {contribution}")?;
        }
        for (names, story) in alike {
            let is_every = names.len() > 1 && names.len() == self.nodes.len();
            let names = if is_every { "every node".to_owned() } else { names.join(", ") };
            story.write(f, &names, &common)?;
        }
        Ok(())
    }

    /// Role and place, now and then.
    fn states(&self) -> (String, String) {
        let now = match &self.active_on[..] {
            [] => format!("{} on no node", self.role),
            nodes => format!("{} on {}", self.role, nodes.join(", ")),
        };
        if let Some(blocked) = self.remarks.iter().find(|remark| remark.kind == BLOCKED) {
            return (now, format!("stays, since {}", blocked.text));
        }
        let then = match (&self.assigned, &self.decision) {
            (Some(node), _) => format!("{} on {node}", self.next_role),
            (None, Decision::Parts) => self.next_role.to_owned(),
            (None, _) => format!("{} on no node", self.next_role),
        };
        (now, then)
    }

    /// What the scores of all nodes have in common, in order, where there are several.
    fn common(&self) -> Vec<&Contribution> {
        let [first, others @ ..] = &self.nodes[..] else { return Vec::new() };
        if others.is_empty() {
            return Vec::new();
        }
        let everywhere = |c: &&Contribution| others.iter().all(|n| n.contributions.contains(c));
        first.contributions.iter().filter(says_something).filter(everywhere).collect()
    }
}

impl Decision {
    /// Describes the decision; `None` for [`Decision::Scores`] and [`Decision::Parts`], which need no description.
    pub fn text(&self) -> Option<String> {
        Some(match self {
            Decision::Scores | Decision::Parts => return None,
            Decision::Unmanaged => "it is not managed and stays where it is".to_owned(),
            Decision::StopAll => "stop-all-resources is on".to_owned(),
            Decision::NoPartner { constraint } => {
                format!("colocation {constraint} finds no instance to pair it with")
            }
            Decision::TooManyInstances => "the maximum number of instances is reached".to_owned(),
            Decision::InterleavedAway => {
                "the clone that it is interleaved with does not run on its node".to_owned()
            }
            Decision::NotPlaced => "it was not placed".to_owned(),
        })
    }
}

impl Display for NodeStory {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.write(f, &self.node, &[])
    }
}

impl NodeStory {
    /// Is there nothing to tell them apart but the name?
    fn is_like(&self, other: &NodeStory) -> bool {
        (self.score, &self.outcome) == (other.score, &other.outcome)
            && self.contributions == other.contributions
            && self.later == other.later
    }

    /// Leaves out what was told of all nodes. A score with a single source has it on the same line.
    fn write(&self, f: &mut Formatter<'_>, names: &str, told: &[&Contribution]) -> fmt::Result {
        let own = self.contributions.iter().filter(|c| !told.contains(c));
        let own: Vec<&Contribution> = own.chain(&self.later).filter(says_something).collect();
        if let ([only], true) = (&own[..], told.is_empty())
            && only.after == self.score
        {
            let outcome = match self.outcome {
                Outcome::Lost(Loss::NegativeScore) => ", not chosen".to_owned(),
                _ => self.outcome.to_string(),
            };
            return writeln!(f, "  {names}: {} ({}){outcome}", self.score, only.source);
        }
        writeln!(f, "  {names}: {}{}", self.score, self.outcome)?;
        own.into_iter().try_for_each(|contribution| writeln!(f, "    {contribution}"))
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Chosen => f.write_str(", chosen"),
            Outcome::NotCompared => Ok(()),
            Outcome::Lost(loss) => write!(f, ", not chosen: {loss}"),
        }
    }
}

impl Display for Loss {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Unavailable(state) => write!(f, "it is {state}"),
            Loss::NegativeScore => f.write_str("its score is negative"),
            Loss::LowerScore { than } => write!(f, "its score is lower than {than}"),
            Loss::LessCapacity => f.write_str("same score, less capacity left"),
            Loss::HigherLoad { load, than } => {
                write!(f, "same score, more resources already assigned ({load} vs. {than})")
            }
            Loss::NotCurrent => f.write_str("same score, the resource stays on its current node"),
            Loss::LaterName => f.write_str("tie, broken by node name"),
            Loss::NotPreferred => {
                f.write_str("another node was preferred and scores at least as high")
            }
        }
    }
}

/// That a node is allowed goes without saying.
fn says_something(contribution: &&Contribution) -> bool {
    contribution.before.is_some() || contribution.after != cib_model::Score::ZERO
}

impl Display for Contribution {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let change = match self.before {
            None => format!("{}", self.after),
            Some(_) if self.after.is_infinity() || self.after == -cib_model::Score::INFINITY => {
                format!("= {}", self.after)
            }
            Some(_) => format!("{:+}", self.change()),
        };
        write!(f, "{change:>11}  {}", self.source)
    }
}

impl Display for Source {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.constraint {
            Some(id) => write!(f, "{} [{id}]", self.text),
            None => f.write_str(&self.text),
        }
    }
}

impl Display for Promotion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let node = self.node.as_deref().unwrap_or("no node");
        let verdict = match self.verdict {
            Verdict::Promoted => "promoted",
            Verdict::NegativeScore => "not promoted: its score is negative",
            Verdict::PromotedMax => "not promoted: instances with higher scores fill promoted-max",
            Verdict::PromotedNodeMax => {
                "not promoted: instances with higher scores fill promoted-node-max"
            }
            Verdict::NoNode => "not promoted: it has no node that can run it",
            Verdict::Unmanaged => "not promoted: it is not managed and was not promoted before",
            Verdict::Frozen => "not promoted: the partition has no quorum",
        };
        writeln!(f, "  promotion score on {node}: {}, {verdict}", self.score)?;
        for step in &self.priority {
            writeln!(f, "    {:>11}  {}", format!("= {}", step.after), step.source)?;
        }
        for contribution in self.clone.iter().filter(says_something) {
            writeln!(f, "      {contribution}")?;
        }
        Ok(())
    }
}

impl Display for ActionStory {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "#{} {}", self.number, self.key)?;
        if let Some(node) = &self.node {
            write!(f, " on {node}")?;
        }
        let standing = match self.standing {
            Standing::InTransition => "in the transition",
            Standing::NotNeeded => "not needed",
            Standing::Blocked => "needed, but not possible",
            Standing::Withheld => {
                "needed, but held back: the resource is unmanaged or its node is unavailable"
            }
        };
        writeln!(f, ": {standing}")?;
        if let Some(reason) = &self.reason {
            writeln!(f, "  reason: {reason}")?;
        }
        list(f, "because", &self.because)?;
        list(f, "not possible because", &self.blocked_by)?;
        if !self.waits_for.is_empty() {
            writeln!(f, "  waits for")?;
        }
        for wait in &self.waits_for {
            write!(f, "    #{} {}", wait.action, wait.key)?;
            if let Some(node) = &wait.node {
                write!(f, " on {node}")?;
            }
            match &wait.constraint {
                Some(id) => writeln!(f, " [{id}]")?,
                None => writeln!(f)?,
            }
        }
        Ok(())
    }
}

pub(super) fn list(f: &mut Formatter<'_>, title: &str, causes: &[Because]) -> fmt::Result {
    for (i, because) in causes.iter().enumerate() {
        let lead = if i == 0 { title } else { "which is because" };
        write!(f, "  {lead}: {}", because.text)?;
        match &because.element {
            Some(id) if !because.text.contains(id.as_str()) => writeln!(f, " [{id}]")?,
            _ => writeln!(f)?,
        }
    }
    Ok(())
}
