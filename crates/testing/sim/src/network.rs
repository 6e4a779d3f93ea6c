//! One node's view of the simulated network: a call reaches the other node's services, or is lost.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use metadata::proto::Message;
use parking_lot::Mutex;
use rpc::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, Lane, LeaderToFollower, PathProbe, PathProbeReply, PointCall, PointReply, QuorumStatusCall,
    QuorumStatusReply, RaftCall, RaftReply, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall,
    TransactionReply,
};
use rpc::{CallRefused, DialOutcome, Link, Network, NetworkError, PeerAddress, Services};
use tokio::sync::oneshot;

use crate::clock::SimClock;
use crate::fabric::{BROKER_PORT, Fabric, NodeId, Passage, Process, Target, TellOnDrop, host_name, node_of};
use crate::stream::{Breakable, End, connect};

/// One node's connections.
#[derive(Debug, Clone)]
pub(crate) struct SimNetwork {
    node: NodeId,
    clock: SimClock,
    handle: tokio::runtime::Handle,
    fabric: Arc<Fabric>,
}

/// The result of a call.
enum Reply<T> {
    /// The response arrives at this time.
    At(u64, T),
    /// The call or its response was lost.
    Lost,
}

impl SimNetwork {
    pub(crate) fn new(node: NodeId, clock: SimClock, handle: tokio::runtime::Handle, fabric: Arc<Fabric>) -> Self {
        Self {
            node,
            clock,
            handle,
            fabric,
        }
    }

    /// The wall clock time of the node that owns this network handle.
    pub(crate) fn now(&self) -> types::TimestampMs {
        types::Clock::now(&self.clock)
    }

    fn unreachable(to: &PeerAddress, reason: &str) -> NetworkError {
        NetworkError::Unreachable {
            to: to.clone(),
            reason: reason.to_owned(),
        }
    }

    async fn time_out<T>(&self, to: &PeerAddress, until: u64, deadline: Duration) -> Result<T, NetworkError> {
        self.clock.sleep_until(until).await;
        let after_ms = u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX);
        Err(NetworkError::Timeout {
            to: to.clone(),
            after_ms,
        })
    }

    /// Makes one remote call. `serve` creates the future that runs in the other process when the call arrives.
    async fn call<T, S, F>(&self, to: &PeerAddress, deadline: Duration, serve: S) -> Result<T, NetworkError>
    where
        T: Send + 'static,
        S: FnOnce(Process) -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let to = &self.fabric.connect_by_name(self.node, to).await?;
        let sent = self.clock.now_ms();
        let until = sent + u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX / 2);
        if node_of(to).is_some_and(|node| self.fabric.paths.lock().is_closed((self.node, node, to.port))) {
            return self.time_out(to, until, deadline).await;
        }
        let (node, process) = match self.fabric.target(to) {
            Target::Silent => return self.time_out(to, until, deadline).await,
            Target::Refuses(node) => {
                return match self.fabric.passage(self.node, node) {
                    Passage::Lost => self.time_out(to, until, deadline).await,
                    Passage::Arrives(delay) => {
                        self.clock.sleep_until(sent + 2 * delay).await;
                        Err(Self::unreachable(to, "connection refused"))
                    }
                };
            }
            Target::Process(node, process) => (node, *process),
        };
        let Passage::Arrives(delay) = self.fabric.passage(self.node, node) else {
            return self.time_out(to, until, deadline).await;
        };
        let arrives = sent + delay;
        self.fabric.trace.mix(&[
            arrives,
            u64::from(self.node.unsigned_abs()),
            u64::from(node.unsigned_abs()),
            1,
        ]);
        let (tx, rx) = oneshot::channel();
        let tx = Arc::new(Mutex::new(Some(tx)));
        let unanswered = Arc::clone(&tx);
        // If the called process exits before it answers, the sender is dropped. The caller then gets a connection reset
        // or a timeout.
        let farewell = TellOnDrop::new(&self.fabric, move || drop(unanswered.lock().take()));
        let (fabric, origin) = (Arc::clone(&self.fabric), self.node);
        let there = process.clock.clone();
        process.handle.clone().spawn(async move {
            let _farewell = farewell;
            there.sleep_until(arrives).await;
            // The process is looked up when the call arrives, because it may have restarted or started more services
            // meanwhile.
            let Some(process) = fabric.process(node) else { return };
            let answer = serve(process).await;
            let reply = match fabric.passage(node, origin) {
                Passage::Arrives(delay) => Reply::At(there.now_ms() + delay, answer),
                Passage::Lost => Reply::Lost,
            };
            if let Some(tx) = tx.lock().take() {
                let _ = tx.send(reply);
            }
        });
        let reply = tokio::select! {
            biased;
            reply = rx => reply,
            () = self.clock.sleep_until(until) => return self.time_out(to, until, deadline).await,
        };
        match reply {
            Ok(Reply::At(at, answer)) if at <= until => {
                self.clock.sleep_until(at).await;
                Ok(answer)
            }
            Ok(Reply::At(..) | Reply::Lost) => self.time_out(to, until, deadline).await,
            // The called process exited before it answered.
            Err(_) => match self.fabric.passage(node, self.node) {
                Passage::Arrives(delay) if !self.fabric.is_dark(node) => {
                    self.clock.sleep_until((self.clock.now_ms() + delay).min(until)).await;
                    Err(Self::unreachable(to, "connection reset"))
                }
                _ => self.time_out(to, until, deadline).await,
            },
        }
    }

    /// Calls one of a node's services. A path that drops large packets may lose the call or its reply.
    async fn unary<C, T, F>(
        &self,
        to: &PeerAddress,
        call: C,
        deadline: Duration,
        serve: fn(Services, C) -> F,
    ) -> Result<T, NetworkError>
    where
        C: Message + 'static,
        T: Message + 'static,
        F: Future<Output = Option<Result<T, CallRefused>>> + Send + 'static,
    {
        let (peer, port) = (node_of(to).unwrap_or(self.node), to.port);
        let until = self.clock.now_ms() + u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX / 2);
        if !self.fabric.paths.lock().drops(self.node, peer, || call.encoded_len()) {
            let answer = self.call(to, deadline, move |process| {
                serve(services_at(&process, port).unwrap_or_default(), call)
            });
            let reply = served(to, answer.await?)?;
            if !self.fabric.paths.lock().drops(peer, self.node, || reply.encoded_len()) {
                return Ok(reply);
            }
        }
        self.time_out(to, until, deadline).await
    }

    /// Connects a client to a broker. Request frames include their size prefix, and response frames don't.
    pub(crate) async fn connect_client(
        &self,
        node: NodeId,
        deadline: Duration,
    ) -> Result<(Link<Bytes, Bytes>, Arc<dyn Breakable>), NetworkError> {
        let to = PeerAddress::new(&host_name(node), BROKER_PORT);
        self.open(&to, deadline, |process, link| {
            let entrance = process.entrance.clone()?;
            Some(async move { entrance.serve(link).await })
        })
        .await
    }

    async fn open<A, B, S, F>(
        &self,
        to: &PeerAddress,
        deadline: Duration,
        serve: S,
    ) -> Result<(Link<A, B>, Arc<dyn Breakable>), NetworkError>
    where
        A: Message + std::fmt::Debug + 'static,
        B: Message + std::fmt::Debug + 'static,
        S: FnOnce(&Process, Link<B, A>) -> Option<F> + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let near = End {
            node: self.node,
            handle: self.handle.clone(),
            clock: self.clock.clone(),
        };
        let fabric = Arc::clone(&self.fabric);
        let address = self.fabric.resolve(self.node, to);
        let opened = self.call(to, deadline, move |process| async move {
            let node = match fabric.target(&address) {
                Target::Process(node, _) => node,
                Target::Refuses(_) | Target::Silent => return None,
            };
            let far = End {
                node,
                handle: process.handle.clone(),
                clock: process.clock.clone(),
            };
            let connected = connect::<A, B>(&fabric, &near, &far, address.port);
            let serving = serve(&process, connected.far)?;
            process.handle.spawn(serving);
            Some((connected.near, connected.wire))
        });
        opened
            .await?
            .ok_or_else(|| Self::unreachable(to, "nothing serves that here"))
    }
}

fn services_at(process: &Process, port: u16) -> Option<Services> {
    if port == BROKER_PORT {
        process.broker.clone()
    } else {
        process.controller.clone()
    }
}

fn served<T>(to: &PeerAddress, answer: Option<Result<T, CallRefused>>) -> Result<T, NetworkError> {
    match answer {
        Some(Ok(reply)) => Ok(reply),
        Some(Err(CallRefused(reason))) => Err(NetworkError::Refused { to: to.clone(), reason }),
        None => Err(NetworkError::Refused {
            to: to.clone(),
            reason: "not served here".to_owned(),
        }),
    }
}

#[async_trait]
impl Network for SimNetwork {
    fn link_bytes(&self) -> Option<u64> {
        Some(self.fabric.links.lock().sent_bytes(self.node, self.clock.now_ms()))
    }

    fn resolve_again(&self, to: &PeerAddress) {
        self.fabric.names.close(self.node, to);
    }

    async fn raft(&self, to: &PeerAddress, call: RaftCall, deadline: Duration) -> Result<RaftReply, NetworkError> {
        let serve = |at: Services, call| async { Some(at.raft?.call(call).await) };
        self.unary(to, call, deadline, serve).await
    }

    async fn control(
        &self,
        to: &PeerAddress,
        call: ControlCall,
        deadline: Duration,
    ) -> Result<ControlReply, NetworkError> {
        let serve = |at: Services, call| async { Some(at.controller?.call(call).await) };
        self.unary(to, call, deadline, serve).await
    }

    async fn quorum_status(
        &self,
        to: &PeerAddress,
        call: QuorumStatusCall,
        deadline: Duration,
    ) -> Result<QuorumStatusReply, NetworkError> {
        let serve = |at: Services, call| async { Some(at.controller?.quorum_status(call).await) };
        self.unary(to, call, deadline, serve).await
    }

    async fn change_voters(
        &self,
        to: &PeerAddress,
        call: ChangeVotersCall,
        deadline: Duration,
    ) -> Result<ChangeVotersReply, NetworkError> {
        let serve = |at: Services, call| async { Some(at.controller?.change_voters(call).await) };
        self.unary(to, call, deadline, serve).await
    }

    async fn session(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<BrokerToController, ControllerToBroker>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let controller = services_at(process, port)?.controller?;
            Some(async move { controller.session(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn replication(
        &self,
        to: &PeerAddress,
        _lane: Lane,
        _fetcher: usize,
        deadline: Duration,
    ) -> Result<Link<FollowerToLeader, LeaderToFollower>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let replication = services_at(process, port)?.replication?;
            Some(async move { replication.stream(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn transactions(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<TransactionCall, TransactionReply>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let transactions = services_at(process, port)?.transactions?;
            Some(async move { transactions.calls(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn shares(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<ShareCall, ShareReply>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let shares = services_at(process, port)?.shares?;
            Some(async move { shares.calls(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn schemas(
        &self,
        to: &PeerAddress,
        deadline: Duration,
    ) -> Result<Link<SchemaCall, SchemaReply>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let schemas = services_at(process, port)?.schemas?;
            Some(async move { schemas.calls(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn points(&self, to: &PeerAddress, deadline: Duration) -> Result<Link<PointCall, PointReply>, NetworkError> {
        let port = to.port;
        let opened = self.open(to, deadline, move |process, link| {
            let points = services_at(process, port)?.points?;
            Some(async move { points.calls(link).await })
        });
        Ok(opened.await?.0)
    }

    async fn probe(
        &self,
        to: &PeerAddress,
        call: PathProbe,
        deadline: Duration,
    ) -> Result<PathProbeReply, NetworkError> {
        let serve = |at: Services, call| async { Some(at.probes?.probe(call)) };
        self.unary(to, call, deadline, serve).await
    }

    async fn dial(&self, to: &PeerAddress, deadline: Duration) -> DialOutcome {
        match self.call(&to.clone().of(None), deadline, |_| async {}).await {
            Ok(()) => DialOutcome::Accepted,
            Err(NetworkError::Unreachable { .. } | NetworkError::Refused { .. }) => DialOutcome::Refused,
            Err(NetworkError::Timeout { .. }) => DialOutcome::Silent,
        }
    }
}
