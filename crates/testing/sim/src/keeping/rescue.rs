//! Takes set-aside logs back as topics, with the calls of `klamm log rescue`, and reads their records again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use metadata::proto::set_aside_call::Call;
use metadata::proto::{RescueTopicRequest, RescuedPartition, SetAsideCall, SetAsidePaths, SetAsideReply};
use types::{Offset, TopicId, TopicIdPartition};
use wire::OwnCall as _;

use crate::clients::Client;
use crate::fabric::NodeId;
use crate::invariants::Violation;
use crate::view::newest_image;
use crate::world::World;

const ANSWER: Duration = Duration::from_secs(5);

/// The paths of a topic's set-aside logs, by partition and node.
type Logs = BTreeMap<i32, BTreeMap<NodeId, String>>;

impl World {
    /// Rescues the topics of a cluster that was at rest when it lost its metadata. Then reads all their replicas.
    pub(super) fn rescue_and_read(&mut self) -> Result<(), Violation> {
        self.wait("the brokers don't serve after the loss of metadata", |world| {
            let image = newest_image(&world.views());
            image.is_some_and(|image| image.brokers().filter(|broker| !broker.fenced).count() == world.hosts.len())
        })?;
        let partitions = self.keeping.ledger.lock().partitions();
        let topics: BTreeSet<TopicId> = partitions.iter().map(|id| id.topic_id).collect();
        for topic in topics {
            let name = self.keeping.ledger.lock().proofs.topic_name(topic).to_owned();
            let (logs, client) = (self.logs_aside(topic), Client::new(self.clients.clone(), self.seed()));
            let rescued = self.perform("the rescue", rescue(client, name.clone(), logs.clone()))?;
            let rescued =
                rescued.map_err(|why| Violation::new("KEEP", format!("the rescue of {name} failed: {why}")))?;
            self.keeping.ledger.lock().rescued.insert(topic, rescued);
            for id in partitions.iter().filter(|id| id.topic_id == topic) {
                self.read_rescued(*id, &logs)?;
            }
        }
        *self.faults.entry("rescue").or_default() += 1;
        Ok(())
    }

    fn read_rescued(&mut self, id: TopicIdPartition, logs: &Logs) -> Result<(), Violation> {
        let (name, end) = {
            let ledger = self.keeping.ledger.lock();
            (
                ledger.name(id),
                ledger.logs.get(&id).map_or(Offset::ZERO, |log| log.end()),
            )
        };
        let holders = logs.get(&id.partition.0);
        let holders = holders.ok_or_else(|| Violation::new("KEEP", format!("no broker reports a log of {name}")))?;
        for node in holders.keys() {
            let reading = self.reader().read_replica(*node, id, end);
            self.perform("the reading of a rescued log", reading)?;
        }
        self.keeping.ledger.lock().judge_responses()
    }

    /// The logs that the loss of metadata has set aside. Older set-aside logs of the topic stay where they are.
    fn logs_aside(&self, topic: TopicId) -> Logs {
        let mut logs = Logs::new();
        for node in self.hosts.keys() {
            for finding in self.findings(*node) {
                if finding.topic_id == topic.to_string() && !self.keeping.aside_before.contains(&finding.path) {
                    logs.entry(finding.partition).or_default().insert(*node, finding.path);
                }
            }
        }
        logs
    }
}

/// Claims the logs for a new topic, and creates it. Returns its id.
async fn rescue(mut client: Client, name: String, logs: Logs) -> Result<TopicId, String> {
    let mut request = RescueTopicRequest {
        name,
        ..RescueTopicRequest::default()
    };
    request.topic_id = call(&mut client, 1, Call::RescueTopic(request.clone())).await?.topic_id;
    for holders in logs.values() {
        let mut partition = RescuedPartition::default();
        for (node, path) in holders {
            let paths = SetAsidePaths {
                paths: vec![path.clone()],
                topic_id: request.topic_id.clone(),
                configs: Vec::new(),
            };
            let summaries = call(&mut client, *node, Call::Inspect(paths.clone())).await?.logs;
            let epochs = summaries.iter().flat_map(|log| &log.epochs).map(|entry| entry.epoch);
            partition.last_epoch = epochs.fold(partition.last_epoch, i32::max);
            partition.holders.push(*node);
            call(&mut client, *node, Call::Claim(paths)).await?;
        }
        request.partitions.push(partition);
    }
    let id = metadata::record::uuid_from(&request.topic_id).map_err(|error| error.to_string())?;
    call(&mut client, 1, Call::RescueTopic(request)).await?;
    Ok(TopicId(id))
}

async fn call(client: &mut Client, node: NodeId, call: Call) -> Result<SetAsideReply, String> {
    let call = SetAsideCall {
        call: Some(call),
        metadata_offset: 0,
    };
    let request = call.request();
    let response = client.call(node, 2, &request, ANSWER).await.ok();
    match response.and_then(|response| SetAsideCall::reply_in(&response).ok()?) {
        Some(reply) if reply.error_code == 0 => Ok(reply),
        reply => Err(format!("node {node} answered {call:?} with {reply:?}")),
    }
}
