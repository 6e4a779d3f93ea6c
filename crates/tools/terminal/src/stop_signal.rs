//! SIGINT, SIGTERM and SIGHUP for commands that run until they are stopped.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::SetOnce;

const SIGHUP: u8 = 1;
const SIGINT: u8 = 2;
const SIGTERM: u8 = 15;

/// How long a consumer may take after a stop signal to commit its offsets and to leave its group.
const CONSUMER_STOPS_WITHIN: Duration = Duration::from_secs(10);

/// A shared flag that is set when this process receives a stop signal, such as SIGTERM.
#[derive(Debug, Clone)]
pub struct StopSignal {
    /// The number of the first signal.
    number: Arc<SetOnce<u8>>,
}

impl StopSignal {
    /// Starts handling the stop signals. Their handlers are registered by the time this function returns.
    ///
    /// # Errors
    /// The process can't register a signal handler, or can't start a thread.
    pub fn listen() -> anyhow::Result<Self> {
        Self::register(None).context("can't listen for signals")
    }

    /// Like [`listen`](Self::listen), but ends the process if it still runs ten seconds after the signal. A consumer
    /// could otherwise wait for a coordinator that is down, or for a reader that no longer reads its output.
    /// The process then has the signal's [`exit_code`](Self::exit_code), and prints nothing, because that could block.
    ///
    /// # Errors
    /// The same as for [`listen`](Self::listen).
    pub fn listen_for_consumer() -> anyhow::Result<Self> {
        Self::register(Some(CONSUMER_STOPS_WITHIN)).context("can't listen for signals")
    }

    fn register(exit_after: Option<Duration>) -> std::io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (mut terminate, mut interrupt, mut hangup) = {
            let _entered = runtime.enter();
            (
                signal(SignalKind::terminate())?,
                signal(SignalKind::interrupt())?,
                Hangup::listen()?,
            )
        };
        let stop = Self {
            number: Arc::new(SetOnce::new()),
        };
        let shared = stop.clone();
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                let number = tokio::select! {
                    _ = terminate.recv() => SIGTERM,
                    _ = interrupt.recv() => SIGINT,
                    () = hangup.received() => SIGHUP,
                };
                shared.request(number);
                if let Some(time) = exit_after {
                    tokio::time::sleep(time).await;
                    std::process::exit(exit_code_after(number).into());
                }
            });
        })?;
        Ok(stop)
    }

    fn request(&self, number: u8) {
        // Only the first signal counts.
        let _ = self.number.set(number);
    }

    /// Reports the end of standard input, for a caller that reads it.
    pub fn hang_up(&self) {
        self.request(SIGHUP);
    }

    /// Treats the end of standard input as a stop signal.
    pub fn watch_standard_input(&self) -> std::io::Result<()> {
        let shared = self.clone();
        let watch = move || {
            // A read error counts as the end of standard input, too.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            shared.hang_up();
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
        self.number.get().copied().map(exit_code_after)
    }

    /// Whether the stop signal was SIGINT, which Ctrl-C sends.
    pub fn is_interrupt(&self) -> bool {
        self.number.get() == Some(&SIGINT)
    }

    /// Whether the terminal or the watched standard input was closed.
    pub fn is_hangup(&self) -> bool {
        self.number.get() == Some(&SIGHUP)
    }

    /// Waits for a stop signal, and returns its [`exit_code`](Self::exit_code).
    pub async fn received(&self) -> u8 {
        exit_code_after(*self.number.wait().await)
    }

    /// Parks the thread for at most `time`, without an async runtime. A stop signal doesn't wake the thread, so the
    /// caller must check `requested` afterwards.
    pub fn wait(&self, time: Duration) {
        std::thread::park_timeout(time);
    }
}

fn exit_code_after(signal_number: u8) -> u8 {
    128 + signal_number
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
        if platform::is_hangup_ignored() {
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
