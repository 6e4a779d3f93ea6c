//! The leader's side of replication: sends records to followers, handles their acknowledgements, and sends ISR changes
//! to the controller.

mod cold_reads;
mod follower_signs;
mod follower_stream;
mod follows;
mod isr_reporter;
mod ready_queue;
mod server;
mod stall_watch;
mod start_reporter;

pub(crate) use follower_signs::FollowerSigns;
pub use isr_reporter::report_isr_changes;
pub use server::ReplicationServer;
pub use stall_watch::StallWatch;
pub(crate) use start_reporter::UnsharedStarts;
pub use start_reporter::report_log_starts;
