//! `--chaos wipe-all`: all nodes are killed under load and lose their disks. Blank nodes restore from the bucket.
//!
//! This fault loses the records after the restore point, so it has its own clients and history (`history::restore`).
//!
//! * `nodes`: the nodes' settings, the wipe, and the newest point. `rounds`: the steps around each wipe.
//! * `load`: the clients' threads. `writer` and `transactor`: producers. `member`: a group's member.
//! * `content`: reads the restored cluster.
//! * `notes`: writes and checks the history. `verdict`: the result.

mod content;
mod load;
mod member;
mod nodes;
mod notes;
mod rounds;
mod transactor;
mod verdict;
mod writer;

pub(super) use nodes::Nodes;
pub(super) use notes::check_stored;
pub(super) use rounds::Rounds;
