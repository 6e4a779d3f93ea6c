//! One path: which probes it gets, and what their outcomes say about it.

use std::collections::VecDeque;
use std::time::Duration;

use types::{BrokerEpoch, BrokerId};

/// The interval of probes, and the time that one may take.
pub const ROUND: Duration = Duration::from_secs(1);
/// The padding of a thorough probe and of its reply. It fills a jumbo frame.
pub const PADDING_MAX: usize = 9_000;
/// The padding of other probes. It fills an Ethernet frame.
const PADDING: usize = 1_500;
/// While a path works, one of this many probes is thorough. That saves traffic and connections.
const THOROUGH_EVERY: u64 = 3;
/// The failed rounds after which a path is broken.
const BROKEN_AFTER: u32 = 2;
/// The same if no connection has failed. The process may be busy, or a lookup or a login may take long.
const UNANSWERED_AFTER: u32 = 5;
/// The round trip is the shortest of this many, because a busy thread only adds to it.
const SAMPLES: usize = 3;
/// The number of unfenced brokers that a broker probes. So the traffic of one doesn't grow with the cluster.
const NEIGHBOURS: usize = 8;

/// The listener at the end of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Port {
    /// A voter's controller listener.
    Controller,
    /// The inter-broker listener of the process with this epoch.
    Broker(BrokerEpoch),
}

/// Why a path is broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PathFault {
    /// No new connection opens.
    NoConnection,
    /// Only small messages get through.
    LargePackets,
    /// No connection works, and the host name isn't resolved.
    NoName,
    /// Connections open, but the node doesn't answer on them.
    NoAnswer,
}

/// What the probes say about a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathState {
    /// The path works, with this round trip.
    Open(Duration),
    /// The path has failed in this many rounds in a row.
    Broken(PathFault, u32),
}

/// A path from the node that reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Path {
    /// The node at its end.
    pub to: BrokerId,
    /// That node's listener.
    pub port: Port,
    /// Whether it works.
    pub state: PathState,
}

/// The probes of one round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plan {
    /// The size of the large probe.
    pub padding_bytes: usize,
    /// Whether to open a new connection, because a firewall may let only the established ones through. A small probe is
    /// then sent as well. Its connection must exist before a fault, because a TLS handshake needs large packets.
    pub is_thorough: bool,
}

/// The outcome of a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Connection {
    /// The plan had none.
    #[default]
    Untried,
    /// The name server gave no address in time. That is no fault of a path whose connections work.
    Unnamed,
    /// The port accepted.
    Opened,
    /// The port refused, or was silent.
    Failed,
}

/// The outcome of a [`Plan`].
#[derive(Debug, Clone, Copy, Default)]
pub struct Outcome {
    /// The time of the large probe, if it was answered.
    pub round_trip: Option<Duration>,
    /// The new connection.
    pub connection: Connection,
    /// A small probe was sent, and answered.
    pub small_passed: bool,
}

/// The recent probes of one path.
#[derive(Debug, Default)]
pub struct PathWatch {
    rounds: u64,
    failed_rounds: u32,
    round_trips: VecDeque<Duration>,
    fault: Option<PathFault>,
    last_connection: Connection,
}

impl PathWatch {
    /// The probes of the next round.
    #[must_use]
    pub fn plan(&self) -> Plan {
        let is_thorough = self.failed_rounds > 0 || self.rounds.is_multiple_of(THOROUGH_EVERY);
        Plan {
            padding_bytes: if is_thorough { PADDING_MAX } else { PADDING },
            is_thorough,
        }
    }

    /// Ends a round. Returns whether the path's connections must be replaced: after a cut, TCP leaves them silent for
    /// seconds.
    pub fn on_round(&mut self, outcome: Outcome) -> bool {
        let was_cut = std::mem::replace(&mut self.last_connection, outcome.connection) == Connection::Failed;
        self.rounds += 1;
        let (fault, after) = match outcome.round_trip {
            _ if outcome.connection == Connection::Failed => (PathFault::NoConnection, BROKEN_AFTER),
            None if outcome.small_passed => (PathFault::LargePackets, BROKEN_AFTER),
            None if outcome.connection == Connection::Unnamed => (PathFault::NoName, UNANSWERED_AFTER),
            None => (PathFault::NoAnswer, UNANSWERED_AFTER),
            Some(round_trip) => {
                (self.failed_rounds, self.fault) = (0, None);
                self.round_trips.push_front(round_trip);
                self.round_trips.truncate(SAMPLES);
                return false;
            }
        };
        self.failed_rounds = self.failed_rounds.saturating_add(1);
        if self.failed_rounds >= after {
            self.fault = Some(fault);
        }
        was_cut && outcome.connection == Connection::Opened
    }

    /// `None` until the path has worked, or failed for long enough.
    #[must_use]
    pub fn state(&self) -> Option<PathState> {
        match self.fault {
            Some(fault) => Some(PathState::Broken(fault, self.failed_rounds)),
            None => self.round_trips.iter().min().copied().map(PathState::Open),
        }
    }
}

/// The brokers that `own` probes: those after it in the ring of ids. `brokers` is sorted, and says who is fenced.
#[must_use]
pub fn neighbours(own: BrokerId, brokers: &[(BrokerId, bool)]) -> Vec<BrokerId> {
    let after = brokers.iter().filter(|(id, _)| *id > own);
    let ring = after.chain(brokers.iter().filter(|(id, _)| *id < own));
    // Fenced brokers have their own count. Dead ones must not leave the live ones without witnesses.
    let of_kind = |fenced: bool| ring.clone().filter(move |broker| broker.1 == fenced).take(NEIGHBOURS);
    of_kind(false).chain(of_kind(true)).map(|(id, _)| *id).collect()
}
