//! One client's connection. It handles several requests at a time and answers them in their order.
//!
//! - CONN-1: the handler of each request is polled once before the next request is read. So appends keep their order.
//! - CONN-2: responses are written in the order of the requests.
//! - CONN-3: at most [`SHALLOW`] requests are in progress, or 1,024 if the further ones are small Produce requests. Only one
//!   may be a Fetch or a ShareFetch. Reading pauses when their total size reaches twice `socket.request.max.bytes`. This limits the memory
//!   for a client that doesn't read its responses.
//! - CONN-4: while a request waits for the node's memory budget, the connection still writes responses. Otherwise it
//!   could deadlock, because the budget is freed only when earlier requests finish. Produce frees it with its last append,
//!   because the wait for followers needs no batch in memory. The requests of [`WAITING_FOR_OTHERS`] free it once
//!   they are decoded.
//! - CONN-5: no response shows an older state than the one before it. So a request is handled after all earlier ones were
//!   answered, as in Kafka. Only those of [`STARTED_EARLY`] don't wait.
//! - CONN-6: after a client exceeded its quota, nothing is read from its connection until the throttle time is over.
//!   Only a request that has reserved memory is finished first.
//! - CONN-7: nothing is read while a batch waits for its check, or a transaction's first batch for its coordinator.
//!   Otherwise later batches would be appended before it (KAFKA-14920). Likewise while an OffsetCommit waits to be queued.
//! - CONN-8: a client authenticates again only after all earlier requests were answered.
//! - CONN-9: the connection of a client on another host is closed if it keeps asking for another broker's partition.
//! - CONN-10: Produce, Fetch and ShareFetch wait for their turn on the CPU ([`Turns`]). Other requests don't.
//! - CONN-11: a request that has waited long for its turn is dropped if its client has gone. Otherwise a busy node would work
//!   only for clients that have timed out. A producer with `acks=0` may leave at any time, so its batches are appended.
//! - CONN-12: after its user was disconnected, a connection starts no request. Neither then, nor after the end of its
//!   session, does a waiting fetch get records.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use login::Session;
use replicas::{MemoryBudgets, Reservation, misdirected};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use wire::messages::{ApiKey, ApiVersionsRequest, ProduceRequest};
use wire::{FrameError, RequestHeader, decode_body, decode_header};

use super::cutoff::{Cutoff, DISCONNECTED, disconnected};
use super::dispatcher::Dispatcher;
use super::in_flight::{DeepBytes, Done, InFlight, SHALLOW, Started};
use super::incoming::{Incoming, NoRequest, Received, is};
use super::outgoing::{self, Unwritten};
use super::shared_stream::is_closed;
use super::turns::{Turns, step};
use crate::apis::{ApiFault, Handling, api_name};
use crate::clients::{ClientConnection, ClientSoftware};
use crate::context::ApiRequest;
use crate::metrics::{ApiSeries, BrokerMetrics};

/// The requests that start while earlier ones wait. Their responses only say whether they have succeeded.
const STARTED_EARLY: [ApiKey; 4] = [
    ApiKey::Produce,
    ApiKey::OffsetCommit,
    ApiKey::ShareAcknowledge,
    ApiKey::Heartbeat,
];
/// The requests that wait for those of other clients, which may need the same memory to arrive.
const WAITING_FOR_OTHERS: [ApiKey; 4] = [ApiKey::JoinGroup, ApiKey::SyncGroup, ApiKey::Fetch, ApiKey::ShareFetch];
/// The wait after which CONN-11 applies.
const LONG_WAIT: Duration = Duration::from_secs(1);
/// The time that a client gets to read its last responses and close its side.
const LINGER: Duration = Duration::from_secs(1);

/// Settings that all connections share.
#[derive(Debug, Clone)]
pub(super) struct ConnectionSettings {
    /// `socket.request.max.bytes`.
    pub(super) request_max_bytes: usize,
    /// `connections.max.idle.ms`. Also the timeout for writing a response.
    pub(super) max_idle: Duration,
    pub(super) turns: Arc<Turns>,
    /// The memory that all connections share.
    pub(super) memory: MemoryBudgets,
    pub(super) deep_bytes: DeepBytes,
}

/// A client's connection.
pub(super) struct Connection {
    dispatcher: Arc<dyn Dispatcher>,
    settings: ConnectionSettings,
    metrics: Arc<BrokerMetrics>,
    /// The metrics of the APIs that the client has used.
    series: Vec<ApiSeries>,
    client: Arc<ClientConnection>,
    client_id: Option<String>,
    /// The memory of the request that isn't decoded, or whose batches aren't all appended yet. There is at most one (CONN-7).
    unappended: Option<Reservation>,
    /// The SASL session, if the client has logged in with SASL.
    pub(super) session: Option<Box<Session>>,
    pub(super) cutoff: Option<Arc<Cutoff>>,
}

/// Why a connection ended.
enum End {
    /// A normal end: the client closed the connection, the connection was idle, or this node is stopping.
    Quiet(&'static str),
    Frame(FrameError),
    /// The SASL session has ended.
    Session(&'static str),
    Fault(ApiFault),
    Write(io::Error),
    /// The records of a response that has begun can't be read (DEFER-3).
    Unreadable(Box<replicas::ReadError>),
    /// The client doesn't read its responses.
    Stalled,
    SlowRequest,
    Misdirected,
}

impl Connection {
    pub(super) fn new(
        dispatcher: Arc<dyn Dispatcher>,
        settings: ConnectionSettings,
        metrics: Arc<BrokerMetrics>,
        client: ClientConnection,
    ) -> Self {
        Self {
            dispatcher,
            settings,
            metrics,
            series: Vec::new(),
            client: Arc::new(client),
            client_id: None,
            unappended: None,
            session: None,
            cutoff: None,
        }
    }

    /// Serves until the connection ends.
    pub(super) async fn run<R, W>(mut self, mut source: R, mut sink: W, shutdown: watch::Receiver<bool>)
    where
        R: AsyncRead + Unpin + Send,
        W: AsyncWrite + Unpin + Send,
    {
        let end = misdirected::watch(self.converse(&mut source, &mut sink, shutdown)).await;
        self.unappended = None;
        self.dispatcher.on_connection_end(&self.client);
        self.log(&end);
        if matches!(
            end,
            End::Misdirected
                | End::Session(_)
                | End::Fault(ApiFault::Stranded | ApiFault::Closed | ApiFault::LateCopy | ApiFault::NoCoordinator)
        ) {
            // The kernel resets a socket that is closed with unread input, and discards the responses on their way.
            let drain = async {
                sink.shutdown().await?;
                tokio::io::copy(&mut source, &mut tokio::io::sink()).await
            };
            let _ = timeout(LINGER, drain).await;
        }
    }

    async fn converse<R, W>(&mut self, mut source: R, mut sink: W, mut shutdown: watch::Receiver<bool>) -> End
    where
        R: AsyncRead + Unpin + Send,
        W: AsyncWrite + Unpin + Send,
    {
        let mut incoming = Incoming::new(self.settings.request_max_bytes);
        let mut in_flight = InFlight::new(self.settings.deep_bytes.clone());
        // The request that waits for earlier ones (CONN-3, CONN-5, CONN-8).
        let mut held: Option<Received> = None;
        let mut closing: Option<End> = None;
        let mut last_active = Instant::now();
        // Both outlive the requests, because setting either one takes a lock that all connections share.
        let mut idle = pin!(sleep_until(last_active + self.settings.max_idle));
        // The set polls its future only after that was woken.
        let mut stop = FuturesUnordered::from_iter([stopped(&mut shutdown)]);
        let mut cut = FuturesUnordered::from_iter([disconnected(self.cutoff.clone())]);
        loop {
            // The broker responds to all requests in flight before it closes the connection.
            if let Some(end) = closing.take_if(|_| in_flight.is_empty()) {
                return end;
            }
            let open = closing.is_none();
            if !open && incoming.holds_memory() {
                incoming = Incoming::new(self.settings.request_max_bytes);
            }
            let muted = self.client.muted().filter(|_| !incoming.holds_memory());
            let is_appending = self.client.pending_append.try_lock().is_err();
            self.unappended.take_if(|_| !is_appending);
            let may_read = open && !is_appending && held.is_none() && muted.is_none() && self.has_room(&in_flight);
            // The connection never queues for this lock. It would get it from a handler that is about to lock again.
            let pending_append = &self.client.pending_append;
            let has_appended = move || is_appending && pending_append.try_lock().is_ok();
            let request = tokio::select! {
                done = in_flight.next(has_appended), if !in_flight.is_empty() => {
                    let Some(mut done) = done else { continue };
                    if matches!(done.started.api, "Fetch" | "ShareFetch")
                        && let Some(reason) = self.reason_to_withhold()
                    {
                        return End::Session(reason);
                    }
                    in_flight.join_ready(&mut done, |started| self.observe(started)).await;
                    if misdirected::is_stuck(done.started.api) && !self.client.address.to_canonical().is_loopback() {
                        closing.get_or_insert(End::Misdirected);
                    }
                    let holds_requests = incoming.holds_memory()
                        || in_flight.holds_memory()
                        || self.unappended.is_some()
                        || held.as_ref().is_some_and(|held| held.room.is_some());
                    // A later request may stand in the line for the CPU, and must not hold it up.
                    let answered = tokio::select! {
                        biased;
                        answered = self.answer(&mut sink, done, holds_requests) => answered,
                        never = in_flight.advance() => match never {},
                    };
                    if let Err(end) = answered {
                        return end;
                    }
                    last_active = Instant::now();
                    match held.take_if(|held| may_start(held, &in_flight)) {
                        Some(request) => request,
                        None => continue,
                    }
                }
                request = incoming.next(&mut source, &self.settings.memory), if may_read => match request {
                    Ok(request) => {
                        last_active = Instant::now();
                        if let Some(session) = &self.session
                            && !self.renews_session(&request.frame)
                            && let Err(reason) = session.check()
                        {
                            closing = Some(End::Session(reason));
                            continue;
                        }
                        request
                    }
                    Err(NoRequest::Closed) => return End::Quiet("the client closed it"),
                    Err(NoRequest::TooSlow) => return End::SlowRequest,
                    Err(NoRequest::TooLarge(fault)) => {
                        closing = Some(End::Fault(fault));
                        continue;
                    }
                    Err(NoRequest::Frame(error)) => {
                        closing = Some(End::Frame(error));
                        continue;
                    }
                },
                () = async { sleep_until(muted.unwrap_or(last_active)).await }, if muted.is_some() => {
                    last_active = Instant::now();
                    continue;
                }
                _ = cut.next(), if open => {
                    closing = Some(End::Session(DISCONNECTED));
                    continue;
                }
                _ = stop.next(), if open => {
                    closing = Some(End::Quiet("this node is stopping"));
                    continue;
                }
                () = &mut idle, if in_flight.is_empty() => {
                    if last_active.elapsed() >= self.settings.max_idle {
                        return End::Quiet("it was idle");
                    }
                    idle.as_mut().reset(last_active + self.settings.max_idle);
                    continue;
                }
            };
            if self.is_disconnected() {
                closing = Some(End::Session(DISCONNECTED));
            } else if !may_start(&request, &in_flight) {
                held = Some(request);
            } else if self.renews_session(&request.frame) {
                let Some(session) = &mut self.session else { continue };
                let peer = SocketAddr::new(self.client.address, self.client.port);
                let stream = tokio::io::join(&mut source, &mut sink);
                drop(request.room);
                match Box::pin(session.renew(stream, &mut incoming.reader, request.frame, peer)).await {
                    Some(renewed) => **session = renewed,
                    None => return End::Quiet("the client failed to authenticate again"),
                }
                self.client.groups.set(session.token_groups());
            } else {
                closing = self.start(request, &mut in_flight).await.err().or(closing);
            }
        }
    }

    fn is_disconnected(&self) -> bool {
        self.cutoff.as_ref().is_some_and(|cutoff| cutoff.is_due())
    }

    /// Why a fetch must not be answered (CONN-12). Its client chooses how long it waits.
    fn reason_to_withhold(&self) -> Option<&'static str> {
        let disconnected = self.is_disconnected().then_some(DISCONNECTED);
        disconnected.or_else(|| self.session.as_ref()?.check_late_response().err())
    }

    fn renews_session(&self, frame: &[u8]) -> bool {
        is(ApiKey::SaslHandshake, frame) && self.session.as_ref().is_some_and(|session| session.is_renewable())
    }

    fn has_room(&self, in_flight: &InFlight) -> bool {
        // A finished response goes first, because the next request may have to wait for its turn.
        !in_flight.has_response()
            && in_flight.has_room()
            && in_flight.bytes() < self.settings.request_max_bytes.saturating_mul(2)
    }

    /// Starts a request's handler and polls it once (CONN-1).
    async fn start(&mut self, request: Received, in_flight: &mut InFlight) -> Result<(), End> {
        let Received { mut frame, mut room } = request;
        let (started, bytes) = (Instant::now(), frame.len());
        let is_produce = is(ApiKey::Produce, &frame);
        let is_fetch = is(ApiKey::Fetch, &frame) || is(ApiKey::ShareFetch, &frame);
        let header = decode_header(&mut frame).map_err(|error| End::Fault(error.into()))?;
        self.remember(&header, &frame);
        if is_produce || WAITING_FOR_OTHERS.iter().any(|api| *api as i16 == header.api_key) {
            self.unappended = room.take();
        }
        let api = api_name(header.api_key);
        match self.series.iter().find(|series| series.api == api) {
            Some(series) => series.requests.inc(),
            None => self.series.push_mut(self.metrics.series_of(api)).requests.inc(),
        };
        let request = ApiRequest::new(header, frame, Arc::clone(&self.client));
        let (turns, started) = (
            &self.settings.turns,
            Started {
                api,
                started,
                bytes,
                is_produce,
            },
        );
        if !is_produce && !is_fetch {
            in_flight.start(started, self.dispatcher.dispatch(request), room).await;
            return Ok(());
        }
        // Hundreds of Produce requests may wait for the same disk, and would then all append at once.
        let needs_turn: fn(&ClientConnection) -> bool = match is_fetch {
            true => |_| true,
            false => |client| client.pending_append.try_lock().is_err(),
        };
        if turns.has_line() {
            in_flight.start(started, self.in_line(request, needs_turn), room).await;
            return Ok(());
        }
        // An earlier fetch of this connection may stand in the same line.
        let turn = tokio::select! {
            biased;
            turn = turns.wait(&self.client) => turn,
            never = in_flight.advance() => match never {},
        };
        let mut work = self.dispatcher.dispatch(request);
        if is_fetch {
            work = turns.pace(work, &self.client, needs_turn);
        }
        in_flight.start(started, work, room).await;
        drop(turn);
        if is_produce && needs_turn(&self.client) {
            in_flight.wrap_newest(|work| turns.pace(work, &self.client, needs_turn));
        }
        Ok(())
    }

    /// A handler that first waits for its turn. The connection writes earlier responses meanwhile, and reads nothing (CONN-7).
    fn in_line(&self, request: ApiRequest, needs_turn: fn(&ClientConnection) -> bool) -> Handling {
        let (turns, dispatcher) = (Arc::clone(&self.settings.turns), Arc::clone(&self.dispatcher));
        Box::pin(async move {
            let (client, began) = (Arc::clone(&request.client), Instant::now());
            let pending = client.pending_append.try_lock();
            let turn = turns.wait(&client).await;
            if began.elapsed() >= LONG_WAIT && is_abandoned(&client, &request.header, &request.body) {
                // No later batch may take this one's place.
                std::mem::forget(pending);
                return Err(ApiFault::Abandoned);
            }
            drop(pending);
            let mut work = turns.pace(dispatcher.dispatch(request), &client, needs_turn);
            match step(&mut work, Some(turn)).await {
                Some(handled) => handled,
                None => work.await,
            }
        })
    }

    /// Remembers the client id and the client software for log lines.
    fn remember(&mut self, header: &RequestHeader, body: &Bytes) {
        if self.client_id != header.client_id && header.client_id.is_some() {
            self.client_id.clone_from(&header.client_id);
            *self.client.client_id.lock() = format!("{:.300}", header.client_id.as_deref().unwrap_or_default());
        }
        remember_software(&self.client, header, body);
    }

    fn observe(&self, request: &Started) {
        if let Some(series) = self.series.iter().find(|series| series.api == request.api) {
            series.times.observe(request.started.elapsed());
        }
        super::request_log::log_request(&self.client, self.client_id.as_deref(), request);
    }

    /// Writes a response. `holds_requests` says whether later requests keep memory meanwhile.
    async fn answer<W: AsyncWrite + Unpin>(&self, sink: &mut W, done: Done, holds_requests: bool) -> Result<(), End> {
        self.observe(&done.started);
        let ConnectionSettings { memory, max_idle, .. } = &self.settings;
        let room = self.client.response_room.lock().take();
        let pools = [
            &memory.produce_requests,
            &memory.other_requests,
            &memory.produce_entries,
        ];
        let is_in_the_way = || holds_requests && pools.iter().any(|pool| pool.waiting() > 0);
        match done.handled {
            Ok(None) => Ok(()),
            Ok(Some(frame)) => {
                let (deferred, pool) = (std::mem::take(&mut *self.client.deferred.lock()), &memory.responses);
                let written = outgoing::write(sink, frame, deferred, room, pool, *max_idle, is_in_the_way).await;
                written.map_err(|unwritten| match unwritten {
                    Unwritten::Failed(error) => End::Write(error),
                    Unwritten::Unreadable(error) => End::Unreadable(Box::new(error)),
                    Unwritten::Stalled => End::Stalled,
                    Unwritten::NoMemory { bytes } => End::Fault(ApiFault::NoMemory { bytes }),
                })
            }
            Err(fault) => Err(End::Fault(fault)),
        }
    }

    fn log(&self, end: &End) {
        let (listener, client_address, connection_id) = (&self.client.listener, self.client.address, self.client.id);
        let client_id = self.client_id.as_deref().unwrap_or_default();
        let software = self.client.software.get();
        let client_software = software.map_or("unknown", |software| &software.name);
        let client_software_version = software.map_or("unknown", |software| &software.version);
        let reason: &dyn std::fmt::Display = match end {
            End::Quiet(reason) => {
                tracing::debug!(%listener, %client_address, connection_id, client_id, reason, "connection closed");
                return;
            }
            End::Frame(FrameError::Io(error)) | End::Write(error) => {
                tracing::debug!(%listener, %client_address, connection_id, client_id, %error, "connection lost");
                return;
            }
            End::Fault(ApiFault::Encode(error)) => {
                tracing::error!(%listener, %client_address, connection_id, client_id,
                    client_software, client_software_version, %error, "a response could not be encoded");
                return;
            }
            End::Fault(ApiFault::Closed | ApiFault::Abandoned) => return,
            End::Frame(error) => error,
            End::Unreadable(error) => error,
            End::Fault(fault) => fault,
            End::Session(reason) => reason,
            End::Misdirected => &"the client keeps asking for another broker's partition, and may have an old address",
            End::SlowRequest => &"the client sends its request too slowly, and others wait for the memory",
            End::Stalled => &"the client doesn't read its responses",
        };
        tracing::info!(%listener, %client_address, connection_id, client_id,
            client_software, client_software_version, %reason, "closing a connection");
    }
}

/// Whether a request needn't wait for earlier ones (CONN-3, CONN-5).
fn may_start(request: &Received, in_flight: &InFlight) -> bool {
    in_flight.is_empty()
        || is(ApiKey::Produce, &request.frame)
        || (in_flight.len() < SHALLOW && STARTED_EARLY.iter().any(|api| is(*api, &request.frame)))
}

/// Whether the client has gone, and can't expect the request to take effect (CONN-11).
fn is_abandoned(client: &ClientConnection, header: &RequestHeader, body: &Bytes) -> bool {
    let wants_acks = || decode_body::<ProduceRequest>(header.api_version, body.clone()).is_ok_and(|it| it.acks != 0);
    client.stream.upgrade().is_some_and(|it| is_closed(it.lock().tcp()))
        && (header.api_key == ApiKey::Fetch as i16 || (header.api_key == ApiKey::Produce as i16 && wants_acks()))
}

/// Stores the client's software name and version, which an ApiVersions request contains from version 3 on.
pub(super) fn remember_software(client: &ClientConnection, header: &RequestHeader, body: &Bytes) {
    if header.api_key == ApiKey::ApiVersions as i16
        && header.api_version >= 3
        && let Ok(request) = decode_body::<ApiVersionsRequest>(header.api_version, body.clone())
    {
        let software = ClientSoftware {
            // The texts stay as long as the connection, and a request may have megabytes of them.
            name: format!("{:.256}", request.client_software_name.as_str()),
            version: format!("{:.256}", request.client_software_version.as_str()),
        };
        // Keeps the first software name and version. Those of later ApiVersions requests are ignored.
        let _ = client.software.set(software);
    }
}

/// Waits until this node stops.
pub(super) async fn stopped(shutdown: &mut watch::Receiver<bool>) {
    // An error means that the sender was dropped, because the node stops.
    let _ = shutdown.wait_for(|stop| *stop).await;
}

#[cfg(test)]
#[path = "connection_tests.rs"]
mod tests;
