//! How a seed varies the recipe.

/// A slow archive that refuses to replace a file with another, and less WAL.
const ARCHIVE: &str = r"
    archive_mode = on
    archive_command = 'while test -e /share/archive/hangs; do sleep 1; done; f=/share/archive/%f; t=$f.$(hostname).$$; gzip -n1 <%p >$t && { ln $t $f || cmp $t $f; } && rm $t'
    restore_command = 'while test -e /share/archive/hangs; do sleep 1; done; sleep .3; test -e /share/archive/%f && gunzip </share/archive/%f >%p'
    wal_keep_size = 48MB
    max_wal_size = 64MB
    min_wal_size = 32MB";

/// As the guide's section on five nodes says.
const FIVE_NODES: &str = r#"-e '/^nodes/s/]/, "dora", "emil"]/; s/clone-max = 3/clone-max = 5/' \
    -e '/^hosts/s/"$/ dora=10.78.0.4 emil=10.78.0.5"/' \
    -e '/^.resource.power-[bc]/,/^$/H' \
    -e '${p; x; s/bert/dora/g; s/102/104/; s/cleo/emil/g; s/103/105/}'"#;
const TWO_NODES: &str = r#"-e '/^.resource.power-cleo/,/^$/d' \
    -e 's/, "cleo"//; s/ cleo=[0-9.]*//; s/clone-max = 3/clone-max = 2/'"#;

#[derive(Debug, Clone, Copy)]
pub(super) struct Settings {
    /// Two nodes have an arbiter.
    pub nodes: usize,
    pub has_feedback: bool,
    pub is_asynchronous: bool,
}

impl Settings {
    /// Each of the three lowest bits decides one setting. Two copies support only asynchronous commits.
    pub fn of(seed: u32, has_five_nodes: bool) -> Settings {
        let [has_feedback, is_asynchronous, is_pair] = [1, 2, 4].map(|bit| seed & bit != 0);
        let nodes = if has_five_nodes { 5 } else { 3 - usize::from(is_pair) };
        Settings { nodes, has_feedback, is_asynchronous: is_asynchronous || nodes == 2 }
    }

    /// Overrides the guide's configuration of the servers.
    pub fn configuration(self) -> String {
        let commits = if self.is_asynchronous { "synchronous_standby_names = ''" } else { "" };
        format!("{ARCHIVE}\nhot_standby_feedback = {}\n{commits}", self.has_feedback)
    }

    /// Adapts a listing of the guide.
    pub fn adapt(self, listing: &str) -> String {
        let (quorum, replicas, edits) = match self.nodes {
            2 => ("ANY 1 (", "bert", TWO_NODES),
            5 => (r#"ANY 2 ("dora", "emil", "#, "bert and cleo and dora and emil", FIVE_NODES),
            _ => ("ANY 1 (", "bert and cleo", ""),
        };
        let parameter = if self.is_asynchronous { "/^rejoin/a asynchronous = true" } else { "" };
        listing
            .replace("ANY 1 (", quorum)
            .replace("# on bert and cleo", &format!("# on {replicas}"))
            .replace(
                ">postgresql.toml",
                &format!("| sed -e '{parameter}' {edits} >postgresql.toml"),
            )
    }
}
