//! Gets the dead letters of a queue without members written.
//!
//! A leader writes letters only while it has the share-partition loaded, and a new leader waits for a fetch to load it.
//! Retention could delete the records meanwhile. So the share coordinator, which sees the waiting records in the stored
//! state, asks the leader to load it.

use std::sync::Weak;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::sleep;

use super::ShareLeaders;

/// The pause between two rounds. A leader that has the share-partition loaded ignores the call.
const PAUSE: Duration = Duration::from_secs(2);
/// The most calls that are in flight together.
const CALLS_AT_ONCE: usize = 256;

/// Runs until `leaders` is dropped.
pub(super) async fn remind_leaders(leaders: Weak<ShareLeaders>) {
    loop {
        sleep(PAUSE).await;
        let Some(leaders) = leaders.upgrade() else { return };
        for keys in leaders.state.coordinator.archiving().chunks(CALLS_AT_ONCE) {
            join_all(keys.iter().map(|key| leaders.load(key))).await;
        }
    }
}
