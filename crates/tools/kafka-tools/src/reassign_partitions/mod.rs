//! `kafka-reassign-partitions` (`ReassignPartitionsCommand`): moves replicas between brokers and between log
//! directories.

mod change;
mod checks;
mod command;
mod generate;
mod throttles;
mod verify;

use command::{ClusterState, Directories, Terse, name, plan_json, planned_directories, plural};
pub(super) use command::{OPTIONS, run};
