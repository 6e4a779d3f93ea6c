//! A share group that works through the run's topic.
//!
//! * `setup`: checks that the cluster has share groups, and creates the group's settings and its dead-letter topic.
//! * `member`: a member that accepts, releases and rejects records, and is killed again and again.
//! * `workload`: starts the members, waits until the queue has drained, and reads the dead letters.

mod member;
mod setup;
mod workload;

pub(crate) use setup::{NODE_OVERRIDES, QueueSetup, STATE_TOPIC};
pub(crate) use workload::QueueWorkload;
