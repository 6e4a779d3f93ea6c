//! Tests of the coordinator runtime. They use an in-memory log and a simple counter as the shard. The group
//! coordinator's tests use the same in-memory log.

mod counter;
mod fake_log;
mod led_shard;

pub(super) use fake_log::FakeLog;
pub(super) use led_shard::LedShard;
