//! What the console keeps for one signed-in principal. All tabs of the principal share it.
//!
//! VIEWER-1: everything in a viewer was read with its own credentials, so it holds nothing that their ACLs forbid.

use std::sync::Arc;
use std::time::Duration;

use admin::connection::{CONSOLE_CLIENT_ID, Cluster, Connection};
use admin::schemas::{Decoder, Registry};

pub(crate) use crate::pool::Lease;
use crate::pool::Pool;
use crate::problem::Answer;
use crate::recent::Recent;
use crate::sampler::Sampler;
use crate::shares::Share;

/// How long schemas are kept for decoding. A cluster that is created anew gives the same ids to other schemas.
const DECODER_AGE: Duration = Duration::from_secs(60);
/// A user's schemas take one part in this many of the console's memory. A decoded value then fits into a scanner's room.
const SCHEMAS_PART: usize = 8;

/// The connections, samples and recent answers of one principal.
#[derive(Debug)]
pub(crate) struct Viewer {
    /// The cluster's address, with the principal's credentials.
    pub(crate) connection: Connection,
    /// The user's name. `None` without a login, and for a certificate or a token whose subject is unknown.
    pub(crate) user: Option<String>,
    /// Polls the cluster while a tab is open.
    pub(crate) sampler: Sampler,
    /// The cluster's own registry gets the principal's credentials. Another gets only the login that is set for it.
    pub(crate) registry: Registry,
    /// The user's part of the console's limits.
    pub(crate) share: Arc<Share>,
    pool: Pool,
    recent: Recent,
}

impl Viewer {
    /// Creates a viewer. It sends no request until a page asks for something.
    pub(crate) fn new(connection: Connection, user: Option<String>, share: Arc<Share>) -> Arc<Self> {
        let connection = connection.with_client_id(CONSOLE_CLIENT_ID);
        Arc::new(Self {
            sampler: Sampler::new(connection.clone(), &share.memory),
            pool: Pool::new(connection.clone()),
            registry: Registry::of(&connection).within(share.memory.size_bytes() / SCHEMAS_PART),
            recent: Recent::default(),
            connection,
            user,
            share,
        })
    }

    /// Borrows connections to the brokers. They return to the pool when the lease is dropped.
    pub(crate) async fn brokers(&self) -> Answer<Lease> {
        Ok(self.pool.lease().await?)
    }

    /// A connection to any broker. It doesn't return to the pool.
    pub(crate) async fn any_broker(&self) -> Answer<Cluster> {
        Ok(self.brokers().await?.take_any().await?)
    }

    /// The answer under `key` if it is younger than `max_age`, or else the result of `load`. Callers with the same key
    /// and type wait for one load. `load` must not ask for its own key.
    pub(crate) async fn recent<T: Send + Sync + 'static>(
        &self,
        key: &str,
        max_age: Duration,
        load: impl Future<Output = Answer<T>>,
    ) -> Answer<Arc<T>> {
        self.recent.get(key, max_age, load).await
    }

    /// The decoder for records with a schema.
    pub(crate) async fn decoder(&self) -> Answer<Arc<Decoder>> {
        let decoder =
            async { Ok(Decoder::new(&self.connection).within(self.share.memory.size_bytes() / SCHEMAS_PART)) };
        self.recent("decoder", DECODER_AGE, decoder).await
    }

    /// Logs in on a new connection, to learn whether the credentials still hold.
    pub(crate) async fn log_in(&self) -> anyhow::Result<()> {
        self.pool.log_in().await
    }

    /// Makes one request, to learn whether the brokers still serve the principal.
    pub(crate) async fn probe(&self) {
        self.pool.probe().await;
    }

    /// Forgets the recent answers, so that the next page shows a change.
    pub(crate) fn forget_recent(&self) {
        self.recent.clear();
    }
}
