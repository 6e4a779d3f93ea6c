//! One row of the metrics table (`table`), and the code that turns the row into series.
//!
//! SERIES-1: only one node reports each value about the cluster, a partition or a group. So summing a metric over all
//! nodes counts nothing twice.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use admin::printable::printable;
use broker::{
    BrokerSnapshot, BucketSnapshot, BucketTopic, MirrorSnapshot, MirrorTopicSnapshot, PartitionLag, ReplicaGauges,
    ReplicaSnapshot, SharePartitionValue, TopicTraffic, VolumeSnapshot,
};
use metadata::proto::Usage;
use metadata::{MetadataImage, PartitionRegistration};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelValue, LabelValueEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use rpc::PeerAddress;

use super::options::MeterNames;
use super::scrape::{ControllerSnapshot, Scrape};
use super::table::TABLE;

/// The quantiles of Kafka's histograms, as the JMX exporter writes them.
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];
/// The maximum number of labels of a metric.
const LABELS_MAX: usize = 3;
/// The labels whose values tell nothing about the cluster's data or its users.
const NAMELESS_LABELS: [&str; 7] = [
    "directory",
    "type",
    "resource",
    "listener",
    "request",
    "quantile",
    "current_state",
];

/// The program that defined a metric's name: Klamm, the JMX exporter or kafka_exporter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Klamm,
    Jmx,
    KafkaExporter,
}

/// The type of a metric.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    Gauge,
    /// A counter. Its name gets the ending `_total`.
    Counter,
    /// A counter whose JMX name ends in `PerSec`. The query parameter `meters` chooses the ending of its Prometheus
    /// name.
    Meter,
    /// A metric without a type. It may use the suffixes `_count`, `_sum` and `_info`, and the label `quantile`.
    /// Prometheus otherwise reserves these for certain metric types.
    Untyped,
}

/// Where a metric's values come from. The variant determines the labels of its series and the node that reports them.
#[derive(Debug, Clone, Copy)]
pub(super) enum Source {
    Process(fn(&Scrape) -> Option<f64>),
    Broker(fn(&Scrape, &BrokerSnapshot) -> Option<f64>),
    Controller(fn(&Scrape, &ControllerSnapshot) -> f64),
    /// Reported by every controller. The value is 0 on standby controllers.
    ActiveController(fn(&MetadataImage) -> usize),
    /// The number of this broker's replicas that meet a condition.
    ReplicaCount(fn(&ReplicaSnapshot) -> bool),
    Volume(fn(&VolumeSnapshot) -> u64),
    Topic(fn(&TopicTraffic) -> &AtomicU64),
    Replica(fn(&ReplicaGauges) -> f64),
    /// The size of each replica. A scrape without partitions has the sum of each topic, which alerts and dashboards use.
    ReplicaBytes,
    Leader(fn(&ReplicaSnapshot) -> Option<f64>),
    /// Reported by the partition's leader. The unfenced broker with the lowest id reports partitions without a leader.
    Partition(fn(&PartitionRegistration) -> f64),
    GroupPartition(fn(&PartitionLag) -> Option<i64>),
    /// One series for each group and topic, with the sum over the partitions that have a committed offset. The series
    /// is omitted if the value of one of those partitions is unknown.
    GroupTopic(fn(&PartitionLag) -> Option<i64>),
    GroupMembers,
    ShareLag,
    ShareInFlight,
    ShareBlocked,
    ShareAcknowledgements,
    Mirror(fn(&MirrorSnapshot) -> f64),
    /// One series for each mirrored topic, about the partitions that this broker leads.
    MirrorTopic(fn(&MirrorTopicSnapshot) -> Option<f64>),
    MirrorStates,
    SchemaMisfits,
    ScarceResources,
    HeaviestClients,
    User(fn(&Usage) -> f64),
    Bucket(fn(&BucketSnapshot) -> Option<f64>),
    BucketByTopic(fn(&BucketTopic) -> u64),
    BrokerCount,
    BrokerAddresses,
    PartitionCounts,
    Connections,
    RequestCounts,
    RequestQuantiles,
    RaftState,
}

/// A metric: name, type, help text and series.
#[derive(Debug)]
pub(super) struct Row(
    pub(super) &'static str,
    pub(super) Kind,
    pub(super) &'static str,
    pub(super) Source,
);

impl Row {
    /// The name of the metric family, without `_total`, and its Prometheus type.
    pub(super) fn family(&self, meters: MeterNames) -> (String, MetricType) {
        let Self(name, kind, ..) = self;
        let (ending, kind) = match (kind, meters) {
            (Kind::Gauge, _) => ("", MetricType::Gauge),
            (Kind::Untyped, _) => ("", MetricType::Unknown),
            (Kind::Counter, _) | (Kind::Meter, MeterNames::Total) => ("", MetricType::Counter),
            (Kind::Meter, MeterNames::PerSecTotal) => ("persec", MetricType::Counter),
            (Kind::Meter, MeterNames::PerSec) => ("persec", MetricType::Unknown),
        };
        (format!("{name}{ending}"), kind)
    }
}

impl Collector for Scrape {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let wanted = TABLE.iter().filter(|(origin, _)| self.options.wants(*origin));
        // Klamm's own metrics have series only for the few partitions with a problem, or for those of a share group.
        let rows = wanted.flat_map(|(origin, rows)| {
            rows.iter()
                .filter(move |row| *origin == Origin::Klamm || row.3.is_wanted(self))
        });
        let is_nameless = |row: &&Row| row.3.labels().iter().all(|label| NAMELESS_LABELS.contains(label));
        for row @ Row(_, _, help, source) in rows.filter(|row| !self.options.hides_names || is_nameless(row)) {
            let (name, kind) = row.family(self.options.meters);
            let mut series = SeriesWriter {
                is_counter: matches!(kind, MetricType::Counter),
                encoder: encoder.encode_descriptor(&name, help, None, kind)?,
                labels: source.labels(),
            };
            source.write(self, &mut series)?;
        }
        Ok(())
    }
}

impl Source {
    pub(super) fn labels(self) -> &'static [&'static str] {
        match self {
            Self::Process(_)
            | Self::Broker(_)
            | Self::Controller(_)
            | Self::ActiveController(_)
            | Self::ReplicaCount(_)
            | Self::Bucket(_)
            | Self::BrokerCount => &[],
            Self::Volume(_) => &["directory"],
            Self::Topic(_) | Self::BucketByTopic(_) | Self::PartitionCounts => &["topic"],
            Self::Replica(_) | Self::ReplicaBytes | Self::Leader(_) | Self::Partition(_) => &["topic", "partition"],
            Self::GroupPartition(_) => &["consumergroup", "topic", "partition"],
            Self::GroupTopic(_) => &["consumergroup", "topic"],
            Self::GroupMembers => &["consumergroup"],
            Self::ShareLag | Self::ShareInFlight | Self::ShareBlocked => &["group", "topic", "partition"],
            Self::ShareAcknowledgements => &["type"],
            Self::Mirror(_) => &["mirror"],
            Self::MirrorTopic(_) => &["mirror", "topic"],
            Self::MirrorStates => &["mirror", "topic", "state"],
            Self::SchemaMisfits => &["topic", "reason", "action"],
            Self::ScarceResources => &["resource"],
            Self::HeaviestClients => &["resource", "rank", "client_id"],
            Self::User(_) => &["user"],
            Self::BrokerAddresses => &["id", "address"],
            Self::Connections => &["listener"],
            Self::RequestCounts => &["request"],
            Self::RequestQuantiles => &["request", "quantile"],
            Self::RaftState => &["current_state"],
        }
    }

    /// False for the series of each partition on a broker with many replicas. Groups keep theirs while they are few.
    fn is_wanted(self, scrape: &Scrape) -> bool {
        let Some(broker) = &scrape.broker else { return true };
        let replicas = broker.replicas.len();
        match self {
            Self::Replica(_) | Self::Leader(_) | Self::Partition(_) => scrape.options.wants_partitions(replicas),
            Self::GroupPartition(_) => {
                let topics = broker.groups.iter().flat_map(|group| &group.topics);
                let offsets: usize = topics.map(|(_, partitions)| partitions.len()).sum();
                scrape.options.wants_partitions(replicas.min(offsets))
            }
            _ => true,
        }
    }

    fn write(self, scrape: &Scrape, out: &mut SeriesWriter<'_>) -> fmt::Result {
        use Label::{Number, Text};

        let (broker, controller, first) = (
            scrape.broker.as_ref(),
            scrape.controller.as_ref(),
            scrape.image_if_first(),
        );
        let replicas = || broker.iter().flat_map(|broker| &broker.replicas);
        let leaders = || replicas().filter(|replica| replica.gauges.is_leader);
        let groups = || broker.iter().flat_map(|broker| &broker.groups);
        let group_topics = || groups().flat_map(|group| group.topics.iter().map(move |topic| (&group.group_id, topic)));
        let mirrors = || broker.iter().flat_map(|broker| &broker.mirrors);
        let mirrored = || mirrors().flat_map(|mirror| mirror.topics.iter().map(move |topic| (&mirror.name, topic)));
        let bucket = broker.and_then(|broker| broker.bucket.as_ref());
        let unfenced = || {
            first
                .iter()
                .flat_map(|image| image.brokers())
                .filter(|broker| !broker.fenced)
        };
        match self {
            Self::Process(value) => out.put(&[], value(scrape)),
            Self::Broker(value) => out.put(&[], broker.and_then(|broker| value(scrape, broker))),
            Self::Controller(value) => out.put(&[], controller.map(|own| value(scrape, own))),
            Self::ActiveController(count) => out.put(
                &[],
                controller.map(|own| if own.active { count(&own.image) as f64 } else { 0.0 }),
            ),
            Self::ReplicaCount(counts) => {
                let count = replicas().filter(|replica| counts(replica)).count();
                out.put(&[], broker.map(|_| count as f64))
            }
            Self::Volume(value) => broker
                .iter()
                .flat_map(|broker| &broker.volumes)
                .try_for_each(|volume| out.put(&[Text(&volume.directory)], value(volume) as f64)),
            Self::Topic(counter) => broker
                .iter()
                .flat_map(|broker| &broker.topics)
                .try_for_each(|(topic, traffic)| {
                    out.put(&[Text(topic.as_str())], counter(traffic).load(Ordering::Relaxed) as f64)
                }),
            Self::Replica(value) => replicas().try_for_each(|replica| out.put(&place(replica), value(&replica.gauges))),
            Self::ReplicaBytes => broker.map_or(Ok(()), |broker| replica_bytes(scrape, &broker.replicas, out)),
            Self::Leader(value) => leaders().try_for_each(|replica| out.put(&place(replica), value(replica))),
            Self::Partition(value) => {
                // Decide by the metadata image whether this broker leads the partition, because the leaderless
                // partitions below also come from the image. If two sources disagreed, a partition could be reported
                // both as led by this broker and as leaderless.
                let local = broker.map(|broker| broker.local);
                for replica in replicas().filter(|replica| replica.registration.leader == local) {
                    out.put(&place(replica), value(&replica.registration))?;
                }
                let Some(image) = first else { return Ok(()) };
                for id in image.leaderless_partitions() {
                    if let Some((topic, partition)) = image.topic_by_id(id.topic_id).zip(image.partition(id)) {
                        out.put(&[Text(topic.name.as_str()), Number(id.partition.0)], value(partition))?;
                    }
                }
                Ok(())
            }
            Self::GroupPartition(value) => group_topics().try_for_each(|(group, (topic, partitions))| {
                partitions.iter().try_for_each(|partition| {
                    let labels = [Text(group), Text(topic.as_str()), Number(partition.index.0)];
                    out.put(&labels, value(partition).map(|value| value as f64))
                })
            }),
            Self::GroupTopic(value) => group_topics().try_for_each(|(group, (topic, partitions))| {
                let committed = partitions.iter().filter(|partition| partition.committed.0 >= 0);
                let sum: Option<f64> = committed.map(|partition| Some(value(partition)? as f64)).sum();
                out.put(&[Text(group), Text(topic.as_str())], sum)
            }),
            Self::GroupMembers => {
                groups().try_for_each(|group| out.put(&[Text(&group.group_id)], group.members as f64))
            }
            Self::ShareLag => broker.map_or(Ok(()), |broker| share_partitions(&broker.share_lags, out)),
            Self::ShareBlocked => broker.map_or(Ok(()), |broker| share_partitions(&broker.share_blocked_records, out)),
            Self::ShareInFlight => {
                broker.map_or(Ok(()), |broker| share_partitions(&broker.share_records_in_flight, out))
            }
            Self::ShareAcknowledgements => broker.map_or(Ok(()), |broker| acknowledgements(broker, out)),
            Self::Mirror(value) => mirrors().try_for_each(|mirror| out.put(&[Text(&mirror.name)], value(mirror))),
            Self::MirrorTopic(value) => {
                mirrored().try_for_each(|(mirror, topic)| out.put(&[Text(mirror), Text(&topic.name)], value(topic)))
            }
            Self::MirrorStates => mirrored().try_for_each(|(mirror, topic)| {
                let labels = [Text(mirror), Text(&topic.name), Text(topic.state)];
                out.put(&labels, topic.partitions as f64)
            }),
            Self::SchemaMisfits => broker.iter().flat_map(|broker| &broker.misfits).try_for_each(|count| {
                let labels = [Text(count.topic.as_str()), Text(count.reason), Text(count.action)];
                out.put(&labels, count.records as f64)
            }),
            Self::ScarceResources => scarce_resources(scrape, out),
            Self::HeaviestClients => heaviest_clients(scrape, out),
            Self::User(value) => broker
                .iter()
                .flat_map(|broker| &broker.users)
                .try_for_each(|user| out.put(&[Text(&user.label)], value(&user.usage))),
            Self::Bucket(value) => out.put(&[], bucket.and_then(value)),
            Self::BucketByTopic(value) => bucket
                .iter()
                .flat_map(|bucket| &bucket.topics)
                .try_for_each(|(name, topic)| out.put(&[Text(name.as_str())], value(topic) as f64)),
            Self::BrokerCount => out.put(&[], first.map(|_| unfenced().count() as f64)),
            Self::BrokerAddresses => unfenced().try_for_each(|broker| {
                let listener = broker.listener(&scrape.inter_broker_listener);
                let address = listener.map(|listener| PeerAddress::new(&listener.host, listener.port).to_string());
                out.put(&[Number(broker.id.0), Text(&address.unwrap_or_default())], 1.0)
            }),
            Self::PartitionCounts => first
                .iter()
                .flat_map(|image| image.topics())
                .try_for_each(|topic| out.put(&[Text(topic.name.as_str())], f64::from(topic.partition_count()))),
            Self::Connections => broker
                .iter()
                .flat_map(|broker| &broker.connections)
                .try_for_each(|(listener, count)| out.put(&[Text(listener)], *count as f64)),
            Self::RequestCounts => scrape
                .now
                .requests
                .iter()
                .try_for_each(|(api, counts)| out.put(&[Text(request_name(api))], counts.total() as f64)),
            Self::RequestQuantiles => request_quantiles(scrape, out),
            Self::RaftState => controller.map_or(Ok(()), |own| out.put(&[Text(own.state())], 1.0)),
        }
    }
}

fn place(replica: &ReplicaSnapshot) -> [Label<'_>; 2] {
    [Label::Text(replica.topic.as_str()), Label::Number(replica.index.0)]
}

fn replica_bytes(scrape: &Scrape, replicas: &[ReplicaSnapshot], out: &mut SeriesWriter<'_>) -> fmt::Result {
    let bytes = |replica: &ReplicaSnapshot| replica.gauges.size_bytes as f64;
    if scrape.options.wants_partitions(replicas.len()) {
        return replicas
            .iter()
            .try_for_each(|replica| out.put(&place(replica), bytes(replica)));
    }
    for of_topic in replicas.chunk_by(|one, next| one.topic == next.topic) {
        let sum: f64 = of_topic.iter().map(bytes).sum();
        out.put(&[Label::Text(of_topic[0].topic.as_str())], sum)?;
    }
    Ok(())
}

fn share_partitions(values: &[SharePartitionValue], out: &mut SeriesWriter<'_>) -> fmt::Result {
    values.iter().try_for_each(|of| {
        let labels = [
            Label::Text(&of.group_id),
            Label::Text(of.topic.as_str()),
            Label::Number(of.index.0),
        ];
        out.put(&labels, of.value as f64)
    })
}

fn acknowledgements(broker: &BrokerSnapshot, out: &mut SeriesWriter<'_>) -> fmt::Result {
    let counts = &broker.shares.records;
    let types = [
        ("accept", counts.accepted),
        ("release", counts.released),
        ("reject", counts.rejected),
        ("renew", counts.renewed),
    ];
    types
        .into_iter()
        .try_for_each(|(name, count)| out.put(&[Label::Text(name)], count as f64))
}

fn scarce_resources(scrape: &Scrape, out: &mut SeriesWriter<'_>) -> fmt::Result {
    out.put(&[Label::Text("cpu")], f64::from(scrape.is_cpu_scarce))?;
    let Some(broker) = &scrape.broker else { return Ok(()) };
    for resource in ["memory", "disk", "network", "logins"] {
        let is_scarce = broker.scarce.iter().any(|scarce| scarce.resource == resource);
        out.put(&[Label::Text(resource)], f64::from(is_scarce))?;
    }
    Ok(())
}

fn heaviest_clients(scrape: &Scrape, out: &mut SeriesWriter<'_>) -> fmt::Result {
    for scarce in scrape.broker.iter().flat_map(|broker| &broker.scarce) {
        for (rank, client) in (1..).zip(&scarce.heaviest) {
            let id = printable(client.client_id());
            out.put(
                &[Label::Text(&scarce.resource), Label::Number(rank), Label::Text(&id)],
                1.0,
            )?;
        }
    }
    Ok(())
}

/// Kafka's `request` label for an API. Every Fetch is labeled `FetchConsumer`, because Klamm's followers replicate with
/// their own protocol.
fn request_name(api: &str) -> &str {
    if api == "Fetch" { "FetchConsumer" } else { api }
}

fn request_quantiles(scrape: &Scrape, out: &mut SeriesWriter<'_>) -> fmt::Result {
    for (api, counts) in &scrape.now.requests {
        let recent = scrape
            .earlier
            .requests
            .get(api)
            .map_or(*counts, |earlier| counts.since(earlier));
        for (label, quantile) in QUANTILES {
            let milliseconds = recent.quantile_seconds(quantile).map(|seconds| seconds * 1e3);
            out.put(&[Label::Text(request_name(api)), Label::Text(label)], milliseconds)?;
        }
    }
    Ok(())
}

/// The value of a label.
#[derive(Clone, Copy)]
enum Label<'a> {
    Text(&'a str),
    Number(i32),
}

impl EncodeLabelValue for Label<'_> {
    fn encode(&self, encoder: &mut LabelValueEncoder<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => EncodeLabelValue::encode(text, encoder),
            Self::Number(number) => EncodeLabelValue::encode(number, encoder),
        }
    }
}

/// Writes the series of one metric.
struct SeriesWriter<'a> {
    encoder: MetricEncoder<'a>,
    labels: &'static [&'static str],
    is_counter: bool,
}

impl SeriesWriter<'_> {
    /// Writes one series with these label values. Writes nothing if `value` is `None`.
    fn put(&mut self, values: &[Label<'_>], value: impl Into<Option<f64>>) -> fmt::Result {
        let Some(value) = value.into() else { return Ok(()) };
        if values.is_empty() {
            return sample(&mut self.encoder, self.is_counter, value);
        }
        let mut labels = [("", Label::Number(0)); LABELS_MAX];
        for (label, (name, value)) in labels.iter_mut().zip(self.labels.iter().zip(values)) {
            *label = (*name, *value);
        }
        let labels = &labels[..values.len()];
        sample(&mut self.encoder.encode_family(&labels)?, self.is_counter, value)
    }
}

fn sample(encoder: &mut MetricEncoder<'_>, is_counter: bool, value: f64) -> fmt::Result {
    let whole = value as i64;
    if is_counter {
        encoder.encode_counter::<NoLabelSet, f64, f64>(&value, None)
    } else if whole as f64 == value {
        // Encode a whole number as an integer, which is shorter and faster to format than a float.
        encoder.encode_gauge(&whole)
    } else {
        encoder.encode_gauge(&value)
    }
}
