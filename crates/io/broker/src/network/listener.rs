//! Accepts connections, authenticates them, and separates clients from other nodes.
//!
//! Kafka's protocol and gRPC share a port. The first byte after the login shows which protocol a connection uses. Other
//! nodes are served on every listener that any broker uses as its inter-broker listener. So the inter-broker listener
//! can be changed in a rolling restart.
//!
//! LISTEN-1: client requests are read only after the broker was unfenced for the first time, as in Kafka. Before that,
//! its metadata lists no brokers, and a Metadata response without brokers would make librdkafka forget the cluster
//! permanently. Clients can connect and wait. Logins wait too, because the users' credentials are stored in the
//! metadata. On a PLAINTEXT listener, other nodes are served at once.
//!
//! LISTEN-2: the first client already meets the dynamic keystores, truststores and limits for its address.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::NetworkConfig;
use futures::FutureExt;
use login::{Authenticated, SecuredListener, Session, begins_like_a_node};
use metadata::MetadataImage;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use rpc::{ConnectionLimits, ConnectionSlot, GrpcServer, Limits, SocketBudget, SocketPlace};
use tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::connection::{Connection, ConnectionSettings, remember_software, stopped};
use super::connection_limits::{CreationRates, connection_limits};
use super::cutoff::Cutoff;
use super::dispatcher::BrokerDispatcher;
use super::hung_appends::HungAppends;
use super::in_flight::DeepBytes;
use super::shared_stream::{SharedStream, is_closed};
use super::socket_buffers::SocketBuffers;
use super::turns::Turns;
use crate::apis::dispatch;
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};
use crate::metrics::BrokerMetrics;

/// How long a stopping node waits for its connections to write their last responses.
const CLOSING_WAIT: Duration = Duration::from_secs(2);
/// While a client waits to be served, the broker checks at this interval whether the client has disconnected.
const GONE_ROUND: Duration = Duration::from_millis(250);

/// A bound listener.
#[derive(Debug)]
pub(crate) struct ListenerSocket {
    /// The listener's name. Metadata responses return the brokers' addresses on this listener.
    pub(crate) name: String,
    /// The bound socket. The port must be known before the broker advertises it.
    pub(crate) socket: TcpListener,
    /// The gRPC server for connections from other nodes.
    pub(crate) grpc: GrpcServer,
    /// Whether this is the inter-broker listener and clients have a separate listener. If so, this listener is exempt
    /// from the broker-wide `max.connections`.
    pub(crate) protected: bool,
    /// The share of the open files that connections may take.
    pub(crate) budget: Arc<SocketBudget>,
}

/// Serves Kafka's protocol on all listeners, with common limits.
#[derive(Debug)]
pub(crate) struct KafkaServer {
    broker: Arc<BrokerContext>,
    settings: ConnectionSettings,
    connections: Arc<ConnectionLimits>,
    /// The configured connection creation rates, with the metadata image that they were read from.
    creation_rates: Mutex<(Weak<MetadataImage>, Arc<CreationRates>)>,
    metrics: Arc<BrokerMetrics>,
    /// True once clients are served (LISTEN-1).
    serving: watch::Receiver<bool>,
    hung_appends: Arc<HungAppends>,
    buffers: SocketBuffers,
}

impl KafkaServer {
    /// A server for this broker. Clients wait until `serving` is true.
    pub(crate) fn new(broker: &Arc<BrokerContext>, serving: watch::Receiver<bool>) -> Arc<Self> {
        let network: &NetworkConfig = &broker.config.network;
        let request_max_bytes = network.socket_request_max_bytes as usize;
        let settings = ConnectionSettings {
            deep_bytes: DeepBytes::default(),
            request_max_bytes,
            max_idle: network.connections_max_idle,
            turns: Turns::new(broker.controllers.delays().clone()),
            memory: broker.shared.budgets.clone(),
        };
        Arc::new(Self {
            broker: Arc::clone(broker),
            settings,
            connections: ConnectionLimits::new(Limits::default()),
            creation_rates: Mutex::default(),
            metrics: Arc::clone(&broker.metrics),
            serving,
            hung_appends: HungAppends::start(&broker.replicas),
            buffers: SocketBuffers::new(broker),
        })
    }

    /// A server that serves clients once this broker is unfenced (LISTEN-1).
    pub(crate) fn start(broker: &Arc<BrokerContext>) -> Arc<Self> {
        let (serve, serving) = watch::channel(false);
        let context = Arc::clone(broker);
        tokio::spawn(async move {
            tokio::select! {
                () = context.publisher.unfenced() => {}
                () = serve.closed() => return,
            }
            match apply_dynamic_stores(&context).await {
                Ok(()) => drop(serve.send_replace(true)),
                Err(reason) => context.faults.report(reason),
            }
        });
        Self::new(broker, serving)
    }

    /// Adapts the clients' socket buffers until `shutdown` turns true.
    pub(crate) async fn size_buffers(self: Arc<Self>, mut shutdown: watch::Receiver<bool>) {
        tokio::select! {
            () = self.buffers.run(&self.broker.shared) => {}
            () = stopped(&mut shutdown) => {}
        }
    }

    /// Whether clients are served (LISTEN-1).
    pub(crate) fn is_serving(&self) -> bool {
        *self.serving.borrow()
    }

    /// Accepts connections until `shutdown` turns true, then waits for the pending responses.
    pub(crate) async fn serve(self: Arc<Self>, listener: ListenerSocket, mut shutdown: watch::Receiver<bool>) {
        let name: Arc<str> = Arc::from(listener.name.as_str());
        let turn = Arc::default();
        let mut open = JoinSet::new();
        loop {
            let (stream, peer, place) = tokio::select! {
                accepted = listener.budget.accept(&listener.socket, &name) => accepted,
                Some(_) = open.join_next(), if !open.is_empty() => continue,
                () = stopped(&mut shutdown) => break,
            };
            let address = peer.ip();
            let is_early = !self.is_serving();
            let rates = self.renew_limits();
            let slot = if listener.protected {
                self.connections.open_protected(&name, address)
            } else {
                self.connections.open(&name, address)
            };
            match slot {
                Ok(slot) => {
                    let accepted = Accepted {
                        peer,
                        slot,
                        place,
                        name: Arc::clone(&name),
                        protected: listener.protected,
                        rates,
                        is_early,
                        turn: Arc::clone(&turn),
                    };
                    open.spawn(Arc::clone(&self).take(stream, accepted, listener.grpc.clone(), shutdown.clone()));
                }
                Err(limit) => {
                    tracing::warn!(%address, listener = %name, limit, "refused a connection: too many connections");
                }
            }
        }
        drop(listener.socket);
        let all_closed = async { while open.join_next().await.is_some() {} };
        if timeout(CLOSING_WAIT, all_closed).await.is_err() {
            tracing::debug!(listener = %name, "connections were closed before their last responses");
        }
    }

    /// Applies the current connection limits from the dynamic configuration (KIP-226). Returns the limits for new
    /// connections per second.
    fn renew_limits(&self) -> Arc<CreationRates> {
        let image = self.broker.shared.image.load_full();
        let mut rates = self.creation_rates.lock();
        if !std::ptr::eq(rates.0.as_ptr(), Arc::as_ptr(&image)) {
            let configs = self.broker.replicas.configs(&image);
            let listeners = &self.broker.config.listeners.broker;
            let names = || listeners.iter().map(|listener| listener.name.as_str());
            self.connections.set(connection_limits(&configs, names()));
            *rates = (Arc::downgrade(&image), Arc::new(CreationRates::new(&configs, names())));
        }
        Arc::clone(&rates.1)
    }

    /// Delays a new connection as long as `max.connection.creation.rate` requires. New connections of the same listener
    /// wait one at a time.
    async fn pace(&self, accepted: &Accepted) {
        let of_listener = accepted.rates.of(&accepted.name);
        let of_all = accepted.rates.all.filter(|_| !accepted.protected);
        if of_listener.is_none() && of_all.is_none() {
            return;
        }
        let _turn = accepted.turn.lock().await;
        let now = self.broker.shared.steady.now();
        let accept = |listener, limit| self.broker.quotas.accept(listener, limit, now);
        let waits = [
            of_all.map(|limit| accept(None, limit)),
            of_listener.map(|limit| accept(Some(&*accepted.name), limit)),
        ];
        if let Some(wait) = waits.into_iter().flatten().max().filter(|wait| !wait.is_zero()) {
            sleep(wait).await;
        }
    }

    async fn take(
        self: Arc<Self>,
        tcp: TcpStream,
        accepted: Accepted,
        grpc: GrpcServer,
        shutdown: watch::Receiver<bool>,
    ) -> Option<()> {
        let _ = tcp.set_nodelay(true);
        let security = &self.broker.security;
        let secured = security.listener(&accepted.name);
        let mut client = self.new_client(&accepted.name, accepted.peer);
        let (place, serves_nodes) = (&accepted.place, self.serves_nodes(&accepted.name));
        if (place.is_spare() && !serves_nodes) || !place.admits(&tcp).await {
            return None;
        }
        let mut peer = match secured {
            Some(secured) => {
                let login = Box::pin(self.log_in(secured, tcp, &accepted, &client, shutdown.clone()));
                place.prove(login).await?
            }
            None => Authenticated::anonymous(tcp),
        };
        if self.serves_nodes(&accepted.name)
            && begins_like_a_node(place.prove(self.first_byte(&mut peer.stream, shutdown.clone())).await?)
        {
            let images = self.broker.images();
            let (stream, permission) =
                Box::pin(security.admit_node(peer, &accepted.name, accepted.peer, &images)).await?;
            grpc.serve(stream, accepted.slot.with_place(accepted.place), permission)
                .await;
            return Some(());
        }
        if place.is_spare() {
            return None;
        }
        let is_admitted = match secured {
            Some(_) => peer.may_be_client(),
            None => self.admit(peer.stream.tcp(), &accepted, shutdown.clone()).await,
        };
        if !is_admitted {
            return None;
        }
        client.may_use_tokens = peer.may_use_tokens();
        client.groups.set(peer.token_groups());
        client.principal = peer.principal;
        let source = SharedStream(self.buffers.add(peer.stream));
        client.stream = Arc::downgrade(&source.0);
        let sink = self.hung_appends.watch(&client, source.clone());
        self.converse(source, sink, client, peer.session, shutdown).await;
        Some(())
    }

    fn serves_nodes(&self, listener: &str) -> bool {
        listener == self.broker.config.listeners.inter_broker
            || self.broker.shared.image.load().is_inter_broker_listener(listener)
    }

    /// Performs the TLS handshake and the SASL login. The limits on new connections apply first, because they protect
    /// against too many handshakes.
    async fn log_in(
        &self,
        listener: &Arc<SecuredListener>,
        tcp: TcpStream,
        accepted: &Accepted,
        client: &ClientConnection,
        mut shutdown: watch::Receiver<bool>,
    ) -> Option<Authenticated> {
        if !self.admit(&tcp, accepted, shutdown.clone()).await {
            return None;
        }
        let api_versions = |header, body| {
            remember_software(client, &header, &body);
            let client = Arc::new(ClientConnection::new(&accepted.name, accepted.peer, client.id));
            let handling = dispatch(&self.broker, ApiRequest::new(header, body, client));
            handling.map(|handled| handled.ok().flatten()).boxed()
        };
        let images = self.broker.images();
        tokio::select! {
            peer = listener.accept(tcp, accepted.peer, &images, &api_versions) => peer,
            () = stopped(&mut shutdown) => None,
        }
    }

    /// Waits until the connection rate limits allow this connection, and the broker serves clients (LISTEN-1). Returns
    /// false if the connection must be closed.
    async fn admit(&self, stream: &TcpStream, accepted: &Accepted, mut shutdown: watch::Receiver<bool>) -> bool {
        let (broker, peer) = (&self.broker, accepted.peer);
        let admitted = broker
            .quotas
            .admit(&broker.shared.image.load(), peer.ip(), broker.shared.steady.now());
        if let Err(wait) = admitted {
            // The connection is closed after a delay. Otherwise the client would reconnect at once (KIP-612).
            tokio::select! {
                () = sleep(wait) => {}
                () = has_gone(stream) => {}
                () = stopped(&mut shutdown) => {}
            }
            return false;
        }
        let stopping = shutdown.clone();
        let ready = async {
            self.pace(accepted).await;
            self.may_serve(stopping).await && !(accepted.is_early && self.exceeds_dynamic_limit(accepted))
        };
        // A connection that the client closes during this wait is dropped. Otherwise reconnecting clients would use up
        // the file descriptors.
        tokio::select! {
            biased;
            may_serve = ready => may_serve,
            () = has_gone(stream) => false,
            () = stopped(&mut shutdown) => false,
        }
    }

    /// Checks a connection that was counted before the broker knew the dynamic limits (LISTEN-2).
    fn exceeds_dynamic_limit(&self, accepted: &Accepted) -> bool {
        self.renew_limits();
        accepted.slot.exceeds_limit_of_address()
    }

    pub(crate) fn new_client(&self, listener: &str, peer: SocketAddr) -> ClientConnection {
        let id = self.broker.apis.next_connection.fetch_add(1, Ordering::Relaxed);
        ClientConnection::new(listener, peer, id)
    }

    /// Serves a client's connection, once the broker has been unfenced for the first time (LISTEN-1).
    pub(crate) async fn converse<R, W>(
        &self,
        source: R,
        sink: W,
        mut client: ClientConnection,
        session: Option<Box<Session>>,
        shutdown: watch::Receiver<bool>,
    ) where
        R: AsyncRead + Unpin + Send,
        W: AsyncWrite + Unpin + Send,
    {
        if !self.may_serve(shutdown.clone()).await {
            return;
        }
        let _counted = [
            self.metrics.connections.clone(),
            self.metrics.connections_of(&client.listener),
        ]
        .map(Counted::new);
        client.disconnected_at_ms = self
            .broker
            .shared
            .image
            .load()
            .disconnected_at_ms(&client.principal.name);
        let cutoff = Cutoff::new(&self.broker.shared, &client);
        let mut connection = Connection::new(
            Arc::new(BrokerDispatcher(Arc::new(BrokerContext::clone(&self.broker)))),
            self.settings.clone(),
            Arc::clone(&self.metrics),
            client,
        );
        connection.cutoff = Some(cutoff);
        connection.session = session;
        connection.run(source, sink, shutdown).await;
    }

    /// Waits until the broker serves clients (LISTEN-1). Returns false if `connections.max.idle.ms` passes or the node
    /// stops first.
    async fn may_serve(&self, mut shutdown: watch::Receiver<bool>) -> bool {
        let mut serving = self.serving.clone();
        tokio::select! {
            served = timeout(self.settings.max_idle, serving.wait_for(|serving| *serving)) => matches!(served, Ok(Ok(_))),
            () = stopped(&mut shutdown) => false,
        }
    }

    /// Waits for the connection's next byte, without consuming it.
    async fn first_byte(&self, stream: &mut Stream, mut shutdown: watch::Receiver<bool>) -> Option<u8> {
        tokio::select! {
            peeked = timeout(self.settings.max_idle, stream.peek_byte()) => peeked.ok()?.ok()?,
            () = stopped(&mut shutdown) => None,
        }
    }
}

/// Loads the keystores and truststores that were set at run time (LISTEN-2). The error is a text for the operator.
async fn apply_dynamic_stores(broker: &BrokerContext) -> Result<(), String> {
    if !broker.security.has_stores() {
        return Ok(());
    }
    let (security, config) = (Arc::clone(&broker.security), Arc::clone(&broker.config));
    let image = broker.shared.image.load_full();
    let load = move || security.start_with_current_metadata(&config, &image);
    match broker.replicas.pool().run(load).await {
        Some(loaded) => loaded.map_err(|error| format!("a store that was set at run time can't be loaded: {error}")),
        None => Err("the loading of the keystores and truststores was interrupted".to_owned()),
    }
}

/// Waits until the peer has closed the connection. This polls the socket's readiness instead of reading, because a read
/// would consume the client's first request.
async fn has_gone(stream: &TcpStream) {
    loop {
        sleep(GONE_ROUND).await;
        if is_closed(stream) {
            return;
        }
    }
}

/// A new connection from a client or another node.
struct Accepted {
    /// Whether the connection arrived before the broker served clients.
    is_early: bool,
    peer: SocketAddr,
    slot: ConnectionSlot,
    place: SocketPlace,
    /// The listener's name.
    name: Arc<str>,
    /// See [`ListenerSocket::protected`].
    protected: bool,
    rates: Arc<CreationRates>,
    /// Held while a connection of the listener waits for `max.connection.creation.rate`.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// Counts a connection in the gauge of open connections. Dropping this guard decrements the gauge.
struct Counted(Gauge);

impl Counted {
    fn new(connections: Gauge) -> Self {
        connections.inc();
        Self(connections)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ClientQuota, Config, QuotaEntityPart};
    use metadata::{ConfigResource, MetadataImage};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn listening() -> (ListenerSocket, SocketAddr) {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let listener = ListenerSocket {
            name: "PLAINTEXT".to_owned(),
            socket,
            grpc: GrpcServer::start(rpc::Services::default()),
            protected: false,
            budget: SocketBudget::new(100, 1),
        };
        (listener, address)
    }

    #[tokio::test]
    async fn a_client_of_the_future_gets_the_fallback_and_the_server_stops_when_told() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        let (listener, address) = listening().await;
        let (stop, stopping) = watch::channel(false);
        let (unfence, unfenced) = watch::channel(false);
        let server = KafkaServer::new(lone.context(), unfenced);
        let serving = tokio::spawn(Arc::clone(&server).serve(listener, stopping));

        let mut client = TcpStream::connect(address).await.unwrap();
        // ApiVersions version 99, correlation id 7.
        client.write_all(&[0, 0, 0, 8, 0, 18, 0, 99, 0, 0, 0, 7]).await.unwrap();
        let mut answer = [0; 20];
        // The broker drops the connection of a client that gives up waiting.
        let mut impatient = TcpStream::connect(address).await.unwrap();
        impatient.write_all(&[0, 0, 0, 8]).await.unwrap();
        impatient.shutdown().await.unwrap();
        let end = impatient.read(&mut answer).await;
        assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
        // LISTEN-1: clients get no response while the broker is fenced. The broker must have accepted the first
        // connection by now, because it has already dropped a connection that was opened later.
        let early = client.try_read(&mut answer);
        assert_eq!(early.unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
        assert_eq!(server.metrics.connections.get(), 0);
        unfence.send(true).unwrap();
        client.read_exact(&mut answer).await.unwrap();
        assert_eq!(answer[..10], [0, 0, 0, 16, 0, 0, 0, 7, 0, 35]);
        assert_eq!(server.metrics.connections.get(), 1);

        // Produce version 2 isn't supported. The broker closes this connection, and other connections stay open.
        client
            .write_all(&[0, 0, 0, 10, 0, 0, 0, 2, 0, 0, 0, 8, 255, 255])
            .await
            .unwrap();
        assert_eq!(client.read(&mut answer).await.unwrap(), 0);
        let _other = TcpStream::connect(address).await.unwrap();
        stop.send(true).unwrap();
        serving.await.unwrap();
        assert!(TcpStream::connect(address).await.is_err());
        assert_eq!(server.metrics.connections.get(), 0);
    }

    #[tokio::test]
    async fn limits_may_be_set_while_the_broker_runs() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        let mut image = MetadataImage::clone(&lone.context().shared.image.load());
        let limit = |image: &mut MetadataImage, value: Option<&str>| {
            let limit = Config {
                resource_type: ConfigResource::DefaultBroker.resource_type().into(),
                resource_name: ConfigResource::DefaultBroker.name(),
                key: "max.connections".to_owned(),
                value: value.map(str::to_owned),
            };
            image.replay(&limit.into()).unwrap();
        };
        let (listener, address) = listening().await;
        let (stop, stopping) = watch::channel(false);
        let (_unfenced, serving) = watch::channel(true);
        let server = KafkaServer::new(lone.context(), serving);
        let served = tokio::spawn(Arc::clone(&server).serve(listener, stopping));
        let ask = async || {
            let mut client = TcpStream::connect(address).await.unwrap();
            let mut answer = [0; 20];
            let asked = client.write_all(&[0, 0, 0, 8, 0, 18, 0, 99, 0, 0, 0, 7]).await;
            let answered = asked.is_ok() && client.read_exact(&mut answer).await.is_ok();
            answered.then_some(client)
        };
        let _first = ask().await.unwrap();
        limit(&mut image, Some("1"));
        lone.context().publisher.publish_snapshot(image.clone()).await;
        assert!(ask().await.is_none());
        // A limit of 0 is ignored. An earlier release could store this value, which then locked out every client that
        // could have corrected it.
        limit(&mut image, Some("0"));
        lone.context().publisher.publish_snapshot(image.clone()).await;
        assert!(ask().await.is_some());
        limit(&mut image, None);
        lone.context().publisher.publish_snapshot(image).await;
        assert!(ask().await.is_some());
        stop.send(true).unwrap();
        served.await.unwrap();
    }

    #[tokio::test]
    async fn an_address_that_connects_too_often_is_closed_without_an_answer() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        let mut image = MetadataImage::clone(&lone.context().shared.image.load());
        let part = QuotaEntityPart {
            kind: "ip".to_owned(),
            name: Some("127.0.0.1".to_owned()),
        };
        let quota = ClientQuota {
            entity: vec![part],
            key: "connection_creation_rate".to_owned(),
            // This rate allows two connections in ten seconds.
            value: Some(0.2),
        };
        image.replay(&quota.into()).unwrap();
        lone.context().publisher.publish_snapshot(image).await;
        let (listener, address) = listening().await;
        let (stop, stopping) = watch::channel(false);
        let (_unfenced, serving) = watch::channel(true);
        let server = KafkaServer::new(lone.context(), serving);
        let served = tokio::spawn(Arc::clone(&server).serve(listener, stopping));

        let mut clients = Vec::new();
        for number in 0..3 {
            let mut client = TcpStream::connect(address).await.unwrap();
            client.write_all(&[0, 0, 0, 8, 0, 18, 0, 99, 0, 0, 0, 7]).await.unwrap();
            let mut answer = [0; 20];
            let end = client.read(&mut answer).await;
            if number < 2 {
                assert_eq!(end.unwrap(), 20);
            } else {
                assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
            }
            clients.push(client);
        }
        assert_eq!(server.metrics.connections.get(), 2);
        stop.send(true).unwrap();
        served.await.unwrap();
    }
}
