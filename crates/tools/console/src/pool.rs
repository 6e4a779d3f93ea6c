//! Keeps a principal's connections to the brokers open between requests. A new one costs a TLS handshake and a login.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

/// The most leases of one principal at a time. Each can have a connection to every broker.
const LEASES_MAX: usize = 32;
/// The most sets of connections that stay open without a lease.
const IDLE_MAX: usize = 4;
/// A lease gets a new list of brokers if its own is older than this.
const ADDRESSES_AGE_MAX: Duration = Duration::from_secs(2);
/// How long a pooled connection may take to list the brokers. Its broker may be frozen.
const REFRESH_WAIT: Duration = Duration::from_secs(1);
/// How many known brokers are tried when no bootstrap server answers.
const FALLBACKS_MAX: usize = 5;

/// The open connections of one principal.
#[derive(Debug, Clone)]
pub(crate) struct Pool(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    connection: Connection,
    places: Arc<Semaphore>,
    idle: Mutex<Vec<Pooled>>,
    /// Addresses from the last list of brokers. They keep the console working when its bootstrap server has died.
    fallbacks: Mutex<Vec<String>>,
}

#[derive(Debug)]
struct Pooled {
    brokers: Brokers,
    listed_at: Instant,
}

/// Borrowed connections. [`Brokers`] replaces a connection whose request was cancelled, so a lease can be dropped at
/// any time.
#[derive(Debug)]
pub(crate) struct Lease {
    brokers: Brokers,
    listed_at: Instant,
    pool: Arc<Shared>,
    _place: OwnedSemaphorePermit,
}

impl Pool {
    /// Creates an empty pool.
    pub(crate) fn new(connection: Connection) -> Self {
        Self(Arc::new(Shared {
            connection,
            places: Arc::new(Semaphore::new(LEASES_MAX)),
            idle: Mutex::default(),
            fallbacks: Mutex::default(),
        }))
    }

    /// Logs in on a new connection, and closes it.
    pub(crate) async fn log_in(&self) -> Result<()> {
        self.0.connect().await.map(drop)
    }

    /// Makes one request, on a new connection if a broker has closed the pooled one. A silent cluster gets a second.
    pub(crate) async fn probe(&self) {
        let probe = async {
            match self.lease().await?.refresh(Some(&[])).await {
                Ok(_) => Ok(()),
                Err(_) => self.log_in().await,
            }
        };
        drop(timeout(REFRESH_WAIT, probe).await);
    }

    /// Borrows pooled connections, or else connects.
    pub(crate) async fn lease(&self) -> Result<Lease> {
        let pool = &self.0;
        let place = timeout(pool.connection.timeout(), Arc::clone(&pool.places).acquire_owned()).await;
        let place = place.context("too many requests of this user are waiting for the cluster")??;
        let Pooled { brokers, listed_at } = match pool.reuse().await {
            Some(pooled) => pooled,
            None => pool.listed(pool.connect().await?),
        };
        Ok(Lease {
            brokers,
            listed_at,
            pool: Arc::clone(pool),
            _place: place,
        })
    }
}

impl Shared {
    async fn reuse(&self) -> Option<Pooled> {
        let mut pooled = self.idle.lock().pop()?;
        if pooled.listed_at.elapsed() <= ADDRESSES_AGE_MAX {
            return Some(pooled);
        }
        let refreshed = timeout(REFRESH_WAIT, pooled.brokers.refresh(Some(&[]))).await;
        matches!(refreshed, Ok(Ok(_))).then(|| self.listed(pooled.brokers))
    }

    async fn connect(&self) -> Result<Brokers> {
        let error = match Brokers::reach(&self.connection).await {
            Ok(brokers) => return Ok(brokers),
            Err(error) => error,
        };
        let fallbacks = self.fallbacks.lock().join(",");
        if fallbacks.is_empty() || self.connection.connector().was_refused() {
            return Err(error);
        }
        let others = self.connection.redirected(fallbacks, self.connection.timeout());
        Brokers::reach(&others).await.map_err(|_| error)
    }

    /// Notes that `brokers` has just listed the brokers.
    fn listed(&self, brokers: Brokers) -> Pooled {
        let addresses = brokers.ids().into_iter().filter_map(|id| brokers.address(id));
        *self.fallbacks.lock() = addresses.take(FALLBACKS_MAX).collect();
        Pooled {
            brokers,
            listed_at: Instant::now(),
        }
    }
}

impl Deref for Lease {
    type Target = Brokers;

    fn deref(&self) -> &Brokers {
        &self.brokers
    }
}

impl DerefMut for Lease {
    fn deref_mut(&mut self) -> &mut Brokers {
        &mut self.brokers
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut idle = self.pool.idle.lock();
        if idle.len() < IDLE_MAX {
            idle.push(Pooled {
                brokers: self.brokers.clone(),
                listed_at: self.listed_at,
            });
        }
    }
}
