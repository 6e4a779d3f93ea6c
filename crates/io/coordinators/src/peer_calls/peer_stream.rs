//! Keeps one stream to each broker for all calls of one kind. Calls that are queued at the same time are sent in one
//! network write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rpc::proto::PeerHeader;
use rpc::{Link, Network, PeerAddress, PeerIdentity};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{MissedTickBehavior, interval};
use types::BrokerEpoch;

use super::peer_call::PeerCall;

/// Capacity of the queue of calls to one broker. If it is full, further callers wait.
const QUEUE_DEPTH: usize = 1_024;
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// A stream is closed if a call stays unanswered for a whole interval of this length. A healthy broker always answers
/// sooner.
const SILENCE: Duration = Duration::from_secs(10);

type Queued<Call> = (Call, oneshot::Sender<<Call as PeerCall>::Reply>);

/// The open streams, one per broker. A call opens a stream if there is none, or if the last one has ended.
#[derive(Debug)]
pub(super) struct PeerStreams<Call: PeerCall> {
    network: Arc<dyn Network>,
    identity: PeerIdentity,
    queues: Mutex<Vec<(PeerAddress, mpsc::Sender<Queued<Call>>)>>,
}

impl<Call: PeerCall> PeerStreams<Call> {
    pub(super) fn new(network: Arc<dyn Network>, identity: PeerIdentity) -> Self {
        Self {
            network,
            identity,
            queues: Mutex::default(),
        }
    }

    /// Sends a call to another broker. Returns `None` if the stream ended before the reply. The call may still have
    /// taken effect.
    pub(super) async fn call(&self, to: PeerAddress, call: Call) -> Option<Call::Reply> {
        let (reply, replied) = oneshot::channel();
        self.queue(to).send((call, reply)).await.ok()?;
        replied.await.ok()
    }

    fn queue(&self, to: PeerAddress) -> mpsc::Sender<Queued<Call>> {
        let mut queues = self.queues.lock();
        queues.retain(|(_, queue)| !queue.is_closed());
        if let Some((_, queue)) = queues.iter().find(|(address, _)| *address == to) {
            return queue.clone();
        }
        let (queue, queued) = mpsc::channel(QUEUE_DEPTH);
        queues.push((to.clone(), queue.clone()));
        let (network, header) = (Arc::clone(&self.network), self.identity.header(BrokerEpoch::NONE));
        tokio::spawn(async move {
            match Call::open(&*network, &to, OPEN_TIMEOUT).await {
                Ok(link) => {
                    run(link, header, queued).await;
                    // A broker of another cluster closes the stream (NAME-1).
                    network.resolve_again(&to);
                }
                Err(error) => tracing::debug!(subject = Call::SUBJECT, %error, "failed to open a stream for calls"),
            }
        });
        queue
    }
}

/// Sends calls and receives replies concurrently. Otherwise the stream could deadlock when the buffers of both
/// directions are full.
async fn run<Call: PeerCall>(
    link: Link<Call, Call::Reply>,
    header: PeerHeader,
    mut queued: mpsc::Receiver<Queued<Call>>,
) {
    let Link { tx, mut rx } = link;
    let unanswered = Mutex::new(BTreeMap::new());
    let send = async {
        let mut header = Some(header);
        for call_id in 0_u64.. {
            let (mut call, reply) = queued.recv().await?;
            if !reply.is_closed() {
                unanswered.lock().insert(call_id, reply);
                let (id, first_header) = call.envelope();
                (*id, *first_header) = (call_id, header.take());
                tx.send(call).await.ok()?;
            }
        }
        Some(())
    };
    let receive = async {
        while let Some(mut reply) = rx.recv().await {
            let call_id = *Call::reply_envelope(&mut reply).0;
            if let Some(caller) = unanswered.lock().remove(&call_id) {
                let _ = caller.send(reply);
            }
        }
    };
    let silence = async {
        let (mut ticks, mut before) = (interval(SILENCE), None);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let oldest = unanswered.lock().keys().next().copied();
            if std::mem::replace(&mut before, oldest) == oldest && oldest.is_some() {
                return;
            }
        }
    };
    tokio::select! {
        biased;
        () = receive => {}
        _ = send => {}
        () = silence => {}
    }
}
