//! Passes a connection's requests to the API handlers, and measures the handlers' thread time for quotas. Tests use
//! their own dispatcher.

use std::fmt::Debug;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use crate::apis::{Handled, Handling, dispatch};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

/// Receives a connection's requests in order, and starts their handlers.
pub(crate) trait Dispatcher: Debug + Send + Sync + 'static {
    /// Starts a request's handler. The connection polls the returned future once before it reads the next request
    /// (CONN-1).
    fn dispatch(&self, request: ApiRequest) -> Handling;

    /// Frees what belongs to a connection that has ended. Its handlers are dropped by then.
    fn on_connection_end(&self, _client: &ClientConnection) {}
}

/// Passes requests to the broker's API table.
#[derive(Debug)]
pub(crate) struct BrokerDispatcher(pub(crate) Arc<BrokerContext>);

impl Dispatcher for BrokerDispatcher {
    fn dispatch(&self, request: ApiRequest) -> Handling {
        let broker = &self.0;
        let quota_client = request.client.quota_client(request.header.client_id.as_deref());
        broker.usage.on_request(&request.client, quota_client.client_id);
        if !broker.quotas.limits_time(&broker.shared.image.load(), quota_client) {
            return dispatch(broker, request);
        }
        let (client, client_id) = (Arc::clone(&request.client), request.header.client_id.clone());
        Box::pin(metered(
            Arc::clone(broker),
            dispatch(broker, request),
            client,
            client_id,
        ))
    }

    fn on_connection_end(&self, client: &ClientConnection) {
        self.0.share_partitions.on_connection_end(client.id);
        self.0.usage.on_connection_end(client);
    }
}

/// Measures the thread time of a handler and charges it to the client's quota (`request_percentage`, KIP-124).
async fn metered(
    broker: Arc<BrokerContext>,
    mut work: Handling,
    client: Arc<ClientConnection>,
    client_id: Option<String>,
) -> Handled {
    let mut spent = Duration::ZERO;
    let handled = poll_fn(|context| {
        let began = Instant::now();
        let polled = work.as_mut().poll(context);
        spent += began.elapsed();
        polled
    })
    .await;
    let (image, now) = (broker.shared.image.load(), broker.shared.steady.now());
    let quota_client = client.quota_client(client_id.as_deref());
    let wait = broker.quotas.charge_time(&image, quota_client, spent, now);
    client.was_out_of_time.fetch_or(!wait.is_zero(), Ordering::Relaxed);
    client.mute(wait);
    handled
}
