//! Opens tonic's connections: TCP, then the login that the peer's listener needs.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use async_trait::async_trait;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tls::Stream;
use tokio::net::TcpStream;
use tonic::codegen::http::Uri;
use tonic::codegen::{BoxFuture, Service, StdError};

use super::name_lookups::NameLookups;
use super::settings::CONNECT_TIMEOUT;
use crate::PeerAddress;

/// Authenticates this node to another node, to prove that it belongs to the cluster.
#[async_trait]
pub trait NodeLogin: Debug + Send + Sync + 'static {
    /// Logs in on a new connection. The implementation sets its own deadline for the login.
    async fn log_in(&self, to: &PeerAddress, tcp: TcpStream) -> io::Result<Stream>;
}

pub(super) struct Dialer {
    pub(super) to: PeerAddress,
    pub(super) login: Option<Arc<dyn NodeLogin>>,
    pub(super) names: NameLookups,
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<Stream>;
    type Error = StdError;
    type Future = BoxFuture<Self::Response, StdError>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        // The connector tries all IP addresses of the host within the timeout.
        let mut connector = HttpConnector::new_with_resolver(self.names.clone());
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        connector.set_nodelay(true);
        let (to, login) = (self.to.clone(), self.login.clone());
        Box::pin(async move {
            let tcp = connector.call(uri).await?.into_inner();
            Ok(TokioIo::new(match login {
                // The login runs in its own task, so that it continues after a call with a short deadline has given up.
                // tonic polls this future only while a call is waiting.
                Some(login) => tokio::spawn(async move { login.log_in(&to, tcp).await }).await??,
                None => Stream::plain(tcp),
            }))
        })
    }
}
