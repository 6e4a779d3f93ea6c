use bytes::Bytes;

use super::*;
use crate::apis::records::fetch_session::Quiet;

fn target(partition: i32) -> FetchTarget {
    FetchTarget {
        name: TopicName::new("t"),
        id: TopicId::ZERO,
        by_id: false,
        partition: PartitionIndex(partition),
    }
}

fn wanted(from: i64) -> PartitionRequest {
    PartitionRequest {
        from: Offset(from),
        max_bytes: 100,
        leader_epoch: None,
        last_fetched_epoch: None,
    }
}

fn named(partitions: impl IntoIterator<Item = i32>) -> Vec<(FetchTarget, PartitionRequest)> {
    partitions
        .into_iter()
        .map(|partition| (target(partition), wanted(0)))
        .collect()
}

fn answer(partition: i32, high_watermark: i64, records: &'static [u8]) -> (FetchTarget, FetchPartition) {
    let mut answer = FetchPartition::of_error(PartitionIndex(partition), ErrorCode::None);
    answer.high_watermark = Offset(high_watermark);
    answer.log_start_offset = Offset(0);
    if !records.is_empty() {
        answer.records = vec![Bytes::from_static(records)];
    }
    (target(partition), answer)
}

fn request(id: i32, epoch: i32) -> SessionRequest<'static> {
    SessionRequest {
        id,
        epoch,
        user: "",
        recent: Box::leak(Box::default()),
        outlook: Outlook {
            connection: 0,
            metadata: types::MetadataOffset(0),
            isolation: partition::IsolationLevel::ReadUncommitted,
        },
        by_ids: false,
        named: Vec::new(),
        forgotten: Vec::new(),
    }
}

struct Fixture {
    cache: FetchSessionCache,
    now: Instant,
    last_id: i32,
}

impl Fixture {
    fn new(slots: u32) -> Self {
        Self {
            cache: FetchSessionCache::new(slots, 256 << 20),
            now: Instant::now(),
            last_id: 0,
        }
    }

    fn open(&mut self, partitions: i32) -> i32 {
        let full = SessionRequest {
            named: named(0..partitions),
            ..request(0, 0)
        };
        let context = self.cache.begin(full, self.now).unwrap();
        let mut answers = (0..partitions).map(|partition| answer(partition, 0, b"")).collect();
        self.finish(context, &mut answers)
    }

    fn finish(&mut self, context: FetchContext, answers: &mut Vec<(FetchTarget, FetchPartition)>) -> i32 {
        let last_id = &mut self.last_id;
        let mut new_id = || {
            *last_id += 1;
            *last_id
        };
        self.cache.finish(context, answers, &mut new_id, self.now)
    }
}

fn order(context: &FetchContext) -> Vec<i32> {
    context
        .partitions
        .iter()
        .map(|asked| asked.target.partition.0)
        .collect()
}

#[tokio::test]
async fn an_incremental_fetch_reads_everything_and_answers_what_changed() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(3);
    assert_ne!(id, NO_SESSION);
    let context = fixture.cache.begin(request(id, 1), fixture.now).unwrap();
    assert_eq!(order(&context), [0, 1, 2]);
    let mut answers = vec![answer(0, 0, b""), answer(1, 5, b"batch"), answer(2, 9, b"")];
    assert_eq!(fixture.finish(context, &mut answers), id);
    let answered: Vec<i32> = answers.iter().map(|(target, _)| target.partition.0).collect();
    assert_eq!(answered, [1, 2]);
    // The partition that returned records is last in the next fetch.
    assert_eq!(
        order(&fixture.cache.begin(request(id, 2), fixture.now).unwrap()),
        [0, 2, 1]
    );
}

#[tokio::test]
async fn an_error_is_answered_every_time_and_the_recovery_after_it() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(1);
    for epoch in 1..3 {
        let context = fixture.cache.begin(request(id, epoch), fixture.now).unwrap();
        let mut answers = vec![(
            target(0),
            FetchPartition::of_error(PartitionIndex(0), ErrorCode::UnknownTopicId),
        )];
        fixture.finish(context, &mut answers);
        assert_eq!(answers.len(), 1);
    }
    let context = fixture.cache.begin(request(id, 3), fixture.now).unwrap();
    let mut answers = vec![answer(0, 0, b"")];
    fixture.finish(context, &mut answers);
    assert_eq!(answers.len(), 1);
}

#[tokio::test]
async fn partitions_are_added_changed_and_forgotten() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(2);
    let change = SessionRequest {
        named: vec![(target(1), wanted(7)), (target(2), wanted(0))],
        forgotten: vec![target(0)],
        ..request(id, 1)
    };
    let context = fixture.cache.begin(change, fixture.now).unwrap();
    let asked = Vec::from_iter(context.partitions.into_iter().map(|asked| (asked.target, asked.wanted)));
    assert_eq!(asked, [(target(1), wanted(7)), (target(2), wanted(0))]);
    let forget_all = SessionRequest {
        forgotten: vec![target(1), target(2)],
        ..request(id, 2)
    };
    let context = fixture.cache.begin(forget_all, fixture.now).unwrap();
    assert!(context.partitions.is_empty());
    assert_eq!(fixture.finish(context, &mut Vec::new()), NO_SESSION);
    assert_eq!(fixture.cache.len(), 0);
}

#[tokio::test]
async fn unknown_ids_other_epochs_and_other_naming_are_refused() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(1);
    let refusal = |request| fixture.cache.begin(request, fixture.now).unwrap_err();
    assert_eq!(refusal(request(id + 1, 1)), ErrorCode::FetchSessionIdNotFound);
    assert_eq!(refusal(request(id, 2)), ErrorCode::InvalidFetchSessionEpoch);
    let by_ids = SessionRequest {
        by_ids: true,
        ..request(id, 1)
    };
    assert_eq!(refusal(by_ids), ErrorCode::FetchSessionTopicIdError);
    assert!(fixture.cache.begin(request(id, 1), fixture.now).is_ok());
}

#[tokio::test]
async fn a_final_epoch_ends_the_session() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(1);
    let end = SessionRequest {
        named: named(0..1),
        ..request(id, -1)
    };
    let context = fixture.cache.begin(end, fixture.now).unwrap();
    assert_eq!(fixture.finish(context, &mut vec![answer(0, 0, b"")]), NO_SESSION);
    assert_eq!(fixture.cache.len(), 0);
}

#[tokio::test]
async fn a_full_cache_evicts_only_the_idle_and_the_smaller_that_is_not_young() {
    let mut fixture = Fixture::new(2);
    let small = fixture.open(1);
    let large = fixture.open(5);
    assert_eq!(fixture.open(6), NO_SESSION, "they are young");
    fixture.now += Duration::from_secs(121);
    for id in [small, large] {
        fixture.cache.begin(request(id, 1), fixture.now).unwrap();
    }
    assert_eq!(fixture.open(1), NO_SESSION);
    let larger = fixture.open(6);
    assert_ne!(larger, NO_SESSION);
    assert_eq!(
        fixture.cache.begin(request(small, 2), fixture.now).unwrap_err(),
        ErrorCode::FetchSessionIdNotFound
    );
    fixture.now += Duration::from_secs(121);
    fixture.cache.begin(request(larger, 1), fixture.now).unwrap();
    assert_ne!(fixture.open(1), NO_SESSION, "one is idle");
    assert_eq!(
        fixture.cache.begin(request(large, 2), fixture.now).unwrap_err(),
        ErrorCode::FetchSessionIdNotFound
    );
    assert_eq!(fixture.cache.len(), 2);
}

#[tokio::test]
async fn quiet_partitions_are_read_again_when_they_are_named_and_in_a_scan() {
    let mut fixture = Fixture::new(10);
    let id = fixture.open(4);
    let mut epoch = 0;
    let mut read = |fixture: &mut Fixture, change: fn(&mut SessionRequest<'_>)| {
        epoch += 1;
        let mut request = request(id, epoch);
        change(&mut request);
        let mut context = fixture.cache.begin(request, fixture.now).unwrap();
        let read = order(&context);
        for asked in &mut context.partitions {
            asked.quiet = Some(Quiet {
                high_watermark: Offset(0),
                last_stable_offset: Offset(0),
                log_start_offset: Offset(0),
            });
        }
        fixture.finish(context, &mut read.iter().map(|index| answer(*index, 0, b"")).collect());
        read
    };
    assert_eq!(read(&mut fixture, |_| {}), [0, 1, 2, 3]);
    assert_eq!(read(&mut fixture, |_| {}), [0]);
    assert_eq!(read(&mut fixture, |it| it.named = named([3, 2])), [2, 3]);
    fixture.now += Duration::from_secs(1);
    assert_eq!(read(&mut fixture, |_| {}), [0, 1, 2, 3]);
    assert_eq!(read(&mut fixture, |it| it.outlook.metadata.0 = 1), [0, 1, 2, 3]);
}

#[tokio::test]
async fn a_connection_that_knows_a_session_keeps_its_user_and_its_end() {
    let mut fixture = Fixture::new(10);
    let (id, recent) = (fixture.open(1), RecentSession::default());
    let begin = |user, epoch| {
        let recent = &recent;
        let request = SessionRequest {
            user,
            recent,
            ..request(id, epoch)
        };
        fixture.cache.begin(request, fixture.now)
    };
    let _waiting = begin("", 1).unwrap();
    assert_eq!(begin("other", 2).unwrap_err(), ErrorCode::FetchSessionIdNotFound);
    begin("", -1).unwrap();
    assert_eq!(begin("", 2).unwrap_err(), ErrorCode::FetchSessionIdNotFound);
}
