//! Decides whether the leader appends a produced batch, answers it as a duplicate, or refuses it.
//!
//! - ADM-1: if the request carries a leader epoch, it must be the current one.
//! - ADM-2: with `acks=all`, the committed ISR must have at least `min.insync.replicas` members. That minimum is capped
//!   at the replication factor.
//! - ADM-3: a retried batch is answered with the offset that it got when it was first appended.
//! - ADM-4: the batches of a producer without state in this partition are appended in order. As in Kafka, the producer
//!   may start with any sequence if its state may have expired (PID-5). But its first batch may just have failed with a
//!   retriable error while later batches were in flight. The later batches must not overtake the retry. So during a 5 s
//!   window, that producer's batches with a sequence above 0 get a retriable error. The window starts at an election,
//!   or when the partition refuses any batch for too few in-sync replicas, a full disk or a stranded leader.
//! - ADM-5: in the same 5 s window, a batch that leaves a gap in the sequence numbers also gets a retriable error.
//!   OUT_OF_ORDER_SEQUENCE_NUMBER would make librdkafka start a new producer epoch for all its partitions. librdkafka
//!   would then write the unacknowledged batches of other partitions a second time.

use records::{BatchHeader, EndTransactionMarker};
use thiserror::Error;
use types::{LeaderEpoch, ProducerId, TimestampMs, TransactionMarker, TransactionVersion};

use crate::epoch_check::{EpochMismatch, check_epoch};
use crate::leader::LeaderState;
pub use crate::producer_state::Admission;
use crate::producer_state::{ProducerStates, SequenceError};

/// The acknowledgement that the producer waits for (`acks`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    /// None (`acks=0`).
    None,
    /// The leader has appended the batch (`acks=1`).
    Leader,
    /// The high watermark has passed the batch (`acks=all`).
    All,
}

impl Acks {
    /// Converts the `acks` field of a Produce request. Returns `None` for an invalid value (INVALID_REQUIRED_ACKS).
    #[must_use]
    pub fn from_wire(acks: i16) -> Option<Self> {
        match acks {
            0 => Some(Self::None),
            1 => Some(Self::Leader),
            -1 => Some(Self::All),
            _ => None,
        }
    }
}

/// A produced batch, with the request fields and times that decide whether the leader appends it.
#[derive(Debug, Clone, Copy)]
pub struct ProduceAttempt<'a> {
    /// The batch's header. The caller has checked size, format and CRC.
    pub header: &'a BatchHeader,
    /// The request's `acks`.
    pub acks: Acks,
    /// The leader epoch from the client's metadata, if the request carries one.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The leader's current time, by a clock without jumps.
    pub now: TimestampMs,
    /// When this partition last refused a batch with a retriable error.
    pub refused_at: Option<TimestampMs>,
}

/// The reason for refusing a batch.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AdmissionRefusal {
    /// The client's leader epoch isn't the current one.
    #[error(transparent)]
    Epoch(#[from] EpochMismatch),
    /// The request has `acks=all`, and the committed ISR is smaller than `min.insync.replicas`.
    #[error("the in-sync replicas ({isr}) are fewer than min.insync.replicas ({min})")]
    NotEnoughReplicas {
        /// The number of members of the committed ISR.
        isr: usize,
        /// The effective `min.insync.replicas`.
        min: usize,
    },
    /// An earlier batch of the producer is missing, and its retry may be in flight (ADM-4, ADM-5).
    #[error(
        "the batch is refused for now, because producer {0} may still be retrying an earlier batch that must be \
         appended first"
    )]
    MayOvertake(ProducerId),
    /// The producer is unknown, and must wait for memory (PID-4).
    #[error("the broker lacks the memory for the state of producer {0}. Retry later, or reuse producers")]
    NoMemory(ProducerId),
    /// The producer's epoch or sequence is wrong.
    #[error(transparent)]
    Sequence(#[from] SequenceError),
}

/// For this long after an election or a refused batch, the leader assumes that a producer's batches may arrive out of
/// order (ADM-4). The window allows for a connection that stalls between two batches that were sent together. It
/// doesn't cover a batch sent to an unresponsive leader, which clients retry after 30 s or more. A window that long
/// could delay later batches for 30 s.
pub(crate) const UNSETTLED_MS: i64 = 5_000;

/// Checks the request's leader epoch (ADM-1) and the size of the ISR (ADM-2).
fn check_leader(leader: &LeaderState, attempt: &ProduceAttempt<'_>) -> Result<(), AdmissionRefusal> {
    check_epoch(leader.leader_epoch(), attempt.leader_epoch)?;
    if attempt.acks == Acks::All && leader.is_under_min_isr() {
        return Err(AdmissionRefusal::NotEnoughReplicas {
            isr: leader.isr().committed().len(),
            min: leader.effective_min_isr(),
        });
    }
    Ok(())
}

/// Decides whether the leader appends a transaction marker. A marker is appended even if no transaction is open,
/// because it fences older producer epochs.
///
/// # Errors
/// See [`AdmissionRefusal`].
pub fn admit_marker(
    leader: &LeaderState,
    producers: &ProducerStates,
    attempt: &ProduceAttempt<'_>,
    marker: &TransactionMarker,
) -> Result<Admission, AdmissionRefusal> {
    check_leader(leader, attempt)?;
    let record = EndTransactionMarker {
        committed: marker.committed,
        coordinator_epoch: marker.coordinator_epoch,
    };
    let version = match marker.version {
        TransactionVersion::V1 => 1,
        TransactionVersion::V2 => 2,
    };
    producers.check_marker(attempt.header, &record, version)?;
    Ok(Admission::Append)
}

/// Decides whether the leader appends a batch.
///
/// # Errors
/// See [`AdmissionRefusal`].
pub fn admit(
    leader: &LeaderState,
    producers: &ProducerStates,
    attempt: &ProduceAttempt<'_>,
) -> Result<Admission, AdmissionRefusal> {
    check_leader(leader, attempt)?;
    let header = attempt.header;
    let is_recent = |then: TimestampMs| attempt.now.since(then) < UNSETTLED_MS;
    // Shortly after a refusal or an election, the retry of an earlier batch may be in flight. If there is no such
    // retry, refusing this batch only costs the producer an extra attempt.
    let unsettled = attempt.refused_at.is_some_and(is_recent) || is_recent(leader.led_since());
    let skips = header.has_producer_id() && header.base_sequence > 0;
    if skips && unsettled && !producers.knows_sequence(header) && producers.may_have_forgotten(header.producer_id) {
        return Err(AdmissionRefusal::MayOvertake(header.producer_id));
    }
    let checked = producers.check(attempt.header);
    if unsettled && matches!(checked, Err(SequenceError::OutOfOrderSequence { .. })) {
        return Err(AdmissionRefusal::MayOvertake(header.producer_id));
    }
    Ok(checked?)
}

#[cfg(test)]
mod tests {
    use types::{BrokerEpoch, BrokerId, Offset, PartitionEpoch, ProducerEpoch};

    use super::*;
    use crate::LeadershipStart;

    fn leader(led_since: TimestampMs) -> LeaderState {
        let start = LeadershipStart {
            local: BrokerId(1),
            local_epoch: BrokerEpoch(1),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            replicas: vec![BrokerId(1)],
            isr: vec![BrokerId(1)],
            log_end_offset: Offset(10),
            acknowledgeable_end: Offset(10),
            high_watermark: Offset(10),
            min_insync_replicas: crate::MinIsr::Set(1),
            lag_time_max_ms: 1_000,
        };
        LeaderState::new(start, led_since).0
    }

    fn header(sequence: i32) -> BatchHeader {
        let mut builder = records::BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), sequence);
        builder.append(records::NewRecord::new(TimestampMs(0), Vec::new(), Vec::new()));
        records::Batch::parse(&builder.finish().unwrap()).unwrap().header
    }

    /// The first of two batches arrived shortly before the election, the second one after it.
    #[test]
    fn an_unknown_producers_second_batch_does_not_overtake_its_first_at_a_failover() {
        let since = TimestampMs(1_000);
        let (leader, mut producers) = (leader(since), ProducerStates::new());
        let decide = |producers: &ProducerStates, sequence, now| {
            let header = header(sequence);
            let attempt = ProduceAttempt {
                header: &header,
                acks: Acks::All,
                leader_epoch: None,
                now,
                refused_at: None,
            };
            admit(&leader, producers, &attempt)
        };
        let overtakes = Err(AdmissionRefusal::MayOvertake(ProducerId(7)));
        assert_eq!(decide(&producers, 3, since.plus_ms(10)), overtakes);
        assert_eq!(decide(&producers, 0, since.plus_ms(20)), Ok(Admission::Append));
        assert!(decide(&producers, 3, since.plus_ms(UNSETTLED_MS)).is_err());
        producers.may_have_forgotten_below(ProducerId(8));
        assert_eq!(decide(&producers, 3, since.plus_ms(10)), overtakes);
        assert_eq!(
            decide(&producers, 3, since.plus_ms(UNSETTLED_MS)),
            Ok(Admission::Append)
        );
        // A marker doesn't tell the producer's sequence.
        let marker = EndTransactionMarker {
            committed: true,
            coordinator_epoch: 0,
        };
        producers.on_marker(&header(-1), &marker, since);
        assert_eq!(decide(&producers, 3, since.plus_ms(10)), overtakes);
        assert_eq!(
            decide(&producers, 3, since.plus_ms(UNSETTLED_MS)),
            Ok(Admission::Append)
        );
        producers.on_append(&header(2), since);
        assert_eq!(decide(&producers, 3, since.plus_ms(30)), Ok(Admission::Append));
    }

    /// The ISR was too small for a producer's first two batches, and large enough for the third.
    #[test]
    fn an_unknown_producers_third_batch_does_not_overtake_two_that_were_refused() {
        let (leader, mut producers) = (leader(TimestampMs(1_000)), ProducerStates::new());
        producers.may_have_forgotten_below(ProducerId(8));
        let refused = TimestampMs(20_000);
        let decide = |sequence, now| {
            let header = header(sequence);
            let attempt = ProduceAttempt {
                header: &header,
                acks: Acks::All,
                leader_epoch: None,
                now,
                refused_at: Some(refused),
            };
            admit(&leader, &producers, &attempt)
        };
        let overtakes = Err(AdmissionRefusal::MayOvertake(ProducerId(7)));
        assert_eq!(decide(6, refused.plus_ms(1)), overtakes);
        assert_eq!(decide(0, refused.plus_ms(2)), Ok(Admission::Append));
        assert_eq!(decide(6, refused.plus_ms(UNSETTLED_MS)), Ok(Admission::Append));
    }

    /// The first of two in-flight batches was refused because the log directory was full. The second batch must get a
    /// retriable error instead of OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[test]
    fn a_sequence_gap_is_retriable_only_after_a_refusal_or_an_election() {
        let since = TimestampMs(1_000);
        let (leader, mut producers) = (leader(since), ProducerStates::new());
        producers.on_append(&header(0), since);
        let decide = |sequence, now, refused_at| {
            let header = header(sequence);
            let attempt = ProduceAttempt {
                header: &header,
                acks: Acks::All,
                leader_epoch: None,
                now,
                refused_at,
            };
            admit(&leader, &producers, &attempt)
        };
        let overtakes = Err(AdmissionRefusal::MayOvertake(ProducerId(7)));
        let out_of_order = Err(AdmissionRefusal::Sequence(SequenceError::OutOfOrderSequence {
            producer_id: ProducerId(7),
            sequence: 2,
            last_sequence: 0,
        }));
        let refused = since.plus_ms(20_000);
        assert_eq!(decide(2, refused.plus_ms(10), Some(refused)), overtakes);
        assert_eq!(decide(1, refused.plus_ms(20), Some(refused)), Ok(Admission::Append));
        assert_eq!(decide(2, refused.plus_ms(UNSETTLED_MS), Some(refused)), out_of_order);
        assert_eq!(decide(2, refused, None), out_of_order);
        // The gap is also retriable just after an election, because the missing batch may have arrived before this
        // broker became the leader.
        assert_eq!(decide(2, since.plus_ms(10), None), overtakes);
    }
}
