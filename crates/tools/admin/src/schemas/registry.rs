//! Sends one request to a registry, and tries its other addresses if one fails.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use http_client::{Request, StatusCode, header};
use parking_lot::Mutex;
use schema::MapEntries;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::route::Route;
use super::settings::{Login, URL, addresses_in};
use crate::connection::Connection;

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// The largest answer. A list has the text of each subject's latest version.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// The pause before a registry without a leader is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A registry has answered with an error.
#[derive(Debug, Default, Deserialize, thiserror::Error)]
#[serde(default)]
#[error("{message}")]
pub struct RegistryError {
    #[serde(skip)]
    status: u16,
    error_code: i64,
    message: String,
}

impl RegistryError {
    /// The HTTP status, if the error is a registry's answer.
    pub fn status_of(error: &anyhow::Error) -> Option<u16> {
        error.downcast_ref::<Self>().map(|it| it.status)
    }

    /// Whether a registry says that it lacks the subject, version, schema or configuration. A 404 without such a code
    /// comes from a proxy or a wrong URL, and says nothing about schemas.
    pub fn is_missing(error: &anyhow::Error) -> bool {
        let answer = error.downcast_ref::<Self>();
        answer.is_some_and(|it| matches!(it.error_code, 40401..=40409))
    }

    /// Whether a proxy or the registry lacks its backend or leader, is busy, or has timed out.
    fn may_pass(&self) -> bool {
        matches!(self.status, 429 | 502..=504) || matches!(self.error_code, 50002..=50004)
    }
}

/// The registry of a connection. It is looked for at the first request.
#[derive(Debug)]
pub struct Registry {
    connection: Connection,
    timeout: Duration,
    /// The limit for one response, and for one parsed schema.
    pub(super) memory_bytes: usize,
    route: Mutex<Option<Arc<Route>>>,
}

impl Registry {
    /// The registry that the connection's properties name, or else the cluster's own.
    pub fn of(connection: &Connection) -> Self {
        Self::with_timeout(connection, connection.timeout())
    }

    pub(super) fn with_timeout(connection: &Connection, timeout: Duration) -> Self {
        Self {
            connection: connection.redirected(connection.bootstrap(), timeout),
            timeout,
            memory_bytes: usize::MAX,
            route: Mutex::new(None),
        }
    }

    /// Refuses a response or a schema that takes more memory than this.
    #[must_use]
    pub fn within(self, memory_bytes: usize) -> Self {
        Self { memory_bytes, ..self }
    }

    /// Whether this is the cluster's own registry, and knows the user by the cluster's login. A port without SASL ignores
    /// that login, so each address must refuse a request that lacks it.
    pub async fn demands_cluster_login(&self) -> Result<bool> {
        if self.named_url().is_some() || !matches!(Login::of(&self.connection.registry_properties()), Ok(None)) {
            return Ok(false);
        }
        let route = self.route().await?;
        for address in &route.addresses {
            let request = Request::get(format!("{address}/subjects")).body(String::new())?;
            let answer = Box::pin(http_client::send(request, route.tls.as_deref(), ANSWER_BYTES_MAX));
            let answer = timeout(self.timeout, answer).await;
            if !matches!(answer, Ok(Ok(answer)) if answer.status() == StatusCode::UNAUTHORIZED) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The addresses that the connection's properties name, without a login.
    pub fn named_url(&self) -> Option<String> {
        let (addresses, _) = addresses_in(self.connection.registry_properties().get(URL)?).ok()?;
        Some(addresses.join(","))
    }

    pub(super) fn map_entries(&self) -> Result<Option<MapEntries>> {
        match self.connection.registry_properties().get(MapEntries::PROPERTY) {
            None => Ok(None),
            Some("counted") => Ok(Some(MapEntries::Counted)),
            Some("skipped") => Ok(Some(MapEntries::Skipped)),
            Some(other) => bail!("{} must be `counted` or `skipped`, not {other:?}", MapEntries::PROPERTY),
        }
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        self.call("GET", path, None).await
    }

    pub(super) async fn call<T: DeserializeOwned>(&self, method: &str, path: &str, body: Option<Value>) -> Result<T> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let answer = Box::pin(self.exchange(method, path, &body)).await?;
        serde_json::from_slice(&answer)
            .with_context(|| format!("the response to {method} {path} isn't a schema registry's"))
    }

    pub(super) async fn route(&self) -> Result<Arc<Route>> {
        let known = self.route.lock().clone();
        if let Some(route) = known {
            return Ok(route);
        }
        let route = Arc::new(Box::pin(Route::find(&self.connection)).await?);
        *self.route.lock() = Some(Arc::clone(&route));
        Ok(route)
    }

    async fn exchange(&self, method: &str, path: &str, body: &str) -> Result<Vec<u8>> {
        let route = self.route().await?;
        let (count, deadline) = (route.addresses.len(), Instant::now() + self.timeout);
        // A repeated deletion would be answered with "not found".
        let may_repeat = method != "DELETE";
        let wait = self.timeout / if may_repeat && count > 1 { 2 } else { 1 };
        let bytes_max = ANSWER_BYTES_MAX.min(self.memory_bytes);
        let (mut index, mut silent) = (route.first.load(Ordering::Relaxed), 0);
        loop {
            let address = &route.addresses[index];
            let error = match timeout(wait, send(&route, method, address, path, body, bytes_max)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) => error,
                Err(_) => anyhow!("the registry at {address} did not answer within {wait:.1?}"),
            };
            match error.downcast_ref().map(RegistryError::may_pass) {
                Some(false) => return Err(error),
                Some(true) => {
                    silent = 0;
                    sleep(RETRY_PAUSE).await;
                }
                None => silent += 1,
            }
            index = (index + 1) % count;
            route.first.store(index, Ordering::Relaxed);
            if silent == count {
                // The brokers may have other addresses by the next request.
                *self.route.lock() = None;
            }
            if silent == count || !may_repeat || Instant::now() >= deadline {
                return Err(error);
            }
        }
    }
}

async fn send(route: &Route, method: &str, address: &str, path: &str, body: &str, bytes_max: usize) -> Result<Vec<u8>> {
    let login = match &route.login {
        Some(login) => Some(login.header().await?),
        None => None,
    };
    let mut request = Request::builder()
        .method(method)
        .uri(format!("{address}{path}"))
        .header(header::ACCEPT, MEDIA_TYPE)
        .header(header::CONTENT_TYPE, MEDIA_TYPE);
    if let Some(login) = &login {
        request = request.header(header::AUTHORIZATION, login.expose());
    }
    let request = request.body(body.to_owned())?;
    let answer = http_client::send(request, route.tls.as_deref(), bytes_max).await;
    let answer = answer.with_context(|| format!("the registry at {address}"))?;
    let (status, answer) = (answer.status(), answer.into_body());
    ensure!(
        answer.len() < bytes_max,
        "the registry's response exceeds {bytes_max} bytes"
    );
    if status.is_success() {
        return Ok(answer);
    }
    let mut error: RegistryError = serde_json::from_slice(&answer).unwrap_or_default();
    error.status = status.as_u16();
    if error.message.is_empty() {
        error.message = format!("{address} has answered with {status}");
    }
    if status == StatusCode::UNAUTHORIZED {
        error.message = format!("{}\n{}", error.message, route.login_advice);
    }
    Err(error.into())
}
