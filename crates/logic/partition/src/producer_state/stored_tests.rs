//! States that move to disk and back (PID-4).

use super::*;

const MARKER: EndTransactionMarker = EndTransactionMarker {
    committed: true,
    coordinator_epoch: 4,
};

/// The producer's state after a round trip through the rows of a file, which are read in reverse.
fn from_disk(states: &ProducerStates) -> Option<ProducerEntry> {
    let (mut header, mut bytes) = (StoredHeader::EMPTY, Vec::new());
    states.to_store(1, NOW, 0)[0].encode(&mut header, &mut bytes);
    assert_eq!(StoredHeader::decode(&header.encode()), Some(header));
    let rows = bytes.chunks(StoredProducer::ROW_BYTES).rev();
    let rows = rows.map(|row| StoredProducer::decode(row).unwrap());
    StoredProducer::combine(rows.collect()).map(|stored| stored.entry)
}

#[test]
fn a_recall_completes_a_state_that_a_follower_has_begun_again() {
    let apply = |states: &mut ProducerStates, at: i32| match at {
        2 => drop(states.on_marker(&marker_header(PID, 0, 2), &MARKER, NOW)),
        _ => states.on_append(&batch(PID, 0, at - i32::from(at > 2), 1, at.into()), NOW),
    };
    for (stored_at, end) in (1..9).flat_map(|at| (at..9).map(move |end| (at, end))) {
        let (mut earlier, mut states) = (ProducerStates::new(), ProducerStates::new());
        (0..stored_at).for_each(|at| apply(&mut earlier, at));
        (stored_at..end).for_each(|at| apply(&mut states, at));
        states.on_recalled(ProducerId(PID), from_disk(&earlier), NOW);
        (stored_at..end).for_each(|at| apply(&mut earlier, at));
        let facts = |states: &ProducerStates| {
            let entry = states.entry(ProducerId(PID)).unwrap();
            let offsets = Vec::from_iter(entry.batches().map(|batch| batch.last_offset));
            (offsets, entry.last_sequence(), entry.coordinator_epoch)
        };
        assert_eq!(facts(&states), facts(&earlier), "{stored_at} {end}");
    }
}

#[test]
fn stored_batches_do_not_count_once_the_sequences_have_begun_again() {
    let stored = from_disk(&with(&[batch(PID, 0, 1, 1, 0)]));
    for epoch in [0, 1] {
        let mut states = with(&[batch(PID, epoch, 0, 1, 5)]);
        states.on_recalled(ProducerId(PID), stored.clone(), NOW);
        assert_eq!(states.check(&batch(PID, epoch, 1, 1, 6)), Ok(Admission::Append));
    }
}

#[test]
fn only_idle_producers_without_a_transaction_are_stored() {
    let mut states = ProducerStates::new();
    states.on_append(&transactional(batch(0, 0, 0, 1, 0)), TimestampMs(0));
    for (id, age_ms) in [(1, 9), (2, 10), (3, 500), (4, -500)] {
        states.on_append(&batch(id, 0, 0, 1, id), NOW.plus_ms(-age_ms));
    }
    let stored = states.to_store(9, NOW, 10);
    assert!(stored.iter().map(|it| it.entry.producer_id.0).eq([2, 3, 4]));
}
