//! Topics with their partitions and configurations.

mod changes;
mod configs;
mod description;
mod emptying;
mod extents;
mod history;
mod internal;
mod listing;
mod record_deletion;

pub use changes::{add_partitions, creatable_topic, delete_topics};
pub use configs::{MIN_ISR, effective_configs, min_isr_of};
pub use description::{PartitionDescription, TopicDescription, add_configs, describe_one, describe_topics, topics_in};
pub use emptying::{Emptied, Emptying};
pub use extents::{Extent, extents_of};
pub use history::records_between;
pub use internal::deletion_warning;
pub use listing::{ListedTopic, list_topics};
pub use record_deletion::delete_records;
