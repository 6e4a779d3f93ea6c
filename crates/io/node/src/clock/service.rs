//! The controller's side of the exchange of clock readings.

use std::sync::Arc;

use async_trait::async_trait;
use controller::Controller;
use rpc::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    QuorumStatusCall, QuorumStatusReply,
};
use rpc::{CallRefused, ControllerService, Link};

use super::ClusterClock;

/// A controller's service, which also answers the clock readings in QuorumStatus.
#[derive(Debug)]
pub(crate) struct WithClocks(pub(crate) Arc<Controller>, pub(crate) Arc<ClusterClock>);

#[async_trait]
impl ControllerService for WithClocks {
    async fn call(&self, call: ControlCall) -> Result<ControlReply, CallRefused> {
        self.0.call(call).await
    }

    async fn quorum_status(&self, mut call: QuorumStatusCall) -> Result<QuorumStatusReply, CallRefused> {
        let clocks = call.clocks.take();
        let mut reply = self.0.quorum_status(call).await?;
        reply.clocks = clocks.map(|clocks| self.1.answer(&clocks));
        Ok(reply)
    }

    async fn change_voters(&self, call: ChangeVotersCall) -> Result<ChangeVotersReply, CallRefused> {
        self.0.change_voters(call).await
    }

    async fn session(&self, link: Link<ControllerToBroker, BrokerToController>) {
        self.0.session(link).await;
    }
}
