//! Broker sessions on the active controller.
//!
//! A session is a stream on which a broker sends heartbeats.
//!
//! SESS-1: a broker is fenced when its session times out. It is fenced at once when its stream is closed *and* its port
//! refuses connections. A closed stream alone doesn't prove that the broker is dead.
//!
//! SESS-2: a broker that was fenced for a refused connection may reconnect with the same broker epoch. That shows that
//! it was alive, and that something else, such as a firewall, refused the connection. For the next minute, only the
//! session timeout fences that broker.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use types::{BrokerEpoch, BrokerId, MetadataOffset};

/// Minimum time between two early fencings of a broker with the same broker epoch (SESS-2). The controller fences a
/// broker early, before its session times out, when the broker's port refuses connections.
const EARLY_PATH_PAUSE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub(crate) struct Session {
    pub(crate) broker_epoch: BrokerEpoch,
    /// The number of this session's heartbeat stream. A broker that reconnects gets a new number.
    pub(crate) stream: u64,
    pub(crate) last_seen: Instant,
    pub(crate) applied: MetadataOffset,
    pub(crate) open: bool,
}

#[derive(Debug, Default)]
struct State {
    sessions: HashMap<BrokerId, Session>,
    next_stream: u64,
    term_began: Option<Instant>,
    /// The broker that shares a node with the previous active controller, and the time of the last Raft contact with
    /// that node.
    deposed: Option<(BrokerId, Instant)>,
    fenced_early: HashMap<BrokerId, (BrokerEpoch, Instant)>,
}

impl State {
    fn with_epoch(&self, broker: BrokerId, epoch: BrokerEpoch) -> Option<&Session> {
        self.sessions
            .get(&broker)
            .filter(|session| session.broker_epoch == epoch)
    }

    fn with_stream(&mut self, broker: BrokerId, stream: u64) -> Option<&mut Session> {
        self.sessions
            .get_mut(&broker)
            .filter(|session| session.stream == stream)
    }
}

/// The sessions of the current term.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    state: Mutex<State>,
    /// Signals every change of a broker's applied offset or liveness.
    progress: watch::Sender<()>,
}

impl Sessions {
    /// Opens a session, which replaces the broker's older one. Returns the number of the new heartbeat stream.
    pub(crate) fn begin(&self, broker: BrokerId, broker_epoch: BrokerEpoch, applied: MetadataOffset) -> u64 {
        let mut state = self.state.lock();
        state.next_stream += 1;
        let stream = state.next_stream;
        let session = Session {
            broker_epoch,
            stream,
            last_seen: Instant::now(),
            applied,
            open: true,
        };
        state.sessions.insert(broker, session);
        stream
    }

    /// Updates the session after a heartbeat. Returns false if the broker has since opened a newer stream.
    pub(crate) fn heard(&self, broker: BrokerId, stream: u64, applied: MetadataOffset) -> bool {
        let mut state = self.state.lock();
        let Some(session) = state.with_stream(broker, stream) else {
            return false;
        };
        session.last_seen = Instant::now();
        let progressed = applied > session.applied;
        if progressed {
            session.applied = applied;
        }
        drop(state);
        if progressed {
            self.progress.send_replace(());
        }
        true
    }

    /// Marks the broker's heartbeat stream as closed. The session timeout keeps running. Returns false if the broker
    /// has since opened a newer stream.
    pub(crate) fn closed(&self, broker: BrokerId, stream: u64) -> bool {
        let mut state = self.state.lock();
        let Some(session) = state.with_stream(broker, stream) else {
            return false;
        };
        session.open = false;
        drop(state);
        self.progress.send_replace(());
        true
    }

    /// The broker's session, if it has this broker epoch.
    pub(crate) fn of(&self, broker: BrokerId, epoch: BrokerEpoch) -> Option<Session> {
        self.state.lock().with_epoch(broker, epoch).cloned()
    }

    /// Whether the broker, with any broker epoch, has an open stream and has sent a heartbeat within `timeout`.
    pub(crate) fn lives(&self, broker: BrokerId, timeout: Duration) -> bool {
        let state = self.state.lock();
        state
            .sessions
            .get(&broker)
            .is_some_and(|session| session.open && session.last_seen.elapsed() < timeout)
    }

    /// Removes the broker's session, if it has this broker epoch.
    pub(crate) fn remove(&self, broker: BrokerId, epoch: BrokerEpoch) {
        let mut state = self.state.lock();
        if state.with_epoch(broker, epoch).is_some() {
            state.sessions.remove(&broker);
        }
        drop(state);
        self.progress.send_replace(());
    }

    /// Begins a term as the active controller, without sessions. `deposed` is the broker on the previous active
    /// controller's node, and the time of the last Raft contact with that node.
    pub(crate) fn begin_term(&self, deposed: Option<(BrokerId, Instant)>) {
        let mut state = self.state.lock();
        state.term_began = Some(Instant::now());
        state.deposed = deposed;
    }

    /// When this node became the active controller.
    pub(crate) fn term_began(&self) -> Option<Instant> {
        self.state.lock().term_began
    }

    /// The time from which the session timeout runs for a broker without a session in this term. For the broker on the
    /// previous active controller's node, it is the last Raft contact with that node. For any other broker it is now.
    pub(crate) fn last_sign(&self, broker: BrokerId) -> Instant {
        let state = self.state.lock();
        let deposed = state.deposed.filter(|(deposed, _)| *deposed == broker);
        deposed.map_or_else(Instant::now, |(_, heard)| heard)
    }

    /// Whether the broker may be alive and still looking for the newly elected controller. That is the case if the
    /// broker has no session with this epoch, and the term began less than `timeout` ago.
    pub(crate) fn may_be_unheard(&self, broker: BrokerId, epoch: BrokerEpoch, timeout: Duration) -> bool {
        let state = self.state.lock();
        let heard = state.with_epoch(broker, epoch).is_some();
        !heard && state.term_began.is_some_and(|began| began.elapsed() < timeout)
    }

    /// Removes all broker sessions, when this node stops being the active controller.
    pub(crate) fn end_all(&self) {
        self.state.lock().sessions.clear();
        self.progress.send_replace(());
    }

    /// Whether the broker may be fenced at once when its port refuses connections, without waiting for the session
    /// timeout (SESS-2).
    pub(crate) fn early_path_open(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        let state = self.state.lock();
        let last = state.fenced_early.get(&broker);
        last.is_none_or(|(fenced, at)| *fenced != epoch || at.elapsed() >= EARLY_PATH_PAUSE)
    }

    /// Remembers that the broker was fenced because its port refused a connection.
    pub(crate) fn note_fenced_early(&self, broker: BrokerId, epoch: BrokerEpoch) {
        self.state.lock().fenced_early.insert(broker, (epoch, Instant::now()));
    }

    /// Brokers among `unfenced` that haven't applied `offset` yet.
    pub(crate) fn laggards(&self, unfenced: &[BrokerId], offset: MetadataOffset) -> Vec<BrokerId> {
        let state = self.state.lock();
        unfenced
            .iter()
            .copied()
            .filter(|id| state.sessions.get(id).is_none_or(|session| session.applied < offset))
            .collect()
    }

    /// A receiver that is notified when any session changes.
    pub(crate) fn progress(&self) -> watch::Receiver<()> {
        self.progress.subscribe()
    }
}
