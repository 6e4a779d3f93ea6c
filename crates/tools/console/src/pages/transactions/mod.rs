//! Open transactions, and the partitions in which they hold back `read_committed` consumers.

mod list;
mod selected;

pub(crate) use list::page;
