//! DescribeLogDirs (35): the replicas in each log directory, and their sizes.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use metadata::proto::{Findings, Message};
use rpc::Certificates as _;
use tiering::bucket_progress;
use tokio::time::Instant;
use types::{ErrorCode, TopicName};
use wire::messages::describe_log_dirs_request::DescribableLogDirTopic;
use wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use wire::{FAILED_LOGINS_TAG, FINDINGS_TAG};

use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text, wire_topic};
use crate::apis::listing::may_keep;
use crate::apis::security::describe_user_scram_credentials::missing_own_users;
use crate::clients::scarce_resources;
use crate::context::{ApiRequest, BrokerContext};
use crate::scrape::blocked_queues;

/// The memory of one replica while a response is built, with its share of the topics.
const REPLICA_BYTES: usize = 128;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let body: DescribeLogDirsRequest = decode(&header, request.body)?;
    // Partitions that the request names are counted with its elements.
    let replicas = broker.shared.image.load().replicas_on(broker.shared.local);
    if body.topics.is_none() && !may_keep(&broker, &request.room, replicas * REPLICA_BYTES)? {
        return Ok(None);
    }
    let wanted = RequestedPartitions::new(body.topics);
    let results = (0..broker.replicas.logs().directory_count()).map(|at| directory(&broker, at, &wanted));
    let mut response = DescribeLogDirsResponse::default().with_results(results.collect());
    for at in broker.replicas.cordoned_directories(&broker.shared.image.load()) {
        response.results[at].is_cordoned = true;
    }
    if body.unknown_tagged_fields.contains_key(&FINDINGS_TAG) {
        let mut findings = [broker.replicas.shared().findings.all(), broker.security.findings()].concat();
        findings.extend(broker.shared.clock_findings());
        findings.extend(blocked_queues(&broker));
        findings.extend(broker.shared.refused_topic_findings());
        findings.extend(missing_own_users(&broker.config.security, &broker.shared.image.load()));
        let bucket = broker.tier.as_deref().map(bucket_progress);
        let report = Findings {
            findings,
            bucket,
            scarce: scarce_resources(&broker),
        };
        let encoded = report.encode_to_vec();
        response.unknown_tagged_fields.insert(FINDINGS_TAG, encoded.into());
        let failed = broker.security.failed_logins.lines(Instant::now());
        if !failed.is_empty() {
            response
                .unknown_tagged_fields
                .insert(FAILED_LOGINS_TAG, failed.join("\n").into());
        }
    }
    respond(&header, &response)
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: DescribeLogDirsRequest = decode(&request.header, request.body.clone())?;
    let response = DescribeLogDirsResponse::default().with_error_code(refused.code.code());
    respond(&request.header, &response)
}

/// The requested partitions. `None` means all.
struct RequestedPartitions(Option<HashMap<String, HashSet<i32>>>);

impl RequestedPartitions {
    fn new(topics: Option<Vec<DescribableLogDirTopic>>) -> Self {
        Self(topics.map(|topics| {
            let mut wanted: HashMap<String, HashSet<i32>> = HashMap::new();
            for topic in topics {
                wanted
                    .entry(topic.topic.0.to_string())
                    .or_default()
                    .extend(topic.partitions);
            }
            wanted
        }))
    }

    fn contains(&self, topic: &str, partition: i32) -> bool {
        self.0
            .as_ref()
            .is_none_or(|wanted| wanted.get(topic).is_some_and(|found| found.contains(&partition)))
    }
}

/// Describes one log directory. As in Kafka, an unknown volume size is reported as -1 (from version 4 on).
fn directory(broker: &BrokerContext, at: usize, wanted: &RequestedPartitions) -> DescribeLogDirsResult {
    let mut topics: BTreeMap<TopicName, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for partition in broker.replicas.partitions_in(at) {
        let index = partition.id().partition.0;
        if !wanted.contains(partition.topic().as_str(), index) {
            continue;
        }
        let status = partition.status();
        topics.entry(partition.topic().clone()).or_default().push(
            DescribeLogDirsPartition::default()
                .with_partition_index(index)
                .with_partition_size(i64::try_from(status.size_bytes).unwrap_or(i64::MAX))
                .with_offset_lag((status.high_watermark.0 - status.log_end_offset.0).max(0)),
        );
    }
    for future in broker.replicas.future_replicas_in(at) {
        let index = future.id.partition.0;
        if wanted.contains(future.topic.as_str(), index) {
            topics.entry(future.topic).or_default().push(
                DescribeLogDirsPartition::default()
                    .with_partition_index(index)
                    .with_partition_size(i64::try_from(future.size_bytes).unwrap_or(i64::MAX))
                    .with_offset_lag(i64::try_from(future.offset_lag).unwrap_or(i64::MAX))
                    .with_is_future_key(true),
            );
        }
    }
    let topics = topics.into_iter().map(|(name, mut partitions)| {
        partitions.sort_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic::default()
            .with_name(wire_topic(&name))
            .with_partitions(partitions)
    });
    let path = broker.replicas.logs().path(at).display().to_string();
    if broker.replicas.logs().health(at).is_offline() {
        return DescribeLogDirsResult::default()
            .with_error_code(ErrorCode::KafkaStorageError.code())
            .with_log_dir(text(&path))
            .with_total_bytes(-1)
            .with_usable_bytes(-1);
    }
    let bytes = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
    // A directory on a full disk accepts no writes until enough space is freed, so it reports 0 usable bytes.
    let is_full = broker.replicas.logs().health(at).is_full();
    let (total, usable) = match broker.replicas.logs().volume(at) {
        Some((total, _)) if is_full => (bytes(total), 0),
        Some((total, usable)) => (bytes(total), bytes(usable)),
        None => (-1, -1),
    };
    DescribeLogDirsResult::default()
        .with_total_bytes(total)
        .with_usable_bytes(usable)
        .with_log_dir(text(&path))
        .with_topics(topics.collect())
}
