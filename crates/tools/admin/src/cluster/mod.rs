//! The state of the whole cluster: its nodes, their releases, and the problems that an operator must solve.

mod blocked_queues;
mod bucket;
mod care;
mod certificates;
mod clocks;
mod cut_off;
mod damaged_records;
mod description;
pub mod events;
mod failed_mirrors;
mod findings;
mod left_behind;
mod missing_parts;
mod paths;
mod placement;
mod safe_to_stop;
mod set_aside;
mod stuck_replicas;
mod survey;
mod unsampled;
mod versions;
mod view;

pub use bucket::{BucketHealth, is_point_late};
pub use care::{Care, CareKind, needs_care};
pub use description::{
    ClusterDescription, LogDirHealth, LogDirState, NodeDescription, PartitionHealth, QuorumPlace, QuorumState,
    describe_brokers, inspection_request, is_leaderless,
};
pub use findings::{ask_findings, distinct, findings_in};
pub use left_behind::LeftBehind;
pub use metadata::AsideLog;
pub use safe_to_stop::{AtRisk, Majority, StopCheck, Verdict};
pub use survey::{Survey, reach_quorum};
pub use unsampled::unsampled_care;
pub use versions::{NodeVersion, Versions};
pub use view::View;
