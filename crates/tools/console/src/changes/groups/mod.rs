//! Changes of groups.

mod delete;
mod delete_offsets;
mod reset;
mod subject;
mod undo;

pub(super) use delete::delete_group;
pub(super) use delete_offsets::delete_offsets;
pub(super) use reset::reset_offsets;
pub(super) use undo::undo_offsets;
