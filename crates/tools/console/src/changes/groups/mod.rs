//! Changes of groups. Both need a group without members.

mod delete;
mod reset;
mod subject;

pub(super) use delete::delete_group;
pub(super) use reset::reset_offsets;
