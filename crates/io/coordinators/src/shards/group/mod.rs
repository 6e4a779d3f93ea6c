//! The group coordinator, which runs on the coordinator runtime.

mod cluster_view;
mod group_coordinator;
mod offset_release;
mod streams_config;
#[cfg(test)]
mod tests;

pub use group_coordinator::{GroupCoordinator, milliseconds};
