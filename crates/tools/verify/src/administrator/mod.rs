//! The administrator of `klamm verify --administer`. It changes a topic of its own while the faults happen, so the checks
//! of the other topics stay as strict as without it.
//!
//! * `rounds`: the thread. Each round writes records, makes one change, and checks the topic.
//! * `changes`: the requests that change the topic. `traffic`: the requests that write and read it.
//! * `expected_log`: what a partition must hold. It is pure.

mod changes;
mod expected_log;
mod rounds;
mod traffic;

pub(crate) use rounds::Administering;
