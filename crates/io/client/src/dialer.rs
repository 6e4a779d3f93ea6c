//! How a client reaches a listener. The simulation has its own implementation.

use std::fmt::Debug;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::{Client, ClientError, Connector};

/// The result of [`Dialer::dial`].
pub type Dialing<'a> = BoxFuture<'a, Result<Client, ClientError>>;

/// Opens connections to Kafka listeners.
pub trait Dialer: Debug + Send + Sync + 'static {
    /// As [`Client::connect_with`].
    fn dial<'a>(
        &'a self,
        connector: &'a Connector,
        address: &'a str,
        client_id: &'a str,
        timeout: Duration,
    ) -> Dialing<'a>;
}

/// Connects over TCP.
#[derive(Debug, Clone, Copy)]
pub struct TcpDialer;

impl Dialer for TcpDialer {
    fn dial<'a>(
        &'a self,
        connector: &'a Connector,
        address: &'a str,
        client_id: &'a str,
        timeout: Duration,
    ) -> Dialing<'a> {
        Client::connect_with(connector, address, client_id, timeout)
    }
}

/// A stream of bytes in both directions.
pub trait Pipe: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin> Pipe for T {}
