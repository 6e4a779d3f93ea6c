//! Metrics that clients push (KIP-714). The last push of each client appears in `/metrics`, beside the broker's own
//! metrics.
//!
//! Kafka passes the pushes to a metrics reporter plugin instead.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use config::client_metrics::ClientMetricsSubscription;
use metadata::{ConfigMap, MetadataImage};
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabel, EncodeLabelSet, LabelSetEncoder};
use prometheus_client::metrics::MetricType;
use records::{BatchError, Compression, decompress};
use replicas::BlockingPool;
use telemetry::{ClientDescription, ClientInstances, ClientSamples, OWN_LABELS, Push, Sample, Subscription, samples};
use types::{ClientInstanceId, Clock, ErrorCode};

/// Maximum decompressed bytes of a push. Parsing a push may briefly need thirty times its size in memory.
const PUSH_BYTES_MAX: usize = 2 << 20;
/// The Prometheus help text for all pushed metrics. Clients send no help text of their own.
const HELP: &str = "Pushed by a client";

/// The clients that push metrics to this broker, with their subscriptions and latest values.
#[derive(Debug)]
pub struct ClientTelemetry {
    max_bytes: usize,
    clock: Arc<dyn Clock>,
    pool: BlockingPool,
    decoders: records::Decoders,
    /// Held while a client's metrics are parsed. Parsing needs much memory, so only one push is parsed at a time.
    reading: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    instances: ClientInstances,
    /// The client metrics configurations that the current metrics subscriptions (KIP-714) were built from.
    configs: Vec<Arc<ConfigMap>>,
}

impl ClientTelemetry {
    /// `max_bytes` is `telemetry.max.bytes`, the limit for a compressed push. Pushes are parsed on `pool`.
    #[must_use]
    pub fn new(max_bytes: usize, clock: Arc<dyn Clock>, pool: BlockingPool, decoders: records::Decoders) -> Arc<Self> {
        Arc::new(Self {
            max_bytes,
            clock,
            pool,
            decoders,
            reading: tokio::sync::Mutex::default(),
            state: Mutex::default(),
        })
    }

    /// `telemetry.max.bytes`, converted for the GetTelemetrySubscriptions response.
    pub(crate) fn max_bytes(&self) -> i32 {
        i32::try_from(self.max_bytes).unwrap_or(i32::MAX)
    }

    /// Returns the metrics that a client should push (GetTelemetrySubscriptions).
    ///
    /// # Errors
    /// The client has repeated the request too early.
    pub(crate) fn ask(
        &self,
        image: &MetadataImage,
        instance_id: ClientInstanceId,
        client: &ClientDescription,
    ) -> Result<Subscription, ErrorCode> {
        let mut state = self.state.lock();
        state.follow(image);
        state.instances.get_subscription(self.clock.now(), instance_id, client)
    }

    /// Validates and stores the metrics that a client pushes (PushTelemetry).
    ///
    /// # Errors
    /// The error codes are Kafka's. An unreadable payload gets INVALID_RECORD, after which clients stop pushing.
    pub(crate) async fn push(
        &self,
        image: &MetadataImage,
        push: &Push,
        payload: Bytes,
        client: &ClientDescription,
    ) -> Result<(), ErrorCode> {
        {
            let mut state = self.state.lock();
            state.follow(image);
            state.instances.push(self.clock.now(), push, client, self.max_bytes)?;
        }
        // A terminating client may send an empty push.
        if payload.is_empty() {
            return Ok(());
        }
        let codec = u8::try_from(push.codec)
            .ok()
            .and_then(|id| Compression::from_id(id).ok());
        let codec = codec.ok_or(ErrorCode::UnsupportedCompressionType)?;
        let samples = {
            let _one = self.reading.lock().await;
            let decoders = self.decoders.clone();
            let read = self.pool.run(move || {
                // The result, and as much of the codec's window.
                let _room = decoders.reserve(2 * PUSH_BYTES_MAX);
                read(codec, &payload)
            });
            let read = read.await;
            read.ok_or(ErrorCode::UnknownServerError)??
        };
        self.state.lock().instances.keep(push.instance_id, samples);
        Ok(())
    }
}

fn read(codec: Compression, payload: &Bytes) -> Result<Vec<Sample>, ErrorCode> {
    let plain = decompress(codec, payload, PUSH_BYTES_MAX).map_err(|error| match error {
        // After TELEMETRY_TOO_LARGE, the client drops this push but pushes again at the next interval. The next push
        // may be small enough.
        BatchError::DecompressedTooLarge { .. } => ErrorCode::TelemetryTooLarge,
        _ => ErrorCode::InvalidRecord,
    })?;
    if plain.len() > PUSH_BYTES_MAX {
        return Err(ErrorCode::TelemetryTooLarge);
    }
    samples(&plain).map_err(|_| ErrorCode::InvalidRecord)
}

impl Collector for ClientTelemetry {
    /// Writes the metrics that each active client has last pushed to the Prometheus output.
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let shown = self.state.lock().instances.client_samples(self.clock.now());
        let clients: Vec<(String, &ClientSamples)> = shown.iter().map(|one| (one.instance.to_string(), one)).collect();
        let samples = clients
            .iter()
            .flat_map(|(instance, one)| one.samples.iter().map(move |sample| (instance, one, sample)));
        let mut samples: Vec<_> = samples.collect();
        samples.sort_by(|left, right| left.2.name.cmp(&right.2.name));
        for of_one_name in samples.chunk_by(|left, right| left.2.name == right.2.name) {
            let Some((_, _, first)) = of_one_name.first() else {
                continue;
            };
            let mut family = encoder.encode_descriptor(&first.name, HELP, None, type_of(&first.name))?;
            for (instance, one, sample) in of_one_name {
                let client = &one.client;
                let who = [
                    &client.client_id,
                    instance,
                    &client.software_name,
                    &client.software_version,
                ];
                family
                    .encode_family(&Labels { who, sample })?
                    .encode_gauge(&sample.value)?;
            }
        }
        Ok(())
    }
}

/// The Prometheus type of a pushed metric. Names that end in `_count`, `_sum` or `_total` are exported as untyped,
/// because Prometheus reserves these suffixes for histograms and counters. All others are gauges.
fn type_of(name: &str) -> MetricType {
    let is_part = ["_count", "_sum", "_total"].iter().any(|suffix| name.ends_with(suffix));
    if is_part {
        MetricType::Unknown
    } else {
        MetricType::Gauge
    }
}

/// The Prometheus labels of one metric value that a client pushed. `who` has the values of the [`OWN_LABELS`], in the
/// same order. The broker adds these labels to identify the client. `sample` has the labels that the client sent.
#[derive(Debug)]
struct Labels<'a> {
    who: [&'a String; 4],
    sample: &'a Sample,
}

impl EncodeLabelSet for Labels<'_> {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> fmt::Result {
        let who = OWN_LABELS
            .iter()
            .copied()
            .zip(self.who.iter().map(|text| text.as_str()));
        let own = self
            .sample
            .labels
            .iter()
            .map(|(name, text)| (name.as_str(), text.as_str()));
        for label in who.chain(own) {
            label.encode(encoder.encode_label())?;
        }
        Ok(())
    }
}

impl State {
    /// Rebuilds the client metrics subscriptions if their configurations in the metadata image have changed.
    fn follow(&mut self, image: &MetadataImage) {
        let same = image
            .client_metrics()
            .map(Arc::as_ptr)
            .eq(self.configs.iter().map(Arc::as_ptr));
        if same {
            return;
        }
        self.configs = image.client_metrics().cloned().collect();
        let texts = |config: &Arc<ConfigMap>| {
            let texts = config.iter().map(|(key, text)| (key.as_str(), text.as_str()));
            // Skips a subscription that can't be parsed. The controller that accepted it ran another Klamm release, with
            // other rules.
            ClientMetricsSubscription::parse(texts).ok()
        };
        let subscriptions = self.configs.iter().filter_map(texts).collect();
        self.instances.set_subscriptions(subscriptions);
    }
}
