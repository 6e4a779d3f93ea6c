//! Incremental fetches, which read only the partitions that have changed.

use futures::poll;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use types::{Offset, PartitionIndex, TimestampMs};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, FetchResponse, TopicName};

use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, answer};

const TOPICS: [&str; 4] = ["a", "b", "c", "d"];

/// A session in which no partition is due. The clock is paused, so it has no further scan.
struct Session {
    lone: LoneBroker,
    id: i32,
    epoch: i32,
}

impl Session {
    async fn open() -> Self {
        let lone = LoneBroker::with_topics(&TOPICS).await;
        let mut session = Self { lone, id: 0, epoch: 0 };
        let full = session.request(&TOPICS.map(|topic| (topic, 0)), 0);
        session.id = session.lone.ask(12, &full).await.session_id;
        assert_eq!(session.fetch(&[]).await, []);
        session
    }

    fn request(&mut self, named: &[(&str, i64)], max_wait_ms: i32) -> FetchRequest {
        let topics = named.iter().map(|(name, offset)| {
            let partition = FetchPartition::default()
                .with_fetch_offset(*offset)
                .with_partition_max_bytes(1 << 20);
            FetchTopic::default()
                .with_topic(TopicName(text(name)))
                .with_partitions(vec![partition])
        });
        self.epoch += 1;
        FetchRequest::default()
            .with_session_id(self.id)
            .with_session_epoch(self.epoch - 1)
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_max_wait_ms(max_wait_ms)
            .with_topics(topics.collect())
    }

    async fn fetch(&mut self, named: &[(&str, i64)]) -> Vec<Reported> {
        let request = self.request(named, 0);
        reported(self.lone.ask(12, &request).await)
    }

    fn partition(&self, topic: &str) -> std::sync::Arc<replicas::Partition> {
        let replicas = &self.lone.context().replicas;
        replicas.partition_by_name(topic, PartitionIndex(0)).unwrap()
    }

    fn append(&self, topic: &str) {
        let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(5), "k", "v"));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        let _appended = self.partition(topic).append(batch, Acks::All, None).unwrap();
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Reported {
    topic: String,
    log_start_offset: i64,
    batches: usize,
}

fn of(topic: &str, log_start_offset: i64, batches: usize) -> Reported {
    Reported {
        topic: topic.to_owned(),
        log_start_offset,
        batches,
    }
}

fn reported(response: FetchResponse) -> Vec<Reported> {
    assert_eq!(response.error_code, 0);
    let topics = response.responses.iter().map(|topic| {
        let answer = &topic.partitions[0];
        let batches = records::batches(answer.records.as_ref().unwrap(), records::Tail::Whole).count();
        of(topic.topic.as_str(), answer.log_start_offset, batches)
    });
    topics.collect()
}

#[tokio::test(start_paused = true)]
async fn an_idle_partition_reports_its_changes_between_fetches_and_during_a_wait() {
    let mut session = Session::open().await;
    session.append("c");
    assert_eq!(session.fetch(&[]).await, [of("c", 0, 1)]);
    // A consumer that doesn't move on gets the same records again.
    assert_eq!(session.fetch(&[]).await, [of("c", 0, 1)]);
    let mut moved = ("c", 1);
    for (topic, end) in [("d", 1), ("c", 2), ("d", 2), ("b", 1)] {
        let request = session.request(&[moved], 60_000);
        let mut waiting = session.lone.send(12, &request);
        assert!(poll!(&mut waiting).is_pending());
        session.append(topic);
        let std::task::Poll::Ready(handled) = poll!(&mut waiting) else {
            panic!("the append to {topic} didn't end the wait");
        };
        assert_eq!(reported(answer::<FetchRequest>(12, handled)), [of(topic, 0, 1)]);
        moved = (topic, end);
    }
    assert_eq!(session.fetch(&[moved]).await, []);
    session.partition("d").delete_records(Offset(1)).unwrap();
    assert_eq!(session.fetch(&[]).await, [of("d", 1, 0)]);
}

#[tokio::test(start_paused = true)]
async fn a_partition_that_didnt_fit_or_wasnt_answered_stays_due() {
    let mut session = Session::open().await;
    let request = session.request(&[], 60_000).with_min_bytes(100_000);
    let mut abandoned = session.lone.send(12, &request);
    assert!(poll!(&mut abandoned).is_pending());
    session.append("b");
    session.append("d");
    assert!(poll!(&mut abandoned).is_pending());
    drop(abandoned);
    let request = session.request(&[], 0).with_max_bytes(1);
    assert_eq!(
        reported(session.lone.ask(12, &request).await),
        [of("b", 0, 1), of("d", 0, 0)]
    );
    assert_eq!(session.fetch(&[("b", 1)]).await, [of("d", 0, 1)]);
}
