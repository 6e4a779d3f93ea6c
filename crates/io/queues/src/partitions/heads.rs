//! Acquires records of an ordered share-partition: the heads of their keys.
//!
//! The rules need the keys of the window's records, so a fetch reads ahead until the window is full. Reading and
//! unpacking happen outside the lock. A record that can't be read has an unknown key, so no later record is delivered.

use std::sync::Arc;
use std::time::Duration;

use records::{Compression, Tail};
use replicas::{Partition, ReadResult};
use share::AcquireRequest;
use tokio::time::Instant;
use types::{ErrorCode, Offset};

use super::acquiring::{Delivery, READ_BYTES, Supply, read_request};
use super::led_partition::{LedPartition, LedState};
use super::unpacked::{LogRecord, Span, pack};

/// A fetch that has a record to deliver reads at most this often.
const READS_MAX: usize = 8;
/// Uncompressed reads up to this size are unpacked on the async worker. A change of threads would take longer.
const INLINE_BYTES: usize = 16 << 10;

/// A member that fetches from an ordered share-partition.
#[derive(Debug)]
pub(super) struct Fetcher {
    pub(super) fetched_at: Instant,
    delivered_at: Instant,
}

/// What a read is for.
#[derive(Debug, Clone, Copy)]
enum Missing {
    /// A head that the cache has dropped.
    Head(Offset),
    /// The keys from this offset on.
    Keys(Offset),
}

/// The reads of one acquisition. After a read that brings nothing, there is no other of its kind.
#[derive(Debug, Default)]
struct Reads {
    count: usize,
    lacks_head: bool,
    lacks_keys: bool,
    error: Option<ErrorCode>,
}

enum Step {
    /// Read, unless the cache has had more than this number of spans by then.
    Read(Missing, u64),
    Deliver(Delivery, Vec<Arc<LogRecord>>),
}

impl LedPartition {
    /// Acquires heads for a member. A failed read is an error only if the member gets no record.
    pub(super) async fn acquire_heads(
        self: &Arc<Self>,
        replica: &Arc<Partition>,
        request: &AcquireRequest<'_>,
    ) -> Result<Supply<Delivery>, ErrorCode> {
        let mut reads = Reads::default();
        loop {
            match self.step(replica, request, &reads) {
                None if replica.leader_epoch().is_none() => return Err(ErrorCode::NotLeaderOrFollower),
                None => return Ok(Supply::NotServing),
                Some(Step::Deliver(mut delivery, records)) => {
                    delivery.batches = pack(&records).map_err(|_| ErrorCode::KafkaStorageError)?;
                    let error = reads.error.filter(|_| records.is_empty());
                    return error.map_or(Ok(Supply::Open(delivery)), Err);
                }
                Some(Step::Read(missing, spans)) => {
                    // Other fetches wait for this read, and a connection doesn't poll its requests while it writes.
                    let read = tokio::spawn(Arc::clone(self).read_missing(Arc::clone(replica), missing, spans));
                    reads.count += 1;
                    if let Err(error) = read.await.unwrap_or(Err(None)) {
                        reads.error = reads.error.or(error);
                        match missing {
                            Missing::Head(_) => reads.lacks_head = true,
                            Missing::Keys(_) => reads.lacks_keys = true,
                        }
                    }
                }
            }
        }
    }

    /// How long a fetch may wait while its member holds records: a quarter of the time since the last delivery.
    /// franz-go fetches ahead, and its acknowledgements wait behind that fetch.
    pub(super) fn brief_wait(&self, member: &str) -> Option<Duration> {
        let mut state = self.is_ordered.then(|| self.lock())?;
        let since = state.fetchers.get(member)?.delivered_at.elapsed();
        (state.serving()?.held_by(member) > 0).then(|| (since / 4).max(Duration::from_millis(1)))
    }

    /// `None` if the share-partition delivers nothing now.
    fn step(&self, replica: &Partition, request: &AcquireRequest<'_>, reads: &Reads) -> Option<Step> {
        let (state, now) = (&mut *self.lock(), self.services.now());
        state.fetcher(request.member).fetched_at = Instant::now();
        let view = self.begin_look(state, replica).filter(|_| !state.is_draining)?;
        state.unpacked.supply_keys(state.share.as_mut()?, now);
        self.prompt_if_needed(state);
        let (share, cache, fetchers) = (state.share.as_mut()?, &mut state.unpacked, state.fetchers.len());
        let (mut records, mut bytes, mut dropped) = (Vec::new(), 0, None);
        for head in share.heads(request, fetchers) {
            let Some(record) = cache.get(head) else {
                dropped.get_or_insert(head);
                continue;
            };
            bytes += record.size_bytes;
            if bytes > request.max_bytes && !(request.is_first && records.is_empty()) {
                break;
            }
            records.push(Arc::clone(record));
        }
        let may_read_ahead = reads.count < READS_MAX && cache.has_room();
        // The oldest head is read in any case, or cached ones could pass it for ever.
        let is_oldest = |head: Offset| records.first().is_none_or(|first| head < first.record.offset);
        if let Some(head) = dropped.filter(|head| !reads.lacks_head && (may_read_ahead || is_oldest(*head))) {
            return Some(Step::Read(Missing::Head(head), cache.spans));
        }
        let unread = share
            .unread()
            .filter(|from| *from < view.visible_end(state.settings.isolation));
        if let Some(from) = unread.filter(|_| !reads.lacks_keys && (may_read_ahead || !share.has_heads())) {
            return Some(Step::Read(Missing::Keys(from), cache.spans));
        }
        let offsets: Vec<Offset> = records.iter().map(|it| it.record.offset).collect();
        let acquired = share.acquire_heads(request.member, &offsets, now);
        let is_last = acquired.iter().any(|range| share.is_last_delivery(range));
        let passes_turn = share.has_heads() && (!records.is_empty() || share.share_left(request.member, fetchers) <= 0);
        if !records.is_empty() {
            if cache.is_broker_full() {
                cache.clear();
            }
            state.fetcher(request.member).delivered_at = Instant::now();
            self.prompt_if_needed(state);
        }
        if passes_turn {
            self.wake_if_ready(state);
        }
        let delivery = Delivery {
            acquired,
            batches: Vec::new(),
            is_last,
        };
        Some(Step::Deliver(delivery, records))
    }

    /// Reads records into the cache. Fails with `None` if there are none, or if they are on their way from the bucket.
    async fn read_missing(
        self: Arc<Self>,
        replica: Arc<Partition>,
        missing: Missing,
        spans: u64,
    ) -> Result<(), Option<ErrorCode>> {
        let (Missing::Head(from) | Missing::Keys(from)) = missing;
        let _turn = self.reading.lock().await;
        let request = {
            let state = self.lock();
            if state.unpacked.spans != spans {
                return Ok(());
            }
            read_request(from, READ_BYTES, state.settings.isolation)
        };
        let erasure = replica.newest_erasure();
        let read = self.read_log(&replica, &request).await?;
        let span = if is_quick_to_unpack(&read) {
            Span::unpack(from, &read, replica.decoders())
        } else {
            let _thread = self.services.unpackers.acquire().await;
            let decoders = replica.decoders().clone();
            let unpacking = self
                .services
                .replicas
                .pool()
                .run(move || Span::unpack(from, &read, &decoders));
            unpacking.await.ok_or(None::<ErrorCode>)?
        };
        let span = span.map_err(|error| {
            if self.services.warnings.is_due(&self.key.to_string(), Instant::now()) {
                tracing::warn!(group = &*self.key.group_id, topic = %replica.topic(), partition = %replica.id().partition,
                    offset = %from, %error, "an ordered queue stops at a record that can't be read");
            }
            Some(ErrorCode::KafkaStorageError)
        })?;
        let state = &mut *self.lock();
        if state.erasure != erasure {
            return Ok(());
        }
        let (Some(share), None, false) = (&mut state.share, state.ending, span.offsets.is_empty()) else {
            return Err(None);
        };
        if let Missing::Head(_) = missing {
            span.gaps().for_each(|gap| share.on_absent(&gap));
        }
        state.unpacked.add(span, share);
        state.unpacked.supply_keys(share, self.services.now());
        self.prompt_if_needed(state);
        self.wake_if_ready(state);
        Ok(())
    }
}

impl LedState {
    fn fetcher(&mut self, member: &Arc<str>) -> &mut Fetcher {
        self.fetchers.entry(Arc::clone(member)).or_insert_with(|| Fetcher {
            fetched_at: Instant::now(),
            delivered_at: Instant::now(),
        })
    }
}

fn is_quick_to_unpack(read: &ReadResult) -> bool {
    let mut batches = read
        .records
        .iter()
        .flat_map(|buffer| records::batches(buffer, Tail::Whole));
    read.records.iter().map(|buffer| buffer.len()).sum::<usize>() <= INLINE_BYTES
        && batches.all(|batch| matches!(batch.and_then(|it| it.header.compression()), Ok(Compression::None)))
}
