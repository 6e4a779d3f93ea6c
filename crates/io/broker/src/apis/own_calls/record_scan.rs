//! Passes a replica's committed records to a visitor, for a limited time. Erased records are left out.

use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use partition::IsolationLevel;
use records::{BatchError, Decoders, Record, Tail, batches};
use replicas::{KafkaError as _, Partition, ReadRequest, awaits_download};
use tokio::time::{Instant, sleep};
use types::{ErrorCode, Offset};

use crate::apis::controller_call::ApiError;
use crate::context::BrokerContext;

const READ_BYTES: usize = 1 << 20;
const DOWNLOAD_PAUSE: Duration = Duration::from_millis(20);

/// Looks at each record, on a blocking thread.
pub(super) trait Visitor: Send + 'static {
    /// A break ends the scan at this record.
    fn visit(&mut self, record: Record) -> ControlFlow<()>;
}

/// How far a scan has come.
pub(super) struct Scan<V> {
    pub(super) visitor: V,
    /// Where the next scan begins. After a break, it is the offset of that record.
    pub(super) next: Offset,
    /// The high watermark when the scan began.
    pub(super) end: Offset,
    /// Whether the visitor has ended the scan.
    pub(super) is_stopped: bool,
}

impl<V: Visitor> Scan<V> {
    fn add(mut self, slices: &[Bytes], decoders: &Decoders) -> Result<Self, BatchError> {
        for batch in slices.iter().flat_map(|slice| batches(slice, Tail::Whole)) {
            let batch = batch?;
            for record in batch.stream(decoders).filter(|_| !batch.header.is_control()) {
                let record = record?;
                let offset = record.offset;
                if offset >= self.next && self.visitor.visit(record).is_break() {
                    (self.next, self.is_stopped) = (offset, true);
                    return Ok(self);
                }
            }
            self.next = self.next.max(batch.header.next_offset());
        }
        Ok(self)
    }
}

/// Reads from `from` until the high watermark or the deadline. The replica must be in sync.
pub(super) async fn scan<V: Visitor>(
    broker: &BrokerContext,
    partition: &Partition,
    from: Offset,
    deadline: Instant,
    visitor: V,
) -> Result<Scan<V>, ApiError> {
    let mut scan = Scan {
        visitor,
        next: from,
        end: partition.read_view().high_watermark,
        is_stopped: false,
    };
    loop {
        scan.next = scan.next.max(partition.read_view().log_start_offset);
        if scan.is_stopped || scan.next >= scan.end || Instant::now() >= deadline {
            return Ok(scan);
        }
        let request = ReadRequest {
            from: scan.next,
            max_bytes: READ_BYTES,
            min_one: true,
            leader_epoch: None,
            last_fetched_epoch: None,
            from_follower: true,
            isolation: IsolationLevel::ReadUncommitted,
        };
        let read = broker.reader.read(partition, &request).await;
        let read = read.map_err(|error| ApiError::new(error.code(), error.to_string()))?;
        if awaits_download(&read) {
            sleep(DOWNLOAD_PAUSE).await;
        } else if read.records.is_empty() {
            scan.next = scan.end;
        } else {
            let decoders = partition.decoders().clone();
            let job = move || scan.add(&read.records, &decoders);
            let added = broker.replicas.pool().run(job).await;
            let added = added.ok_or_else(|| ApiError::new(ErrorCode::NotLeaderOrFollower, "the broker is stopping"))?;
            scan = added.map_err(|error| ApiError::new(ErrorCode::InvalidRecord, error.to_string()))?;
        }
    }
}
