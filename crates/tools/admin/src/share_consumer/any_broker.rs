//! A connection for the requests that any broker answers. It leaves a broker that fails or is cut off.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Error, Result};
use client::{Call, Client, ClientError, Reply, Router};
use futures::future::BoxFuture;
use types::ErrorCode;
use wire::protocol::Request;

use crate::error_advice::Refusal;

/// How long a broker may take for a lookup before the next one is asked. The limit doubles with each timeout in a row,
/// up to the command's timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// A cut-off broker is kept at least this long, because each search for another one may log in to all brokers.
const SEARCH_PAUSE: Duration = Duration::from_secs(5);

/// A connection to one of the bootstrap servers, or to one of the known brokers.
#[derive(Debug)]
pub(super) struct AnyBroker {
    pub(super) router: Arc<Router>,
    client: Option<Client>,
    turn: usize,
    timeout: Duration,
}

impl AnyBroker {
    pub(super) fn new(router: &Arc<Router>) -> Self {
        Self {
            router: Arc::clone(router),
            client: None,
            turn: 0,
            timeout: LOOKUP_TIMEOUT.min(router.timeout()),
        }
    }

    pub(super) async fn call<R: Request + Sync>(&mut self, request: &R) -> Result<R::Response> {
        let answer = self.send(Call::new(request, i16::MAX)).await;
        let error = answer.as_ref().err().and_then(Error::downcast_ref);
        let is_late = matches!(error, Some(ClientError::Timeout { .. }));
        let timeout = if is_late { self.timeout * 2 } else { LOOKUP_TIMEOUT };
        self.timeout = timeout.min(self.router.timeout());
        Ok(answer?.decode::<R>()?)
    }

    /// Makes the next call ask another broker.
    pub(super) fn disconnect(&mut self) {
        self.client = None;
    }

    fn send<'a>(&'a mut self, call: Call<'a>) -> BoxFuture<'a, Result<Reply>> {
        Box::pin(async move {
            let mut open = self.client.take();
            if let Some(client) = open.as_mut().filter(|client| client.age() >= SEARCH_PAUSE) {
                client.greet_again(self.timeout).await?;
                open = open.filter(|client| !client.is_cut_off());
            }
            let mut client = match open {
                Some(client) => client,
                None => {
                    let opening = self.router.open_any(self.turn, self.timeout);
                    self.turn += 1;
                    opening.await.context("no broker is known")??
                }
            };
            let reply = client.send(call, self.timeout).await?;
            self.client = Some(client);
            Ok(reply)
        })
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
