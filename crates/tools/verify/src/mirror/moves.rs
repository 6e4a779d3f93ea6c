//! Stops a client's work on the source, and lets the client start again on the new cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Result, bail};

/// A client, by its number in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mover {
    Consumer(u16),
    Member(u16),
    Producer(u16),
    Transactional(u16),
}

impl fmt::Display for Mover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Consumer(number) | Self::Member(number) => write!(f, "reader {number}"),
            Self::Producer(number) => write!(f, "producer {number}"),
            Self::Transactional(number) => write!(f, "transactional client {number}"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Asked,
    Stopped,
}

/// The clients that are moving now.
type Steps = BTreeMap<Mover, Step>;

/// The state that the cutover shares with the clients' threads.
#[derive(Debug)]
pub(crate) struct Moves {
    /// The clients' connection to the new cluster.
    to: Connection,
    steps: Mutex<Steps>,
    changed: Condvar,
}

impl Moves {
    pub(super) fn to(to: Connection) -> Self {
        Self {
            to,
            steps: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Asks the clients to stop, and waits until they have.
    pub(super) fn stop(&self, clients: impl IntoIterator<Item = Mover>, within: Duration) -> Result<()> {
        let running = |steps: &Steps| {
            steps
                .iter()
                .find_map(|(client, step)| (*step == Step::Asked).then_some(*client))
        };
        let mut steps = self.steps();
        steps.extend(clients.into_iter().map(|client| (client, Step::Asked)));
        let waited = self
            .changed
            .wait_timeout_while(steps, within, |steps| running(steps).is_some());
        let (steps, _) = waited.unwrap_or_else(PoisonError::into_inner);
        match running(&steps) {
            Some(client) => bail!("{client} hasn't stopped on the source after {} s", within.as_secs()),
            None => Ok(()),
        }
    }

    /// Lets all stopped clients start on the new cluster.
    pub(super) fn start(&self) {
        self.steps().clear();
        self.changed.notify_all();
    }

    /// Whether the client must stop.
    pub(crate) fn is_asked(&self, client: Mover) -> bool {
        self.steps().contains_key(&client)
    }

    /// Reports that the client has stopped, and waits until it may use the returned connection.
    pub(crate) fn wait_for_start(&self, client: Mover) -> Connection {
        let mut steps = self.steps();
        steps.insert(client, Step::Stopped);
        self.changed.notify_all();
        drop(self.changed.wait_while(steps, |steps| steps.contains_key(&client)));
        self.to.clone()
    }

    fn steps(&self) -> MutexGuard<'_, Steps> {
        self.steps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
