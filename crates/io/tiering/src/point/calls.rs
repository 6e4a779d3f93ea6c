//! The calling end of a stream to one broker. When it is dropped, that broker ends its pause and its upload.

use std::sync::Arc;
use std::time::Duration;

use ::tier::proto::round_call::Step;
use ::tier::proto::{RoundCall, RoundReply};
use rpc::proto::{PeerHeader, PointCall, PointReply};
use rpc::{Link, Network, PeerAddress, PointService};
use tokio::time::timeout;
use types::{BrokerEpoch, BrokerId};

use super::failure::Failure;
use crate::Tier;

/// Either end gives up after this time without a message.
pub(super) const SILENCE: Duration = Duration::from_secs(4);
/// A request may have 16 MiB. Uncompressed, the marks of 100,000 partitions could exceed that.
const COMPRESSED_BYTES: usize = 12 << 20;

/// A called broker, which may be this one.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(super) id: BrokerId,
    header: PeerHeader,
    link: Link<PointCall, PointReply>,
    /// The way to another broker, until it has carried out a call.
    unproven: Option<(Arc<dyn Network>, PeerAddress)>,
}

impl Peer {
    pub(crate) async fn open(tier: &Arc<Tier>, id: BrokerId) -> Result<Self, Failure> {
        let points = &tier.points;
        let mut unproven = None;
        let link = if id == tier.replicas.shared().local {
            let ((near, far), tier) = (Link::pair(), Arc::clone(tier));
            tokio::spawn(async move { tier.calls(far).await });
            near
        } else {
            let image = tier.image();
            let listener = image
                .broker(id)
                .and_then(|broker| broker.listener(&points.inter_broker_listener));
            let listener = listener.ok_or_else(|| Failure::Broker(id, "it has no inter-broker listener".to_owned()))?;
            let address = PeerAddress::new(&listener.host, listener.port).of(id);
            let opened = points.network.points(&address, SILENCE).await;
            unproven = Some((Arc::clone(&points.network), address));
            opened.map_err(|error| Failure::Broker(id, format!("{error}; does it run, with klamm.bucket.url?")))?
        };
        let header = points.identity.header(BrokerEpoch::NONE);
        Ok(Self {
            id,
            header,
            link,
            unproven,
        })
    }

    /// Sends a call, and waits for as long as the broker reports that it works on it.
    pub(crate) async fn call(&mut self, step: Step) -> Result<RoundReply, Failure> {
        let reply = self.exchange(step).await;
        // A broker of another cluster refuses the first call (NAME-1).
        if let (Some((network, address)), Err(_)) = (self.unproven.take(), &reply) {
            network.resolve_again(&address);
        }
        reply
    }

    async fn exchange(&mut self, step: Step) -> Result<RoundReply, Failure> {
        let call = PointCall {
            header: Some(self.header.clone()),
            payload: ::tier::encode_compressed(&RoundCall { step: Some(step) }, COMPRESSED_BYTES),
        };
        // A broker that has closed the stream may have sent its reason before.
        let _ = self.link.tx.send(call).await;
        loop {
            let reply = timeout(SILENCE, self.link.rx.recv()).await.ok().flatten();
            match reply.and_then(|reply| ::tier::decode::<RoundReply>(reply.payload).ok()) {
                None => return Err(Failure::Broker(self.id, "it doesn't answer".to_owned())),
                Some(reply) if reply.is_overrun => return Err(Failure::Overrun),
                Some(reply) if !reply.failure.is_empty() => return Err(Failure::Broker(self.id, reply.failure)),
                Some(reply) if reply.is_writing => {}
                Some(reply) => return Ok(reply),
            }
        }
    }
}
