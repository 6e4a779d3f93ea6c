//! VALID: a producer sends batches with a right CRC that Kafka's consumers can't read. None may be acknowledged.

use bytes::Bytes;
use rand::seq::IndexedRandom;
use records::{BATCH_HEADER_BYTES, Batch, BatchBuilder, Compression, LOG_OVERHEAD_BYTES, NewRecord, compress};
use types::{ErrorCode, TimestampMs, TopicIdPartition};

use super::producer::Producer;

/// The position of the first byte that the CRC covers.
const CRC_FROM: usize = 21;
const YEAR_MS: i64 = 365 * 86_400_000;

/// What is wrong with a batch.
#[derive(Debug, Clone, Copy)]
pub(super) enum Flaw {
    NoRecords,
    NotCompressed,
    FewerThanCounted,
    MoreThanCounted,
    RepeatedOffsets,
    RepeatedOffsetsCompressed,
    TrailingBytes,
    HiddenTimestamp,
}

impl Flaw {
    pub(super) const ALL: [Self; 8] = [
        Self::NoRecords,
        Self::NotCompressed,
        Self::FewerThanCounted,
        Self::MoreThanCounted,
        Self::RepeatedOffsets,
        Self::RepeatedOffsetsCompressed,
        Self::TrailingBytes,
        Self::HiddenTimestamp,
    ];

    /// A batch with this flaw, whose header announces three records of the time `now`.
    fn batch(self, now: TimestampMs) -> Option<Bytes> {
        let valid = |times: &[TimestampMs]| {
            let records = times.iter().map(|time| NewRecord::new(*time, "key", "invalid"));
            Batch::parse(&records.fold(BatchBuilder::new(), BatchBuilder::with).finish().ok()?).ok()
        };
        let records = |times: &[TimestampMs]| Some(valid(times)?.payload().to_vec());
        let (compression, payload) = match self {
            Self::NoRecords => (Compression::None, vec![0xff; 40]),
            Self::NotCompressed => (Compression::Gzip, records(&[now; 3])?),
            Self::FewerThanCounted => (Compression::None, records(&[now; 2])?),
            Self::MoreThanCounted => (Compression::None, records(&[now; 5])?),
            Self::RepeatedOffsets => (Compression::None, records(&[now])?.repeat(3)),
            Self::RepeatedOffsetsCompressed => (
                Compression::Snappy,
                compress(Compression::Snappy, records(&[now])?.repeat(3)).ok()?,
            ),
            Self::TrailingBytes => (Compression::None, [records(&[now; 3])?, vec![1, 2]].concat()),
            Self::HiddenTimestamp => (Compression::None, records(&[now, TimestampMs(now.0 + YEAR_MS), now])?),
        };
        let mut header = valid(&[now; 3])?.header;
        header.attributes = header.attributes.with_compression(compression);
        header.batch_length = i32::try_from(BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES + payload.len()).ok()?;
        header.crc = types::crc32c(&[&header.encode()[CRC_FROM..], &payload].concat());
        Some([&header.encode()[..], &payload].concat().into())
    }
}

impl Producer {
    /// Sends invalid batches to random partitions until the clients stop.
    pub(super) async fn run_invalid(mut self) {
        while !self.router.client.clients.stopping() {
            let flaw = Flaw::ALL.choose(&mut self.router.client.dice).copied();
            if let (Some(id), Some(flaw)) = (self.any_partition(), flaw) {
                self.send_invalid(id, flaw).await;
            }
            self.router.client.rest(200..1_200).await;
        }
    }

    /// Sends one invalid batch, once.
    pub(super) async fn send_invalid(&mut self, id: TopicIdPartition, flaw: Flaw) {
        let batch = flaw.batch(self.router.client.clients.network.now());
        if let Some((ErrorCode::None, offset)) = self.produce(id, batch).await {
            let name = self.ledger.lock().name(id);
            let why = format!("a batch with {flaw:?} was acknowledged at {offset} of {name}");
            self.router.client.clients.history.odd("VALID", why);
        }
    }
}
