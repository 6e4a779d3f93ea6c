//! Takes set-aside logs back as topics with `klamm log rescue`, and reads their records again.

use std::collections::{BTreeMap, BTreeSet};

use admin::rescue::RescueOptions;
use types::{Offset, TopicId, TopicIdPartition};

use crate::fabric::NodeId;
use crate::invariants::Violation;
use crate::procedures::{Interruption, rescue};
use crate::view::newest_image;
use crate::world::World;

/// About how often a rescue waits.
const AWAITS: u32 = 35;
/// The refusals of a run after an interrupted one that has created the topic.
const DONE_BEFORE: [&str; 3] = ["exists: give another name", "is set aside: see", "no log has this id"];

/// The nodes with a topic's set-aside logs, by partition.
type Logs = BTreeMap<i32, BTreeSet<NodeId>>;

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
            let logs = self.logs_aside(topic);
            let rescued = self.rescue(&name, topic)?;
            self.keeping.ledger.lock().rescued.insert(topic, rescued);
            for id in partitions.iter().filter(|id| id.topic_id == topic) {
                self.read_rescued(*id, &logs)?;
            }
        }
        *self.faults.entry("rescue").or_default() += 1;
        Ok(())
    }

    /// Repeats the command until a run isn't interrupted. Returns the topic's new id.
    fn rescue(&mut self, name: &str, id: TopicId) -> Result<TopicId, Violation> {
        let options = RescueOptions {
            topic: Some(name.to_owned()),
            id: Some(id.to_string()),
            ..RescueOptions::default()
        };
        let mut is_repeated = false;
        let result = loop {
            let run = Interruption::draw(&mut self.dice, AWAITS).run(rescue(self.connection(), options.clone()));
            match self.perform("the rescue", run)? {
                Some(result) => break result,
                None => self.count_event("interrupted rescue"),
            }
            is_repeated = true;
        };
        let is_done =
            |error: &anyhow::Error| is_repeated && DONE_BEFORE.iter().any(|it| format!("{error:#}").contains(it));
        let image = newest_image(&self.views()).filter(|_| result.as_ref().err().is_none_or(is_done));
        let rescued = image.and_then(|image| Some(image.topic(name)?.id));
        rescued.ok_or_else(|| Violation::new("KEEP", format!("the rescue of {name} ended with {result:?}")))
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
        for node in holders {
            let reading = self.reader().read_replica(*node, id, end);
            self.perform("the reading of a rescued log", reading)?;
        }
        let (topic_id, deleted) = (
            self.keeping.ledger.lock().rescued[&id.topic_id],
            self.invariants.deleted_below(id),
        );
        let mut replicas = self
            .views()
            .into_iter()
            .filter_map(|mut view| view.replicas.remove(&TopicIdPartition { topic_id, ..id }));
        if let Some(leader) = replicas.find(|it| it.is_leader && it.first_offset < deleted) {
            let why = format!("{name} was deleted below {deleted}, and is rescued as {leader:?}");
            return Err(Violation::new("DEL-3", why));
        }
        self.keeping.ledger.lock().judge_responses()
    }

    /// The logs that the loss of metadata has set aside. Each of their nodes must get all records back.
    fn logs_aside(&self, topic: TopicId) -> Logs {
        let mut logs = Logs::new();
        for node in self.hosts.keys() {
            for finding in self.findings(*node) {
                if finding.topic_id == topic.to_string() && !self.keeping.aside_before.contains(&(*node, finding.path))
                {
                    logs.entry(finding.partition).or_default().insert(*node);
                }
            }
        }
        logs
    }
}
