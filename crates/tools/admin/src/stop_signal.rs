//! SIGINT, SIGTERM and SIGHUP for commands that run until they are stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use tokio::signal::unix::{Signal, SignalKind, signal};

const SIGHUP: u8 = 1;
const SIGINT: u8 = 2;
const SIGTERM: u8 = 15;

/// A shared flag that is set when this process receives a stop signal, such as SIGTERM.
#[derive(Debug, Clone)]
pub struct StopSignal {
    /// The number of the signal, or 0.
    requested: Arc<AtomicU8>,
}

impl StopSignal {
    /// Starts handling the stop signals. Their handlers are registered by the time this function returns.
    ///
    /// # Errors
    /// The process can't register a signal handler, or can't start a thread.
    pub fn listen() -> anyhow::Result<Self> {
        Self::register().context("can't listen for signals")
    }

    fn register() -> std::io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (mut terminate, mut interrupt, mut hangup) = {
            let _entered = runtime.enter();
            (
                signal(SignalKind::terminate())?,
                signal(SignalKind::interrupt())?,
                Hangup::listen()?,
            )
        };
        let requested = Arc::new(AtomicU8::new(0));
        let flag = Arc::clone(&requested);
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                let number = tokio::select! {
                    _ = terminate.recv() => SIGTERM,
                    _ = interrupt.recv() => SIGINT,
                    () = hangup.received() => SIGHUP,
                };
                flag.store(number, Ordering::SeqCst);
            });
        })?;
        Ok(Self { requested })
    }

    /// Treats the end of standard input as a stop signal.
    pub fn watch_standard_input(&self) -> std::io::Result<()> {
        let flag = Arc::clone(&self.requested);
        let watch = move || {
            // A read error counts as the end of standard input, too.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            flag.store(SIGHUP, Ordering::SeqCst);
        };
        std::thread::Builder::new()
            .name("stdin".to_owned())
            .spawn(watch)
            .map(drop)
    }

    /// Whether a stop signal has arrived.
    pub fn requested(&self) -> bool {
        self.exit_code().is_some()
    }

    /// The exit code that a JVM would use after the stop signal: 128 plus the signal's number. `None` if no signal has
    /// arrived.
    pub fn exit_code(&self) -> Option<u8> {
        let number = self.requested.load(Ordering::SeqCst);
        (number != 0).then_some(128 + number)
    }

    /// Parks the thread for at most `time`, without an async runtime. A stop signal doesn't wake the thread, so the
    /// caller must check `requested` afterwards.
    pub fn wait(&self, time: Duration) {
        std::thread::park_timeout(time);
    }
}

/// Listens for SIGHUP, which means that the terminal was closed. Under `nohup` the signal is ignored, as in a JVM.
#[derive(Debug)]
pub struct Hangup(Option<Signal>);

impl Hangup {
    /// Starts to listen for SIGHUP, unless the process ignores that signal.
    ///
    /// # Errors
    /// When the process can't register for the signal.
    pub fn listen() -> std::io::Result<Self> {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        if is_hangup_ignored(&status) {
            return Ok(Self(None));
        }
        Ok(Self(Some(signal(SignalKind::hangup())?)))
    }

    /// Waits for the signal.
    pub async fn received(&mut self) {
        match &mut self.0 {
            Some(signal) => drop(signal.recv().await),
            None => std::future::pending().await,
        }
    }
}

/// Whether the process ignores SIGHUP, according to `status`, the text of `/proc/self/status`. SIGHUP is the lowest bit
/// of the `SigIgn` mask.
fn is_hangup_ignored(status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nohup_is_recognised() {
        assert!(is_hangup_ignored(
            "Name:\tklamm\nSigIgn:\t0000000000001001\nSigCgt:\t0\n"
        ));
        assert!(!is_hangup_ignored(
            "SigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n"
        ));
        assert!(!is_hangup_ignored(""));
    }
}
