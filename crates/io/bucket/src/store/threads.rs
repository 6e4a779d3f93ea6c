//! The store's own threads. Hashing, TLS and a network file system that hangs never occupy a thread of the broker
//! (TIER-5).

use std::io;
use std::num::NonZero;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::BucketError;

const MOST_WORKERS: usize = 4;
/// The threads for a directory's files, and for looking up host names.
const MOST_BLOCKING_THREADS: usize = 32;
/// Longer than an HTTP request with its retries. A directory has no other limit.
const CALL_TIMEOUT: Duration = Duration::from_secs(90);

/// A runtime, which is `None` only while it is dropped.
#[derive(Debug)]
pub(super) struct Threads(Option<Runtime>);

impl Threads {
    pub(super) fn start() -> io::Result<Self> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let runtime = Builder::new_multi_thread()
            .thread_name("bucket")
            .worker_threads(cores.min(MOST_WORKERS))
            .max_blocking_threads(MOST_BLOCKING_THREADS)
            .enable_all()
            .build()?;
        Ok(Self(Some(runtime)))
    }

    /// Starts `call` at once. Dropping the result cancels it.
    pub(super) fn run<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<T, BucketError>> + Send + 'static,
    ) -> Call<T> {
        let (mut sender, result) = oneshot::channel();
        self.detach(async move {
            tokio::select! {
                result = call => drop(sender.send(result)),
                () = sender.closed() => {}
            }
        });
        // The caller's timer runs even if all of these threads hang.
        let limited = timeout(CALL_TIMEOUT, result).map(|ended| match ended {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(BucketError::Unavailable(
                "the call has ended without a result".to_owned(),
            )),
            Err(_) => Err(BucketError::Unavailable(format!("no answer within {CALL_TIMEOUT:?}"))),
        });
        limited.boxed()
    }

    /// Runs a task for which no caller waits.
    pub(super) fn detach(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(runtime) = &self.0 {
            runtime.spawn(task.boxed());
        }
    }
}

/// A running call.
pub(super) type Call<T> = futures::future::BoxFuture<'static, Result<T, BucketError>>;

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
