//! The task that keeps the identity provider's keys current.

use std::time::Duration;

use config::security::JwksConfig;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout_at};
use types::Backoff;

use crate::OAuthError;
use crate::http::Patience;
use crate::key_set::KeySet;
use crate::location::Location;

/// A token with an unknown key id (`kid`) causes a reload of the provider's keys at most once in this interval. Without
/// this limit, any client could flood the provider with requests by sending made-up key ids.
pub(crate) const UNKNOWN_KEY_INTERVAL_MS: u64 = 5000;
/// The delay before a failed read of the provider's keys is retried, unless the refresh interval is shorter.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// The upper limit of the refresh interval. It prevents an overflow in the timer.
const MAX_INTERVAL: Duration = Duration::from_hours(24 * 365);
const QUEUED_REQUESTS: usize = 1024;

/// A login's request to reread the identity provider's keys. The login waits until the refresh task drops this value.
#[derive(Debug)]
struct Request {
    now_ms: i64,
    _done: oneshot::Sender<()>,
}

/// The identity provider's current public keys. Dropping this value ends the task that refreshes them.
#[derive(Debug)]
pub(crate) struct Keys {
    pub(crate) current: watch::Receiver<KeySet>,
    requests: mpsc::Sender<Request>,
}

impl Keys {
    /// Reads the keys and starts the task that refreshes them. Like Kafka, it fails if it gets no keys.
    pub(crate) async fn start(config: &JwksConfig, patience: Patience) -> Result<Self, OAuthError> {
        let location = Location::new(&config.url.value, &config.tls, patience)?;
        let mut result = read(&location).await;
        // A failed read is retried, because the identity provider may be starting at the same time.
        let begin = Instant::now();
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));
        while result.as_ref().is_err_and(|error| !error.is_refusal()) && begin.elapsed() < patience.at_start {
            sleep(backoff.next_pause()).await;
            result = read(&location).await;
        }
        let keys = result?;
        if keys.is_empty() {
            return Err(
                OAuthError::refusal("the JWKS has no key for signatures of type RSA, P-256, P-384 or Ed25519")
                    .about(location),
            );
        }
        let (publisher, current) = watch::channel(keys);
        let (requests, receiver) = mpsc::channel(QUEUED_REQUESTS);
        let interval = config.refresh.clamp(Duration::from_millis(1), MAX_INTERVAL);
        tokio::spawn(run(location, interval, receiver, publisher));
        Ok(Self { current, requests })
    }

    /// Reads the keys again, unless a token with an unknown `kid` has recently caused a read.
    pub(crate) async fn look_for_new(&self, now_ms: i64) {
        let (_done, finished) = oneshot::channel();
        if self.requests.send(Request { now_ms, _done }).await.is_ok() {
            let _ = finished.await;
        }
    }
}

async fn run(
    location: Location,
    interval: Duration,
    mut requests: mpsc::Receiver<Request>,
    keys: watch::Sender<KeySet>,
) {
    let mut due = Instant::now() + interval;
    let mut last_request_ms = i64::MIN;
    loop {
        let request = match timeout_at(due, requests.recv()).await {
            Ok(None) => return,
            Ok(Some(request)) if request.now_ms.abs_diff(last_request_ms) < UNKNOWN_KEY_INTERVAL_MS => continue,
            Ok(request) => request,
            Err(_) => None,
        };
        last_request_ms = request.as_ref().map_or(last_request_ms, |request| request.now_ms);
        let wait = match read(&location).await {
            Ok(new) => {
                keys.send_replace(new);
                interval
            }
            Err(error) => {
                tracing::warn!(
                    %error, effect = "tokens are still verified with the old keys",
                    "can't refresh the identity provider's keys (JWKS)"
                );
                // The read has failed, so release all logins that wait for new keys. Otherwise each of them would cause
                // another read, which may take a whole timeout.
                (0..requests.len()).for_each(|_| drop(requests.try_recv()));
                interval.min(RETRY_INTERVAL)
            }
        };
        due = Instant::now() + wait;
    }
}

async fn read(location: &Location) -> Result<KeySet, OAuthError> {
    location
        .read()
        .await
        .and_then(|bytes| KeySet::parse(&bytes))
        .map_err(|error| error.about(location))
}
