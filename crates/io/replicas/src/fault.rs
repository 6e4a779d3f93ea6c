//! Faults that end the process.

use tokio::sync::watch;

/// A fault that ends this process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Why the process must exit, as text for the operator.
    pub reason: String,
}

/// Receives reports of fatal faults. The first report makes the process exit.
#[derive(Debug, Clone)]
pub struct FaultSink(watch::Sender<Option<Fault>>);

impl FaultSink {
    /// Creates the sink for fatal faults, and the receiver through which the main program learns of the first fault.
    #[must_use]
    pub fn new() -> (Self, watch::Receiver<Option<Fault>>) {
        let (tx, rx) = watch::channel(None);
        (Self(tx), rx)
    }

    /// Signals a fault that must end the process, such as the loss of the last disk. Later faults are ignored. See
    /// "promise DISK" in `docs/reference/promises.md`.
    pub fn report(&self, reason: String) {
        self.0.send_if_modified(|fault| {
            let first = fault.is_none();
            if first {
                tracing::error!(%reason, "exiting after a fatal fault");
                *fault = Some(Fault { reason });
            }
            first
        });
    }
}
