//! Topics with their partitions and configurations.

mod changes;
mod configs;
mod deletion;
mod description;
mod emptying;
mod extents;
mod history;
mod internal;
mod kept;
mod leaders;
mod listing;
mod record_deletion;
mod recovery_plan;
mod remains;
mod sizes;
mod survival;
mod undeletion;

pub use changes::{add_partitions, creatable_topic, create_topic, delete_topics};
pub use configs::{MIN_ISR, TopicValues, effective_configs, has_retention_grace, min_isr_of, min_isrs_in};
pub(crate) use deletion::mirrored_among;
pub use deletion::{Deletion, check_room};
pub(crate) use description::DYNAMIC_TOPIC_CONFIG;
pub use description::{PartitionDescription, TopicDescription, add_configs, describe_one, describe_topics, topics_in};
pub use emptying::{Emptied, Emptying};
pub use extents::{Extent, extents_of};
pub use history::records_between;
pub use internal::deletion_warning;
pub use kept::{DeletedTopic, KeptLogs, NO_UNDO, deleted_topics, kept_logs, last_kept_logs, parse_topic_id};
pub use leaders::wait_for_leaders;
pub use listing::{ListedTopic, list_topics};
pub use record_deletion::delete_records;
pub use recovery_plan::{Accepted, Doubts, PlannedGroup, PlannedPartition, RecoveryPlan};
pub use remains::Remains;
pub use sizes::{SizedTopic, list_with_sizes};
pub use survival::{Survival, SurvivalGroup, survival_groups, survival_values};
pub use undeletion::{NameTaken, UndeleteOptions, Undeleted, Undeletion, choose_deletion, read_acls};
