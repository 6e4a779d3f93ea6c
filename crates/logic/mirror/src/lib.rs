//! The rules of a mirror, which copies topics from another cluster, its *source*, with the same bytes and offsets.
//!
//! `metadata/control/mirrors` stores the state, `replicas/partition/mirrored` writes the log, and `broker/mirror` talks
//! to the source.

mod accept;
mod acls;
mod after_stop;
mod audit;
mod comparison;
pub mod copy_back;
pub mod finding;
mod following;
mod group_settings;
mod groups;
mod lag;
mod last_values;
mod only_aborts;
mod problem;
mod schema_keys;
mod selection;
mod settings;
mod source;
mod succession;
mod topic_configs;
mod users;

pub use acls::{AclChanges, GroupDenials, LocalAcls, SourceGroups};
pub use after_stop::{AfterStop, ends_before_stop, records_of_new_topic};
pub use audit::{Audit, AuditStep, BareEnd, OpenTransaction, Proof};
pub use comparison::{Demand, Quiet, SourceOffsets, compare_partition, late_records, missing_start, skipped_records};
pub use following::{Answer, Doubt, Following, LocalLog, Step};
pub use group_settings::{GROUP_DEFAULTS, GroupSettings, differing_defaults};
pub use groups::{GroupGap, SourceGroup, group_findings, offset_limit, relax_group_findings};
pub use lag::{Unserved, known_lag};
pub use last_values::LastValues;
pub use only_aborts::OnlyAborts;
pub use problem::Problem;
pub use schema_keys::settle_schema_keys;
pub use selection::{Filter, Pattern, Rules, Standing};
pub use settings::{
    KEYS as MIRROR_KEYS, MirrorSettings, SettingsError, altered_settings, is_mirror_key, shown_settings,
};
pub use source::{SourceLeader, SourceMetadata, SourceTopic, is_other_generation};
pub use succession::{SucceededLog, Succession};
pub use topic_configs::{ConfigChanges, SourceConfig, config_changes, undone_key};
pub use users::{differing_quotas, missing_users, surplus_members, surplus_quotas, surplus_users};
