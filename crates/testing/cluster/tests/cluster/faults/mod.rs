//! Nodes that stop or are killed, and disks that fail.

mod damage;
mod dead_machine;
mod deposed;
mod disk;
mod groups;
pub(crate) mod journal;
mod kills;
mod last_copy;
mod longest_log;
mod min_isr;
mod open_files;
mod ordered_queues;
mod queue_leaders;
mod queues;
mod share_groups;
mod shutdown;
mod unmounted;
