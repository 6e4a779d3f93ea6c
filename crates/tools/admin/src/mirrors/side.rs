//! One of a mirror's two clusters, for commands that read or write its partitions. It works from Kafka 2.8 on.

use std::collections::BTreeMap;

use anyhow::{Context as _, Error, Result, ensure};
use client::{ClientError, LEADER_CHANGES, configs_request};
use tokio::time::{Instant, sleep};
use types::ErrorCode;

use super::{Call, MirrorClient, MirrorStatus, NoArguments};
use crate::brokers::Brokers;
use crate::configs::ResourceType;
use crate::connection::Connection;
use crate::error_advice::{CONNECT_ADVICE, Refusal, accepted, from_source};
use crate::groups::{BACKOFF, EARLIEST, FoundOffsets, LATEST, TopicPartition, offsets_at, stable_offsets};
use crate::printable::printable;

/// A cluster, with the leaders of its partitions.
#[derive(Debug)]
pub(super) struct Side {
    /// `this cluster` or `the source`, for messages.
    name: &'static str,
    is_source: bool,
    pub(super) id: String,
    pub(super) brokers: Brokers,
    pub(super) timeout_ms: i32,
}

/// The log start offset, the last stable offset and the high watermark of a partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    pub(super) start: i64,
    pub(super) stable: i64,
    pub(super) end: i64,
}

/// Both clusters of a mirror.
#[derive(Debug)]
pub struct Sides {
    pub(super) own: Side,
    pub(super) source: Side,
}

impl Sides {
    /// Connects to both clusters, and checks that `source` leads to the mirror's source.
    pub async fn connect(own: &Connection, source: &Connection, mirror: &MirrorStatus) -> Result<Self> {
        let advice = "this command connects to the source itself: --from names another address of it";
        let found = Side::connect("the source", source).await.map_err(from_source);
        let found =
            found.map_err(|error| Error::msg(format!("the source: {error}").replace(CONNECT_ADVICE, advice)))?;
        ensure!(
            found.id == mirror.source_cluster_id,
            "{} leads to cluster {}, but the mirror's source is cluster {}\n{advice}",
            printable(&source.bootstrap()),
            printable(&found.id),
            printable(&mirror.source_cluster_id)
        );
        let here = Side::connect("this cluster", own).await?;
        ensure!(
            here.id != found.id || mirror::is_other_generation(&generation(own).await?, &generation(source).await?),
            "{} leads to this cluster, and not to its test copy\n{advice}",
            printable(&source.bootstrap())
        );
        Ok(Self {
            own: here,
            source: Side {
                is_source: true,
                ..found
            },
        })
    }
}

async fn generation(connection: &Connection) -> Result<String> {
    let reply = MirrorClient::new(connection, "", "")
        .call(Call::List(NoArguments {}))
        .await?;
    Ok(reply.generation)
}

impl Side {
    async fn connect(name: &'static str, connection: &Connection) -> Result<Self> {
        let (brokers, metadata) = Brokers::of(connection).await?;
        brokers.router.add_leaders(&metadata);
        Ok(Self {
            name,
            is_source: false,
            id: metadata.cluster_id.unwrap_or_default().to_string(),
            brokers,
            timeout_ms: connection.timeout_ms(),
        })
    }

    /// Whether the cluster has this partition.
    pub(super) fn has(&self, place: &TopicPartition) -> bool {
        self.brokers.router.leader(place).is_some()
    }

    /// Runs `attempt` with the partition's leader. After an error that passes, it is repeated for the command's timeout.
    pub(super) async fn at_leader<T>(
        &mut self,
        place: &TopicPartition,
        mut attempt: impl AsyncFnMut(&mut Brokers, i32) -> Result<T>,
    ) -> Result<T> {
        let mut first_failure = None;
        loop {
            let leader = self.brokers.router.leader(place);
            let leader = leader.filter(|leader| self.brokers.address(*leader).is_some());
            let error = match leader {
                Some(leader) => match attempt(&mut self.brokers, leader).await {
                    Ok(value) => return Ok(value),
                    Err(error) => error,
                },
                None => Error::msg("it has no leader"),
            };
            let is_late = first_failure.get_or_insert_with(Instant::now).elapsed() > self.brokers.timeout();
            if is_late || (leader.is_some() && !passes(&error)) {
                return Err(self
                    .marked(error)
                    .context(format!("{} on {}", subject(place), self.name)));
            }
            sleep(BACKOFF).await;
            if let Ok(metadata) = self.brokers.refresh(Some(&[place.0.as_str()])).await {
                self.brokers.router.add_leaders(&metadata);
            }
        }
    }

    fn marked(&self, error: Error) -> Error {
        if self.is_source { from_source(error) } else { error }
    }

    /// A topic's effective configs.
    pub(super) async fn configs(&mut self, topic: &str) -> Result<BTreeMap<String, String>> {
        let request = configs_request(ResourceType::Topic.code(), &[topic], None);
        let found = self.brokers.call_any(&request).await?.results.pop();
        let found = found.context("the response lacks the topic")?;
        accepted(
            &format!("reading the configs of {topic} on {}", self.name),
            found.error_code,
            None,
        )
        .map_err(|error| self.marked(error))?;
        let configs = found.configs.into_iter();
        Ok(configs
            .filter_map(|config| Some((config.name.to_string(), config.value?.to_string())))
            .collect())
    }

    pub(super) async fn is_compacted(&mut self, topic: &str) -> Result<bool> {
        let configs = self.configs(topic).await?;
        Ok(configs
            .get("cleanup.policy")
            .is_some_and(|policy| policy.contains("compact")))
    }

    /// Kafka's compaction can remove a log's last batch (KAFKA-17076).
    pub(super) async fn may_end_in_gap(&mut self, topic: &str) -> Result<bool> {
        Ok(self.is_source && self.is_compacted(topic).await?)
    }

    pub(super) async fn bounds(&mut self, place: &TopicPartition) -> Result<Bounds> {
        let only = |mut found: FoundOffsets| {
            let answer = found.remove(place).context("the response lacks the partition")?;
            accepted("listing offsets", answer.err().unwrap_or(0), None)?;
            answer.ok().flatten().context("the response has no offset")
        };
        self.at_leader(place, async |brokers, leader| {
            let leaders = BTreeMap::from([(place.clone(), leader)]);
            Ok(Bounds {
                start: only(offsets_at(brokers, &leaders, [place], EARLIEST).await?)?,
                stable: only(stable_offsets(brokers, &leaders, [place]).await?)?,
                end: only(offsets_at(brokers, &leaders, [place], LATEST).await?)?,
            })
        })
        .await
    }
}

/// A partition as the subject of a finding.
pub(super) fn subject((topic, index): &TopicPartition) -> String {
    format!("partition {topic}-{index}")
}

fn passes(error: &Error) -> bool {
    let code = error
        .downcast_ref::<Refusal>()
        .map(|refusal| ErrorCode::from_code(refusal.code()));
    code.map_or(error.is::<ClientError>(), |code| LEADER_CHANGES.contains(&code))
}
