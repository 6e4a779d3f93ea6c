//! Opens streams to the controllers, so that a silent one doesn't delay the search for the active one.
//!
//! Until an election is over, the other controllers still name the frozen or cut-off one as active. A broker that
//! waited for it would learn of the new leaders up to a second late.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rpc::proto::{BrokerToController, ControllerToBroker};
use rpc::{Link, Network, NetworkError, PeerAddress};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Timeout for connecting to a controller.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the search waits for one controller before it tries the next. The attempt continues meanwhile.
const TURN: Duration = Duration::from_millis(100);

type Opened = Result<Link<BrokerToController, ControllerToBroker>, NetworkError>;

/// The unfinished attempts, at most one for each controller. A dropped attempt ends at its timeout.
#[derive(Debug, Default)]
pub(super) struct SessionOpenings(BTreeMap<PeerAddress, JoinHandle<Opened>>);

impl SessionOpenings {
    /// Starts or continues the attempt to reach a controller. Returns `None` if it has no outcome yet.
    pub(super) async fn open(
        &mut self,
        network: &Arc<dyn Network>,
        address: &PeerAddress,
        slack: Duration,
    ) -> Option<Opened> {
        let attempt = self.0.entry(address.clone()).or_insert_with(|| {
            let (network, address) = (Arc::clone(network), address.clone());
            tokio::spawn(async move { network.session(&address, OPEN_TIMEOUT + slack).await })
        });
        let outcome = timeout(TURN, attempt).await.ok()?;
        self.0.remove(address);
        outcome.ok()
    }
}
