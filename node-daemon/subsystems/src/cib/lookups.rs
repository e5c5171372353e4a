//! Holds a request back until the groups of its user are known, if the ACLs need them.

use std::time::Duration;

use cib_model::manager::{CibRequest, Input};
use cluster_ipc::accounts::{self, Account, Accounts, Key};
use cluster_messages::{Address, CibAnswer, CibError, Now, Outputs};
use cluster_types::log;

use super::CibManager;

#[derive(Default)]
pub(super) struct Lookups {
    accounts: Accounts,
    /// With the time of their arrival.
    pub waiting: Vec<(Duration, Address, CibRequest)>,
    polled_at: Duration,
}

impl Lookups {
    pub fn poll_timeout(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then(|| self.polled_at + accounts::POLL)
    }
}

impl CibManager {
    pub(super) fn resume_requests(&mut self, now: Now, out: &mut Outputs) {
        let Some(mut lookups) = self.lookups.take() else { return };
        lookups.polled_at = now.elapsed;
        for (asked, from, request) in std::mem::take(&mut lookups.waiting) {
            let user = request.user.as_deref().unwrap_or_default();
            let has_groups = |account: &Account| account.groups.is_some();
            let groups = match self.manager.account_for_acls(now, user).map(Key::Name) {
                None => Some(Some(Vec::new())),
                Some(key) => {
                    let account = lookups.accounts.get(now.elapsed, asked, &key, has_groups);
                    account.map(|account| account.groups)
                }
            };
            match groups {
                None => lookups.waiting.push((asked, from, request)),
                // An ACL of one of them may deny what the user's own allows.
                Some(None) => {
                    log::warn!("cib: failed to look up the groups of {user}; denying its request");
                    let result = Err(CibError::Denied);
                    out.reply(from, CibAnswer { token: request.token, result });
                }
                Some(groups) => {
                    self.manager.host_mut().groups = groups;
                    self.step(now, Input::Request(from, request), out);
                    self.manager.host_mut().groups = None;
                }
            }
        }
        self.lookups = Some(lookups);
    }
}
