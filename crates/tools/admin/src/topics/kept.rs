//! The deleted topics that a cluster still keeps, and the calls about them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Result};
use metadata::proto::kept_call::Call;
use metadata::proto::{KeptCall, KeptReply, ListKept, ListedDeletion, PreviewDeletionRequest};
use metadata::record::uuid_from;
use serde::{Serialize, Serializer};
use types::TopicId;
use wire::OwnCall as _;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use crate::brokers::Brokers;
use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::words::utc_text;

/// Why a broker doesn't answer these calls.
pub const NO_UNDO: &str = "only Klamm keeps deleted topics";
/// A broker that hangs delays a drain by at most this time. Its logs then count as missing.
const LAST_LOGS_WITHIN: Duration = Duration::from_secs(5);
const LISTING: &str = "listing the deleted topics";

/// A deleted topic that the cluster keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DeletedTopic {
    /// The name that it had.
    pub topic: String,
    /// The id that it had.
    #[serde(serialize_with = "as_text")]
    pub topic_id: TopicId,
    /// The time of the deletion.
    pub deleted_ms: i64,
    /// When the brokers discard its logs, unless they need the space earlier.
    pub kept_until_ms: i64,
    /// The number of partitions.
    pub partitions: i32,
    /// Its name after an undelete. Empty if that topic is gone, or is hidden from the user.
    #[serde(skip)]
    pub undeleted_as: Option<String>,
}

/// A deleted topic, with what the brokers that have answered still have of it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct KeptLogs {
    /// The topic.
    #[serde(flatten)]
    pub deleted: DeletedTopic,
    /// The number of partitions with at least one log.
    pub partitions_with_logs: usize,
    /// The size of all replicas.
    pub size_bytes: u64,
}

impl DeletedTopic {
    /// A line by which the operator can choose among the deletions of one name.
    pub fn choice(&self) -> String {
        let (id, time) = (self.topic_id, utc_text(self.deleted_ms));
        format!("  --id {id}: deleted at {time}, with {} partition(s)", self.partitions)
    }
}

impl From<&ListedDeletion> for DeletedTopic {
    fn from(listed: &ListedDeletion) -> Self {
        Self {
            topic: listed.name.clone(),
            topic_id: id_in(&listed.topic_id).unwrap_or(TopicId::ZERO),
            deleted_ms: listed.deleted_ms,
            kept_until_ms: listed.deadline_ms,
            partitions: listed.partition_count,
            undeleted_as: id_in(&listed.undeleted_id).map(|_| listed.undeleted_name.clone()),
        }
    }
}

/// Reads a topic id from an option.
pub fn parse_topic_id(text: &str) -> Result<TopicId, String> {
    TopicId::parse(text).ok_or_else(|| "expected an id as `klamm topic list --deleted` shows it".to_owned())
}

/// The oldest deletion first, also those that were undone. `None` from Apache Kafka.
pub async fn deleted_topics(cluster: &mut Cluster) -> Result<Option<Vec<DeletedTopic>>> {
    let reply = ask(cluster, LISTING, Call::List(ListKept::default())).await?;
    Ok(reply.map(|reply| reply.deletions.iter().map(DeletedTopic::from).collect()))
}

/// Like [`deleted_topics`], but asks all brokers for their logs, and leaves out the deletions that were undone.
pub async fn kept_logs(brokers: &mut Brokers, may_be_stale: bool) -> Result<Option<Vec<KeptLogs>>> {
    let (call, timeout) = (Call::List(ListKept { may_be_stale }), brokers.timeout());
    let Some(list) = reply_in(LISTING, &brokers.call_any(&request(call.clone())).await?)? else {
        return Ok(None);
    };
    let mut logs: BTreeMap<_, (BTreeSet<i32>, u64)> = BTreeMap::new();
    for reply in ask_all(brokers, LISTING, call, timeout).await.into_values().flatten() {
        for listed in reply.deletions {
            let (partitions, bytes) = logs.entry(listed.topic_id).or_default();
            partitions.extend(listed.local_partitions);
            *bytes = bytes.saturating_add(listed.local_bytes);
        }
    }
    let open = list.deletions.iter().filter(|listed| listed.undeleted_id.is_empty());
    Ok(Some(Vec::from_iter(open.map(|listed| {
        let (partitions, size_bytes) = logs.remove(&listed.topic_id).unwrap_or_default();
        KeptLogs {
            deleted: listed.into(),
            partitions_with_logs: partitions.len(),
            size_bytes,
        }
    }))))
}

/// For each of the `leaving` brokers that has some: a sentence about the deleted topics with records that no other
/// running broker keeps. No drain moves their logs.
pub async fn last_kept_logs(brokers: &mut Brokers, leaving: &[i32]) -> BTreeMap<i32, String> {
    let (call, timeout) = (
        Call::List(ListKept { may_be_stale: true }),
        brokers.timeout().min(LAST_LOGS_WITHIN),
    );
    let replies = ask_all(brokers, LISTING, call, timeout).await.into_iter();
    let lists = replies.filter_map(|(broker, reply)| Some((broker, reply.ok()?.deletions)));
    let (going, staying): (BTreeMap<_, _>, BTreeMap<_, _>) = lists.partition(|(broker, _)| leaving.contains(broker));
    let mut elsewhere = BTreeSet::new();
    for listed in staying.values().flatten() {
        elsewhere.extend(listed.local_partitions.iter().map(|index| (&listed.topic_id, index)));
    }
    let is_last = |listed: &&ListedDeletion| {
        listed.undeleted_id.is_empty()
            && listed.local_bytes > 0
            && listed
                .local_partitions
                .iter()
                .any(|index| !elsewhere.contains(&(&listed.topic_id, index)))
    };
    let sentences = going.iter().filter_map(|(broker, deletions)| {
        let last = Vec::from_iter(deletions.iter().filter(is_last));
        let (name, until) = (&last.last()?.name, utc_text(last.iter().map(|it| it.deadline_ms).max()?));
        let text = format!(
            "broker {broker} keeps the last logs of {} deleted topic(s), such as {name}, until {until}. Without it they can't be \
             undeleted. First undelete or purge them: see `klamm topic list --deleted`",
            last.len()
        );
        Some((*broker, text))
    });
    sentences.collect()
}

/// Sends one call. `None` if the broker doesn't know these calls.
pub(super) async fn ask(cluster: &mut Cluster, what: &str, call: Call) -> Result<Option<KeptReply>> {
    if cluster.version_of::<DescribeClusterRequest>().is_none() {
        return Ok(None);
    }
    reply_in(what, &cluster.call(&request(call)).await?)
}

pub(super) async fn ask_any(brokers: &mut Brokers, what: &str, call: Call) -> Result<KeptReply> {
    reply_in(what, &brokers.call_any(&request(call)).await?)?.context(NO_UNDO)
}

/// Sends a call to all unfenced brokers at the same time.
pub(super) async fn ask_all(
    brokers: &mut Brokers,
    what: &str,
    call: Call,
    within: Duration,
) -> BTreeMap<i32, Result<KeptReply>> {
    send_to_all(brokers, what, &request(call), within).await
}

/// The unfenced brokers. Metadata also lists those that have just stopped.
pub(super) async fn unfenced(brokers: &mut Brokers) -> Vec<i32> {
    let mut ids = brokers.ids();
    if let Ok(cluster) = brokers.call_any(&DescribeClusterRequest::default()).await {
        ids.retain(|id| cluster.brokers.iter().any(|broker| broker.broker_id.0 == *id));
    }
    ids
}

pub(super) async fn send_to_all(
    brokers: &mut Brokers,
    what: &str,
    request: &DescribeClusterRequest,
    within: Duration,
) -> BTreeMap<i32, Result<KeptReply>> {
    let requests = Vec::from_iter(
        unfenced(brokers)
            .await
            .into_iter()
            .map(|broker| (broker, request.clone())),
    );
    let responses = brokers.call_each(requests, within).await.into_iter();
    responses
        .map(|(broker, response)| (broker, response.and_then(|it| reply_in(what, &it)?.context(NO_UNDO))))
        .collect()
}

pub(super) fn request(call: Call) -> DescribeClusterRequest {
    KeptCall {
        call: Some(call),
        configs: Vec::new(),
    }
    .request()
}

pub(super) fn reply_in(what: &str, response: &DescribeClusterResponse) -> Result<Option<KeptReply>> {
    let reply = KeptCall::reply_in(response)?;
    if let Some(reply) = &reply {
        accepted(what, reply.error_code.try_into()?, Some(&reply.error_message))?;
    }
    Ok(reply)
}

/// Asks what a deletion would keep. The broker first catches up with the controller.
pub(super) fn preview(names: Vec<String>) -> Call {
    Call::Preview(PreviewDeletionRequest { names })
}

/// `None` for an empty field.
pub(super) fn id_in(bytes: &[u8]) -> Option<TopicId> {
    uuid_from(bytes).ok().map(TopicId)
}

fn as_text<S: Serializer>(id: &TopicId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(id)
}
