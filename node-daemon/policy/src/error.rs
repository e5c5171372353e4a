use cib_model::configuration::trial;

/// Why a policy cannot be read, checked or applied.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The policy is invalid, or does not fit the cluster.
    #[error(transparent)]
    Configuration(#[from] cib_model::configuration::Error),
    /// The policy is malformed XML.
    #[error(transparent)]
    Xml(#[from] cib_model::ParseError),
    /// A CIB cannot be brought to the current schema.
    #[error(transparent)]
    Schema(#[from] cib_model::schema::UpgradeError),
    /// The cluster cannot be simulated.
    #[error(transparent)]
    Forecast(#[from] policy_engine::forecast::Error),
    /// The CIB manager is unreachable, or refuses.
    #[error("CIB request failed: {0}")]
    Store(#[from] crate::StoreError),
    /// The configuration is no longer the one that the plan was made for.
    #[error("the configuration has changed since the plan was made; nothing was applied")]
    Outdated,
    /// The cluster has changed so that the change would have other effects than planned, as listed.
    #[error("the plan no longer holds ({}); nothing was applied", .0.join(", "))]
    OtherEffects(Vec<String>),
    /// The policy contradicts these values of agents; see [`Context::on_conflict`](crate::Context::on_conflict).
    #[error("the policy would overwrite run-time state: {}", .0.join(", "))]
    Conflict(Vec<String>),
    /// The policy's `cluster-name` is not the cluster's.
    #[error("{0}; nothing was applied")]
    OtherCluster(String),
    /// The stop stage failed, for this reason.
    #[error("{0}; nothing was applied")]
    NotStopped(String),
    /// The caller has cancelled the change.
    #[error("interrupted; nothing was applied")]
    Cancelled,
    /// The stop stage could be neither finished nor undone, for this reason. Applying a policy again, or
    /// [`undo_stop_stage`](crate::undo_stop_stage), ends it.
    #[error(
        "{0}; the change may be unfinished, with resources stopped: apply the new or the old configuration again"
    )]
    Unfinished(String),
    /// The commit failed on every attempt, because the CIB's status changed each time between reading the CIB and
    /// committing.
    #[error("the cluster's status keeps changing; nothing was applied")]
    Busy,
    /// An earlier trial change (`apply --try`) has not yet been kept or reverted.
    #[error(
        "an earlier change is still on trial; wait for its deadline, revert it with `understudy rollback --unfinished`, \
         or keep it with: cibadmin --delete --xpath \"//cluster_property_set[@id='{}']\"",
        trial::ID
    )]
    TrialPending,
    /// The change cannot be applied as a trial, because the cluster could not safely revert it, for this reason.
    #[error("cannot try this change: {0}; nothing was applied")]
    NoTrial(&'static str),
    /// The cluster cannot load the configuration or make the change safely, for this reason.
    #[error("{0}")]
    Unsupported(String),
    /// An input cannot be read, or is no CIB, policy or report. The text names the file and the cause.
    #[error("{0}")]
    Input(String),
    /// An [`Edit`](crate::Edit) does not fit the cluster.
    #[error(transparent)]
    Edit(#[from] cib_model::settings::EditError),
    /// An [`Edit`](crate::Edit) sets something that the cluster would ignore, as the text explains.
    #[error("{0}")]
    Ineffective(String),
}

/// For callers that report the errors of forecasts.
impl From<Error> for policy_engine::forecast::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Forecast(error) => error,
            other => Self::Inapplicable(other.to_string()),
        }
    }
}
