//! The simulated network: which nodes can reach each other, how long messages take, and which messages are lost.
//!
//! The simulator runs the nodes one after another, each for [`SLICE_MS`]. A message takes at least that long, so it
//! never arrives before its send time on the receiver's clock. Connections deliver messages in order, as TCP does. A
//! fault loses a whole call or a whole connection, never a single message within a connection. A cut link stalls its
//! connections until the link is restored or their keep-alive times out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rpc::{PeerAddress, Services};
use tokio::runtime::Handle;

use crate::clock::SimClock;
use crate::entrance::Entrance;
use crate::names::Names;
use crate::overload::Links;
use crate::reach::Paths;
use crate::stream::Breakable;
use crate::trace::Trace;

/// Each node runs for this long before the next node runs. A message also takes at least this long.
pub(crate) const SLICE_MS: u64 = 2;
/// After this time without an answer, gRPC's keep-alive closes a connection.
pub(crate) const KEEP_ALIVE_MS: u64 = 3_000;
/// The port of the quorum and the controller.
pub(crate) const CONTROLLER_PORT: u16 = 9093;
/// The port of the broker, for clients and other brokers.
pub(crate) const BROKER_PORT: u16 = 9092;

/// A node's id, or 0 for the clients.
pub(crate) type NodeId = i32;
/// The process of all clients and commands.
pub(crate) const CLIENT_NODE: NodeId = 0;

/// A node's host name.
pub(crate) fn host_name(node: NodeId) -> String {
    format!("n{node}")
}

pub(crate) fn node_of(address: &PeerAddress) -> Option<NodeId> {
    address.host.strip_prefix('n')?.split('.').next()?.parse().ok()
}

/// A running process, with the services that other nodes can call.
#[derive(Debug, Clone)]
pub(crate) struct Process {
    pub(crate) handle: Handle,
    pub(crate) clock: SimClock,
    /// The services at the controller's port.
    pub(crate) controller: Option<Services>,
    /// The services at the broker's port.
    pub(crate) broker: Option<Services>,
    /// The broker's listener for simulated clients.
    pub(crate) entrance: Option<Arc<Entrance>>,
}

/// Delays and losses of the whole network.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Weather {
    /// Longest delay of an ordinary message.
    pub(crate) delay_max_ms: u64,
    /// One message out of this many is much slower. With 0, no message is.
    pub(crate) spike_one_in: u32,
    /// One call out of this many loses its request or its response. With 0, no call does.
    pub(crate) loss_one_in: u32,
}

impl Weather {
    pub(crate) const CALM: Self = Self {
        delay_max_ms: 4,
        spike_one_in: 0,
        loss_one_in: 0,
    };
}

#[derive(Debug)]
struct State {
    dice: StdRng,
    now_ms: u64,
    weather: Weather,
    processes: BTreeMap<NodeId, Process>,
    /// Hosts without power, which don't answer at all. In contrast, a running host whose process is dead refuses
    /// connections.
    dark: BTreeSet<NodeId>,
    /// Hosts that refuse connections at the broker's port although the process runs, as with a wrong advertised port.
    unreachable: BTreeSet<NodeId>,
    /// The pairs of sender and receiver whose link is cut in that direction.
    cuts: BTreeSet<(NodeId, NodeId)>,
    /// Additional delay of all messages from and to a node.
    slow: BTreeMap<NodeId, u64>,
    connections: Vec<(NodeId, NodeId, Weak<dyn Breakable>)>,
    messages: u64,
}

/// A callback that notifies the peer that a connection is closed.
type Farewell = Box<dyn FnOnce() + Send>;

/// The closed connections of a dying process. Their peers are notified in the order in which the connections were made.
/// tokio's order of dropping tasks would vary between runs, because it depends on task ids, which the whole test
/// process shares.
#[derive(Default)]
struct Farewells {
    next: u64,
    /// The close notifications that are held back while a process is dying, by connection. At other times this is
    /// `None`, and peers are notified at once.
    waiting: Option<BTreeMap<u64, Farewell>>,
}

impl std::fmt::Debug for Farewells {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Farewells").field("next", &self.next).finish()
    }
}

/// Notifies the other end of a connection when this value is dropped.
pub(crate) struct TellOnDrop {
    fabric: Arc<Fabric>,
    number: u64,
    farewell: Option<Farewell>,
}

impl TellOnDrop {
    pub(crate) fn new(fabric: &Arc<Fabric>, farewell: impl FnOnce() + Send + 'static) -> Self {
        let mut farewells = fabric.farewells.lock();
        farewells.next += 1;
        Self {
            fabric: Arc::clone(fabric),
            number: farewells.next,
            farewell: Some(Box::new(farewell)),
        }
    }
}

impl Drop for TellOnDrop {
    fn drop(&mut self) {
        let Some(farewell) = self.farewell.take() else { return };
        if let Some(waiting) = &mut self.fabric.farewells.lock().waiting {
            waiting.insert(self.number, farewell);
            return;
        }
        farewell();
    }
}

/// The connections and the state of the network.
#[derive(Debug)]
pub(crate) struct Fabric {
    state: Mutex<State>,
    farewells: Mutex<Farewells>,
    pub(crate) paths: Mutex<Paths>,
    pub(crate) links: Mutex<Links>,
    pub(crate) trace: Trace,
    pub(crate) names: Names,
}

/// What happens to a message.
#[derive(Debug)]
pub(crate) enum Passage {
    /// The message arrives after this many milliseconds.
    Arrives(u64),
    /// The message is lost, and no error is reported.
    Lost,
}

/// The result of connecting to an address.
#[derive(Debug)]
pub(crate) enum Target {
    /// A running process. It is boxed because it is large.
    Process(NodeId, Box<Process>),
    /// A host that refuses the connection.
    Refuses(NodeId),
    /// No host, or a host without power.
    Silent,
}

impl Fabric {
    pub(crate) fn new(seed: u64, trace: Trace) -> Arc<Self> {
        let state = State {
            dice: StdRng::seed_from_u64(seed),
            now_ms: 0,
            weather: Weather::CALM,
            processes: BTreeMap::new(),
            dark: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            cuts: BTreeSet::new(),
            slow: BTreeMap::new(),
            connections: Vec::new(),
            messages: 0,
        };
        Arc::new(Self {
            state: Mutex::new(state),
            paths: Mutex::default(),
            links: Mutex::default(),
            farewells: Mutex::default(),
            names: Names::default(),
            trace,
        })
    }

    /// Runs `end`, which drops a process's tasks, then notifies the other ends of its connections in a fixed order.
    pub(crate) fn bury(&self, end: impl FnOnce()) {
        self.farewells.lock().waiting = Some(BTreeMap::new());
        end();
        let waiting = self.farewells.lock().waiting.take();
        for farewell in waiting.unwrap_or_default().into_values() {
            farewell();
        }
    }

    /// The simulated time at the start of the current time slice, for callers outside a tokio runtime.
    pub(crate) fn slice_ms(&self) -> u64 {
        self.state.lock().now_ms
    }

    /// The number of messages that were sent so far.
    pub(crate) fn messages(&self) -> u64 {
        self.state.lock().messages
    }

    pub(crate) fn set_slice(&self, now_ms: u64) {
        self.state.lock().now_ms = now_ms;
    }

    pub(crate) fn set_weather(&self, weather: Weather) {
        self.state.lock().weather = weather;
    }

    pub(crate) fn set_slow(&self, node: NodeId, extra_ms: u64) {
        let mut state = self.state.lock();
        if extra_ms == 0 {
            state.slow.remove(&node);
        } else {
            state.slow.insert(node, extra_ms);
        }
    }

    pub(crate) fn register(&self, node: NodeId, process: Process) {
        let mut state = self.state.lock();
        state.dark.remove(&node);
        state.processes.insert(node, process);
    }

    pub(crate) fn update(&self, node: NodeId, change: impl FnOnce(&mut Process)) {
        if let Some(process) = self.state.lock().processes.get_mut(&node) {
            change(process);
        }
    }

    /// Removes and returns a process that has ended, so that the caller can drop it outside the network's lock.
    #[must_use]
    pub(crate) fn unregister(&self, node: NodeId, dark: bool) -> Option<Process> {
        self.names.on_exit(node);
        let mut state = self.state.lock();
        if dark {
            state.dark.insert(node);
        }
        state.processes.remove(&node)
    }

    pub(crate) fn process(&self, node: NodeId) -> Option<Process> {
        self.state.lock().processes.get(&node).cloned()
    }

    pub(crate) fn is_dark(&self, node: NodeId) -> bool {
        self.state.lock().dark.contains(&node)
    }

    /// Looks up whether an address has a running process, refuses connections, or doesn't respond.
    pub(crate) fn target(&self, address: &PeerAddress) -> Target {
        let Some(node) = node_of(address) else {
            return Target::Silent;
        };
        let state = self.state.lock();
        if state.dark.contains(&node) {
            return Target::Silent;
        }
        let Some(process) = state.processes.get(&node) else {
            return Target::Refuses(node);
        };
        let listens = match address.port {
            CONTROLLER_PORT => process.controller.is_some(),
            _ => process.broker.is_some() && !state.unreachable.contains(&node),
        };
        if listens {
            Target::Process(node, Box::new(process.clone()))
        } else {
            Target::Refuses(node)
        }
    }

    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.state.lock().cuts.contains(&(from, to))
    }

    /// How long a message within a connection takes.
    pub(crate) fn delay(&self, from: NodeId, to: NodeId) -> u64 {
        let mut state = self.state.lock();
        state.delay(from, to) + self.paths.lock().delay_ms(from, to) + self.links.lock().queue_ms(from, state.now_ms)
    }

    /// Decides whether a request or response is lost, or how long it takes.
    pub(crate) fn passage(&self, from: NodeId, to: NodeId) -> Passage {
        let mut state = self.state.lock();
        if state.cuts.contains(&(from, to)) {
            return Passage::Lost;
        }
        let one_in = state.weather.loss_one_in;
        if one_in > 0 && state.dice.random_ratio(1, one_in) {
            return Passage::Lost;
        }
        drop(state);
        Passage::Arrives(self.delay(from, to))
    }

    /// Registers a connection that faults can break.
    pub(crate) fn add_connection(&self, from: NodeId, to: NodeId, connection: Weak<dyn Breakable>) {
        let mut state = self.state.lock();
        if state.connections.len() >= 256 {
            state
                .connections
                .retain(|(_, _, connection)| connection.strong_count() > 0);
        }
        state.connections.push((from, to, connection));
    }

    /// Cuts the link in one direction. A third of the affected connections break at once, and the others stall.
    pub(crate) fn cut(&self, from: NodeId, to: NodeId) {
        self.state.lock().cuts.insert((from, to));
        self.break_some(|a, b| (a, b) == (from, to) || (b, a) == (from, to), 3);
    }

    /// Makes the node refuse new connections to its broker port.
    pub(crate) fn refuse(&self, node: NodeId) {
        self.state.lock().unreachable.insert(node);
    }

    /// Restores all cut links, and removes all extra delays and connection refusals.
    pub(crate) fn heal(&self) {
        *self.paths.lock() = Paths::default();
        let healed = {
            let mut state = self.state.lock();
            state.slow.clear();
            state.unreachable.clear();
            std::mem::take(&mut state.cuts)
        };
        if !healed.is_empty() {
            self.break_some(|a, b| healed.contains(&(a, b)) || healed.contains(&(b, a)), 2);
        }
    }

    /// Breaks each connection between the nodes that `which` selects, with a probability of 1 / `one_in`.
    pub(crate) fn break_some(&self, which: impl Fn(NodeId, NodeId) -> bool, one_in: u32) {
        let mut broken = Vec::new();
        {
            let mut state = self.state.lock();
            let state = &mut *state;
            for (from, to, connection) in &state.connections {
                if !which(*from, *to) {
                    continue;
                }
                if let Some(connection) = connection.upgrade()
                    && state.dice.random_ratio(1, one_in)
                {
                    broken.push(connection);
                }
            }
        }
        for connection in broken {
            connection.break_now();
        }
    }
}

impl State {
    fn delay(&mut self, from: NodeId, to: NodeId) -> u64 {
        let Weather {
            delay_max_ms,
            spike_one_in,
            ..
        } = self.weather;
        self.messages += 1;
        let mut delay = self.dice.random_range(SLICE_MS..=delay_max_ms.max(SLICE_MS));
        if spike_one_in > 0 && self.dice.random_ratio(1, spike_one_in) {
            delay += self.dice.random_range(10..400);
        }
        delay + self.slow.get(&from).copied().unwrap_or(0) + self.slow.get(&to).copied().unwrap_or(0)
    }
}
