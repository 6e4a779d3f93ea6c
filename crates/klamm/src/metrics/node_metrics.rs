//! Collects and encodes all metrics of a node.

use std::fmt;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use broker::{BrokerContext, BrokerScraper};
use config::ServerConfig;
use controller::Controller;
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
    pub(crate) fn scrape(
        &mut self,
        config: &ServerConfig,
        broker: Option<&Arc<BrokerContext>>,
        controller: Option<&Arc<Controller>>,
        is_cpu_scarce: bool,
        options: ScrapeOptions,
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
        let mut text = String::new();
        encode(&mut text, &registry).map(|()| text)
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
