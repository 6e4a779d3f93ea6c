//! Copies what isn't records: topics with their configs, ACLs, and the offsets and settings of groups.

mod access;
mod group_settings;
mod groups;
mod moved_groups;
mod moving_groups;
mod removed_offsets;
mod rounds;
mod schemas;
mod shards;
mod share_groups;
mod successors;
mod topics;

pub(super) use access::{compare_access, copy_acls, find_fences, find_leftovers};
pub(super) use group_settings::{compare_group_defaults, copy_group_settings};
pub(super) use groups::{compare_groups, copy_own_groups};
pub(super) use moved_groups::{moved_groups, own_moved_groups};
pub(super) use moving_groups::check_move;
pub(super) use rounds::run;
pub(super) use schemas::check_schemas;
pub(super) use shards::lower_to_cuts;
pub(super) use topics::{TopicPlan, copy_topics};
