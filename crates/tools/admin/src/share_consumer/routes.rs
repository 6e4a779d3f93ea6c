//! The member's partitions and their leaders, and the task that keeps the leaders up to date.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use types::Uuid;
use wire::messages::{MetadataRequest, MetadataResponse};

use super::any_broker::{AnyBroker, is_final};
use super::backoff::Backoff;
use super::call::Member;
use crate::brokers::{addresses, metadata_request};
use crate::error_advice::refusal;

/// The leaders are looked up this often without a reason. Kafka's `metadata.max.age.ms` is ten times as long.
const MAX_AGE: Duration = Duration::from_secs(30);

/// A topic's id and a partition's number.
pub(super) type Place = (Uuid, i32);

/// What the heartbeats and Metadata have told.
#[derive(Debug, Default)]
pub(super) struct Routes {
    pub(super) assignment: BTreeSet<Place>,
    /// The names of the topics. Deleted topics keep theirs, because a call for them may be in flight.
    pub(super) names: BTreeMap<Uuid, Arc<str>>,
    /// Partitions without a leader are left out.
    leaders: BTreeMap<Place, i32>,
}

impl Routes {
    /// The assigned partitions of each leader.
    pub(super) fn by_leader(&self) -> BTreeMap<i32, BTreeSet<Place>> {
        let mut found: BTreeMap<i32, BTreeSet<Place>> = BTreeMap::new();
        for place in &self.assignment {
            if let Some(leader) = self.leaders.get(place) {
                found.entry(*leader).or_default().insert(*place);
            }
        }
        found
    }

    /// Whether each assigned partition has a leader.
    pub(super) fn is_complete(&self) -> bool {
        self.assignment.iter().all(|place| self.leaders.contains_key(place))
    }

    fn on_metadata(&mut self, metadata: &MetadataResponse, addresses: &BTreeMap<i32, String>) {
        self.leaders.clear();
        for topic in metadata.topics.iter().filter(|topic| topic.error_code == 0) {
            let Some(name) = &topic.name else { continue };
            self.names.insert(topic.topic_id, name.as_str().into());
            let led = topic.partitions.iter();
            let led = led.filter(|partition| addresses.contains_key(&partition.leader_id.0));
            let led = led.map(|partition| ((topic.topic_id, partition.partition_index), partition.leader_id.0));
            self.leaders.extend(led);
        }
    }
}

/// Looks up the leaders whenever `doubt` is notified, and while a partition has none. Ends only with a final error.
pub(super) async fn follow_leaders(
    mut broker: AnyBroker,
    member: Arc<Member>,
    routes: watch::Sender<Routes>,
    doubt: Arc<Notify>,
) -> Result<()> {
    let names: Vec<&str> = member.options.topics.iter().map(String::as_str).collect();
    let request = metadata_request(Some(&names)).with_allow_auto_topic_creation(member.options.creates_topics);
    let mut backoff = Backoff::default();
    loop {
        match look_up(&mut broker, &request, &routes).await {
            Err(error) if is_final(&error) => return Err(error),
            Err(error) => tracing::debug!(%error, "looking up the leaders failed"),
            Ok(()) if routes.borrow().is_complete() => {
                backoff = Backoff::default();
                drop(timeout(MAX_AGE, doubt.notified()).await);
                continue;
            }
            Ok(()) => {}
        }
        sleep(backoff.on_failure()).await;
    }
}

async fn look_up(broker: &mut AnyBroker, request: &MetadataRequest, routes: &watch::Sender<Routes>) -> Result<()> {
    let metadata = broker.call(request).await?;
    for topic in &metadata.topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        let error = refusal(&format!("looking for topic {name}"), topic.error_code, None);
        error.filter(is_final).map_or(Ok(()), Err)?;
    }
    let addresses = addresses(&metadata).inspect_err(|_| broker.disconnect())?;
    if !addresses.is_empty() {
        broker.router.set_brokers(addresses.clone());
    }
    routes.send_modify(|routes| routes.on_metadata(&metadata, &addresses));
    Ok(())
}
