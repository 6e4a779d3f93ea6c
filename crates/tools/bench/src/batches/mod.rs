//! Loads of whole batches. The client does no work for each record, so these loads find the brokers' own limit.
//!
//! * `prepared`: `klamm bench produce --prepared`. `pipeline`: its connection to a leader.
//! * `discard`: `klamm bench consume --discard`.
//! * `lanes`: divides the partitions among connections, and runs a task for each.
//!
//! Nothing is retried. If a leader moves, the benchmark fails, because its result would be meaningless.

mod discard;
mod lanes;
mod pipeline;
mod prepared;

pub(crate) use discard::{FETCH_BYTES, fetch_and_discard};
pub(crate) use lanes::{GIVE_UP_AFTER, Lane, lanes};
pub(crate) use prepared::{PreparedBatch, send_prepared};
