//! How clients and other nodes reach a node.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use broker::BrokerContext;
use config::{Endpoint, Listener};
use controller::Controller;
use rpc::Services;
use thiserror::Error;

/// A listener that could not be bound.
#[derive(Debug, Error)]
#[error("can't listen on {endpoint}")]
pub struct PortError {
    /// The listener's address.
    pub endpoint: Endpoint,
    /// The operating system's error.
    #[source]
    pub source: io::Error,
}

/// Binds a node's listeners and accepts connections on them. The node calls `serve_broker` as soon as its broker has
/// started, and `serve_controller` as soon as its controller has started.
pub trait Ports: Debug + Send + Sync + 'static {
    /// Listeners that are bound, but not served yet. Incoming connections wait in the socket's backlog.
    type Bound: Send + 'static;
    /// The broker's listeners while they are served.
    type Serving: Debug + Send + Sync + 'static;

    /// Binds the listeners of one role.
    fn bind(&self, listeners: &[Listener]) -> impl Future<Output = Result<Self::Bound, PortError>> + Send;

    /// Serves the controller's listeners until the process ends. The node calls this on the metadata quorum's Tokio
    /// runtime, so that client load can't delay the controller.
    ///
    /// # Errors
    /// When a listener's socket can't be moved to that runtime.
    fn serve_controller(&self, bound: Self::Bound, controller: &Arc<Controller>, services: Services) -> io::Result<()>;

    /// Serves the broker's listeners. `services` handles the calls of other brokers.
    fn serve_broker(&self, bound: Self::Bound, broker: &Arc<BrokerContext>, services: Services) -> Self::Serving;

    /// Stops accepting connections, and sends the outstanding responses.
    fn stop(&self, serving: Self::Serving) -> impl Future<Output = ()> + Send;
}
