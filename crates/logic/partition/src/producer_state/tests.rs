//! Tests of the producer state: sequences, epochs, transactions, eviction and Kafka's snapshot format.

use proptest::prelude::*;
use records::{Batch, BatchBuilder, BatchHeader, EndTransactionMarker, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::*;

#[path = "overtaken_tests.rs"]
mod overtaken;
#[path = "stored_tests.rs"]
mod stored;

const NOW: TimestampMs = TimestampMs(1_000_000);
const PID: i64 = 7;

/// A batch of `count` records, after the leader has assigned it `offset`.
fn batch(pid: i64, epoch: i16, sequence: i32, count: usize, offset: i64) -> BatchHeader {
    let mut builder =
        BatchBuilder::new()
            .base_offset(Offset(offset))
            .producer(ProducerId(pid), ProducerEpoch(epoch), sequence);
    for _ in 0..count {
        builder.append(NewRecord::new(TimestampMs(500), "k", "v"));
    }
    Batch::parse(&builder.finish().unwrap()).unwrap().header
}

fn transactional(mut header: BatchHeader) -> BatchHeader {
    header.attributes = header.attributes.with_transactional(true);
    header
}

fn marker_header(pid: i64, epoch: i16, offset: i64) -> BatchHeader {
    let marker = EndTransactionMarker {
        committed: true,
        coordinator_epoch: 0,
    };
    let builder = BatchBuilder::end_transaction(ProducerId(pid), ProducerEpoch(epoch), marker, TimestampMs(600))
        .base_offset(Offset(offset));
    Batch::parse(&builder.finish().unwrap()).unwrap().header
}

fn with(headers: &[BatchHeader]) -> ProducerStates {
    let mut states = ProducerStates::new();
    for header in headers {
        states.on_append(header, NOW);
    }
    states
}

fn out_of_order(sequence: i32, last_sequence: i32) -> Result<Admission, SequenceError> {
    Err(SequenceError::OutOfOrderSequence {
        producer_id: ProducerId(PID),
        sequence,
        last_sequence,
    })
}

#[test]
fn the_states_before_an_offset_and_the_later_batches_give_the_present_states() {
    let log: Vec<_> = (0..8)
        .map(|at| batch(PID, 0, at, 1, at.into()))
        .chain([batch(PID + 1, 2, 0, 1, 8)])
        .collect();
    for (at, next) in log.iter().enumerate() {
        let mut states = with(&log).before(next.base_offset);
        let mut restarted = states.clone();
        restarted.may_have_forgotten_below(ProducerId(PID + 2));
        assert_eq!(restarted.check(next), Ok(Admission::Append));
        log[at..].iter().for_each(|header| states.on_append(header, NOW));
        assert_eq!(states, with(&log));
    }
}

#[test]
fn batches_without_a_producer_id_are_not_tracked() {
    let plain = batch(-1, -1, -1, 1, 0);
    let states = with(&[plain]);
    assert!(states.is_empty());
    assert_eq!(states.check(&plain), Ok(Admission::Append));
}

/// A producer's first batch may still be in flight to an unresponsive old leader. If the new leader accepted the second
/// batch, librdkafka would treat both batches as acknowledged.
#[test]
fn an_unknown_producer_starts_at_sequence_0_unless_its_state_may_have_been_removed() {
    let mut states = ProducerStates::new();
    let later = batch(PID, 3, 42, 1, 0);
    assert_eq!(states.check(&later), out_of_order(42, -1));
    assert_eq!(states.check(&batch(PID, 3, 0, 1, 0)), Ok(Admission::Append));
    states.may_have_forgotten_below(ProducerId(PID));
    assert_eq!(states.check(&later), out_of_order(42, -1));
    states.may_have_forgotten_below(ProducerId(PID + 1));
    assert_eq!(states.check(&later), Ok(Admission::Append));
}

#[test]
fn only_a_producer_with_an_older_id_than_the_last_removed_one_may_start_at_any_sequence() {
    let mut states = ProducerStates::new();
    states.on_append(&batch(PID, 0, 0, 1, 0), NOW);
    assert_eq!(states.expire(NOW.plus_ms(1_000), 1_000), 1);
    assert_eq!(states.check(&batch(PID, 0, 1, 1, 0)), Ok(Admission::Append));
    assert!(states.check(&batch(PID + 1, 0, 1, 1, 0)).is_err());
}

#[test]
fn a_gap_is_refused_and_the_next_sequence_is_accepted() {
    let states = with(&[batch(PID, 0, 0, 3, 10)]);
    assert_eq!(states.check(&batch(PID, 0, 3, 1, 0)), Ok(Admission::Append));
    assert_eq!(states.check(&batch(PID, 0, 4, 1, 0)), out_of_order(4, 2));
    // Clients retry whole batches, so a batch that covers only part of an earlier batch isn't a duplicate.
    assert_eq!(states.check(&batch(PID, 0, 1, 2, 0)), out_of_order(1, 2));
}

#[test]
fn a_retry_is_answered_with_the_offsets_of_the_first_attempt() {
    let states = with(&[batch(PID, 0, 0, 3, 10), batch(PID, 0, 3, 2, 20)]);
    let first_try = Admission::Duplicate {
        base_offset: Offset(10),
        last_offset: Offset(12),
        timestamp: TimestampMs(500),
    };
    assert_eq!(states.check(&batch(PID, 0, 0, 3, 0)), Ok(first_try));
}

#[test]
fn a_retry_of_the_sixth_last_batch_is_refused() {
    let states = with(&(0..6).map(|at| batch(PID, 0, at, 1, i64::from(at))).collect::<Vec<_>>());
    assert!(matches!(
        states.check(&batch(PID, 0, 1, 1, 0)),
        Ok(Admission::Duplicate { .. })
    ));
    assert_eq!(states.check(&batch(PID, 0, 0, 1, 0)), out_of_order(0, 5));
}

#[test]
fn a_new_epoch_starts_at_sequence_zero_and_fences_the_old_one() {
    let states = with(&[batch(PID, 1, 0, 3, 0)]);
    assert_eq!(states.check(&batch(PID, 2, 3, 1, 0)), out_of_order(3, -1));
    assert_eq!(states.check(&batch(PID, 2, 0, 1, 0)), Ok(Admission::Append));
    let stale = SequenceError::InvalidProducerEpoch {
        producer_id: ProducerId(PID),
        epoch: ProducerEpoch(0),
        current: ProducerEpoch(1),
    };
    assert_eq!(states.check(&batch(PID, 0, 0, 3, 0)), Err(stale));
}

#[test]
fn after_the_largest_sequence_comes_zero() {
    let across = batch(PID, 0, i32::MAX - 1, 4, 100);
    assert_eq!(across.last_sequence(), 1);
    let mut states = with(&[across]);
    assert!(matches!(states.check(&across), Ok(Admission::Duplicate { .. })));
    assert_eq!(states.check(&batch(PID, 0, 2, 1, 0)), Ok(Admission::Append));
    states.on_append(&batch(PID, 0, 2, 1, 104), NOW);
    let mut at_the_end = with(&[batch(PID, 0, i32::MAX, 1, 0)]);
    assert_eq!(at_the_end.check(&batch(PID, 0, 0, 1, 0)), Ok(Admission::Append));
    at_the_end.on_append(&batch(PID, 0, 0, 1, 1), NOW);
    assert_eq!(at_the_end.check(&batch(PID, 0, 1, 1, 0)), Ok(Admission::Append));
}

#[test]
fn a_transaction_is_open_from_its_first_record_to_its_marker() {
    let mut states = with(&[
        transactional(batch(PID, 0, 0, 2, 10)),
        transactional(batch(8, 0, 0, 1, 12)),
    ]);
    states.on_append(&transactional(batch(PID, 0, 2, 1, 13)), NOW);
    assert_eq!(states.first_undecided_offset(), Some(Offset(10)));
    let plain = states.check(&batch(PID, 0, 3, 1, 0));
    assert_eq!(
        plain,
        Err(SequenceError::InvalidTxnState {
            producer_id: ProducerId(PID)
        })
    );

    let marker = EndTransactionMarker {
        committed: false,
        coordinator_epoch: 4,
    };
    let ended = states.on_marker(&marker_header(PID, 1, 14), &marker, NOW);
    let expected = CompletedTransaction {
        producer_id: ProducerId(PID),
        first_offset: Offset(10),
        last_offset: Offset(14),
        aborted: true,
    };
    assert_eq!(ended, Some(expected));
    assert_eq!(states.first_undecided_offset(), Some(Offset(12)));
    // The marker raised the epoch, so the next transaction starts at sequence 0.
    assert_eq!(
        states.check(&transactional(batch(PID, 1, 0, 1, 0))),
        Ok(Admission::Append)
    );
    assert_eq!(
        states.check(&transactional(batch(PID, 1, 3, 1, 0))),
        out_of_order(3, -1)
    );
    assert_eq!(states.on_marker(&marker_header(PID, 1, 15), &marker, NOW), None);
}

/// The state of a replica whose log begins with a marker of epoch 3, and which opened it after the id was allocated.
fn with_only_a_marker() -> ProducerStates {
    let marker = EndTransactionMarker {
        committed: true,
        coordinator_epoch: 0,
    };
    let mut states = ProducerStates::new();
    states.on_marker(&marker_header(PID, 3, 10), &marker, NOW);
    assert_eq!(
        states.check(&transactional(batch(PID, 3, 10, 1, 0))),
        out_of_order(10, -1)
    );
    states.may_have_forgotten_below(ProducerId(PID + 1));
    states
}

#[test]
fn a_producer_continues_after_a_marker_whose_batches_are_deleted() {
    let states = with_only_a_marker();
    let mut loaded = states.clone();
    loaded.clear();
    loaded.load(decode_snapshot(&encode_snapshot(&states)).unwrap(), NOW);
    for mut states in [states, loaded] {
        let next = |epoch, sequence| transactional(batch(PID, epoch, sequence, 1, 11));
        assert_eq!(states.check(&next(3, 10)), Ok(Admission::Append));
        assert_eq!(states.check(&next(4, 10)), out_of_order(10, -1));
        let fenced = states.check(&next(2, 10));
        assert!(matches!(fenced, Err(SequenceError::InvalidProducerEpoch { .. })));
        states.on_append(&next(3, 10), NOW);
        assert_eq!(states.check(&next(3, 12)), out_of_order(12, 10));
    }
}

/// TXGUARD-3.
#[test]
fn after_a_marker_without_batches_no_batch_overtakes_one_that_waits() {
    use types::TransactionVersion::{V1, V2};
    let (states, producer) = (with_only_a_marker(), types::ProducerIdAndEpoch::new(PID, 3));
    for (version, first) in [(V1, 10), (V2, 0)] {
        let mut guards = crate::TransactionGuards::default();
        guards.begin(&states, producer, 10, version, NOW).unwrap();
        let guard = guards.begin(&states, producer, 11, version, NOW).unwrap();
        let check = |sequence| guards.check(&states, &transactional(batch(PID, 3, sequence, 1, 0)), guard);
        assert_eq!((check(first), check(first + 1).is_err()), (Ok(()), true));
    }
}

#[test]
fn markers_are_fenced_by_producer_and_coordinator_epoch() {
    let mut states = with(&[transactional(batch(PID, 5, 0, 1, 0))]);
    let marker = EndTransactionMarker {
        committed: true,
        coordinator_epoch: 3,
    };
    assert!(states.check_marker(&marker_header(PID, 4, 1), &marker, 0).is_err());
    assert_eq!(states.check_marker(&marker_header(PID, 5, 1), &marker, 1), Ok(()));
    assert!(
        states.check_marker(&marker_header(PID, 5, 1), &marker, 2).is_err(),
        "it would end the next transaction"
    );
    assert_eq!(states.check_marker(&marker_header(PID, 6, 1), &marker, 2), Ok(()));
    let _ = states.on_marker(&marker_header(PID, 6, 1), &marker, NOW);
    assert_eq!(
        states.check_marker(&marker_header(PID, 6, 2), &marker, 2),
        Ok(()),
        "the same marker again"
    );
    let deposed = EndTransactionMarker {
        coordinator_epoch: 2,
        ..marker
    };
    assert!(matches!(
        states.check_marker(&marker_header(PID, 7, 2), &deposed, 2),
        Err(SequenceError::TransactionCoordinatorFenced { .. })
    ));
}

#[test]
fn idle_producers_expire_unless_a_transaction_is_open() {
    let mut states = ProducerStates::new();
    states.on_append(&batch(1, 0, 0, 1, 0), TimestampMs(0));
    states.on_append(&transactional(batch(2, 0, 0, 1, 1)), TimestampMs(0));
    states.on_append(&batch(3, 0, 0, 1, 2), TimestampMs(60));
    assert_eq!(states.expire(TimestampMs(99), 100), 0);
    assert_eq!(states.expire(TimestampMs(100), 100), 1);
    let left: Vec<_> = states.entries().map(|entry| entry.producer_id.0).collect();
    assert_eq!(left, [2, 3]);
}

#[test]
fn shedding_spares_transactions_and_is_remembered_until_the_states_would_have_expired() {
    let mut states = ProducerStates::new();
    states.on_append(&transactional(batch(1, 0, 0, 1, 0)), TimestampMs(0));
    states.on_append(&batch(3, 0, 0, 1, 1), TimestampMs(5));
    states.on_append(&batch(2, 0, 0, 1, 2), TimestampMs(10));
    states.shed(1);
    let mut restarted = ProducerStates::new();
    restarted.load(decode_snapshot(&encode_snapshot(&states)).unwrap(), TimestampMs(5));
    for mut states in [states, restarted] {
        states.expire(TimestampMs(104), 100);
        let left: Vec<_> = states.entries().map(|entry| entry.producer_id.0).collect();
        assert_eq!(left, [1, 2]);
        assert_eq!(
            [0, 3, 4].map(|id| states.may_have_shed(ProducerId(id))),
            [false, true, false]
        );
        states.expire(TimestampMs(105), 100);
        assert!(!states.has_shed());
    }
}

#[test]
fn a_retry_is_recognised_after_many_other_producers() {
    let (mut states, first) = (ProducerStates::new(), batch(0, 0, 0, 1, 0));
    for producer_id in (0..=100_000).map(ProducerId) {
        states.on_append(&BatchHeader { producer_id, ..first }, NOW);
    }
    assert!(matches!(states.check(&first), Ok(Admission::Duplicate { .. })));
}

/// The body of a snapshot file, written by hand from Kafka's schema. It has one producer with a batch and an open
/// transaction.
const KAFKA_ENTRY: [u8; 50] = [
    0, 0, 0, 1, // count
    0, 0, 0, 0, 0, 0, 0, 7, // producer id
    0, 2, // epoch
    0, 0, 0, 9, // last sequence
    0, 0, 0, 0, 0, 0, 0, 109, // last offset
    0, 0, 0, 4, // offset delta
    0, 0, 0, 0, 0, 0, 1, 0xf4, // timestamp
    0xff, 0xff, 0xff, 0xff, // coordinator epoch
    0, 0, 0, 0, 0, 0, 0, 105, // first offset of the transaction
];

#[test]
fn a_snapshot_has_kafkas_bytes() {
    let mut expected = vec![0, 1];
    expected.extend(types::crc32c(&KAFKA_ENTRY).to_be_bytes());
    expected.extend(KAFKA_ENTRY);
    let states = with(&[transactional(batch(PID, 2, 5, 5, 105))]);
    assert_eq!(encode_snapshot(&states), expected);
    let mut empty = vec![0, 1];
    empty.extend(types::crc32c(&[0; 4]).to_be_bytes());
    empty.extend([0; 4]);
    assert_eq!(encode_snapshot(&ProducerStates::new()), empty);
}

#[test]
fn a_producer_continues_after_its_state_was_loaded() {
    let states = with(&[batch(PID, 2, 0, 5, 100), transactional(batch(PID, 2, 5, 5, 105))]);
    let mut restored = ProducerStates::new();
    restored.load(decode_snapshot(&encode_snapshot(&states)).unwrap(), NOW);
    assert_eq!(restored.first_undecided_offset(), Some(Offset(105)));
    assert_eq!(
        restored.check(&transactional(batch(PID, 2, 10, 1, 0))),
        Ok(Admission::Append)
    );
    assert!(matches!(
        restored.check(&transactional(batch(PID, 2, 5, 5, 0))),
        Ok(Admission::Duplicate {
            base_offset: Offset(105),
            ..
        })
    ));
    restored.clear();
    assert_eq!(restored, ProducerStates::new());
}

/// Five batches are in flight and their responses are lost. After the leader's restart, the client sends all five again.
#[test]
fn all_batches_in_flight_are_recognised_as_retries_after_a_restart() {
    let headers: Vec<_> = (0..6)
        .map(|at| batch(PID, 2, 2 * at, 2, 100 + 2 * i64::from(at)))
        .collect();
    let states = with(&headers);
    let mut restored = ProducerStates::new();
    restored.load(decode_snapshot(&encode_snapshot(&states)).unwrap(), NOW);
    assert!(matches!(
        restored.check(&headers[0]),
        Err(SequenceError::OutOfOrderSequence { .. })
    ));
    for header in &headers[1..] {
        let expected = Admission::Duplicate {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            timestamp: header.max_timestamp,
        };
        assert_eq!(restored.check(header), Ok(expected));
    }
}

#[test]
fn a_damaged_snapshot_is_refused() {
    let mut bytes = encode_snapshot(&with(&[batch(PID, 0, 0, 1, 0)]));
    assert_eq!(decode_snapshot(&bytes[..5]), Err(SnapshotError::Length(5)));
    bytes[20] ^= 1;
    assert!(matches!(decode_snapshot(&bytes), Err(SnapshotError::Crc { .. })));
    bytes[1] = 2;
    assert_eq!(decode_snapshot(&bytes), Err(SnapshotError::Version(2)));
    let huge = [0x7f, 0xff, 0xff, 0xff];
    let mut lying = vec![0, 1];
    lying.extend(types::crc32c(&huge).to_be_bytes());
    lying.extend(huge);
    assert_eq!(decode_snapshot(&lying), Err(SnapshotError::Length(10)));
}

/// A model of a partition leader and two producers. The modelled network reorders and duplicates requests, and loses
/// responses.
struct World {
    states: ProducerStates,
    /// The producer index and batch number of each appended batch, in log order.
    log: Vec<(usize, usize)>,
    log_end: i64,
    /// The number of acknowledged batches of each client.
    acknowledged: [usize; 2],
    sizes: Vec<usize>,
    sequences: Vec<i32>,
}

impl World {
    fn new(sizes: Vec<usize>, first_sequence: i32) -> Self {
        let mut sequences = vec![first_sequence];
        for &size in &sizes {
            let next = i64::from(*sequences.last().unwrap()) + size as i64;
            sequences.push((next & i64::from(i32::MAX)) as i32);
        }
        let mut states = ProducerStates::new();
        if first_sequence > 0 {
            states.may_have_forgotten_below(ProducerId(2));
        }
        Self {
            states,
            log: Vec::new(),
            log_end: 0,
            acknowledged: [0; 2],
            sizes,
            sequences,
        }
    }

    fn deliver(&mut self, producer: usize, number: usize, answered: bool) {
        let id = ProducerId(producer as i64);
        let taken_for_forgotten = self.states.entry(id).is_none() && self.states.may_have_forgotten(id);
        // A client has at most five batches in flight. The leader accepts any first sequence of a producer that may have been removed, so
        // the model delivers such a producer's first batch before the others.
        if number >= self.sizes.len()
            || number >= self.acknowledged[producer] + BATCHES_RETAINED
            || (taken_for_forgotten && number > 0)
        {
            return;
        }
        let header = batch(
            producer as i64,
            0,
            self.sequences[number],
            self.sizes[number],
            self.log_end,
        );
        match self.states.check(&header) {
            Ok(Admission::Append) => {
                self.states.on_append(&header, NOW);
                self.log.push((producer, number));
                self.log_end = header.next_offset().0;
            }
            Ok(Admission::Duplicate {
                base_offset,
                last_offset,
                ..
            }) => {
                assert_eq!(last_offset.0 - base_offset.0 + 1, self.sizes[number] as i64);
                assert!(last_offset.0 < self.log_end);
            }
            Err(_) => return,
        }
        if answered && number == self.acknowledged[producer] {
            self.acknowledged[producer] += 1;
        }
    }
}

proptest! {
    #[test]
    fn whatever_the_network_does_each_batch_is_appended_once_and_in_order(
        sizes in proptest::collection::vec(1_usize..4, 1..12),
        first_sequence in prop_oneof![Just(0), Just(i32::MAX - 5), Just(i32::MAX)],
        deliveries in proptest::collection::vec((0_usize..2, 0_usize..12, any::<bool>()), 0..80),
    ) {
        let batches = sizes.len();
        let mut world = World::new(sizes, first_sequence);
        for (producer, number, answered) in deliveries {
            world.deliver(producer, number, answered);
        }
        // In the end, each client retries its unacknowledged batches.
        for producer in 0..2 {
            while world.acknowledged[producer] < batches {
                let before = world.acknowledged[producer];
                world.deliver(producer, before, true);
                prop_assert_eq!(world.acknowledged[producer], before + 1);
            }
        }
        for producer in 0..2 {
            let appended: Vec<usize> = world.log.iter().filter(|at| at.0 == producer).map(|at| at.1).collect();
            prop_assert_eq!(appended, (0..batches).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_snapshot_survives_its_file(
        headers in proptest::collection::vec((0_i64..5, 0_i16..3, 0_i32.., 1_usize..4, any::<bool>()), 0..30)
    ) {
        let mut states = ProducerStates::new();
        let mut offset = 0;
        for (pid, epoch, sequence, count, in_transaction) in headers {
            let header = batch(pid, epoch, sequence, count, offset);
            states.on_append(&if in_transaction { transactional(header) } else { header }, NOW);
            offset += count as i64;
        }
        let bytes = encode_snapshot(&states);
        let mut restored = ProducerStates::new();
        restored.load(decode_snapshot(&bytes).unwrap(), NOW);
        prop_assert_eq!(encode_snapshot(&restored), bytes);
        prop_assert_eq!(restored.first_undecided_offset(), states.first_undecided_offset());
        for (left, right) in restored.entries().zip(states.entries()) {
            prop_assert!(left.batches().eq(right.batches()));
        }
    }

    #[test]
    fn no_bytes_make_the_snapshot_decoder_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode_snapshot(&bytes);
        let mut sealed = vec![0, 1];
        sealed.extend(types::crc32c(&bytes).to_be_bytes());
        sealed.extend(&bytes);
        if let Ok(entries) = decode_snapshot(&sealed) {
            ProducerStates::new().load(entries, NOW);
        }
    }

    #[test]
    fn no_stream_of_batches_makes_the_state_panic_or_grow_beyond_its_bound(
        headers in proptest::collection::vec((0_i64..20, any::<i16>(), any::<i32>(), any::<bool>()), 0..60)
    ) {
        let mut states = ProducerStates::new();
        for (at, (pid, epoch, sequence, in_transaction)) in headers.into_iter().enumerate() {
            let mut header = batch(pid, epoch, sequence, 2, 2 * at as i64);
            if in_transaction && pid < 2 {
                header = transactional(header);
            }
            let _ = states.check(&header);
            states.on_append(&header, TimestampMs(at as i64));
            states.shed(3);
            prop_assert!(states.len() <= 3 + 2);
        }
    }
}

#[test]
fn an_id_of_another_cluster_may_continue_and_loosens_no_check_of_new_ids() {
    let own = ProducerId::random_start(1 << 40);
    let (lower, higher) = (PID, ProducerId::random_start(1 << 50).0);
    let mut states = with(&[batch(lower, 0, 0, 1, 0), batch(higher, 0, 0, 1, 1)]);
    states.may_have_forgotten_below(own);
    assert_eq!(states.expire(NOW, 0), 2);
    let may_continue = [lower, higher, own.0].map(|id| states.check(&batch(id, 0, 5, 1, 2)).is_ok());
    assert_eq!(may_continue, [true, true, false]);
}

#[test]
fn a_retry_from_before_the_shedding_waits_although_the_producer_is_known_again() {
    let mut states = ProducerStates::new();
    states.on_append(&batch(3, 0, 0, 1, 0), NOW);
    states.shed(0);
    states.on_append(&batch(3, 0, 1, 1, 1), NOW);
    let is_admitted = |sequence| {
        let producer = types::ProducerIdAndEpoch::new(3, 0);
        let arrival = super::Arrival {
            producer,
            sequence,
            at: NOW,
        };
        super::Newcomers::default().admit(&states, arrival, || true).is_ok()
    };
    assert_eq!([0, 1, 2].map(is_admitted), [false, true, true]);
}
