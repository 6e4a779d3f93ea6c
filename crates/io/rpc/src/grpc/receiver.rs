//! Names the receiver in each call, and refuses calls for another node before a service sees them (NAME-1).

use std::task::{Context, Poll};

use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::service::Interceptor;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use types::BrokerId;

/// The HTTP header with the receiver's node id.
const RECEIVER: &str = "klamm-to";
/// The status of a call that has reached another node.
pub(super) const WRONG_NODE: Code = Code::NotFound;

/// A connection whose calls are meant for this node, or for any.
#[derive(Debug, Clone)]
pub(super) struct Addressed(pub(super) Channel, pub(super) Option<BrokerId>);

impl Service<http::Request<Body>> for Addressed {
    type Response = http::Response<Body>;
    type Error = tonic::transport::Error;
    type Future = <Channel as Service<http::Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        if let Some(node) = self.1 {
            request.headers_mut().insert(RECEIVER, node.0.into());
        }
        self.0.call(request)
    }
}

/// The server's check, with its own node id.
#[derive(Debug, Clone, Copy)]
pub(super) struct OnlyFor(pub(super) Option<BrokerId>);

impl Interceptor for OnlyFor {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let meant = request.metadata().get(RECEIVER);
        let meant = meant.and_then(|id| id.to_str().ok()?.parse().ok().map(BrokerId));
        match self.0.zip(meant) {
            Some((own, meant)) if own != meant => Err(Status::new(
                WRONG_NODE,
                format!("the address leads to node {own}, not to node {meant}"),
            )),
            Some(_) | None => Ok(request),
        }
    }
}

#[cfg(test)]
#[path = "receiver_tests.rs"]
mod tests;
