//! Finds the next record that a group has to read, for its lag in time.

use std::ops::Range;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use client::{FETCH_WITH_NAMES, Isolation, TopicPartition, fetch_partition, fetch_request, fetched_in};
use records::BatchHeader;
use types::ErrorCode;

use crate::brokers::Brokers;

/// The size of one fetch. It holds about 50 transaction markers.
const FETCH_BYTES: i32 = 4_096;
/// The maximum number of fetches for one partition.
const FETCHES_MAX: usize = 8;

/// What lies between a group's committed offset and the end of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// No record. Transaction markers have offsets, but consumers don't get them.
    Empty,
    /// The oldest record has this age in milliseconds, measured from the first timestamp of its batch.
    Age(u64),
    /// The user may not read the topic.
    Denied,
    /// The leader has returned no record with a timestamp.
    Unknown,
}

/// Reads from the start of `offsets` up to the first batch with records.
pub async fn backlog(
    brokers: &mut Brokers,
    leader: i32,
    place: &TopicPartition,
    mut offsets: Range<i64>,
) -> Result<Backlog> {
    for _ in 0..FETCHES_MAX {
        let start = offsets.start;
        let Some(bytes) = fetch(brokers, leader, place, start).await? else {
            return Ok(Backlog::Denied);
        };
        let mut rest = bytes.as_ref();
        while !offsets.is_empty()
            && let Ok(header) = BatchHeader::parse(rest)
        {
            if !header.is_control() && header.record_count > 0 {
                let now = u64::try_from(brokers.connection().now_ms()?)?;
                let written = u64::try_from(header.base_timestamp.0);
                return Ok(written.map_or(Backlog::Unknown, |written| Backlog::Age(now.saturating_sub(written))));
            }
            offsets.start = header.next_offset().0;
            rest = rest.get(header.size_bytes()..).unwrap_or_default();
        }
        if offsets.is_empty() {
            return Ok(Backlog::Empty);
        }
        if offsets.start == start {
            break;
        }
    }
    Ok(Backlog::Unknown)
}

/// `None` if the user may not read the topic.
async fn fetch(brokers: &mut Brokers, leader: i32, place: &TopicPartition, offset: i64) -> Result<Option<Bytes>> {
    let partition = fetch_partition(place.1, offset, FETCH_BYTES);
    let request = fetch_request(&place.0, vec![partition], Isolation::Uncommitted);
    let response = brokers.call_up_to(leader, &request, FETCH_WITH_NAMES).await?;
    let partition = fetched_in(response).next();
    let partition =
        partition.with_context(|| format!("the Fetch response has no entry for {}-{}", place.0, place.1))?;
    let is_allowed = partition.error_code != ErrorCode::TopicAuthorizationFailed.code();
    Ok(is_allowed.then(|| partition.records.unwrap_or_default()))
}
