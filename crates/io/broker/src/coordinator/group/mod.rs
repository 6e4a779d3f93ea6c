//! The group coordinator, which runs on the coordinator runtime.

mod cluster_view;
mod group_coordinator;
mod share_groups;
mod streams_config;
#[cfg(test)]
mod tests;

pub(crate) use group_coordinator::GroupCoordinator;
pub(crate) use group_coordinator::milliseconds;
pub(crate) use share_groups::ShareGroups;
