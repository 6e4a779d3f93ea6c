//! Reads one whole record, for the side panel and for downloads.

use std::sync::Arc;

use client::{Isolation, LATEST};
use http_server::{Purpose, Room};
use records::{BatchHeader, Record};

use super::chunk::Fetched;
use super::lane::{Ask, Miss};
use super::leaders::Leaders;
use super::reader::on_scanner;
use super::sizes::{Unopened, records_in};
use crate::messages::row::Standing;
use crate::problem::{Answer, Problem};
use crate::viewer::Viewer;

/// A record with the header of its batch.
#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) partition: i32,
    pub(crate) record: Record,
    pub(crate) batch: BatchHeader,
    pub(crate) standing: Standing,
    /// Whether the record is above the last stable offset.
    pub(crate) is_held_back: bool,
    /// Counts the batch, whose bytes the record shares.
    pub(crate) room: Room,
}

/// Reads the record at exactly this offset, also if its transaction is aborted or open.
pub(crate) async fn read_record(viewer: &Arc<Viewer>, topic: &str, partition: i32, offset: i64) -> Answer<Stored> {
    let mut leaders = Leaders::find(viewer, topic).await?;
    if !leaders.partitions().contains(&partition) {
        return Err(Problem::missing(format!("The topic has no partition {partition}.")));
    }
    let mut stable = leaders.offsets(vec![partition], LATEST, Isolation::Committed).await;
    let unreadable = |reason: String| Problem::failed(format!("Partition {partition} can't be read: {reason}"));
    if let Some(reason) = stable.troubles.remove(&partition) {
        return Err(unreadable(reason));
    }
    let is_stable = stable.offsets.get(&partition).is_some_and(|stable| offset < *stable);
    if !is_stable {
        let high = leaders.offsets(vec![partition], LATEST, Isolation::Uncommitted).await;
        if let Some(end) = high.offsets.get(&partition).filter(|end| offset >= **end) {
            return Err(Problem::missing(format!(
                "Partition {partition} has no offset {offset} yet. Its next record gets offset {end}."
            )));
        }
    }
    // The first batch of a response is whole, whatever the limit.
    let ask = Ask {
        partition,
        from: offset,
        max_bytes: 1,
        is_stable,
        unfetched: offset..offset.saturating_add(1),
    };
    let mut bytes = 0;
    let (answer, _fetched) = loop {
        let room = viewer.share.memory.reserve(Purpose::Fetched, bytes).await?;
        match leaders.fetch(vec![ask.clone()], &room).await?.pop() {
            Some((_, Err(Miss::Crowded(refused)))) => bytes = refused,
            answer => break (answer, room),
        }
    };
    match answer {
        Some((_, Ok(fetched))) => {
            let mut bytes = 0;
            loop {
                let fetched = fetched.clone();
                let read = move |room: Room| (record_in(&fetched, partition, offset, &room), room.refused_bytes());
                match on_scanner(&viewer.share, bytes, read).await? {
                    (stored, 0) => return stored,
                    (_, refused) => bytes = refused,
                }
            }
        }
        Some((_, Err(Miss::StartsAt(start)))) if start > offset => Err(Problem::missing(format!(
            "This record has been deleted. Partition {partition} now starts at offset {start}."
        ))),
        Some((_, Err(miss))) => Err(unreadable(miss.to_string())),
        None => Err(unreadable("the leader has not responded".to_owned())),
    }
}

fn record_in(fetched: &Fetched, partition: i32, offset: i64, room: &Room) -> Answer<Stored> {
    let damaged = |error: String| Problem::failed(format!("The batch with offset {offset} can't be read: {error}"));
    for (batch, standing) in fetched.data_batches() {
        let records = records_in(room, &batch).map_err(|unopened| match unopened {
            Unopened::Crowded => damaged("there is no memory".to_owned()),
            Unopened::TooLarge { reason, .. } => damaged(reason),
            Unopened::Damaged(error) => damaged(error.to_string()),
        })?;
        let bytes = records.remaining().len();
        for record in records {
            let record = record.map_err(|error| damaged(error.to_string()))?;
            if record.offset.0 == offset {
                room.set(bytes);
                return Ok(Stored {
                    partition,
                    record,
                    batch: batch.header,
                    standing,
                    is_held_back: fetched.aborted.is_none(),
                    room: room.clone(),
                });
            }
        }
    }
    Err(Problem::missing(format!(
        "Partition {partition} has no record at offset {offset}. It was compacted or erased, or the offset belongs to \
         a transaction marker."
    )))
}
