//! Asks a source's coordinators for the offsets that they have saved for an undo. Only Klamm has them.

use std::collections::BTreeMap;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use metadata::proto::{SavedOffset, SavedOffsetsCall};
use tokio::time::{Instant, timeout_at};
use wire::OwnCall as _;

use super::group_offsets::LAST_VERSION_WITH_NAMES;
use super::{CALL_TIMEOUT, Source};

/// The groups that are asked for at a time.
const CALLS_AT_ONCE: usize = 8;

impl Source {
    /// Passes each group's saved offsets to `take`. `coordinators` has the address for each group. A group that isn't read
    /// in time is left out.
    pub(crate) async fn saved_offsets(
        &self,
        mut coordinators: BTreeMap<String, String>,
        mut take: impl FnMut(&str, &[SavedOffset]),
    ) {
        let (deadline, mut calls) = (Instant::now() + CALL_TIMEOUT, FuturesUnordered::new());
        loop {
            while calls.len() < CALLS_AT_ONCE
                && let Some((group, address)) = coordinators.pop_first()
            {
                calls.push(async move {
                    let call = SavedOffsetsCall { group };
                    let response = self.call(&address, &call.request(), LAST_VERSION_WITH_NAMES).await;
                    let reply = response.ok().and_then(|it| SavedOffsetsCall::reply_in(&it).ok()?);
                    Some((call.group, reply?.offsets))
                });
            }
            // After a failure, or with a source that doesn't know the call, the other groups wait for the next round.
            let Ok(Some(Some((group, offsets)))) = timeout_at(deadline, calls.next()).await else {
                return;
            };
            take(&group, &offsets);
        }
    }
}
