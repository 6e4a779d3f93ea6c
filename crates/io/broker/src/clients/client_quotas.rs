//! Client quotas (KIP-13, KIP-124, KIP-612): measures what clients use, and computes their throttle time.
//!
//! A throttled client gets its response at once, with the throttle time in it. The broker then reads nothing from the
//! connection for that time (KIP-219). Each broker measures usage independently, as in Kafka.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use config::QuotaConfig;
use metadata::{EntityName, MetadataImage, QuotaEntity};
use parking_lot::{Mutex, RwLock};
use quota::{Applicable, ClientMap, Rate, Windows, applicable};
use types::TimestampMs;

/// What a client quota limits: produced bytes, fetched bytes or request time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum QuotaKind {
    /// Bytes of produce requests.
    Produce,
    /// Bytes of fetched records.
    Fetch,
    /// The time spent handling requests, in percent of one thread (`request_percentage`).
    Request,
}

impl QuotaKind {
    /// The quota's name in the configuration.
    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::Produce => "producer_byte_rate",
            Self::Fetch => "consumer_byte_rate",
            Self::Request => "request_percentage",
        }
    }
}

/// The clients or connections that share one measured rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum RateKey {
    /// A user, a client id, or both. Stored as a hash, because clients may choose long ids.
    Clients(QuotaKind, u64),
    /// New connections from an address.
    Connections(IpAddr),
    /// New connections on a listener, or on all of them.
    Accepted(Option<u64>),
}

const CONNECTION_RATE: &str = "connection_creation_rate";

/// The client that a quota applies to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QuotaClient<'a> {
    /// The user name of the client's principal.
    pub(crate) user: &'a str,
    /// The client id in the request's header.
    pub(crate) client_id: &'a str,
}

impl QuotaClient<'_> {
    /// The quota of this kind that applies to the client, if any.
    fn quota(self, image: &MetadataImage, kind: QuotaKind) -> Option<Applicable> {
        if !image.has_client_quotas() {
            return None;
        }
        applicable(image, kind.key(), self.user, self.client_id)
    }
}

/// The measured rates of all clients.
#[derive(Debug)]
pub struct ClientQuotas {
    windows: Windows,
    hasher: RandomState,
    /// Only a new client locks the whole map, so clients wait only for those that share their rate.
    rates: RwLock<ClientMap<RateKey, Mutex<Rate>>>,
}

/// One use of a quota that was recorded for a client, and the resulting throttle time.
#[derive(Debug)]
pub(crate) struct Charge {
    key: RateKey,
    used: f64,
    wait_ms: i64,
    is_alone: bool,
}

impl Charge {
    /// Whether this request is the client's only recent use of the quota. If the request exceeds the quota on its own,
    /// a later retry would exceed it too.
    pub(crate) fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// The throttle time in milliseconds, for the response's `throttle_time_ms`.
    pub(crate) fn throttle_time_ms(&self) -> i32 {
        i32::try_from(self.wait_ms).unwrap_or(i32::MAX)
    }

    /// How long the client is throttled after this use of its quota.
    pub(crate) fn wait(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.throttle_time_ms()).unwrap_or(0))
    }
}

impl ClientQuotas {
    /// Creates the quota tracker, with no usage recorded for any client.
    #[must_use]
    pub fn new(config: QuotaConfig) -> Self {
        Self {
            windows: Windows::new(config.windows, config.window),
            hasher: RandomState::new(),
            rates: RwLock::default(),
        }
    }

    fn key(&self, kind: QuotaKind, shared_by: &(Option<String>, Option<String>)) -> RateKey {
        RateKey::Clients(kind, self.hasher.hash_one(shared_by))
    }

    /// The bytes that an idle client may use at once without being throttled; `None` without a quota.
    pub(crate) fn most_at_once(
        &self,
        image: &MetadataImage,
        kind: QuotaKind,
        client: QuotaClient<'_>,
    ) -> Option<usize> {
        let limit = client.quota(image, kind)?.limit;
        #[expect(clippy::cast_precision_loss, reason = "a few seconds")]
        let least_s = (self.windows.total_ms() - self.windows.length_ms) as f64 / 1_000.0;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a cast saturates"
        )]
        let bytes = (limit * least_s) as usize;
        Some(bytes)
    }

    /// Charges `bytes` to the client's quota. Returns `None` if the client has no quota.
    pub(crate) fn charge(
        &self,
        image: &MetadataImage,
        kind: QuotaKind,
        client: QuotaClient<'_>,
        bytes: usize,
        now: TimestampMs,
    ) -> Option<Charge> {
        let Applicable { limit, shared_by } = client.quota(image, kind)?;
        #[expect(clippy::cast_precision_loss, reason = "a request's bytes")]
        let used = bytes as f64;
        let key = self.key(kind, &shared_by);
        let (wait_ms, is_alone) = self.record(key, used, limit, now);
        Some(Charge {
            key,
            used,
            wait_ms,
            is_alone,
        })
    }

    /// Whether the client has a quota for request time.
    pub(crate) fn limits_time(&self, image: &MetadataImage, client: QuotaClient<'_>) -> bool {
        client.quota(image, QuotaKind::Request).is_some()
    }

    /// Charges a request's thread time to the client's quota, and returns the throttle time. As in Kafka, the throttle
    /// time is at most one quota window.
    pub(crate) fn charge_time(
        &self,
        image: &MetadataImage,
        client: QuotaClient<'_>,
        spent: Duration,
        now: TimestampMs,
    ) -> Duration {
        let Some(Applicable { limit, shared_by }) = client.quota(image, QuotaKind::Request) else {
            return Duration::ZERO;
        };
        let key = self.key(QuotaKind::Request, &shared_by);
        let (wait_ms, _) = self.record(key, spent.as_secs_f64() * 100.0, limit, now);
        self.at_most_a_window(wait_ms)
    }

    /// Counts a new connection toward the connection rate of its IP address.
    ///
    /// # Errors
    /// The address exceeds its connection rate. The caller closes the connection after the returned delay, which is at
    /// most one quota window, as in Kafka.
    pub(crate) fn admit(&self, image: &MetadataImage, address: IpAddr, now: TimestampMs) -> Result<(), Duration> {
        if !image.has_client_quotas() {
            return Ok(());
        }
        let limit_of = |name| {
            let entity = QuotaEntity {
                ip: Some(name),
                ..QuotaEntity::default()
            };
            image
                .client_quota(&entity)?
                .get(CONNECTION_RATE)
                .map(|limit| limit.get())
        };
        let own = limit_of(EntityName::Named(address.to_string()));
        let Some(limit) = own.or_else(|| limit_of(EntityName::Default)) else {
            return Ok(());
        };
        let key = RateKey::Connections(address);
        let (wait_ms, _) = self.record(key, 1.0, limit, now);
        if wait_ms == 0 {
            return Ok(());
        }
        if let Some(rate) = self.rates.read().get(&key) {
            rate.lock().take_back(1.0);
        }
        Err(self.at_most_a_window(wait_ms))
    }

    /// Counts a new connection for one listener, or for the whole broker if `listener` is `None`. Returns the delay
    /// that `max.connection.creation.rate` requires. As in Kafka, the delay is at most one quota window.
    pub(crate) fn accept(&self, listener: Option<&str>, limit: f64, now: TimestampMs) -> Duration {
        let key = RateKey::Accepted(listener.map(|name| self.hasher.hash_one(name)));
        let (wait_ms, _) = self.record(key, 1.0, limit, now);
        self.at_most_a_window(wait_ms)
    }

    /// Adds `used` to the measured rate of `key`. Returns the throttle time in milliseconds, and whether `key` had no
    /// other recent usage.
    fn record(&self, key: RateKey, used: f64, limit: f64, now: TimestampMs) -> (i64, bool) {
        let record = |rate: &mut Rate| {
            let is_alone = rate.used(self.windows, now) <= 0.0;
            rate.record(self.windows, now, used);
            (rate.throttle_ms(self.windows, now, limit), is_alone)
        };
        if let Some(rate) = self.rates.read().get(&key) {
            return record(&mut rate.lock());
        }
        let kept_ms = self.windows.total_ms();
        let is_over = |rate: &Mutex<Rate>| rate.lock().last_window().is_none_or(|last| now.since(last) >= kept_ms);
        record(self.rates.write().entry(key, is_over).get_mut())
    }

    fn at_most_a_window(&self, wait_ms: i64) -> Duration {
        let wait_ms = wait_ms.min(self.windows.length_ms);
        Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0))
    }

    /// Refunds a charge to the client's quota. Fetch uses this if it throttles the client and sends no records.
    pub(crate) fn take_back(&self, charge: &Charge) {
        if let Some(rate) = self.rates.read().get(&charge.key) {
            rate.lock().take_back(charge.used);
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ClientQuota, QuotaEntityPart};

    use super::*;

    fn quotas() -> ClientQuotas {
        ClientQuotas::new(QuotaConfig {
            windows: 11,
            window: Duration::from_secs(1),
        })
    }

    fn limit(image: &mut MetadataImage, kind: &str, name: Option<&str>, key: &str, value: f64) {
        let part = QuotaEntityPart {
            kind: kind.to_owned(),
            name: name.map(str::to_owned),
        };
        let record = ClientQuota {
            entity: vec![part],
            key: key.to_owned(),
            value: Some(value),
        };
        image.replay(&record.into()).unwrap();
    }

    fn client(client_id: &str) -> QuotaClient<'_> {
        QuotaClient {
            user: "ANONYMOUS",
            client_id,
        }
    }

    #[test]
    fn a_client_waits_for_its_own_excess_only() {
        let mut image = MetadataImage::new();
        let quotas = quotas();
        let now = TimestampMs(1_000);
        assert!(
            quotas
                .charge(&image, QuotaKind::Produce, client("a"), 1 << 30, now)
                .is_none()
        );
        limit(&mut image, "client-id", None, "producer_byte_rate", 1_000.0);
        let charge = |client_id, bytes| {
            quotas
                .charge(&image, QuotaKind::Produce, client(client_id), bytes, now)
                .unwrap()
        };
        assert_eq!(charge("a", 10_000).throttle_time_ms(), 0);
        let excess = charge("a", 10_000);
        assert_eq!(excess.throttle_time_ms(), 10_000);
        assert_eq!(charge("b", 10_000).throttle_time_ms(), 0);
        quotas.take_back(&excess);
        assert_eq!(charge("a", 0).throttle_time_ms(), 0);
        assert!(
            quotas
                .charge(&image, QuotaKind::Fetch, client("a"), 1 << 30, now)
                .is_none()
        );
    }

    #[test]
    fn requests_that_take_more_than_their_part_of_a_thread_wait_a_window_at_most() {
        let mut image = MetadataImage::new();
        let quotas = quotas();
        let now = TimestampMs(1_000);
        assert!(!quotas.limits_time(&image, client("a")));
        // A quota of 10 % of a thread allows one second within the ten seconds that are measured.
        limit(&mut image, "client-id", Some("a"), "request_percentage", 10.0);
        assert!(quotas.limits_time(&image, client("a")));
        assert!(!quotas.limits_time(&image, client("b")));
        let charge = |ms| quotas.charge_time(&image, client("a"), Duration::from_millis(ms), now);
        assert_eq!(charge(1_000), Duration::ZERO);
        assert_eq!(charge(20), Duration::from_millis(200));
        assert_eq!(charge(9_000), Duration::from_secs(1));
        assert_eq!(
            quotas.charge_time(&image, client("b"), Duration::from_secs(60), now),
            Duration::ZERO
        );
    }

    #[test]
    fn listeners_take_connections_at_their_rate_each() {
        let quotas = quotas();
        let accept = |listener, ms| quotas.accept(listener, 1.0, TimestampMs(ms));
        for _ in 0..10 {
            assert_eq!(accept(None, 0), Duration::ZERO);
        }
        assert_eq!(accept(None, 0), Duration::from_secs(1));
        assert_eq!(accept(Some("A"), 0), Duration::ZERO);
        assert_eq!(accept(None, 20_000), Duration::ZERO);
    }

    #[test]
    fn an_address_that_opens_too_many_connections_is_kept_waiting() {
        let mut image = MetadataImage::new();
        let quotas = quotas();
        let (here, there) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let at = |image: &MetadataImage, address, ms| quotas.admit(image, address, TimestampMs(ms));
        assert_eq!(at(&image, here, 0), Ok(()));
        limit(&mut image, "ip", Some("10.0.0.1"), CONNECTION_RATE, 1.0);
        limit(&mut image, "ip", None, CONNECTION_RATE, 2.0);
        for _ in 0..10 {
            assert_eq!(at(&image, here, 0), Ok(()));
        }
        assert_eq!(at(&image, here, 0), Err(Duration::from_secs(1)));
        // A refused connection isn't charged to the quota.
        assert_eq!(at(&image, here, 0), Err(Duration::from_secs(1)));
        assert_eq!(at(&image, here, 11_000), Ok(()));
        for _ in 0..20 {
            assert_eq!(at(&image, there, 0), Ok(()));
        }
        assert_eq!(at(&image, there, 0), Err(Duration::from_millis(500)));
    }
}
