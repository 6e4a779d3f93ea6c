//! A line for each answered request. It has the client and the API, and nothing of the request's body.

use logging::REQUEST_LOGGER;
use tracing::Level;

use super::in_flight::Started;
use crate::clients::ClientConnection;

/// Logs at DEBUG. The requests that even an idle client repeats, and Produce, are logged at TRACE.
#[inline]
pub(super) fn log_request(client: &ClientConnection, client_id: Option<&str>, request: &Started) {
    if tracing::enabled!(target: REQUEST_LOGGER, Level::DEBUG) {
        write_line(client, client_id.unwrap_or_default(), request);
    }
}

#[cold]
fn write_line(client: &ClientConnection, client_id: &str, request: &Started) {
    let api = request.api;
    macro_rules! line_at {
        ($level:expr) => {
            tracing::event!(
                target: REQUEST_LOGGER,
                $level,
                api,
                user = client.principal.name.as_str(),
                client_id,
                client_address = %client.address,
                listener = %client.listener,
                connection_id = client.id,
                request_bytes = request.bytes,
                took_us = u64::try_from(request.started.elapsed().as_micros()).unwrap_or(u64::MAX),
                "request completed"
            )
        };
    }
    let is_steady = matches!(
        api,
        "Produce" | "Fetch" | "ShareFetch" | "ShareAcknowledge" | "OffsetCommit"
    );
    if is_steady || api.ends_with("Heartbeat") {
        line_at!(Level::TRACE);
    } else {
        line_at!(Level::DEBUG);
    }
}
