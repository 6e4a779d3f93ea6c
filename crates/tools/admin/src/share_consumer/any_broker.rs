//! A connection for the requests that any broker answers. After a failure, it moves on to the next known broker.

use std::time::Duration;

use anyhow::{Context as _, Error, Result};
use client::{Client, ClientError, Connector};
use tokio::sync::watch;
use types::ErrorCode;
use wire::protocol::Request;

use super::routes::Routes;
use crate::connection::Connection;
use crate::error_advice::Refusal;

/// How long a broker may take for a lookup before the next one is asked. The limit doubles with each timeout in a row,
/// up to the command's timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Opens the member's connections.
#[derive(Debug, Clone)]
pub(super) struct Dialer {
    connector: Connector,
    client_id: String,
    bootstrap: Vec<String>,
    /// The time limit for one response.
    pub(super) timeout: Duration,
}

impl Dialer {
    pub(super) fn new(connection: &Connection, client_id: &str) -> Self {
        Self {
            connector: connection.connector(),
            client_id: client_id.to_owned(),
            bootstrap: connection.bootstrap().split(',').map(str::to_owned).collect(),
            timeout: connection.timeout(),
        }
    }

    pub(super) async fn connect(&self, address: &str, timeout: Duration) -> Result<Client, ClientError> {
        Client::connect_with(&self.connector, address, &self.client_id, timeout).await
    }
}

/// A connection to one of the bootstrap servers, or to one of the brokers in `routes`.
#[derive(Debug)]
pub(super) struct AnyBroker {
    dialer: Dialer,
    routes: watch::Receiver<Routes>,
    client: Option<Client>,
    attempts: usize,
    timeout: Duration,
}

impl AnyBroker {
    pub(super) fn new(dialer: Dialer, routes: watch::Receiver<Routes>) -> Self {
        Self {
            timeout: LOOKUP_TIMEOUT.min(dialer.timeout),
            dialer,
            routes,
            client: None,
            attempts: 0,
        }
    }

    pub(super) async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response> {
        let answer = self.call_once(request).await;
        let error = answer.as_ref().err().and_then(Error::downcast_ref);
        let is_late = matches!(error, Some(ClientError::Timeout { .. }));
        let timeout = if is_late { self.timeout * 2 } else { LOOKUP_TIMEOUT };
        self.timeout = timeout.min(self.dialer.timeout);
        answer
    }

    /// Makes the next call ask another broker.
    pub(super) fn disconnect(&mut self) {
        self.client = None;
    }

    async fn call_once<R: Request>(&mut self, request: &R) -> Result<R::Response> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => {
                let address = self.next_address().context("no broker is known")?;
                self.dialer.connect(&address, self.timeout).await?
            }
        };
        let response = client.call(request, self.timeout).await?;
        self.client = Some(client);
        Ok(response)
    }

    fn next_address(&mut self) -> Option<String> {
        let routes = self.routes.borrow();
        let known = self.dialer.bootstrap.iter().chain(routes.addresses.values());
        let index = self.attempts.checked_rem(known.clone().count())?;
        self.attempts = index + 1;
        known.into_iter().nth(index).cloned()
    }
}

/// Whether a retry can't help, because the error comes from the member's credentials, its settings or the cluster's.
pub(super) fn is_final(error: &Error) -> bool {
    const FINAL: [ErrorCode; 9] = [
        ErrorCode::TopicAuthorizationFailed,
        ErrorCode::GroupAuthorizationFailed,
        ErrorCode::UnsupportedVersion,
        ErrorCode::InvalidRequest,
        ErrorCode::InvalidGroupId,
        ErrorCode::InvalidTopicException,
        ErrorCode::GroupIdNotFound,
        ErrorCode::GroupMaxSizeReached,
        ErrorCode::CorruptMessage,
    ];
    match (error.downcast_ref::<Refusal>(), error.downcast_ref()) {
        (Some(refusal), _) => FINAL.contains(&ErrorCode::from_code(refusal.code())),
        (_, Some(ClientError::Security(error))) => error.is_refusal(),
        (_, error) => matches!(
            error,
            Some(
                ClientError::Unsupported { .. }
                    | ClientError::Encode { .. }
                    | ClientError::Decode { .. }
                    | ClientError::NeedsTls { .. }
                    | ClientError::NotKafka { .. }
            )
        ),
    }
}
