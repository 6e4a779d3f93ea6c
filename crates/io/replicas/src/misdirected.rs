//! Notices a client that an outdated host name has led to this broker instead of another one.
//!
//! Such a client gets NOT_LEADER_OR_FOLLOWER or NOT_COORDINATOR. Its new metadata has the same broker and name, so it
//! repeats the request on the same connection for ever. Only a closed connection makes it resolve the name again
//! (CONN-9). Clients with KIP-1242 are refused when they connect.
//!
//! All handlers of a connection run in its task. So the state belongs to the task, and the coordinators can report a
//! refusal without knowing the connection.

use std::cell::Cell;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Duration;

use tokio::time::Instant;
use types::TopicIdPartition;

use crate::BrokerShared;

/// After a change of leaders, a client finds the new one much sooner than this.
const PATIENCE: Duration = Duration::from_secs(3);
/// A longer pause ends a series. Clients retry after at most 1 s by default, and librdkafka's groups after 2 s.
const PAUSE_MAX: Duration = Duration::from_millis(2_500);

/// The refusals for one partition. Those for different partitions are normal while many leaders move.
#[derive(Debug, Clone, Copy)]
struct Series {
    partition: u64,
    first: Instant,
    last: Instant,
}

tokio::task_local! {
    static SERIES: Cell<Option<Series>>;
}

/// Runs a connection, and keeps its refusals.
pub fn watch<F: Future>(connection: F) -> impl Future<Output = F::Output> {
    SERIES.scope(Cell::new(None), connection)
}

/// Notes that the running request is for a partition that this broker doesn't lead.
pub fn note_misdirected(partition: impl Hash) {
    // Outside a connection, the request is this broker's own.
    let _ = SERIES.try_with(|series| {
        let (partition, last) = (
            BuildHasherDefault::<DefaultHasher>::default().hash_one(partition),
            Instant::now(),
        );
        match series.get().filter(|series| last - series.last <= PAUSE_MAX) {
            None => series.set(Some(Series {
                partition,
                first: last,
                last,
            })),
            Some(running) if running.partition == partition => series.set(Some(Series { last, ..running })),
            Some(_) => {}
        }
    });
}

/// Notes a refusal only if the metadata names another leader. The true leader also uses the error to ask for a retry.
pub fn note_if_led_elsewhere(shared: &BrokerShared, id: TopicIdPartition) {
    let leader = shared.image.load().partition(id).and_then(|partition| partition.leader);
    if leader.is_some_and(|leader| leader != shared.local) {
        note_misdirected(id);
    }
}

/// Whether the client has asked for the same partition for too long. `api` is that of its last request.
pub fn is_stuck(api: &str) -> bool {
    SERIES.with(|series| {
        // A mirror describes groups at every broker on purpose.
        series.set(series.get().filter(|_| api != "DescribeGroups"));
        series
            .get()
            .is_some_and(|series| series.last - series.first >= PATIENCE)
    })
}
