use records::{BatchBuilder, NewRecord};

use super::*;

const SOURCE_EPOCH: LeaderEpoch = LeaderEpoch(9);
const DAY_MS: i64 = 86_400_000;

/// A batch of ten records.
fn batch_of(base: i64, epoch: i32, value: &'static str) -> Bytes {
    let builder = BatchBuilder::new()
        .base_offset(Offset(base))
        .leader_epoch(LeaderEpoch(epoch));
    (0..10)
        .fold(builder, |builder, _| {
            builder.with(NewRecord::new(TimestampMs(1), "k", value))
        })
        .finish()
        .unwrap()
}

fn batch(base: i64) -> Bytes {
    batch_of(base, 5, "v")
}

fn records(start: i64, end: i64, batches: &[Bytes]) -> Answer {
    Answer::Records(
        SourceOffsets {
            start: Offset(start),
            end: Offset(end),
        },
        batches.concat().into(),
    )
}

/// A partition whose log holds what it has accepted.
struct Copying {
    following: Following,
    log: LocalLog,
    last: Option<BatchHeader>,
    is_compacted: bool,
    now: TimestampMs,
}

impl Copying {
    /// Has copied the offsets below 20.
    fn new() -> Self {
        let now = TimestampMs(DAY_MS);
        let log = LocalLog {
            start: Offset(0),
            end: Offset(0),
            last_epoch: None,
        };
        let mut copying = Self {
            following: Following::new(now),
            log,
            last: None,
            is_compacted: false,
            now,
        };
        assert_eq!(copying.answer(records(0, 20, &[batch(0), batch(10)])), 20);
        copying
    }

    fn next(&mut self) -> Step {
        self.now = self.now.max(self.following.retry_at);
        self.following.next(&self.log, SOURCE_EPOCH, self.now)
    }

    /// Answers the next fetch, and returns the log end offset.
    fn answer(&mut self, answer: Answer) -> i64 {
        let Step::Fetch(asked) = self.next() else {
            panic!("no fetch: {:?}", self.following)
        };
        for Batch { header, .. } in self.following.on_answer(
            (&self.log, self.last.as_ref()),
            (asked, answer),
            self.is_compacted,
            self.now,
        ) {
            (self.log.end, self.log.last_epoch, self.last) =
                (header.next_offset(), Some(header.leader_epoch), Some(header));
        }
        self.following.on_heard(self.log.end, self.now);
        self.log.end.0
    }

    fn prove(&mut self, end: i64, bare_end: Option<BareEnd>) {
        let mut proof = Proof::default();
        (proof.source_epoch, proof.end, proof.bare_end) = (Some(SOURCE_EPOCH), Offset(end), bare_end);
        self.following.on_audit(Ok(Some(proof)), &(self.now..self.now));
    }

    fn list_start(&mut self, start: i64) {
        assert_eq!(self.next(), Step::FindLogStart);
        self.following.on_log_start(&self.log, Offset(start), self.now);
    }

    fn out_of_range(&mut self, start: i64) {
        self.answer(Answer::Error(ErrorCode::OffsetOutOfRange));
        self.list_start(start);
    }
}

#[test]
fn a_partial_last_batch_is_left_for_the_next_fetch() {
    assert_eq!(
        Copying::new().answer(records(0, 40, &[batch(20), batch(30).slice(..70)])),
        30
    );
}

#[test]
fn the_last_batch_is_compared_with_each_new_leader() {
    let mut copying = Copying::new();
    copying.following.compare_again();
    assert_eq!(
        copying.answer(records(0, 30, &[batch_of(10, 5, "other"), batch(20)])),
        20
    );
    assert_eq!(copying.following.problem(), Some(&Problem::Diverged));
    assert_eq!(copying.answer(records(0, 30, &[batch(10), batch(20)])), 30);
    assert!(copying.following.is_following());
}

#[test]
fn wrong_answers_append_nothing() {
    let changed = |at: usize, byte: u8| {
        let mut bytes = batch(20).to_vec();
        bytes[at] = byte;
        Bytes::from(bytes)
    };
    for answer in [
        records(0, 30, &[changed(70, 0xee)]),
        records(0, 30, &[changed(16, 1)]),
        records(0, 25, &[batch(20)]),
        records(0, 30, &[batch(15)]),
        records(0, 30, &[batch(0)]),
        records(0, 90, &[batch(50), batch(30)]),
        records(0, 30, &[batch_of(20, 4, "v")]),
        records(0, 30, &[batch_of(20, 10, "v")]),
        records(0, 30, &[batch_of(20, -1, "v")]),
        records(-5, 30, &[batch(20)]),
        records(40, 30, &[batch(20)]),
        Answer::Diverging,
    ] {
        let mut copying = Copying::new();
        assert_eq!(copying.answer(answer.clone()), 20, "{answer:?}");
        assert!(
            copying.following.problem().is_some_and(Problem::is_failure),
            "{answer:?}"
        );
        assert_eq!(
            (copying.following.deleted_below(), copying.following.restart()),
            (None, None)
        );
    }
}

#[test]
fn a_log_start_counts_when_two_answers_have_it() {
    let mut copying = Copying::new();
    copying.answer(records(15, 20, &[]));
    assert_eq!(copying.following.deleted_below(), Some(Offset(0)));
    copying.list_start(1_000);
    assert_eq!(copying.following.deleted_below(), Some(Offset(15)));
}

#[test]
fn the_log_restarts_at_the_batch_that_has_the_sources_start() {
    let mut copying = Copying::new();
    copying.out_of_range(55);
    assert_eq!(copying.answer(records(55, 60, &[batch(50)])), 20);
    assert_eq!(copying.following.restart(), Some(Offset(50)));
}

#[test]
fn a_start_inside_the_next_batch_needs_no_restart() {
    let mut copying = Copying::new();
    copying.out_of_range(25);
    assert_eq!(copying.answer(records(25, 30, &[batch(20)])), 30);
    assert_eq!(copying.following.deleted_below(), Some(Offset(25)));
    assert_eq!(copying.following.skipped(), Some(Offset(20)..Offset(25)));
}

#[test]
fn a_diverged_log_keeps_its_records_when_the_sources_start_passes_it() {
    let mut copying = Copying::new();
    for start in [0, 500] {
        copying.out_of_range(start);
        assert_eq!(copying.following.problem(), Some(&Problem::Diverged));
    }
}

#[test]
fn a_gap_is_taken_only_with_a_proof_however_short_the_lag() {
    let mut copying = Copying::new();
    copying.is_compacted = true;
    assert_eq!(copying.answer(records(0, 60, &[batch(50)])), 20);
    assert_eq!(
        (copying.next(), copying.following.doubt(copying.now)),
        (Step::Wait, Some(Doubt::Gap))
    );
    let missed = Problem::MissedTombstone(Offset(3));
    copying
        .following
        .on_audit(Err(missed.clone()), &(copying.now..copying.now));
    assert_eq!(copying.answer(records(0, 60, &[batch(10), batch(50)])), 20);
    assert_eq!(copying.following.problem(), Some(&missed));
    copying.prove(60, None);
    assert_eq!(copying.answer(records(0, 90, &[batch(50), batch(70), batch(80)])), 60);
    assert!(copying.following.is_following());
}

#[test]
fn a_new_leader_of_a_silent_source_does_not_begin_without_lag() {
    for (newest, lag_ms) in [
        (Some(4_000), 5_000),
        (None, 8_000),
        (Some(500), 8_000),
        (Some(99_000), 8_000),
    ] {
        let mut following = Following::new(TimestampMs(9_000));
        following.inherit_lag(TimestampMs(1_000), newest.map(TimestampMs));
        assert_eq!(following.lag_ms(Offset(20), TimestampMs(9_000)), lag_ms);
    }
}

#[test]
fn the_lag_grows_in_silence_and_stays_small_under_load() {
    let mut copying = Copying::new();
    assert_eq!(copying.following.lag_ms(Offset(20), copying.now.plus_ms(300)), 0);
    assert_eq!(copying.following.lag_ms(Offset(20), copying.now.plus_ms(7_000)), 7_000);
    for base in (20..200).step_by(10) {
        copying.now = copying.now.plus_ms(100);
        copying.answer(records(0, base + 20, &[batch(base)]));
        assert_eq!(copying.following.lag_ms(copying.log.end, copying.now), 100);
    }
}

#[test]
fn batches_above_the_reported_high_watermark_wait_for_the_next_answer() {
    let mut copying = Copying::new();
    assert_eq!(copying.answer(records(0, 20, &[batch(20)])), 20);
    assert_eq!(copying.answer(records(0, 30, &[batch(20), batch(30)])), 30);
    assert!(copying.following.is_following());
}

#[test]
fn a_gap_without_compaction_counts_when_two_answers_have_it() {
    let mut copying = Copying::new();
    copying.prove(99, None);
    assert_eq!(copying.answer(records(0, 99, &[batch(40), batch(50)])), 20);
    assert_eq!(copying.answer(records(0, 99, &[batch(20), batch(60)])), 30);
    assert_eq!(copying.answer(records(0, 99, &[batch(60), batch(70)])), 80);
}

#[test]
fn the_log_start_follows_while_the_disk_is_full() {
    let mut copying = Copying::new();
    copying.answer(records(15, 99, &[]));
    copying
        .following
        .on_problem(Problem::Local("full".to_owned()), copying.now);
    copying.list_start(15);
    assert_eq!(copying.following.deleted_below(), Some(Offset(15)));
}

/// The fetch of the last offset only shows that the source has the epoch up to the offset before.
#[test]
fn a_last_batch_that_the_source_lacks_counts_only_if_its_epoch_reaches_the_log_end() {
    let later = records(0, 40, &[batch_of(30, 6, "v")]);
    for (second, end) in [(Answer::Diverging, 20), (later.clone(), 40)] {
        let mut copying = Copying::new();
        copying.is_compacted = true;
        copying.prove(40, None);
        copying.following.compare_again();
        assert_eq!(copying.answer(later.clone()), 20);
        assert!(!copying.following.is_following());
        let at_end = FetchPosition {
            offset: Offset(20),
            last_epoch: Some(LeaderEpoch(5)),
            source_epoch: SOURCE_EPOCH,
        };
        assert_eq!(copying.next(), Step::Fetch(at_end));
        assert_eq!(copying.answer(second), end);
        assert_eq!(copying.following.has_diverged(), end == 20);
    }
}

#[test]
fn a_log_gets_the_end_of_a_source_that_ends_in_a_gap() {
    let mut copying = Copying::new();
    copying.is_compacted = true;
    // First the log lacks the gap's offsets. Then the source lacks the log's last batch.
    for from in [Offset(20), Offset(24)] {
        copying.answer(records(0, 25, &[]));
        assert_eq!(copying.following.doubt(copying.now), None);
        assert_eq!(
            copying.following.doubt(copying.now.plus_ms(NO_BATCH_PATIENCE_MS)),
            Some(Doubt::NoBatch(from))
        );
        copying.prove(
            25,
            Some(BareEnd {
                from,
                end: Offset(25),
                epoch: LeaderEpoch(6),
            }),
        );
        assert_eq!(copying.answer(records(0, 25, &[])), 25);
        assert_eq!(copying.answer(records(0, 25, &[])), 25);
        assert!(copying.following.is_following());
        copying.following = Following::new(copying.now);
    }
}
