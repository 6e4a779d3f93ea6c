//! Copies what isn't records: topics with their configs, ACLs, and the offsets of groups.

mod access;
mod groups;
mod rounds;
mod shards;
mod topics;

pub(super) use access::{compare_access, copy_acls, find_fences, find_leftovers};
pub(super) use groups::{compare_groups, copy_own_groups};
pub(super) use rounds::run;
pub(super) use shards::lower_to_cuts;
pub(super) use topics::{TopicPlan, copy_topics};
