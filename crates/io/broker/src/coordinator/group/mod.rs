//! The group coordinator, which runs on the coordinator runtime.

mod cluster_view;
mod group_coordinator;
#[cfg(test)]
mod tests;

pub(crate) use coordinator::GroupRequest;
pub use group_coordinator::GroupCoordinator;
