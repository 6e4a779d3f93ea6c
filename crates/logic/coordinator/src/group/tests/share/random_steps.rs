//! Members come and go at random, while topics change, offsets or the group are deleted, appends fail, commits lag and
//! coordinators fail over. The calls of an earlier coordinator arrive late. At every moment, each partition that the
//! group lists as initialized has its state. In the end every subscribed partition has a member, and every member has
//! work.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use types::{ErrorCode, PartitionIndex};

use super::queue::{Queue, deletion_of, heartbeat, joining};
use crate::*;

const TOPICS: [&str; 3] = ["a", "b", "c"];
/// The subscribed topics of each member.
const WANTS: [&[&str]; 3] = [&["a", "b"], &["a", "b"], &["b", "c"]];

#[derive(Debug, Clone)]
enum Step {
    Join(usize),
    Leave(usize),
    /// The broker takes the next step of the group's work.
    Work,
    /// The calls of an earlier coordinator arrive.
    LateWork,
    DeleteOffsets(usize),
    DeleteGroup,
    Grow(usize, i32),
    DeleteTopic(usize),
    NoticeDeletedTopics,
    Pass(i64),
    CommitLog,
    Refuse(bool),
    InstantCommit(bool),
    FailOver(bool),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..WANTS.len()).prop_map(Step::Join),
        6 => (0..WANTS.len()).prop_map(Step::Leave),
        16 => Just(Step::Work),
        1 => Just(Step::LateWork),
        5 => (0..TOPICS.len()).prop_map(Step::DeleteOffsets),
        5 => Just(Step::DeleteGroup),
        1 => (0..TOPICS.len(), 1..5).prop_map(|(topic, partitions)| Step::Grow(topic, partitions)),
        1 => (0..TOPICS.len()).prop_map(Step::DeleteTopic),
        1 => Just(Step::NoticeDeletedTopics),
        2 => (0_i64..70_000).prop_map(Step::Pass),
        2 => Just(Step::CommitLog),
        1 => prop::bool::weighted(0.3).prop_map(Step::Refuse),
        1 => prop::bool::weighted(0.7).prop_map(Step::InstantCommit),
        2 => any::<bool>().prop_map(Step::FailOver),
    ]
}

/// How far the broker has come with the group's work.
enum Progress {
    Asked(ReplyToken),
    Named(ShareStateWork),
    Done(ShareStateDone),
}

struct World {
    queue: Queue,
    progress: Option<Progress>,
    late: Vec<ShareStateWork>,
}

impl World {
    fn apply(&mut self, step: &Step) {
        let shell = &mut self.queue.shell;
        match *step {
            Step::Join(at) => self.heartbeat(joining(&at.to_string(), WANTS[at])),
            Step::Leave(at) => self.heartbeat(heartbeat(&at.to_string(), -1)),
            Step::Work => self.work(),
            Step::LateWork => {
                if let Some(work) = self.late.pop() {
                    self.queue.carry_out(&work);
                }
            }
            Step::DeleteOffsets(topic) => {
                self.queue
                    .submit(GroupRequest::DeleteShareOffsets(deletion_of(&[TOPICS[topic]])));
            }
            Step::DeleteGroup => {
                self.queue.submit(GroupRequest::DeleteGroups(vec!["g".into()]));
            }
            Step::Grow(topic, partitions) => shell.cluster.set(TOPICS[topic], partitions),
            Step::DeleteTopic(topic) => shell.cluster.delete(TOPICS[topic]),
            Step::NoticeDeletedTopics => self.queue.notice_deleted_topics(),
            Step::Pass(millis) => shell.pass(millis),
            Step::CommitLog => shell.commit(),
            Step::Refuse(refuse) => shell.refuse_appends = refuse.then_some(ErrorCode::NotEnoughReplicas),
            Step::InstantCommit(instant) => shell.instant_commit = instant,
            Step::FailOver(whole) => {
                let committed = usize::try_from(shell.high_watermark.0).unwrap();
                shell.fail_over(if whole { shell.log.len() } else { committed });
                if let Some(Progress::Named(work)) = self.progress.take() {
                    self.late.push(work);
                }
            }
        }
        let group = self.queue.shell.shard.groups.share("g");
        for (id, topic) in group.iter().flat_map(|group| &group.topics.initialized) {
            let has_state = |partition: &PartitionIndex| self.queue.states.contains_key(&(*id, *partition));
            assert!(topic.partitions.iter().all(has_state), "{topic:?} lacks state");
        }
    }

    fn heartbeat(&mut self, request: ShareGroupHeartbeatRequest) {
        self.queue.submit(GroupRequest::ShareGroupHeartbeat(Box::new(request)));
    }

    fn work(&mut self) {
        let queue = &mut self.queue;
        self.progress = match self.progress.take() {
            None => Some(Progress::Asked(queue.submit(GroupRequest::ShareStateWork("g".into())))),
            Some(Progress::Asked(token)) => match queue.shell.answer(token) {
                Some(GroupResponse::ShareStateWork(response)) => response.0.clone().ok().map(Progress::Named),
                _ => Some(Progress::Asked(token)),
            },
            Some(Progress::Named(work)) => Some(Progress::Done(queue.carry_out(&work))),
            Some(Progress::Done(done)) => {
                queue.submit(GroupRequest::ShareStateDone(done));
                None
            }
        };
    }

    /// Ends the faults, and lets all members join. Returns the group when each has its last assignment.
    fn settle(&mut self) -> DescribedShareGroup {
        for step in [Step::Refuse(false), Step::InstantCommit(true), Step::CommitLog] {
            self.apply(&step);
        }
        while self.progress.is_some() {
            self.apply(&Step::Work);
        }
        for (at, topics) in WANTS.iter().enumerate().cycle().take(2 * WANTS.len()) {
            self.queue.beat(joining(&at.to_string(), topics));
        }
        while !self.late.is_empty() {
            self.apply(&Step::LateWork);
        }
        self.queue.describe().unwrap()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(932), ..ProptestConfig::default() })]

    #[test]
    fn no_state_in_use_is_deleted_and_every_partition_gets_a_member(steps in prop::collection::vec(step(), 1..120)) {
        let queue = Queue::new(&[("a", 3), ("b", 1)]);
        let mut world = World { queue, progress: None, late: Vec::new() };
        for step in &steps {
            world.apply(step);
        }
        let group = world.settle();
        let shell = &world.queue.shell;
        let mut assigned = BTreeSet::new();
        for (member, topics) in group.members.iter().zip(WANTS) {
            let existing: BTreeSet<_> = topics.iter().filter_map(|name| Some(shell.cluster.view(name)?.id)).collect();
            prop_assert!(member.assigned.keys().all(|id| existing.contains(id)));
            prop_assert_eq!(member.assigned.is_empty(), existing.is_empty());
            assigned.extend(member.assigned.iter().flat_map(|(id, own)| own.iter().map(|index| (*id, index.0))));
        }
        let topics = TOPICS.iter().filter_map(|name| shell.cluster.view(name));
        let wanted = topics.flat_map(|view| (0..view.partitions).map(move |index| (view.id, index)));
        prop_assert_eq!(assigned, wanted.collect::<BTreeSet<_>>());
        shell.check_compaction();
        prop_assert!(shell.loaded().same_durable_state(&shell.shard));
    }
}
