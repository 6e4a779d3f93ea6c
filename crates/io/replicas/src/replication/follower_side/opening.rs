//! Opens a replication stream to another broker.

use std::sync::Arc;
use std::time::Duration;

use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::proto::{FollowerToLeader, Lane, LeaderToFollower, ReplicationHello};
use rpc::{DialOutcome, Link, PUSHES_BYTES, PeerAddress};
use tokio::time::timeout;
use types::BrokerId;

use super::cut_watch::{CutWatch, TICK};
use super::replica_fetchers::FetcherShared;
use super::routes::Route;
use super::to_leader::send;

/// Timeout for opening a stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);

impl FetcherShared {
    /// Opens a stream, and waits until the leader has accepted it.
    pub(super) async fn open(&self, route: Route, lane: Lane) -> Option<Link<FollowerToLeader, LeaderToFollower>> {
        let Route { leader, fetcher, .. } = route;
        let address = self.address_of(leader)?;
        let deadline = OPEN_TIMEOUT + self.identity.delays().data_slack(leader);
        let mut link = match self.network.replication(&address, lane, fetcher, deadline).await {
            Ok(link) => link,
            Err(error) => {
                tracing::debug!(%leader, %error, "a replication stream could not be opened");
                return None;
            }
        };
        let hello = ToLeader::Hello(ReplicationHello {
            header: Some(self.identity.header(self.shared.broker_epoch())),
            lane: lane.into(),
            largest_pushes_bytes: PUSHES_BYTES as u64,
            window_bytes: self.shared.replication_window() as u64,
        });
        send(&link.tx, hello).await.ok()?;
        let reply = timeout(deadline, link.rx.recv()).await.ok()?;
        if reply.is_none() {
            // A broker of another cluster closes the stream (NAME-1).
            self.network.forget_connections(&address, fetcher);
        }
        matches!(reply?.message, Some(FromLeader::Accepted(_))).then_some(link)
    }

    /// Creates the watch for a new stream to `leader`.
    pub(super) fn cut_watch(&self, leader: BrokerId) -> CutWatch {
        let (network, address) = (Arc::clone(&self.network), self.address_of(leader));
        let delays = self.identity.delays().clone();
        CutWatch::new(move || {
            let deadline = TICK + delays.data_slack(leader);
            let (network, address) = (Arc::clone(&network), address.clone());
            Box::pin(async move {
                match address {
                    Some(address) => network.dial(&address, deadline).await,
                    None => DialOutcome::Refused,
                }
            })
        })
    }

    /// Makes the next streams of the route use new connections (REPL-5).
    pub(super) fn reconnect(&self, route: Route) {
        let Route { leader, fetcher, .. } = route;
        tracing::info!(%leader, fetcher, "replacing the replication connection after a cut of the network");
        if let Some(address) = self.address_of(leader) {
            self.network.forget_connections(&address, fetcher);
        }
    }

    fn address_of(&self, broker: BrokerId) -> Option<PeerAddress> {
        let image = self.shared.image.load();
        let listener = image.broker(broker)?.listener(&self.inter_broker_listener)?;
        Some(PeerAddress::new(&listener.host, listener.port).of(broker))
    }
}
