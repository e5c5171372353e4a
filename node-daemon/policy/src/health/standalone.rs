//! Advice for a user who lacks `understudy`. Pacemaker's and corosync's CLI tools exist on both kinds of cluster.

/// The [program](crate::health::Facts::program) of such a user.
pub const STANDALONE: &str = "understudy-policy";

/// The command line itself, or its equivalent if it needs the daemon's binary. `None` if there is no equivalent.
pub(crate) fn command<'w>(words: &[&'w str]) -> Option<Vec<&'w str>> {
    let [STANDALONE, arguments @ ..] = words else { return Some(words.to_vec()) };
    let (start, rest): (&[&str], _) = match arguments {
        ["agent", "describe", rest @ ..] => (&["crm_resource", "--show-metadata"], rest),
        ["agent", "list", "stonith:", rest @ ..] => (&["stonith_admin", "--list-installed"], rest),
        ["cluster", "start"] => {
            (&["crm_attribute", "--name", "stop-all-resources", "--delete"], &[])
        }
        ["node", "confirm-down", rest @ ..] => (&["stonith_admin", "--confirm"], rest),
        ["resource", "cleanup", "--node", rest @ ..] => {
            (&["crm_resource", "--cleanup", "--node"], rest)
        }
        ["resource", "cleanup", rest @ ..] => (&["crm_resource", "--cleanup", "--resource"], rest),
        ["resource", "clear", rest @ ..] => (&["crm_resource", "--clear", "--resource"], rest),
        ["ring", "status", rest @ ..] => (&["corosync-quorumtool"], rest),
        ["plan" | "simulate" | "survey", ..] => (&[STANDALONE], arguments),
        _ => return None,
    };
    Some([start, rest].concat())
}
