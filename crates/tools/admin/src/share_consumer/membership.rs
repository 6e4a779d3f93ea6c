//! ShareGroupHeartbeat: joins the group, stays in it, and leaves it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use client::{Client, KeyType, Router, coordinator_request};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};
use types::ErrorCode;
use wire::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::any_broker::{AnyBroker, is_final};
use super::backoff::Backoff;
use super::call::Member;
use super::routes::Routes;
use crate::connection::host_port;
use crate::error_advice::{accepted, is_refused_with};
use crate::groups::found_coordinator;
use crate::message_fields::{group_id, str_bytes, topic_name};

const JOINING: i32 = 0;
const LEAVING: i32 = -1;
/// After this time, the coordinator is looked up again. Several attempts must fit into the session of 45 s.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
/// A member that can't leave within this time is left to expire.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The member as its coordinator knows it.
#[derive(Debug)]
pub(super) struct Membership {
    member: Arc<Member>,
    lookups: AnyBroker,
    routes: watch::Sender<Routes>,
    doubt: Arc<Notify>,
    coordinator: Option<Client>,
    epoch: i32,
    interval: Duration,
    /// The pause between the heartbeats of a member without partitions. It grows up to `interval`.
    idle_pause: Duration,
}

impl Membership {
    pub(super) fn new(
        member: Arc<Member>,
        router: &Arc<Router>,
        routes: watch::Sender<Routes>,
        doubt: Arc<Notify>,
    ) -> Self {
        Self {
            member,
            lookups: AnyBroker::new(router),
            routes,
            doubt,
            coordinator: None,
            epoch: JOINING,
            interval: Duration::ZERO,
            idle_pause: Duration::from_millis(50),
        }
    }

    /// Sends heartbeats until one succeeds. Fails after a final error, or with the last error after `deadline`.
    pub(super) async fn heartbeat_until(&mut self, deadline: Option<Instant>) -> Result<()> {
        let mut backoff = Backoff::default();
        loop {
            let Err(error) = self.heartbeat().await else {
                return Ok(());
            };
            let is_forgotten = [ErrorCode::UnknownMemberId, ErrorCode::FencedMemberEpoch]
                .into_iter()
                .any(|code| is_refused_with(&error, code));
            if is_forgotten && self.epoch == LEAVING {
                return Ok(());
            }
            if is_final(&error) || deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(error);
            }
            tracing::debug!(%error, "repeating the heartbeat");
            if is_forgotten {
                self.epoch = JOINING;
                self.routes.send_modify(|routes| routes.assignment.clear());
            }
            sleep(backoff.on_failure()).await;
        }
    }

    /// Stays in the group until `leave` arrives or a final error occurs.
    pub(super) async fn run(mut self, leave: oneshot::Receiver<()>) -> Result<()> {
        tokio::select! {
            failed = self.stay() => return failed,
            Ok(()) = leave => {}
        }
        self.epoch = LEAVING;
        timeout(LEAVE_TIMEOUT, self.heartbeat_until(None)).await?
    }

    async fn stay(&mut self) -> Result<()> {
        loop {
            // Apache Kafka assigns nothing in the first heartbeat, and a topic may be about to be created.
            let is_idle = self.routes.borrow().assignment.is_empty();
            self.idle_pause = self.interval.min(self.idle_pause * 3 / 2);
            sleep(if is_idle { self.idle_pause } else { self.interval }).await;
            self.heartbeat_until(None).await?;
        }
    }

    async fn heartbeat(&mut self) -> Result<()> {
        let options = &self.member.options;
        let topics = options.topics.iter().map(|topic| topic_name(topic));
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(&options.group))
            .with_member_id(self.member.id.clone())
            .with_member_epoch(self.epoch)
            .with_rack_id(options.rack.as_deref().map(str_bytes))
            // A heartbeat with all its fields is answered with the assignment, even if an earlier answer was lost.
            .with_subscribed_topic_names(Some(topics.collect()));
        let what = format!("the heartbeat in share group {}", options.group);
        let timeout = HEARTBEAT_TIMEOUT.min(self.lookups.router.timeout());
        let mut coordinator = match self.coordinator.take() {
            Some(coordinator) => coordinator,
            None => self.connect(timeout).await?,
        };
        let response = coordinator.call(&request, timeout).await?;
        accepted(&what, response.error_code, response.error_message.as_deref())?;
        self.coordinator = Some(coordinator);
        self.on_response(response);
        Ok(())
    }

    async fn connect(&mut self, timeout: Duration) -> Result<Client> {
        let group = &self.member.options.group;
        let response = self.lookups.call(&coordinator_request(KeyType::Group, group)).await?;
        let found = found_coordinator(response.coordinators.into_iter().next(), KeyType::Group, group)?;
        self.lookups.disconnect();
        let address = host_port(&found.host, found.port);
        Ok(self.lookups.router.open(&address, timeout).await?)
    }

    fn on_response(&mut self, response: ShareGroupHeartbeatResponse) {
        self.epoch = response.member_epoch;
        self.interval = Duration::from_millis(response.heartbeat_interval_ms.max(10).unsigned_abs().into());
        let Some(assignment) = response.assignment else { return };
        let topics = assignment.topic_partitions.iter();
        let places = topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
        let places = places.collect();
        if self.routes.borrow().assignment != places {
            self.routes.send_modify(|routes| routes.assignment = places);
            self.doubt.notify_one();
        }
    }
}
