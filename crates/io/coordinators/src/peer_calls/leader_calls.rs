//! Sends calls of one kind to the leaders of partitions, and serves the calls of other brokers.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use replicas::BrokerShared;
use rpc::{Link, Network, PeerAddress, PeerIdentity};
use tokio::sync::watch;
use tokio::time::timeout;
use types::{BrokerId, ErrorCode, LeaderEpoch, PartitionIndex};

use super::peer_call::PeerCall;
use super::peer_stream::PeerStreams;

/// Maximum number of calls in progress on one stream. At this limit, the broker stops reading from the stream.
const CALLS_MAX: usize = 16_384;
/// The first call of a stream must arrive within this time.
const FIRST_CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The leader of a partition in one leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leadership<'a> {
    topic: &'a str,
    partition: PartitionIndex,
    /// `None` while the partition is offline.
    pub leader: Option<BrokerId>,
    pub(crate) epoch: LeaderEpoch,
}

/// Both ends of the streams for one kind of call.
#[derive(Debug)]
pub struct LeaderCalls<Call: PeerCall> {
    shared: Arc<BrokerShared>,
    identity: PeerIdentity,
    inter_broker_listener: String,
    streams: PeerStreams<Call>,
    image_changes: watch::Sender<()>,
}

impl<Call: PeerCall> LeaderCalls<Call> {
    /// Opens no stream yet. `listener` names the listener for other brokers.
    pub fn new(
        shared: &Arc<BrokerShared>,
        network: &Arc<dyn Network>,
        identity: &PeerIdentity,
        listener: &str,
    ) -> Self {
        Self {
            shared: Arc::clone(shared),
            identity: identity.clone(),
            inter_broker_listener: listener.to_owned(),
            streams: PeerStreams::new(Arc::clone(network), identity.clone()),
            image_changes: watch::Sender::new(()),
        }
    }

    /// Must be called for each new metadata image.
    pub fn on_image(&self) {
        self.image_changes.send_replace(());
    }

    /// Signals each later metadata image.
    pub fn image_changes(&self) -> watch::Receiver<()> {
        self.image_changes.subscribe()
    }

    /// The partition's current leader and leader epoch. `None` if this broker doesn't know the partition.
    pub fn leadership<'a>(&self, topic: &'a str, partition: PartitionIndex) -> Option<Leadership<'a>> {
        let image = self.shared.image.load();
        let registration = image.topic(topic)?.partition(partition)?;
        Some(Leadership {
            topic,
            partition,
            leader: registration.leader,
            epoch: registration.leader_epoch,
        })
    }

    /// Whether this broker is the leader.
    pub fn is_local(&self, leadership: Leadership<'_>) -> bool {
        leadership.leader == Some(self.shared.local)
    }

    /// Sends a call to a leader on another broker. The call fails when the partition's leader changes. So the wait for an
    /// unresponsive leader ends when the controller fences that broker.
    ///
    /// # Errors
    /// The leader's error code, or NETWORK_EXCEPTION if it didn't reply. The call may then have taken effect.
    pub async fn call(&self, to: Leadership<'_>, call: Call) -> Result<Call::Reply, ErrorCode> {
        self.call_during(to, to.leader.ok_or(ErrorCode::NetworkException)?, call)
            .await
    }

    /// Like [`Self::call`], but to any broker.
    pub async fn call_during(
        &self,
        leadership: Leadership<'_>,
        to: BrokerId,
        call: Call,
    ) -> Result<Call::Reply, ErrorCode> {
        let address = self.address(to).ok_or(ErrorCode::NetworkException)?;
        let reply = tokio::select! {
            biased;
            reply = self.streams.call(address, call) => reply,
            () = self.end_of(leadership) => None,
        };
        let mut reply = reply.ok_or(ErrorCode::NetworkException)?;
        let code = *Call::reply_envelope(&mut reply).1;
        match ErrorCode::from_code(code.try_into().unwrap_or(-1)) {
            ErrorCode::None => Ok(reply),
            error => Err(error),
        }
    }

    /// Answers the calls of another broker's stream concurrently, and returns when the stream ends.
    pub async fn serve<Answer>(&self, link: Link<Call::Reply, Call>, answer: impl Fn(Call) -> Answer)
    where
        Answer: Future<Output = Result<Call::Reply, ErrorCode>>,
    {
        let Link { tx, mut rx } = link;
        let Ok(Some(mut first)) = timeout(FIRST_CALL_TIMEOUT, rx.recv()).await else {
            return;
        };
        if let Err(refusal) = self.identity.check(first.envelope().1.as_ref()) {
            tracing::warn!(subject = Call::SUBJECT, reason = %refusal, "refused requests from another broker");
            return;
        }
        let start = |mut call: Call| reply_to::<Call>(*call.envelope().0, answer(call));
        let mut running = FuturesUnordered::from_iter([start(first)]);
        loop {
            tokio::select! {
                biased;
                Some(reply) = running.next() => if tx.send(reply).await.is_err() { return },
                call = rx.recv(), if running.len() < CALLS_MAX => match call {
                    Some(call) => running.push(start(call)),
                    None => return,
                },
            }
        }
    }

    /// Waits until the metadata shows another leader or leader epoch for the partition.
    pub async fn end_of(&self, leadership: Leadership<'_>) {
        let is_over = |(): &()| self.leadership(leadership.topic, leadership.partition) != Some(leadership);
        let _ = self.image_changes().wait_for(is_over).await;
    }

    fn address(&self, broker: BrokerId) -> Option<PeerAddress> {
        let image = self.shared.image.load();
        let listener = image.broker(broker)?.listener(&self.inter_broker_listener)?;
        Some(PeerAddress::new(&listener.host, listener.port).of(broker))
    }
}

async fn reply_to<Call: PeerCall>(
    call_id: u64,
    answer: impl Future<Output = Result<Call::Reply, ErrorCode>>,
) -> Call::Reply {
    let (mut reply, error) = match answer.await {
        Ok(reply) => (reply, ErrorCode::None),
        Err(error) => (Call::Reply::default(), error),
    };
    let (id, code) = Call::reply_envelope(&mut reply);
    (*id, *code) = (call_id, error.code().into());
    reply
}
