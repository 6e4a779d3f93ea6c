//! Keeps a node's incoming connections within its limits of open files and of memory.
//!
//! Clients and other nodes share a port, and a new connection doesn't show which it is. So some *spare* places are left
//! when the regular ones are taken. A connection in a spare place must speak at once, and its listener closes it unless
//! it comes from a node. While no place is free, new connections wait in the kernel's backlog.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use logging::Reminder;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{sleep, timeout};

use crate::Permits;

/// The pause after a failed accept. The usual cause is the limit of open files, so an immediate retry would also fail.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How long a connection in a spare place may be silent. A node sends its first bytes as soon as it has connected.
const SILENCE: Duration = Duration::from_millis(100);
/// How long a connection in a spare place may take to log in and to show that it comes from a node.
const PROOF: Duration = Duration::from_secs(5);
/// Minimum time between two warnings of the same kind.
const WARNING_PAUSE_SECONDS: u64 = 60;

/// The places for the connections of some listeners.
pub struct SocketBudget {
    /// The regular places that the open files allow.
    files: usize,
    /// The regular places that the memory allows now.
    fitting: Box<dyn Fn() -> usize + Send + Sync>,
    regular: Permits,
    spare: Permits,
    warned_of_limit: Reminder<WARNING_PAUSE_SECONDS>,
    warned_of_error: Reminder<WARNING_PAUSE_SECONDS>,
}

impl fmt::Debug for SocketBudget {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SocketBudget").finish_non_exhaustive()
    }
}

/// The place of one connection. It is free again when this is dropped.
#[derive(Debug)]
pub struct SocketPlace {
    _permit: OwnedSemaphorePermit,
    is_spare: bool,
}

impl SocketBudget {
    /// Creates a budget with `regular` places for any connection, and `spare` more for other nodes.
    #[must_use]
    pub fn new(regular: usize, spare: usize) -> Arc<Self> {
        Self::within_memory(regular, spare, || usize::MAX)
    }

    /// Like [`Self::new`], with at most as many regular places as `fitting` says at the time. Open connections stay open.
    #[must_use]
    pub fn within_memory(
        regular: usize,
        spare: usize,
        fitting: impl Fn() -> usize + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            files: regular,
            fitting: Box::new(fitting),
            regular: Permits::new(regular),
            spare: Permits::new(spare),
            warned_of_limit: Reminder::default(),
            warned_of_error: Reminder::default(),
        })
    }

    fn follow_memory(&self) {
        self.regular.resize((self.fitting)().min(self.files));
    }

    /// Waits for a free place and a new connection. A failed accept is retried after a pause. Dropping the future loses
    /// no connection.
    pub async fn accept(&self, socket: &TcpListener, listener: &str) -> (TcpStream, SocketAddr, SocketPlace) {
        loop {
            let place = self.place().await;
            match socket.accept().await {
                // On `[::]`, an IPv4 client has an IPv4-mapped IPv6 address. The address is converted to IPv4, because
                // the mapped form would match no configured limit or quota.
                Ok((stream, peer)) => {
                    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
                    return (stream, peer, self.regular_if_free(place, listener));
                }
                Err(error) => {
                    if self.warned_of_error.is_due() {
                        tracing::warn!(%error, listener, "a connection could not be accepted, retrying");
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn place(&self) -> SocketPlace {
        self.follow_memory();
        let (_permit, is_spare) = tokio::select! {
            biased;
            Ok(permit) = Arc::clone(&self.regular).acquire_owned() => (permit, false),
            Ok(permit) = Arc::clone(&self.spare).acquire_owned() => (permit, true),
            // The semaphores are never closed.
            else => std::future::pending().await,
        };
        SocketPlace { _permit, is_spare }
    }

    /// Swaps a spare place for a regular one that has become free while the listener waited.
    fn regular_if_free(&self, place: SocketPlace, listener: &str) -> SocketPlace {
        if !place.is_spare {
            return place;
        }
        self.follow_memory();
        if let Ok(_permit) = Arc::clone(&self.regular).try_acquire_owned() {
            let is_spare = false;
            return SocketPlace { _permit, is_spare };
        }
        if self.warned_of_limit.is_due() {
            let connection_count = self.regular.total();
            let (resource, hint) = match connection_count < self.files {
                true => (
                    "memory",
                    "raise the node's memory limit (its cgroup's, or klamm.memory.limit.bytes)",
                ),
                false => ("open files", "raise the limit of open files (ulimit -n)"),
            };
            tracing::warn!(
                listener,
                connection_count,
                effect = "new connections of clients are closed",
                hint,
                "connections have used up their share of the {resource}"
            );
        }
        place
    }
}

impl SocketPlace {
    /// Whether the place is one of those that are left for other nodes.
    #[must_use]
    pub fn is_spare(&self) -> bool {
        self.is_spare
    }

    /// Whether the connection may stay for now. In a spare place it may only if it speaks at once.
    pub async fn admits(&self, stream: &TcpStream) -> bool {
        !self.is_spare || matches!(timeout(SILENCE, stream.peek(&mut [0])).await, Ok(Ok(1..)))
    }

    /// Runs the steps that show whether the connection comes from a node. In a spare place they have a deadline.
    pub async fn prove<T>(&self, steps: impl Future<Output = Option<T>>) -> Option<T> {
        if self.is_spare {
            return timeout(PROOF, steps).await.ok()?;
        }
        steps.await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::FutureExt;
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn a_connection_beyond_the_budget_must_speak_or_wait() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connect = async || TcpStream::connect(socket.local_addr().unwrap()).await.unwrap();
        let budget = SocketBudget::new(1, 1);
        let mut clients = [connect().await, connect().await, connect().await, connect().await];
        clients[2].write_all(b"P").await.unwrap();

        let (stream, _, regular) = budget.accept(&socket, "A").await;
        assert!(!regular.is_spare() && regular.admits(&stream).await);
        let (stream, _, silent) = budget.accept(&socket, "A").await;
        assert!(silent.is_spare() && !silent.admits(&stream).await);
        assert!(budget.accept(&socket, "A").now_or_never().is_none());
        drop(silent);
        let (stream, _, speaking) = budget.accept(&socket, "A").await;
        assert!(speaking.is_spare() && speaking.admits(&stream).await);
        drop(regular);
        assert!(!budget.accept(&socket, "A").await.2.is_spare());
    }

    #[tokio::test]
    async fn the_memory_limit_leaves_the_spare_places_and_may_rise() {
        static FITTING: AtomicUsize = AtomicUsize::new(1);
        let budget = SocketBudget::within_memory(2, 1, || FITTING.load(Ordering::Relaxed));
        let places = [budget.place().await, budget.place().await];
        assert_eq!(places.each_ref().map(SocketPlace::is_spare), [false, true]);
        FITTING.store(100, Ordering::Relaxed);
        let last = budget.place().await;
        assert!(!last.is_spare() && budget.place().now_or_never().is_none());
    }
}
