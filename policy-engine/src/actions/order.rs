//! The flags that define the effect of an ordering between two actions. They are applied in
//! [`flags`](crate::actions::flags).

bitflags::bitflags! {
    /// The flags of an ordering between a `first` action and a `then` action. An ordering without any flag is disabled.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct Order: u32 {
        /// Keeps the sequence and has no other effect.
        const ORDER = 1 << 0;
        /// If the first action is required and not part of a live migration, the later one becomes
        /// required.
        const FIRST_REQ = 1 << 1;
        /// `FIRST_REQ`, applied only to later actions on the first action's node.
        const SAME_NODE_FIRST_REQ = 1 << 2;
        /// Between the stop and the start of one resource: the stop becomes required if the start is
        /// required or cannot run, and a required stop that cannot run blocks the start.
        const RESTART = 1 << 3;
        /// If the later action is required, a first action of a collective becomes required where one
        /// of its parts' is, and loses `migratable` if the later one is not migratable.
        const THEN_REQ = 1 << 4;
        /// While the later action's resource is promoted: if the later action is required, so is the
        /// first (demote before stop).
        const PROMOTED_THEN_REQ = 1 << 5;
        /// A first action that can run counts towards `min_inputs` of the later one.
        const MIN = 1 << 6;
        /// Like `FIRST_BLOCKS`, but dropped if the first action cannot run and its resource is active
        /// (start of a container before a probe inside it).
        const NESTED_PROBE = 1 << 7;
        /// If the first action cannot run, neither can the later one.
        const FIRST_BLOCKS = 1 << 8;
        /// Live migration: the first action can run only while the later one is runnable and
        /// migratable, and is required if the later one is.
        const NEEDS_MIGRATABLE_THEN = 1 << 9;
        /// Live migration: if the first action cannot run, the later one becomes an ordinary start.
        const FALLBACK = 1 << 10;
        /// Mandatory ordering with `symmetrical=false`: if the first action cannot run, the later one
        /// is blocked, unless its resource is already in the state to which it leads.
        const ASYM = 1 << 11;
        /// If the first action is required and can run, the later one enters the graph even if
        /// optional.
        const FIRST_GRAPHS_THEN = 1 << 12;
        /// If the later action is required, the first one enters the graph even if optional.
        const THEN_GRAPHS_FIRST = 1 << 13;
        /// Disabled if the two actions have different nodes.
        const SAME_NODE = 1 << 14;
        /// If the later action is required, the first one becomes optional.
        const THEN_CANCELS_FIRST = 1 << 15;
        /// Ignored in the graph while the first action is part of a live migration.
        const IF_FIRST_UNMIGRATABLE = 1 << 16;
        /// Frees capacity of a node (stop) before it is used (start, migration). Set alone.
        const LOAD = 1 << 17;
        /// Anti-colocation: the later action waits only for a required action on its own node. Set
        /// alone.
        const REQ_SAME_NODE = 1 << 18;
        /// `kind=Serialize`: the two actions do not run at the same time.
        const SERIALIZE = 1 << 19;
        /// Valid although the first action runs on a guest node that the later action's resource
        /// launches.
        const GUEST_OK = 1 << 20;
    }
}

impl Order {
    /// The names of the ordering flags that are set, for explanations.
    pub fn names(self) -> Vec<&'static str> {
        self.iter_names().map(|(name, _)| name).collect()
    }
}
