//! Collects and encodes all metrics of a node.

use std::fmt;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use broker::{BrokerContext, BrokerScraper};
use config::ServerConfig;
use controller::Controller;
use http_server::Room;
use login::LoginMetrics;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tokio::runtime::Handle;

use super::options::ScrapeOptions;
use super::quorum_gauges;
use super::recent::{Baselines, Totals};
use super::row::Origin;
use super::scrape::{ControllerSnapshot, Scrape};
use crate::data_threads::cpu_time;

/// The state that is kept between scrapes. Its size doesn't depend on the number of topics or groups.
#[derive(Debug)]
pub(crate) struct NodeMetrics {
    started_unix_seconds: f64,
    baselines: Baselines,
    scraper: BrokerScraper,
    logins: LoginMetrics,
}

impl NodeMetrics {
    pub(crate) fn new(logins: LoginMetrics) -> Self {
        Self {
            started_unix_seconds: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64(),
            baselines: Baselines::new(Instant::now()),
            scraper: BrokerScraper::default(),
            logins,
        }
    }

    /// Collects all metrics and encodes them as OpenMetrics text. Call it on a thread of the runtime's blocking pool.
    /// It fails if `room` can't grow with the text.
    pub(crate) fn scrape(
        &mut self,
        config: &ServerConfig,
        broker: Option<&Arc<BrokerContext>>,
        controller: Option<&Arc<Controller>>,
        is_cpu_scarce: bool,
        options: ScrapeOptions,
        room: &Room,
    ) -> Result<String, fmt::Error> {
        let mut registry = Registry::default();
        self.logins.register(&mut registry);
        let snapshot = broker.map(|broker| {
            broker.metrics.register(&mut registry);
            if !options.hides_names {
                registry.register_collector(Box::new(Arc::clone(&broker.telemetry)));
            }
            Handle::current().block_on(self.scraper.snapshot(broker, options.wants(Origin::KafkaExporter)))
        });
        let now = Totals {
            at: Instant::now(),
            cpu_seconds: cpu_time().as_secs_f64(),
            writes: controller
                .map(|controller| controller.write_totals())
                .unwrap_or_default(),
            requests: snapshot
                .as_ref()
                .map(|broker| broker.requests.clone())
                .unwrap_or_default(),
        };
        let image_differs = broker.is_some_and(|broker| broker.controllers.image_differs())
            || controller.is_some_and(|controller| controller.image_differs());
        let clock = broker
            .map(|broker| &broker.shared.clock)
            .or(controller.map(|controller| controller.clock()));
        let mut differences = clock.into_iter().flat_map(|clock| clock.differences());
        let controller = controller.map(|controller| ControllerSnapshot::of(controller));
        if let Some(controller) = &controller {
            quorum_gauges::register(controller, &mut registry);
        }
        registry.register_collector(Box::new(Scrape {
            options,
            image_differs,
            is_cpu_scarce,
            clock_ahead_ms: differences.find_map(|(node, ms)| (node == config.node_id).then_some(ms)),
            is_time_in_doubt: clock.is_none_or(|clock| !clock.time().is_certain()),
            broker: snapshot,
            broker_state: config.roles.broker.then(|| broker_state(broker) as u8),
            controller,
            inter_broker_listener: config.listeners.inter_broker.clone(),
            started_unix_seconds: self.started_unix_seconds,
            earlier: self.baselines.advance(&now),
            now,
        }));
        let mut text = Text {
            text: String::new(),
            room,
        };
        encode(&mut text, &registry).map(|()| text.text)
    }
}

/// A text whose room has twice its size: first for the figures that it is made from, and then for its conversion.
struct Text<'a> {
    text: String,
    room: &'a Room,
}

impl fmt::Write for Text<'_> {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        const STEP_BYTES: usize = 16 << 10;
        let bytes = (2 * (self.text.len() + more.len())).next_multiple_of(STEP_BYTES);
        self.room
            .try_grow(bytes)
            .then(|| self.text.push_str(more))
            .ok_or(fmt::Error)
    }
}

/// The values of Kafka's metric `BrokerState`.
enum BrokerState {
    Starting = 1,
    Recovery = 2,
    Running = 3,
    PendingControlledShutdown = 6,
}

fn broker_state(broker: Option<&Arc<BrokerContext>>) -> BrokerState {
    let Some(shared) = broker.map(|broker| &broker.shared) else {
        return BrokerState::Starting;
    };
    let image = shared.image.load();
    // Compare the broker epoch, because the metadata image may still hold this broker's registration from before a
    // restart.
    match image
        .broker(shared.local)
        .filter(|own| own.epoch == shared.broker_epoch())
    {
        Some(own) if own.in_controlled_shutdown => BrokerState::PendingControlledShutdown,
        Some(own) if !own.fenced => BrokerState::Running,
        _ => BrokerState::Recovery,
    }
}
