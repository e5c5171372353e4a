//! Integer ids of the nodes, resources, actions and constraints in one scheduler run.

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u32);

        impl $name {
            /// The id as an index into the vector that stores the identified objects.
            pub fn index(self) -> usize {
                self.0 as usize
            }
        }

        impl From<usize> for $name {
            fn from(index: usize) -> Self {
                $name(index as u32)
            }
        }
    };
}

id!(
    /// Identifies a node. Ids are assigned in order of creation, which differs from the name order in
    /// `Cluster::node_order`.
    NodeId
);
id!(
    /// Identifies a primitive, group, clone or bundle. Ids are assigned in order of creation.
    ResourceId
);
id!(
    /// Identifies an action. Ids are assigned in order of creation.
    ActionId
);
id!(
    /// Identifies a colocation. Ids are assigned in order of creation.
    ColocationId
);
id!(
    /// Identifies a location constraint. Ids are assigned in order of creation.
    LocationId
);
id!(
    /// A ticket that a constraint or the status names.
    TicketId
);
id!(
    /// Identifies the configured definition of a primitive, group, clone or bundle. All instances of a clone share one
    /// definition.
    DefinitionId
);
