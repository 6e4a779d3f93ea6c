//! The two threads that run the cryptography of TLS handshakes: one for Kafka clients, and one for nodes (TLS-2). A
//! `Lane` selects one of them, or the caller's own task.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread;

use tokio::sync::{Notify, OnceCell, mpsc, oneshot};
use tokio::task::unconstrained;

use crate::peer_time::own_work;
use crate::{HandshakeError, panics};

/// The capacity of a handshake thread's job queue. When the queue is full, further handshakes wait in their own tasks,
/// in the order of their arrival.
const QUEUED_JOBS: usize = 256;

type Job = Box<dyn FnOnce() + Send>;

static CLIENTS: OnceCell<mpsc::Sender<Job>> = OnceCell::const_new();
static NODES: OnceCell<mpsc::Sender<Job>> = OnceCell::const_new();

/// Selects the thread that computes a TLS handshake. Each thread starts at its first job and serves all listeners.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Lane {
    /// No handshake thread: the caller's task does the work.
    Caller,
    /// The thread for handshakes with Kafka clients.
    Clients,
    /// The thread for handshakes between nodes.
    Nodes,
}

impl Lane {
    /// Runs `work` on the selected handshake thread, or directly for `Lane::Caller`. If the returned future is dropped
    /// while `work` is still queued, `work` is skipped.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, HandshakeError> {
        let (jobs, name) = match self {
            Self::Caller => return panics::catch(work).map_err(HandshakeError::interrupted),
            Self::Clients => (&CLIENTS, "tls-clients"),
            Self::Nodes => (&NODES, "tls-nodes"),
        };
        let jobs = jobs
            .get_or_try_init(|| async { start(name) })
            .await
            .map_err(HandshakeError::interrupted)?;
        let (reply, result) = oneshot::channel();
        let job: Job = Box::new(move || {
            if !reply.is_closed() {
                let _ = reply.send(work());
            }
        });
        own_work(jobs.send(job)).await.map_err(HandshakeError::interrupted)?;
        own_work(result).await.map_err(HandshakeError::interrupted)
    }

    /// Runs `future` to its end. Each poll is a job of this lane. Between two polls the future waits in the caller's
    /// task, so a slow peer doesn't occupy the lane.
    pub(crate) async fn drive<T: Send + 'static>(
        self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, HandshakeError> {
        // tokio-rustls tries only once to write an alert. tokio's budget for a task must not refuse that write.
        let mut future = Box::pin(unconstrained(future));
        let wakeup = Arc::new(Wakeup(Notify::new()));
        loop {
            let waker = Waker::from(Arc::clone(&wakeup));
            let step = move || (future.as_mut().poll(&mut Context::from_waker(&waker)), future);
            future = match self.run(step).await? {
                (Poll::Ready(output), _) => return Ok(output),
                (Poll::Pending, future) => future,
            };
            wakeup.0.notified().await;
        }
    }
}

/// Tells [`Lane::drive`] that its future can continue.
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

fn start(name: &str) -> std::io::Result<mpsc::Sender<Job>> {
    let (sender, mut jobs) = mpsc::channel::<Job>(QUEUED_JOBS);
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        while let Some(job) = jobs.blocking_recv() {
            // A panic is caught, so that it fails only this handshake and the thread keeps serving the others.
            let _ = panics::catch(job);
        }
    })?;
    Ok(sender)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_step_of_a_handshake_runs_on_its_lane() {
        let thread = || thread::current().name().map(String::from);
        let steps = async move {
            let first = thread();
            tokio::task::yield_now().await;
            [first, thread()]
        };
        let threads = Lane::Nodes.drive(steps).await.unwrap();
        assert_eq!(threads.map(Option::unwrap), ["tls-nodes"; 2]);
    }

    #[tokio::test]
    async fn a_panic_fails_only_its_handshake() {
        for lane in [Lane::Caller, Lane::Clients, Lane::Nodes] {
            assert!(lane.drive::<()>(async { panic!("a bug in a parser") }).await.is_err());
            assert_eq!(lane.run(panics::is_contained).await, Ok(true));
            assert!(!panics::is_contained());
        }
    }
}
