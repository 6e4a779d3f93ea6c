//! Reads the new records of one leader in a fetch session (KIP-227), as the Java consumer does. librdkafka has no
//! sessions, and names all its partitions in every request.
//!
//! Nothing is retried. If a leader moves or the session is evicted, the benchmark fails.

use admin::connection::CLIENT_ID;
use admin::error_advice::accepted;
use anyhow::{Context as _, Result, ensure};
use client::{
    Client, FetchSession, FetchTarget, Isolation, LATEST, metadata_request, offsets_in, offsets_request, topic_name,
};
use records::{Tail, batches};
use terminal::program::runtime;
use tokio::runtime::Runtime;
use types::{FetchPosition, LeaderEpoch, Offset};
use wire::messages::FetchRequest;

use super::batches::{FETCH_BYTES, GIVE_UP_AFTER, Lane};
use super::reader::POLL;
use super::target::Session;

/// A connection with one fetch session.
pub(super) struct SessionReader {
    client: Client,
    runtime: Runtime,
    session: FetchSession,
    session_id: i32,
    /// The action in error messages.
    what: String,
    /// The number of answered fetches, without the one that opened the session.
    fetches: u64,
}

impl SessionReader {
    /// Opens a session at the end offsets of the lane's partitions.
    pub(super) fn open(benchmark: &Session, lane: &Lane) -> Result<Self> {
        let (runtime, connector) = (runtime()?, benchmark.connection.connector());
        let topic = benchmark.topic.name.as_str();
        let what = format!("reading {topic} from {}", lane.leader);
        let mut client = runtime.block_on(Client::connect_with(&connector, &lane.leader, CLIENT_ID, GIVE_UP_AFTER))?;
        let metadata = runtime.block_on(client.call(&metadata_request(Some(&[topic])), GIVE_UP_AFTER))?;
        let topic_id = metadata.topics.first().map(|found| found.topic_id).unwrap_or_default();
        let partitions = lane.partitions.iter().map(|partition| (topic, *partition, None));
        let request = offsets_request(partitions, LATEST, Isolation::Uncommitted);
        let ends = runtime.block_on(client.call(&request, GIVE_UP_AFTER))?;
        let targets = offsets_in(&ends).map(|(_, end)| FetchTarget {
            topic: topic_name(topic),
            topic_id,
            partition: end.partition_index,
        });
        let mut session = FetchSession::default();
        session.set_targets(targets.collect());
        for (at, (_, end)) in offsets_in(&ends).enumerate() {
            accepted(&what, end.error_code, None)?;
            let position = FetchPosition {
                offset: Offset(end.offset),
                last_epoch: None,
                source_epoch: LeaderEpoch::NONE,
            };
            session.want(at, Some(position));
        }
        let mut reader = Self {
            client,
            runtime,
            session,
            session_id: 0,
            what,
            fetches: 0,
        };
        reader.fetch(0, |_| {})?;
        Ok(reader)
    }

    /// Waits briefly for records, and passes their values to `on_value`.
    pub(super) fn poll(&mut self, on_value: impl FnMut(&[u8])) -> Result<()> {
        self.fetches += 1;
        self.fetch(i32::try_from(POLL.as_millis())?, on_value)
    }

    /// Closes the session, so that the broker doesn't keep it during later runs. Returns the number of fetches.
    pub(super) fn close(mut self) -> Result<u64> {
        let last = FetchRequest::default()
            .with_session_id(self.session_id)
            .with_session_epoch(-1);
        let closing = self.client.call_up_to(&last, self.session.version_max(), GIVE_UP_AFTER);
        self.runtime.block_on(closing)?;
        Ok(self.fetches)
    }

    fn fetch(&mut self, wait_ms: i32, mut on_value: impl FnMut(&[u8])) -> Result<()> {
        let request = self.session.request(FETCH_BYTES);
        let request = request
            .context("the broker listed no offsets")?
            .with_max_wait_ms(wait_ms);
        let fetching = self
            .client
            .call_up_to(&request, self.session.version_max(), GIVE_UP_AFTER);
        let response = self.runtime.block_on(fetching)?;
        accepted(&self.what, response.error_code, None)?;
        self.session_id = response.session_id;
        ensure!(
            self.session_id != 0,
            "{} failed: the broker has no room for a fetch session; use fewer consumers",
            self.what
        );
        for (at, (mut position, data)) in self.session.on_response(response) {
            accepted(&self.what, data.error_code, None)?;
            for batch in batches(&data.records.unwrap_or_default(), Tail::MayBeTruncated) {
                let batch = batch.context("the broker sent an invalid batch")?;
                position.offset = batch.header.next_offset();
                if !batch.header.is_control() {
                    for record in batch.records()? {
                        on_value(&record?.value.unwrap_or_default());
                    }
                }
            }
            self.session.want(at, Some(position));
        }
        Ok(())
    }
}
