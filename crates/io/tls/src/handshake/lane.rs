//! The two threads that run the cryptography of TLS handshakes: one for Kafka clients, and one for nodes (TLS-2). A
//! `Lane` selects one of them, or the caller's own task.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use tokio::sync::{OnceCell, mpsc, oneshot};

use crate::HandshakeError;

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
            Self::Caller => return Ok(work()),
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
        jobs.send(job).await.map_err(HandshakeError::interrupted)?;
        result.await.map_err(HandshakeError::interrupted)
    }
}

fn start(name: &str) -> std::io::Result<mpsc::Sender<Job>> {
    let (sender, mut jobs) = mpsc::channel::<Job>(QUEUED_JOBS);
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        while let Some(job) = jobs.blocking_recv() {
            // A panic is caught, so that it fails only this handshake and the thread keeps serving the others.
            let _ = catch_unwind(AssertUnwindSafe(job));
        }
    })?;
    Ok(sender)
}
