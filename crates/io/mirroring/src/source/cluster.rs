//! Calls the brokers of a source. Every connection proves the source's cluster id first.

use std::sync::Arc;
use std::time::Duration;

use client::{ApiRange, Call, Client, ClientError, Connector, Proof, Router, metadata_request};
use futures::future::BoxFuture;
use metadata::proto::MirrorSetting;
use mirror::{MirrorSettings, is_other_generation};
use types::ErrorCode;
use wire::messages::FetchRequest;
use wire::protocol::Request;

use super::topics::{MIRRORS_BYTES_MAX, list_mirrors};
use crate::Mirrors;
use crate::refusal::{Refusal, carried};

/// The limit for the answer to a question.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The first version of Fetch that reports a diverging log.
const FETCH_VERSION_MIN: i16 = 12;

/// Another cluster, with one set of a mirror's settings.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) settings: MirrorSettings,
    identity: Arc<Identity>,
    pub(super) router: Router,
}

/// What a broker of the source must prove.
#[derive(Debug)]
struct Identity {
    /// `None` while the mirror is being created.
    cluster_id: Option<String>,
    /// This cluster's id, and its generation in the bucket.
    own: (String, String),
    response_bytes_max: usize,
}

impl Source {
    pub(crate) async fn new(
        mirrors: &Mirrors,
        settings: &[MirrorSetting],
        cluster_id: Option<&str>,
    ) -> Result<Arc<Self>, Refusal> {
        let settings = MirrorSettings::parse(settings)?;
        settings.check_level(mirrors.image().level())?;
        let security = settings.security.clone();
        let connector = mirrors.replicas.pool().run(move || Connector::new(&security)).await;
        let connector = connector.ok_or_else(|| Refusal::new(ErrorCode::RequestTimedOut, "the broker stops"))?;
        let connector = connector.map_err(|error| Refusal::new(ErrorCode::InvalidConfig, error))?;
        let image = mirrors.image();
        let identity = Arc::new(Identity {
            own: (
                image.cluster_id().map(|id| id.0.clone()).unwrap_or_default(),
                image
                    .bucket()
                    .map(|bucket| bucket.generation.clone())
                    .unwrap_or_default(),
            ),
            cluster_id: cluster_id.map(str::to_owned),
            response_bytes_max: mirrors.config.network.socket_request_max_bytes as usize,
        });
        let (dialer, bootstrap) = (mirrors.peers.dialer(), settings.bootstrap_servers.clone());
        let router = Router::new(dialer, connector, &settings.client_id, bootstrap, CALL_TIMEOUT);
        Ok(Arc::new(Self {
            router: router.for_source(Arc::clone(&identity) as _),
            identity,
            settings,
        }))
    }

    /// A connection for the caller alone.
    pub(crate) async fn connect(&self, address: &str) -> Result<Client, Refusal> {
        Ok(self.router.take(address, CALL_TIMEOUT).await?)
    }

    /// Whether the source was restored from this cluster's bucket, or this cluster from the source's.
    pub(crate) fn is_test_copy(&self) -> bool {
        self.identity.cluster_id.as_ref() == Some(&self.identity.own.0)
    }

    /// Makes the next connection to this address resolve its name again.
    pub(crate) fn resolve_again(&self, address: &str) {
        self.router.close_idle(address);
    }

    /// Asks one broker, in a version up to `version_max`.
    pub(crate) async fn call<R: Request + Sync>(
        &self,
        address: &str,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response, Refusal> {
        let reply = self.router.send(address, Call::new(request, version_max), CALL_TIMEOUT);
        Ok(reply.await?.decode::<R>()?)
    }

    /// The newest version of a request that one broker takes.
    pub(super) async fn version_of<R: Request>(&self, address: &str) -> Result<Option<i16>, Refusal> {
        Ok(ApiRange::of::<R>(i16::MAX).newest_in(&self.router.ranges(address).await?))
    }

    /// Asks the brokers one after the other, until one answers.
    pub(crate) async fn call_any<R: Request + Sync>(
        &self,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response, Refusal> {
        let reply = self.router.ask_any(Call::new(request, version_max)).await;
        Ok(reply.map_err(gravest)?.decode::<R>()?)
    }
}

/// The same outage gives the same message on every broker, and in every round.
fn gravest(failures: Vec<ClientError>) -> Refusal {
    let refusals = failures.into_iter().map(Refusal::from);
    let gravest = refusals.min_by_key(|refusal| (refusal.is_passing(), refusal.message.clone()));
    gravest.unwrap_or_else(|| Refusal::new(ErrorCode::InvalidConfig, "the source has no address"))
}

impl Proof for Identity {
    fn check<'a>(&'a self, client: &'a mut Client) -> BoxFuture<'a, Result<(), ClientError>> {
        let barred = |Refusal { code, message }| ClientError::Barred { code, message };
        Box::pin(async move { self.prove(client).await.map_err(barred) })
    }
}

impl Identity {
    async fn prove(&self, client: &mut Client) -> Result<(), Refusal> {
        let address = client.address().to_owned();
        client.limit_responses(self.response_bytes_max);
        if client.version_of::<FetchRequest>(i16::MAX) < Some(FETCH_VERSION_MIN) {
            let message = format!("{address} is no broker of Kafka 2.8 or later");
            return Err(Refusal::new(ErrorCode::UnsupportedVersion, message));
        }
        let found = client
            .call(&metadata_request(Some(&[])), CALL_TIMEOUT)
            .await?
            .cluster_id
            .unwrap_or_default();
        match &self.cluster_id {
            _ if found.is_empty() => Err(Refusal::new(
                ErrorCode::NetworkException,
                format!("{address} has no cluster id"),
            )),
            Some(expected) if expected != found.as_str() => Err(Refusal::new(
                ErrorCode::InconsistentClusterId,
                format!(
                    "{address} belongs to cluster {:.64}, and the mirror's source is {expected}",
                    found.as_str()
                ),
            )),
            _ if self.own.0 == found.as_str() => self.prove_test_copy(client).await,
            Some(_) | None => Ok(()),
        }
    }

    /// A broker with this cluster's id must show that it isn't one of this cluster.
    async fn prove_test_copy(&self, client: &mut Client) -> Result<(), Refusal> {
        let response = client.call(&list_mirrors(), CALL_TIMEOUT).await?;
        let (reply, (id, generation)) = (carried(&response, MIRRORS_BYTES_MAX)?.unwrap_or_default(), &self.own);
        if is_other_generation(generation, &reply.generation) {
            return Ok(());
        }
        let message = format!(
            "the source has this cluster's id, {id}, and is no test copy from its bucket. Check the address. If it is \
             another cluster, set this one up with an id of its own"
        );
        Err(Refusal::new(ErrorCode::InconsistentClusterId, message))
    }
}
