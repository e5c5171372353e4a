//! Lets CPG clients iterate over a snapshot of the process groups and their members.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cpg::group::GroupTable;
use cpg::{GroupName, Member};

use super::messages::Selection;
use crate::messaging::services::Code;

/// Most iterations of a client at a time.
const MAX_ITERATIONS: usize = 16;

/// A group, and a member of it unless names alone are wanted.
type Entry = (GroupName, Option<Member>);

/// The iterations of a client.
#[derive(Debug, Default)]
pub(super) struct Iterations {
    open: BTreeMap<u64, VecDeque<Entry>>,
    last: u64,
}

impl Iterations {
    /// Begins one, and gives its number.
    pub(super) fn begin(
        &mut self,
        selection: &Selection,
        table: &GroupTable,
        hidden: &BTreeSet<GroupName>,
    ) -> Result<u64, Code> {
        if self.open.len() >= MAX_ITERATIONS {
            return Err(Code::NoResources);
        }
        let groups = table.tool_order().into_iter().filter(|(name, _)| !hidden.contains(*name));
        let members = |(name, members): (&GroupName, Vec<Member>)| {
            let name = name.clone();
            members.into_iter().map(move |member| (name.clone(), Some(member)))
        };
        let entries = match selection {
            Selection::Names => groups.map(|(name, _)| (name.clone(), None)).collect(),
            Selection::Group(wanted) => {
                groups.filter(|(name, _)| *name == wanted).flat_map(members).collect()
            }
            Selection::All => groups.flat_map(members).collect(),
        };
        self.last += 1;
        self.open.insert(self.last, entries);
        Ok(self.last)
    }

    pub(super) fn next(&mut self, number: u64) -> Result<Entry, Code> {
        self.open.get_mut(&number).ok_or(Code::BadHandle)?.pop_front().ok_or(Code::NoSections)
    }

    pub(super) fn end(&mut self, number: u64) -> Code {
        self.open.remove(&number).map_or(Code::BadHandle, |_| Code::Ok)
    }
}
