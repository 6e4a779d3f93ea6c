//! Answers a broker's heartbeats, and submits the requests that they cause.
//!
//! A decision can take seconds, for example the election of 100,000 leaders. So a reply waits for its heartbeat's
//! decisions only until the next heartbeat arrives. Each heartbeat still gets one reply, in order.
//!
//! A broker repeats each report until the metadata shows its outcome. So of the heartbeats that arrive during a
//! decision, only the last one is acted on.

use std::time::Duration;

use futures::future::{BoxFuture, OptionFuture};
use metadata::BrokerRegistration;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{
    ControlledShutdownRequest, ControlledShutdownResponse, DirectoriesOfflineRequest, PartitionId,
    ReplicasDamagedRequest, ReplicasFullRequest, UnfenceBrokerRequest,
};
use metadata::record::uuid_bytes;
use rpc::LinkReceiver;
use rpc::proto::broker_to_controller::Message as FromBroker;
use rpc::proto::controller_to_broker::Message as ToBroker;
use rpc::proto::{BrokerToController, ControllerToBroker, Heartbeat, HeartbeatReply};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use types::{BrokerEpoch, BrokerId, MetadataOffset, TopicIdPartition};

use crate::service::Controller;
use crate::session::{millis, send};

/// The heartbeats of one stream.
pub(crate) struct Heartbeats<'a> {
    controller: &'a Controller,
    broker: BrokerId,
    epoch: BrokerEpoch,
    tx: &'a mpsc::Sender<ControllerToBroker>,
    deciding: Option<BoxFuture<'a, Option<ControlledShutdownResponse>>>,
    /// The last heartbeat that has arrived during `deciding`.
    next: Option<Heartbeat>,
    unanswered: usize,
    /// The end of the metadata when the stream opened.
    opened_at: MetadataOffset,
    /// The last outcome of a controlled shutdown.
    shutdown: ControlledShutdownResponse,
}

impl<'a> Heartbeats<'a> {
    pub(crate) fn new(
        controller: &'a Controller,
        broker: BrokerId,
        epoch: BrokerEpoch,
        tx: &'a mpsc::Sender<ControllerToBroker>,
    ) -> Self {
        Self {
            controller,
            broker,
            epoch,
            tx,
            deciding: None,
            next: None,
            unanswered: 0,
            opened_at: controller.image().offset(),
            shutdown: ControlledShutdownResponse::default(),
        }
    }

    /// Answers the heartbeats of the stream with the number `stream`, until it closes, is replaced or times out.
    pub(crate) async fn serve(&mut self, rx: &mut LinkReceiver<BrokerToController>, stream: u64) {
        let controller = self.controller;
        let mut last_heard = Instant::now();
        loop {
            tokio::select! {
                biased;
                Some(shutdown) = OptionFuture::from(self.deciding.as_mut()) => {
                    self.shutdown = shutdown.unwrap_or_default();
                    self.decide_next();
                }
                message = rx.recv() => {
                    let Some(message) = message else { return };
                    last_heard = Instant::now();
                    let Some(FromBroker::Heartbeat(mut heartbeat)) = message.message else { continue };
                    if !controller.sessions.heard(self.broker, stream, MetadataOffset(heartbeat.applied_offset)) {
                        return;
                    }
                    self.unanswered += 1;
                    controller.working_disks.on_heartbeat(&controller.image(), self.broker, &mut heartbeat);
                    self.next = Some(heartbeat);
                    if self.deciding.is_none() {
                        self.decide_next();
                        continue;
                    }
                }
                () = sleep_until(controller.session_ends(self.broker, last_heard)) => {
                    if Instant::now() >= controller.session_ends(self.broker, last_heard) {
                        return;
                    }
                    continue;
                }
            }
            for _ in 0..std::mem::take(&mut self.unanswered) {
                let Some(reply) = self.reply() else {
                    return;
                };
                if !send(self.tx, ToBroker::Heartbeat(reply)).await {
                    return;
                }
            }
        }
    }

    /// Waits for the decisions under way. They may unfence the broker, which must then be fenced again.
    pub(crate) async fn finish(self) {
        OptionFuture::from(self.deciding).await;
    }

    fn decide_next(&mut self) {
        self.deciding = None;
        if let Some(heartbeat) = self.next.take() {
            self.deciding = Some(Box::pin(self.controller.on_heartbeat(
                self.broker,
                self.epoch,
                heartbeat,
                self.opened_at,
            )));
        }
    }

    /// `None` if the broker isn't registered with this stream's epoch any more.
    fn reply(&self) -> Option<HeartbeatReply> {
        let image = self.controller.image();
        let registration = image
            .broker(self.broker)
            .filter(|registration| registration.epoch == self.epoch)?;
        Some(HeartbeatReply {
            fenced: registration.fenced,
            may_stop: self.shutdown.ready_to_stop,
            remaining_leaderships: self.shutdown.remaining_leaderships,
            metadata_offset: image.offset().0,
            lease_ms: self.controller.lease_ms(),
            slack_ms: millis(self.controller.identity.delays().slack(self.broker)),
            refused_addresses: self.controller.refused_addresses.of(self.broker, self.epoch),
        })
    }
}

impl Controller {
    /// Submits the requests that a heartbeat causes. Returns the outcome of a controlled shutdown, if it asks for one.
    async fn on_heartbeat(
        &self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        heartbeat: Heartbeat,
        opened_at: MetadataOffset,
    ) -> Option<ControlledShutdownResponse> {
        let registration = self
            .image()
            .broker(broker)
            .filter(|registration| registration.epoch == epoch)
            .cloned()?;
        let reports = self.log_ends.gather(&self.image(), broker, epoch, &heartbeat.log_ends);
        if !reports.partitions.is_empty() {
            let _ = self.submit(Request::ElectLastKnown(reports)).await;
        }
        self.submit_failed_replicas(&registration, &heartbeat).await;
        self.submit_full_replicas(&registration, &heartbeat).await;
        if heartbeat.want_shutdown {
            let request = ControlledShutdownRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
            };
            return match self.submit(Request::ControlledShutdown(request)).await.ok()?.response? {
                Response::ControlledShutdown(response) => Some(response),
                _ => None,
            };
        }
        // A path that drops large packets carries heartbeats, but no metadata. Such a broker would soon be fenced again.
        let has_caught_up = heartbeat.applied_offset >= opened_at.0;
        if registration.fenced
            && has_caught_up
            && heartbeat.offline_replicas.is_empty()
            && heartbeat.lost_replicas.is_empty()
        {
            if heartbeat.applied_offset > epoch.0 {
                self.try_inter_broker_address(&registration).await;
            }
            // A broker is unfenced only after the metadata shows all its offline and lost replicas. Otherwise unfencing
            // could elect one of them as leader.
            let request = UnfenceBrokerRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
                metadata_offset: heartbeat.applied_offset,
            };
            let _ = self.submit(Request::UnfenceBroker(request)).await;
        }
        None
    }

    async fn submit_failed_replicas(&self, registration: &BrokerRegistration, heartbeat: &Heartbeat) {
        let (broker, epoch) = (registration.id, registration.epoch);
        let lost_directory = registration
            .directories
            .iter()
            .any(|directory| heartbeat.offline_directory_ids.contains(&uuid_bytes(directory.0)));
        if lost_directory || !heartbeat.offline_replicas.is_empty() {
            tracing::warn!(%broker, offline_replica_count = heartbeat.offline_replicas.len(),
                offline_directory_count = heartbeat.offline_directory_ids.len(),
                "a broker reported offline replicas or log directories");
            let request = DirectoriesOfflineRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
                directory_ids: heartbeat.offline_directory_ids.clone(),
                replicas: heartbeat.offline_replicas.clone(),
            };
            let _ = self.submit(Request::DirectoriesOffline(request)).await;
        }
        if !heartbeat.damaged_replicas.is_empty() || !heartbeat.lost_replicas.is_empty() {
            let request = ReplicasDamagedRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
                damaged: heartbeat.damaged_replicas.clone(),
                lost: heartbeat.lost_replicas.clone(),
            };
            let _ = self.submit(Request::ReplicasDamaged(request)).await;
        }
    }

    async fn submit_full_replicas(&self, registration: &BrokerRegistration, heartbeat: &Heartbeat) {
        let (broker, epoch) = (registration.id, registration.epoch);
        let is_known =
            |id: &PartitionId| TopicIdPartition::try_from(id).is_ok_and(|id| registration.full_replicas.contains(&id));
        let is_news = !heartbeat.full_replicas.iter().all(is_known) || heartbeat.not_full_replicas.iter().any(is_known);
        if is_news {
            if let replica_count @ 1.. = heartbeat.full_replicas.len() {
                tracing::info!(%broker, replica_count, "a broker reported replicas on a full or stalled disk");
            }
            if let replica_count @ 1.. = heartbeat.not_full_replicas.len() {
                tracing::info!(%broker, replica_count, "a broker's replicas take writes again");
            }
            let request = ReplicasFullRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
                full: heartbeat.full_replicas.clone(),
                not_full: heartbeat.not_full_replicas.clone(),
            };
            let _ = self.submit(Request::ReplicasFull(request)).await;
        }
    }

    /// How long the broker may treat a heartbeat response as proof that it isn't fenced (LEASE-1). The limit is needed
    /// because a deposed controller keeps answering for a while, although its successor may have fenced the broker.
    fn lease_ms(&self) -> u32 {
        match self.quorum.undisputed_for() {
            Duration::ZERO => 0,
            // Without the successor's grace, a round trip of 400 ms would use up the lease.
            undisputed => millis((undisputed + self.grace()).min(self.config.session_timeout)),
        }
    }
}
