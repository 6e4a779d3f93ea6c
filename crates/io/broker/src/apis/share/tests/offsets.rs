//! The start offset and the lag that an administrator sees.

use coordinator::share_state::StateMarks;
use types::Offset;
use wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use wire::messages::{DescribeShareGroupOffsetsRequest, GroupId, TopicName};

use super::queue::{GROUP, Queue, TOPIC, key};
use crate::apis::exchange::text;

async fn start_and_lag(queue: &Queue) -> (i64, i64) {
    let topic = DescribeShareGroupOffsetsRequestTopic::default()
        .with_topic_name(TopicName(text(TOPIC)))
        .with_partitions(vec![0]);
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(GroupId(text(GROUP)))
        .with_topics(Some(vec![topic]));
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let response = queue.lone.ask(1, &request).await;
    let partition = &response.groups[0].topics[0].partitions[0];
    (partition.start_offset, partition.lag)
}

#[tokio::test(start_paused = true)]
async fn a_partition_that_never_had_a_record_shows_only_a_start_offset_that_was_set() {
    let queue = Queue::at_latest().await;
    assert_eq!(queue.member("a").fetch(1).await, []);
    assert_eq!(start_and_lag(&queue).await, (-1, -1));

    let state = &queue.lone.context().share_state;
    state
        .reset(&key(), 2, Offset::ZERO, StateMarks::default())
        .await
        .unwrap();
    assert_eq!(start_and_lag(&queue).await, (0, 0));
}

#[tokio::test(start_paused = true)]
async fn the_first_record_shows_the_start_offset_before_any_acknowledgement() {
    let queue = Queue::at_latest().await;
    assert_eq!(queue.member("a").fetch(1).await, []);
    queue.produce(1).await;
    assert_eq!(start_and_lag(&queue).await, (0, 1));
}
