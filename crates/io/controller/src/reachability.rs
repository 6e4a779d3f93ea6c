//! Connects to the addresses that brokers advertise, and reports those that refuse connections.
//!
//! REACH-1: the controller connects to a broker's inter-broker address before it unfences the broker. A refusal flags
//! the broker as unreachable, which makes it the last choice in partition leader elections (META-10). So does a timeout
//! or an unknown host name, if other brokers accept. Otherwise the controller may just be in another network.
//!
//! REACH-2: the flag is stored in the metadata, so it survives a controller fail-over. The probes of the other brokers
//! clear it (`paths`), unless the address still refuses. Without such probes, an accepted connection clears it.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::BrokerReachabilityRequest;
use metadata::proto::control_request::Request;
use metadata::{AdvertisedAddress, BrokerRegistration, addresses_to_try};
use parking_lot::Mutex;
use rpc::{DialOutcome, PeerAddress};
use tokio::time::sleep;
use types::{Backoff, BrokerEpoch, BrokerId};

use crate::service::Controller;

/// Timeout for connecting to a broker's address. If the network drops the packets, unfencing the broker is delayed by
/// this time.
const TRY_TIMEOUT: Duration = Duration::from_millis(200);
/// Pause between two attempts to connect to a broker's address that refuses connections.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// The advertised addresses that refuse connections, by broker.
#[derive(Debug, Default)]
pub(crate) struct RefusedAddresses(Mutex<HashMap<BrokerId, (BrokerEpoch, BTreeSet<String>)>>);

impl RefusedAddresses {
    pub(crate) fn of(&self, broker: BrokerId, epoch: BrokerEpoch) -> Vec<String> {
        let brokers = self.0.lock();
        let refused = brokers.get(&broker).filter(|(of, _)| *of == epoch);
        refused.map_or_else(Vec::new, |(_, refused)| refused.iter().cloned().collect())
    }

    /// Marks the address as refusing connections. Returns true if it wasn't marked before.
    fn add(&self, broker: BrokerId, epoch: BrokerEpoch, address: &str) -> bool {
        let mut brokers = self.0.lock();
        let refused = brokers.entry(broker).or_default();
        if refused.0 != epoch {
            *refused = (epoch, BTreeSet::new());
        }
        refused.1.insert(address.to_owned())
    }

    /// Marks the address as accepting connections. Returns true if it refused them before.
    fn remove(&self, broker: BrokerId, epoch: BrokerEpoch, address: &str) -> bool {
        let mut brokers = self.0.lock();
        let refused = brokers.get_mut(&broker).filter(|(of, _)| *of == epoch);
        refused.is_some_and(|(_, refused)| refused.remove(address))
    }
}

impl Controller {
    /// Connects to a broker's inter-broker address before unfencing. A refusal marks the broker as unreachable
    /// (REACH-1).
    pub(crate) async fn try_inter_broker_address(&self, broker: &BrokerRegistration) {
        let Some(address) = self.addresses(broker).into_iter().find(|address| address.inter_broker) else {
            return;
        };
        match self.try_address(broker.id, &address).await {
            DialOutcome::Refused => {
                self.report(broker, &address, true);
                self.mark(broker, true).await;
            }
            DialOutcome::Accepted => self.on_accepted(broker).await,
            DialOutcome::Silent if self.others_accept(broker).await => {
                tracing::warn!(broker = %broker.id, address = %address.endpoint,
                    effect = "the broker leads only partitions that no other replica can lead",
                    "a broker's advertised address is silent or unknown, while other brokers accept connections");
                self.mark(broker, true).await;
            }
            DialOutcome::Silent => {}
        }
    }

    /// The brokers that probe `broker`.
    fn witnesses(&self, broker: &BrokerRegistration) -> Vec<Arc<BrokerRegistration>> {
        let image = self.image();
        let probes = |other: &&Arc<BrokerRegistration>| other.id != broker.id && other.is_active();
        image.brokers().filter(probes).cloned().collect()
    }

    async fn others_accept(&self, broker: &BrokerRegistration) -> bool {
        let mut witnesses = self.witnesses(broker).into_iter();
        match witnesses.find(|other| !other.unreachable && other.id != self.identity.node_id()) {
            Some(other) => self.dial_inter_broker(&other).await == DialOutcome::Accepted,
            None => false,
        }
    }

    async fn on_accepted(&self, broker: &BrokerRegistration) {
        if self.witnesses(broker).is_empty() {
            self.mark(broker, false).await;
        }
    }

    pub(crate) async fn dial_inter_broker(&self, broker: &BrokerRegistration) -> DialOutcome {
        match self.addresses(broker).iter().find(|address| address.inter_broker) {
            Some(address) => self.try_address(broker.id, address).await,
            None => DialOutcome::Silent,
        }
    }

    /// Connects to all addresses of an unfenced broker until each has accepted a connection. Never returns: the
    /// broker's session drops this future when the session ends.
    pub(crate) async fn watch_addresses(&self, id: BrokerId, epoch: BrokerEpoch) {
        let mut images = self.quorum.images();
        let unfenced = |registration: &BrokerRegistration| registration.epoch != epoch || !registration.fenced;
        let _ = images
            .wait_for(|applied| applied.image.broker(id).is_none_or(|broker| unfenced(broker)))
            .await;
        let image = self.image();
        let marked = image.broker(id).filter(|broker| broker.unreachable);
        if let Some(broker) = marked.filter(|_| image.partitions_led_by(id).next().is_some()) {
            // The controller that marked it may have lost its role amid the elections.
            self.mark(broker, true).await;
        }
        drop(image);
        let mut refused_before = BTreeSet::new();
        let mut backoff = BACKOFF;
        loop {
            let image = Arc::clone(&images.borrow_and_update().image);
            let Some(broker) = image.broker(id).filter(|broker| broker.epoch == epoch) else {
                break;
            };
            let mut refused = BTreeSet::new();
            for address in self.addresses(broker) {
                let text = address.endpoint.to_string();
                match self.try_address(broker.id, &address).await {
                    DialOutcome::Refused => {
                        // An address is reported only after its second refusal, because a broker that is just stopping
                        // may refuse once.
                        if refused_before.contains(&text) {
                            self.report(broker, &address, address.inter_broker && broker.unreachable);
                        }
                        refused.insert(text);
                    }
                    DialOutcome::Accepted => {
                        if self.refused_addresses.remove(id, epoch, &text) {
                            tracing::info!(broker = %id, address = text,
                                "an advertised address accepts connections again");
                        }
                        if address.inter_broker {
                            self.on_accepted(broker).await;
                        }
                    }
                    DialOutcome::Silent if broker.unreachable && address.inter_broker => {
                        refused.insert(text);
                    }
                    DialOutcome::Silent => {}
                }
            }
            if refused.is_empty() {
                break;
            }
            refused_before = refused;
            sleep(backoff.next_pause()).await;
        }
        std::future::pending::<()>().await;
    }

    fn addresses(&self, broker: &BrokerRegistration) -> Vec<AdvertisedAddress> {
        let image = self.image();
        addresses_to_try(&image, broker, &self.config.inter_broker_listener)
    }

    async fn try_address(&self, broker: BrokerId, address: &AdvertisedAddress) -> DialOutcome {
        let to = PeerAddress::new(&address.endpoint.host, address.endpoint.port);
        self.network
            .dial(&to, TRY_TIMEOUT + self.identity.delays().slack(broker))
            .await
    }

    fn report(&self, broker: &BrokerRegistration, address: &AdvertisedAddress, is_marked: bool) {
        let text = address.endpoint.to_string();
        if !address.reported || !self.refused_addresses.add(broker.id, broker.epoch, &text) {
            return;
        }
        let broker = broker.id;
        if is_marked {
            tracing::warn!(
                %broker,
                address = text,
                effect = "the broker leads only partitions that no other replica can lead",
                "a broker's advertised address refuses connections"
            );
        } else {
            tracing::warn!(
                %broker,
                address = text,
                hint = "check advertised.listeners",
                "a broker's advertised address refuses this controller's connections"
            );
        }
    }

    pub(crate) async fn mark(&self, broker: &BrokerRegistration, unreachable: bool) {
        let unreachable = unreachable && !bugs::is_planted(bugs::Bug::UnreachableBrokerLeads);
        if !broker.unreachable && !unreachable {
            return;
        }
        let request = BrokerReachabilityRequest {
            broker_id: broker.id.0,
            broker_epoch: broker.epoch.0,
            unreachable,
        };
        if let Err(failure) = self.submit(Request::BrokerReachability(request)).await {
            tracing::info!(broker = %broker.id, error = %failure, reachable = !unreachable,
                "failed to store in the metadata whether the broker is reachable");
        }
    }
}
