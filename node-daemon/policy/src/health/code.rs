//! The codes of the policy engine's catalogue, in the order in which `status` lists them.

use policy_engine::lint;
use serde::{Deserialize, Serialize};

macro_rules! codes {
    ($($name:ident)*) => {
        /// The kind of a finding, causes before effects. [`lint::Code`] describes each.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[non_exhaustive]
        #[allow(missing_docs, reason = "the catalogue describes them")]
        pub enum Code {
            $($name,)*
        }

        impl Code {
            /// The catalogue's entry, which has the name and the remedy.
            pub fn in_catalogue(self) -> lint::Code {
                match self {
                    $(Code::$name => lint::Code::$name,)*
                }
            }

            pub(crate) fn of(code: lint::Code) -> Code {
                match code {
                    $(lint::Code::$name => Code::$name,)*
                    _ => Code::ConfigurationError,
                }
            }
        }
    };
}

codes! {
    NotRunning CheckFailed MembershipForming NoQuorum NoDc NodeUnclean NodeOffline NodePending QuorumDevice
    QuorumAtRisk LinkDown LateToken NoFencing FencingDisabled FencingFailed UnfenceableNode Watchdog FenceDevice
    DlmCannotFence DrillAlarm RollUnfinished ApplyUnfinished Maintenance NodeStandby NodeUnhealthy DiskFailing
    AddressLinkDown AgentStuck StopAllResources ResourceBlocked ResourceMultipleActive ResourceFailed ResourceStopped
    ResourceNotPromoted AgentOutage ResourceDegraded AgentDegraded NoPromotableReplica AgentWaiting OperationFailed
    AlertFailed ResourceUnmanaged LeftoverConstraint ConfigurationError RestartDue ReloadDue ResourceDisabled
    Transition UnknownOption UnknownMetaAttribute UnknownAgent UnknownParameter UnknownOperation UnknownNode
    UnknownAttribute InvalidValue MissingParameter DuplicateResource DuplicateSetting IneffectiveSetting FormerName
    ShortTimeout DuplicateOperation InvalidFencingLevel NoMonitor IneffectiveConstraint Contradiction DependencyCycle
    OrderWithoutColocation NotPromotable NoNode QuorumIgnored Scheduler WrongFenceTarget FenceRace AnyInstance
    NoNotify MisreadNumber InvalidCalendar ParameterType UnexpandedVariable RingAddress OtherCluster MissingAgent
    UnsupportedSetting PowerLoss NoSelfHealing ServiceDown BrokenExpectation Unconfirmed NotEnabled
}

#[cfg(test)]
mod tests {
    use super::{Code, lint};

    #[test]
    fn the_whole_catalogue_is_listed() {
        for code in lint::Code::ALL {
            assert_eq!(Code::of(*code).in_catalogue(), *code);
        }
    }
}
