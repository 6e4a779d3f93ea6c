//! Metadata changes that are in flight while the active controller stalls.

use metadata::control::{AnyConfig, ControlDefaults};
use metadata::proto::control_request::Request;
use metadata::proto::{BootstrapRequest, ControlRequest};
use types::Clock;

use super::*;
use crate::active::ControllerConfig;
use crate::writer::{WriteFailure, Writer, WriterHandle};

#[derive(Debug)]
struct NoClock;

impl Clock for NoClock {
    fn now(&self) -> types::TimestampMs {
        types::TimestampMs(0)
    }
}

fn start_writer(quorum: &MetadataQuorum) -> WriterHandle {
    let config = ControllerConfig {
        slow_round_trip: Duration::from_millis(150),
        first_users: crate::FirstUsers::new(&[], types::Uuid::nil),
        first_features: Vec::new(),
        token_check_interval: None,
        audit: Arc::default(),
        session_timeout: Duration::from_secs(2),
        heartbeat_interval: Duration::from_millis(250),
        inter_broker_listener: "PLAINTEXT".to_owned(),
        defaults: ControlDefaults::default(),
        config_rules: Arc::new(AnyConfig),
        rebalance_interval: None,
        mutation_windows: ::config::QuotaConfig {
            windows: 11,
            window: Duration::from_secs(1),
        },
        clock: Arc::new(NoClock),
        seed: 1,
    };
    let (writer, requests) = WriterHandle::channel();
    let loads = tokio::sync::watch::channel(Default::default()).1;
    tokio::spawn(Writer::new(quorum.clone(), Arc::new(config), loads).run(requests));
    writer
}

/// A short stall may begin at any point of a write. The client gets the correct response, or an error that allows a
/// retry.
#[tokio::test(start_paused = true)]
async fn a_change_in_flight_at_a_controller_that_stalls_is_answered_truly() {
    let (mut written, mut discarded) = (0, 0);
    for delay_us in (0..6_000).step_by(500) {
        let cluster = Cluster::started(3).await;
        let offset = cluster.write("a").await;
        cluster.agree(offset).await;
        let stalled = cluster.active().await;
        let writer = start_writer(&stalled);
        let port = port(stalled.node_id().0);
        let change = Request::Bootstrap(BootstrapRequest {
            cluster_id: "castle".to_owned(),
            level: 1,
            first_users: Vec::new(),
            first_features: Vec::new(),
        });
        let (answer, ()) = tokio::join!(writer.submit(ControlRequest::from(change)), async {
            tokio::time::sleep(Duration::from_micros(delay_us)).await;
            cluster.hub.silent.lock().insert(port);
            cluster.active().await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            cluster.hub.silent.lock().clear();
        });
        let offset = cluster.write("b").await;
        cluster.agree(offset).await;
        let is_there = cluster.running()[0].images().borrow().image.cluster_id().is_some();
        match answer {
            Ok(_) => {
                assert!(is_there, "after {delay_us} us");
                written += 1;
            }
            Err(WriteFailure::NotActive) => {
                assert!(!is_there, "after {delay_us} us");
                discarded += 1;
            }
            Err(WriteFailure::Unknown) => panic!("after {delay_us} us the outcome is unknown"),
        }
    }
    assert!(written > 0 && discarded > 0, "{written} written, {discarded} discarded");
}
