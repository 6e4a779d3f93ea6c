//! SIGINT, SIGTERM and SIGHUP for commands that run until they are stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Notes whether this process got a stop signal.
#[derive(Debug, Clone)]
pub struct StopSignal {
    requested: Arc<AtomicBool>,
}

impl StopSignal {
    /// Starts to handle the signals.
    pub fn listen() -> anyhow::Result<Self> {
        let requested = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&requested);
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
                return;
            };
            runtime.block_on(async {
                let (Ok(mut terminate), Ok(mut interrupt), Ok(mut hangup)) = (
                    signal(SignalKind::terminate()),
                    signal(SignalKind::interrupt()),
                    Hangup::listen(),
                ) else {
                    return;
                };
                tokio::select! {
                    _ = terminate.recv() => {}
                    _ = interrupt.recv() => {}
                    () = hangup.received() => {}
                }
                flag.store(true, Ordering::SeqCst);
            });
        })?;
        Ok(Self { requested })
    }

    /// Treats the end of standard input as a stop signal.
    pub fn watch_standard_input(&self) -> std::io::Result<()> {
        let flag = Arc::clone(&self.requested);
        let watch = move || {
            // An input that can't be read has ended, too.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            flag.store(true, Ordering::SeqCst);
        };
        std::thread::Builder::new()
            .name("stdin".to_owned())
            .spawn(watch)
            .map(drop)
    }

    /// Whether a signal came.
    pub fn requested(&self) -> bool {
        self.requested.load(Ordering::SeqCst)
    }

    /// Waits without a runtime, until this time has passed or a signal comes.
    pub fn wait(&self, time: Duration) {
        std::thread::park_timeout(time);
    }
}

/// SIGHUP: the terminal was closed. Under `nohup` a process goes on without it, as a JVM does.
#[derive(Debug)]
pub struct Hangup(Option<Signal>);

impl Hangup {
    /// Listens from now on, unless the signal is ignored.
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

/// By the mask of ignored signals in a process's status; SIGHUP is its lowest bit.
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
