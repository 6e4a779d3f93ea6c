//! The task that keeps the identity provider's keys current.

use std::time::Duration;

use config::security::JwksConfig;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};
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
/// How long a login waits for a provider that is known to fail. It holds a place that other logins need meanwhile.
const FAILING_WAIT: Duration = Duration::from_secs(2);
const NO_KEYS: &str = "the JWKS has no key for signatures of type RSA, P-256, P-384 or Ed25519";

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
    /// Why the last read has brought no keys.
    pub(crate) problem: watch::Receiver<Option<OAuthError>>,
    requests: mpsc::Sender<Request>,
}

impl Keys {
    /// Starts the task that reads the keys, and waits briefly for them. It fails only for a file, so that a node starts
    /// while the provider is down.
    pub(crate) async fn start(config: &JwksConfig, patience: Patience) -> Result<Self, OAuthError> {
        let location = Location::new(&config.url.value, &config.tls, patience)?;
        let is_file = matches!(location, Location::File(_));
        let (publisher, current) = watch::channel(KeySet::default());
        let (reporter, mut problem) = watch::channel(Some(OAuthError::unavailable("no response yet").about(&location)));
        let (requests, receiver) = mpsc::channel(QUEUED_REQUESTS);
        let interval = config.refresh.clamp(Duration::from_millis(1), MAX_INTERVAL);
        tokio::spawn(run(location, interval, receiver, publisher, reporter));
        let _ = timeout(
            if is_file { MAX_INTERVAL } else { patience.at_start },
            problem.changed(),
        )
        .await;
        let failure = problem.borrow().clone().filter(|_| is_file);
        failure.map_or(
            Ok(Self {
                current,
                problem,
                requests,
            }),
            Err,
        )
    }

    /// Reads the keys again, unless a token with an unknown `kid` has recently caused a read.
    pub(crate) async fn look_for_new(&self, now_ms: i64) {
        let is_failing = self.problem.borrow().is_some();
        let _ = timeout(
            if is_failing { FAILING_WAIT } else { MAX_INTERVAL },
            self.read_again(now_ms),
        )
        .await;
    }

    pub(crate) async fn read_again(&self, now_ms: i64) {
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
    problem: watch::Sender<Option<OAuthError>>,
) {
    let (mut due, mut backoff) = (Instant::now(), Backoff::new(Duration::from_millis(500), RETRY_INTERVAL));
    let mut last_request_ms = i64::MIN;
    loop {
        let request = match timeout_at(due, requests.recv()).await {
            Ok(None) => return,
            Ok(Some(request)) if request.now_ms.abs_diff(last_request_ms) < UNKNOWN_KEY_INTERVAL_MS => continue,
            Ok(request) => request,
            Err(_) => None,
        };
        last_request_ms = request.as_ref().map_or(last_request_ms, |request| request.now_ms);
        let failure = match read(&location).await {
            Ok(new) => {
                let failure = new.is_empty().then(|| OAuthError::refusal(NO_KEYS).about(&location));
                keys.send_replace(new);
                failure
            }
            Err(error) => Some(error),
        };
        let mut wait = interval;
        if let Some(error) = &failure {
            let (effect, retry) = if keys.borrow().is_empty() {
                ("logins with OAuth tokens are refused", backoff.next_pause())
            } else {
                ("tokens are still verified with the old keys", RETRY_INTERVAL)
            };
            tracing::warn!(%error, effect, "can't refresh the identity provider's keys (JWKS)");
            wait = interval.min(retry);
        }
        problem.send_replace(failure.clone());
        if failure.is_some() {
            // The read has failed, so release all logins that wait for new keys. Otherwise each of them would cause
            // another read, which may take a whole timeout.
            (0..requests.len()).for_each(|_| drop(requests.try_recv()));
        }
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
