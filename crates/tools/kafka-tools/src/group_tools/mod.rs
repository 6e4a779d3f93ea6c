//! What `kafka-consumer-groups`, `kafka-share-groups` and `kafka-streams-groups` have in common.

pub(super) mod checks;
pub(super) mod delete_groups;
pub(super) mod delete_offsets;
pub(super) mod failure;
pub(super) mod listing;
pub(super) mod options;
pub(super) mod reset;
pub(super) mod reset_plan;
mod time_text;
