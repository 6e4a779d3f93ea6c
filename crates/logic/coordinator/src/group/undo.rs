//! How the group coordinator rolls back its in-memory state when the records of an operation couldn't be appended.

use super::classic::{ClassicGroup, GroupId};

/// The in-memory change to roll back if an operation's append fails.
#[derive(Debug, Clone, Default)]
pub enum Undo {
    /// Nothing needs restoring. If the in-memory state has changed, a later record brings the log up to date.
    #[default]
    Nothing,
    /// The leader's assignment wasn't stored, so this generation can't become Stable.
    Assignment {
        /// The group.
        group_id: GroupId,
        /// The generation whose assignment wasn't stored.
        generation: i32,
    },
    /// The members' timers in these consumer, share or streams groups must be restored. The rest of such a group needs
    /// no rollback, because it changes only when records are replayed.
    Timers(Vec<GroupId>),
    /// A static member's new id wasn't stored. The value is the group as it was before the request.
    Group(Box<ClassicGroup>),
}
