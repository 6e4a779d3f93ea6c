use bytes::Bytes;
use records::{Batch, BatchBuilder, EndTransactionMarker, NewRecord};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::*;
use crate::{LocalLog, Problem, SourceOffsets};

const EPOCH: LeaderEpoch = LeaderEpoch(3);
const PRODUCER: ProducerId = ProducerId(7);

/// A batch for each word: `a` is a value, `-a` a tombstone, `+a` a value in a transaction, and `_` a gap.
fn log(words: &str) -> Vec<Batch> {
    let kept = (0..).zip(words.split(' ')).filter(|(_, word)| *word != "_");
    let batches = kept.map(|(offset, word)| {
        let record = NewRecord::new(TimestampMs(1), word.trim_start_matches(['-', '+']).to_owned(), "v");
        let in_transaction = BatchBuilder::new()
            .producer(PRODUCER, ProducerEpoch(0), 0)
            .transactional(true);
        let marker = EndTransactionMarker {
            committed: word == "COMMIT",
            coordinator_epoch: 0,
        };
        let builder = match word {
            "COMMIT" | "ABORT" => BatchBuilder::end_transaction(PRODUCER, ProducerEpoch(0), marker, TimestampMs(1)),
            "EMPTIED" => in_transaction.control(true),
            _ if word.starts_with('+') => in_transaction.with(record),
            _ if word.starts_with('-') => BatchBuilder::new().with(NewRecord { value: None, ..record }),
            _ => BatchBuilder::new().with(record),
        };
        Batch::parse(
            &builder
                .base_offset(Offset(offset))
                .leader_epoch(EPOCH)
                .finish()
                .unwrap(),
        )
        .unwrap()
    });
    batches.collect()
}

fn from(words: &str, offset: Offset) -> Vec<Batch> {
    log(words)
        .into_iter()
        .filter(|batch| batch.header.base_offset >= offset)
        .collect()
}

fn end(words: &str) -> Offset {
    Offset(words.split(' ').count() as i64)
}

/// What `own` appends. The source is `before` for this many fetches of one batch, and then `after`.
fn appended(own: &str, before: (&str, usize), after: &str) -> Result<Vec<Batch>, Problem> {
    appended_with(own, before, after, Some(Offset(0)))
}

fn appended_with(
    own: &str,
    (before, mut fetches): (&str, usize),
    after: &str,
    horizon: Option<Offset>,
) -> Result<Vec<Batch>, Problem> {
    let local = LocalLog {
        start: Offset(0),
        end: end(own),
        last_epoch: Some(EPOCH),
    };
    let undecided = log(own)
        .into_iter()
        .rev()
        .take_while(|batch| !batch.header.is_control());
    let first = undecided
        .filter(|batch| batch.header.is_transactional())
        .map(|batch| batch.header.base_offset)
        .min();
    let open = first.map(|first_offset| OpenTransaction {
        producer_id: PRODUCER,
        first_offset,
    });
    let read = |words: &str, at| {
        from(words, at)
            .first()
            .map_or_else(Bytes::new, |batch| batch.bytes.clone())
    };
    let (mut audit, mut step) = (
        Audit::new(local, open.as_slice(), EPOCH, None, records::Decoders::UNLIMITED),
        AuditStep::Source(local.end),
    );
    loop {
        step = match step {
            AuditStep::Own(at) => audit.on_own(&read(own, at))?,
            AuditStep::Source(at) => {
                let source = if fetches > 0 { before } else { after };
                fetches = fetches.saturating_sub(1);
                audit.on_source(
                    at,
                    SourceOffsets {
                        start: Offset(0),
                        end: end(source),
                    },
                    &read(source, at),
                )?
            }
            AuditStep::Horizon => audit.on_horizon(horizon)?,
            AuditStep::Proven(proof) => return proof.admit(&local, from(after, local.end)),
        };
    }
}

#[test]
fn a_gap_is_taken_if_each_removed_value_has_a_successor() {
    for (own, source) in [
        ("a b", "a b _ c"),
        ("a b", "_ _ _ -a +b COMMIT"),
        ("a -a b", "_ _ b _ c"),
        ("+a ABORT b", "_ _ b _ c"),
        ("+a a COMMIT", "_ a _ _ c"),
        ("a +a", "_ +a _ COMMIT"),
        ("a +a", "a _ _ ABORT"),
        ("+a", "_ COMMIT _ a"),
        ("a b c d e f g", "_ _ _ _ _ _ _ _ g f e d c b a"),
    ] {
        assert_eq!(appended(own, ("", 0), source), Ok(from(source, end(own))), "{own}");
    }
}

#[test]
fn a_key_that_would_stay_is_found() {
    for (own, source, offset) in [
        ("a b", "_ b _ c", 0),
        ("a b", "a _ _ +b ABORT", 1),
        ("a b", "a _ _ +b", 1),
        ("+a +b", "+a _ COMMIT _ c", 1),
        ("a +a", "_ +a _ _ c", 0),
        ("a b", "_ b _", 0),
    ] {
        assert_eq!(
            appended_with(own, ("", 0), source, None),
            Err(Problem::MissedTombstone(Offset(offset))),
            "{source}"
        );
    }
    let own = "a b c d e f g";
    for (offset, key) in (0..).zip(own.split(' ')) {
        let source = format!("_ _ _ _ _ _ _ {} z", own.replace(key, "_"));
        assert_eq!(
            appended_with(own, ("", 0), &source, Some(Offset(8))),
            Err(Problem::MissedTombstone(Offset(offset)))
        );
    }
}

#[test]
fn a_value_that_the_source_has_erased_stops_nothing() {
    let (own, source) = ("a b", "_ b _ c");
    assert_eq!(
        appended_with(own, ("", 0), source, Some(end(own))),
        Ok(from(source, end(own)))
    );
}

#[test]
fn a_transaction_gets_only_a_marker_that_is_proven_to_be_its_own() {
    let missed = Err(Problem::MissedMarker(Offset(0)));
    let with = |source, horizon: Option<i64>| appended_with("+a", ("", 0), source, horizon.map(Offset));
    for source in ["_ _ +b COMMIT a", "_ _ _ COMMIT a", "_ _ ABORT", "_ _ b", "_ b _"] {
        assert_eq!(with(source, Some(1)), Ok(from(source, Offset(1))), "{source}");
        assert_eq!(with(source, Some(2)), missed, "{source}");
        assert_eq!(with(source, None), missed, "{source}");
    }
    for source in ["+a _ COMMIT", "_ COMMIT _ a", "_ +b _ COMMIT a"] {
        assert_eq!(with(source, None), Ok(from(source, Offset(1))), "{source}");
    }
    for source in ["_ _ EMPTIED", "_ EMPTIED +b COMMIT"] {
        assert_eq!(with(source, Some(0)), missed, "{source}");
    }
}

#[test]
fn a_log_that_catches_up_leaves_an_open_transaction_to_the_next_answer() {
    for (words, source_end, expected) in [
        ("+a COMMIT b +c", 9, "+a COMMIT b"),
        ("+a COMMIT b +c", 4, "+a COMMIT b +c"),
        ("+a COMMIT b", 9, "+a COMMIT b"),
        ("a +b", 9, "a +b"),
    ] {
        let mut batches = log(words);
        crate::accept::end_at_marker(&mut batches, Offset(source_end));
        assert_eq!(batches, log(expected));
    }
}

#[test]
fn compaction_at_any_moment_of_the_audit_hides_no_tombstone() {
    for before in ["a b _ c a d -a e", "_ b _ c a d -a e"] {
        for fetches in 0..20 {
            let taken = appended_with("a b", (before, fetches), "_ b _ c _ d _ e", Some(Offset(7))).unwrap_or_default();
            assert!(
                taken.iter().all(|batch| batch.header.base_offset < Offset(6)),
                "{before} {fetches}"
            );
        }
    }
}
