//! Finds the brokers that clients must leave, and the connections whose clients don't know that yet.
//!
//! A dead machine closes no connection. Its clients wait 30 to 60 s for their time-outs, although its partitions have new
//! leaders after 2 s. `apis/records/departure_notice` tells them earlier, in the responses of the surviving brokers.
//!
//! - DEPART-1: a broker is *out* if the committed metadata shows it as fenced, or as unreachable without a leadership.
//!   It has *departed* if, in addition, its replication stream hangs (PEER-2) or its port doesn't refuse connections.
//!   Clients notice a refusal by themselves. A controlled shutdown is no departure.
//! - DEPART-2: Metadata omits a departed broker until it is no longer out.
//! - DEPART-3: a connection gets each kind of notice at most once for a departure, and only if it is older than the
//!   departure. A Metadata response without the broker replaces the notices. They end after [`NOTICES_FOR`].

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use metadata::{BrokerRegistration, ImageDelta, MetadataImage};
use parking_lot::Mutex;
use replicas::{BrokerShared, ImageListener};
use rpc::{DialOutcome, Network, PeerAddress};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use types::{BrokerId, MetadataOffset};

use super::ClientConnection;
use crate::environment::BrokerEnvironment;
use crate::metrics::BrokerMetrics;

/// The wait for a refusal. It delays the notices of a broker that has no replication stream from the departed one.
const DIAL_TIMEOUT: Duration = Duration::from_millis(300);
/// After this time, the clients' own time-outs have expired.
const NOTICES_FOR: Duration = Duration::from_secs(60);
/// The distance between the notices of two connections. It is about the cost of the Metadata request that follows each.
const SLOT: Duration = Duration::from_micros(200);
/// Further connections share the slots, so that all notices are due within 1.5 s.
const SLOTS_MAX: u64 = 7_500;

/// The departed brokers, as this broker sees them.
#[derive(Debug)]
pub(crate) struct Departures {
    this: Weak<Self>,
    shared: Arc<BrokerShared>,
    metrics: Arc<BrokerMetrics>,
    network: Arc<dyn Network>,
    inter_broker_listener: String,
    state: Mutex<State>,
    /// The number of the newest departure. A connection that is past it takes no lock.
    newest: AtomicU64,
    /// Every waiting Fetch listens here. A watch channel spreads its waiters over several locks.
    announced: watch::Sender<()>,
}

#[derive(Debug)]
struct State {
    /// The image that `out` was checked against.
    image: Arc<MetadataImage>,
    out: BTreeMap<BrokerId, Absence>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// The broker is out since this offset. Its port has refused, or is still being tried.
    Out(MetadataOffset),
    Departed(Departure),
}

/// The departure of one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Departure {
    pub(crate) broker: BrokerId,
    number: u64,
    at: Instant,
    /// The number of slots over which the notices are spread.
    slots: u64,
}

/// The response that carries a notice. Clients that share one connection for both may react to only one of them.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Notice {
    Fetch,
    Produce,
}

/// For each kind of notice, the number of the newest departure that a connection is past.
#[derive(Debug, Default)]
pub(crate) struct KnownDepartures([AtomicU64; 2]);

impl KnownDepartures {
    /// Notes that a Metadata response has named the leaders without these brokers (DEPART-3).
    pub(crate) fn on_metadata(&self, omitted: &[Departure]) {
        for departure in omitted {
            self.advance(Notice::Fetch, departure.number);
            self.advance(Notice::Produce, departure.number);
        }
    }

    fn get(&self, notice: Notice) -> u64 {
        self.0[notice as usize].load(Ordering::Relaxed)
    }

    /// Returns whether the connection wasn't past `number` yet.
    fn advance(&self, notice: Notice, number: u64) -> bool {
        self.0[notice as usize].fetch_max(number, Ordering::Relaxed) < number
    }
}

impl Departures {
    pub(crate) fn new(
        environment: &BrokerEnvironment,
        shared: &Arc<BrokerShared>,
        metrics: &Arc<BrokerMetrics>,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            shared: Arc::clone(shared),
            metrics: Arc::clone(metrics),
            network: Arc::clone(&environment.network),
            inter_broker_listener: environment.inter_broker_listener.clone(),
            state: Mutex::new(State {
                image: shared.image.load_full(),
                out: BTreeMap::new(),
            }),
            newest: AtomicU64::new(0),
            announced: watch::Sender::new(()),
        })
    }

    /// The brokers that a Metadata response from `image` omits (DEPART-2). There are none if no broker is in a better
    /// state, because clients then need every address.
    pub(crate) fn omitted(&self, image: &MetadataImage) -> Vec<Departure> {
        if image.brokers().all(|broker| broker.fenced || broker.unreachable) {
            return Vec::new();
        }
        let state = self.state.lock();
        let departed = state.out.values().filter_map(|absence| match absence {
            Absence::Departed(departure) => Some(*departure),
            Absence::Out(_) => None,
        });
        let mut departed: Vec<Departure> = departed.collect();
        let is_checked = state.image.offset() == image.offset();
        drop(state);
        // Requests see a new image before the listeners do. A broker that leads again must be listed at once.
        departed.retain(|departure| is_checked || image.broker(departure.broker).is_some_and(|it| is_out(image, it)));
        departed
    }

    /// The departed brokers about which the next response must notify the client. Each is returned once (DEPART-3).
    pub(crate) fn take_due(&self, client: &ClientConnection, notice: Notice) -> Vec<BrokerId> {
        let mut pending = self.pending(client, notice);
        if pending.iter().all(|departure| Instant::now() < departure.due(client)) {
            return Vec::new();
        }
        pending.sort_unstable_by_key(|departure| departure.number);
        pending.retain(|departure| client.known_departures.advance(notice, departure.number));
        pending.iter().map(|departure| departure.broker).collect()
    }

    /// Waits until a notice is due for the client.
    pub(crate) async fn due(&self, client: &ClientConnection, notice: Notice) {
        let mut announced = self.announced.subscribe();
        loop {
            let due = self.pending(client, notice).iter().map(|it| it.due(client)).min();
            if let Some(due) = due {
                return sleep_until(due).await;
            }
            // This can't fail, because `self` has the sender.
            let _ = announced.changed().await;
        }
    }

    fn pending(&self, client: &ClientConnection, notice: Notice) -> Vec<Departure> {
        let (known, newest) = (client.known_departures.get(notice), self.newest.load(Ordering::Acquire));
        if known >= newest {
            return Vec::new();
        }
        let mut pending = self.omitted(&self.shared.image.load());
        pending.retain(|it| it.number > known && client.opened <= it.at && it.at.elapsed() < NOTICES_FOR);
        if pending.is_empty() {
            client.known_departures.advance(notice, newest);
        }
        pending
    }

    /// Announces the departure unless the broker's port refuses connections.
    fn try_port(&self, broker: &BrokerRegistration, absence: Absence) {
        let listener = broker.inter_broker_listener(&self.inter_broker_listener);
        let Some((this, listener)) = self.this.upgrade().zip(listener) else {
            return;
        };
        let (id, address) = (broker.id, PeerAddress::new(&listener.host, listener.port));
        tokio::spawn(async move {
            let outcome = this.network.dial(&address, DIAL_TIMEOUT).await;
            let mut state = this.state.lock();
            if outcome != DialOutcome::Refused && state.out.get(&id) == Some(&absence) {
                this.announce(&mut state, id);
            }
        });
    }

    fn announce(&self, state: &mut State, broker: BrokerId) {
        tracing::info!(%broker, "directing clients away from a broker that doesn't respond");
        let departure = Departure {
            broker,
            number: self.newest.fetch_add(1, Ordering::Release) + 1,
            at: Instant::now(),
            slots: self.metrics.connections.get().unsigned_abs().clamp(1, SLOTS_MAX),
        };
        state.out.insert(broker, Absence::Departed(departure));
        self.announced.send_replace(());
    }
}

impl ImageListener for Departures {
    fn on_image(&self, image: &Arc<MetadataImage>, _: &ImageDelta) {
        let others = image.brokers().filter(|broker| broker.id != self.shared.local);
        let out: Vec<_> = others.filter(|broker| is_out(image, broker)).collect();
        let mut state = self.state.lock();
        let older = std::mem::replace(&mut state.image, Arc::clone(image));
        state.out.retain(|id, _| out.iter().any(|broker| broker.id == *id));
        for broker in out {
            let served = older.broker(broker.id).filter(|before| !before.fenced);
            let is_news = match state.out.get(&broker.id) {
                Some(Absence::Departed(_)) => false,
                _ if broker.in_controlled_shutdown => false,
                _ if broker.fenced => served.is_some(),
                known => known.is_none() || served.is_none(),
            };
            if !is_news {
                continue;
            }
            if broker.fenced && !self.shared.peers.is_listed_still(broker.id) {
                self.announce(&mut state, broker.id);
            } else {
                let absence = Absence::Out(image.offset());
                state.out.insert(broker.id, absence);
                // A successor may have registered another address. Clients are connected to the old one.
                self.try_port(served.unwrap_or(broker), absence);
            }
        }
    }
}

impl Departure {
    fn due(&self, client: &ClientConnection) -> Instant {
        self.at + SLOT * u32::try_from(client.id % self.slots).unwrap_or(0)
    }
}

fn is_out(image: &MetadataImage, broker: &BrokerRegistration) -> bool {
    broker.fenced || (broker.unreachable && image.partitions_led_by(broker.id).next().is_none())
}
