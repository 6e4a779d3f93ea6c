//! Threads of a Streams application join, work, crash and restart at random. Topics grow and vanish, responses are
//! lost, appends fail, commits lag and coordinators fail over. The shell checks STR-1 to STR-4 after every step. In the
//! end every task runs once, has its standby, and every thread knows where.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use types::ErrorCode;

use super::application::*;
use crate::group::tests::shell::Shell;
use crate::streams::*;
use crate::*;

/// The process of each thread.
const PROCESSES: [&str; 5] = ["p", "p", "q", "q", "r"];
const STATIC_THREAD: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    Act(usize),
    LoseResponse(usize),
    Crash(usize),
    Start(usize),
    Leave(usize),
    Pass(i64),
    Grow(&'static str),
    DeleteChangelog,
    CommitLog,
    Refuse(bool),
    InstantCommit(bool),
    FailOver,
}

fn step() -> impl Strategy<Value = Step> {
    let thread = || 0..PROCESSES.len();
    prop_oneof![
        40 => thread().prop_map(Step::Act),
        3 => thread().prop_map(Step::LoseResponse),
        1 => thread().prop_map(Step::Crash),
        6 => thread().prop_map(Step::Start),
        2 => thread().prop_map(Step::Leave),
        4 => (0_i64..4_000).prop_map(Step::Pass),
        1 => (0_i64..50_000).prop_map(Step::Pass),
        1 => prop::sample::select(&["in", "other"][..]).prop_map(Step::Grow),
        1 => Just(Step::DeleteChangelog),
        3 => Just(Step::CommitLog),
        1 => prop::bool::weighted(0.3).prop_map(Step::Refuse),
        1 => any::<bool>().prop_map(Step::InstantCommit),
        1 => Just(Step::FailOver),
    ]
}

struct Running {
    thread: Thread,
    asked: Option<ReplyToken>,
}

struct World {
    shell: Shell,
    running: [Option<Running>; PROCESSES.len()],
    starts: usize,
}

impl World {
    fn new() -> Self {
        let mut shell = with_tasks(4);
        shell.cluster.set("other", 2);
        let mut world = Self {
            shell,
            running: Default::default(),
            starts: 0,
        };
        (0..PROCESSES.len()).step_by(2).for_each(|at| world.start(at));
        world
    }

    fn start(&mut self, at: usize) {
        self.starts += 1;
        let thread = Thread::new(&format!("m{at}-{}", self.starts), PROCESSES[at]).with(|request| {
            let topology = request.topology.as_mut().unwrap();
            topology.subtopologies.push(reading("1", &["other"]));
            request.instance_id = (at == STATIC_THREAD).then(|| "i".into());
            request.settings.initial_rebalance_delay_ms = 1_000;
            request.settings.assignment_interval_ms = 100;
        });
        let thread = thread.with_standbys(1).with_endpoint();
        self.running[at].get_or_insert(Running { thread, asked: None });
    }

    fn apply(&mut self, step: &Step) {
        let shell = &mut self.shell;
        match *step {
            Step::Act(at) => self.act(at),
            Step::LoseResponse(at) => self.running[at].iter_mut().for_each(|running| running.asked = None),
            Step::Crash(at) => self.running[at] = None,
            Step::Start(at) => self.start(at),
            Step::Leave(at) => {
                if let Some(Running { mut thread, .. }) = self.running[at].take() {
                    thread.epoch = if at == STATIC_THREAD { -2 } else { -1 };
                    submit(shell, GroupRequest::StreamsGroupHeartbeat(Box::new(thread.request())));
                }
            }
            Step::Pass(millis) => shell.pass(millis),
            Step::Grow(topic) => {
                let partitions = shell.cluster.view(topic).unwrap().partitions;
                shell.cluster.set(topic, partitions + 1);
                if topic == "in" {
                    shell.cluster.set("log", partitions + 1);
                }
            }
            Step::DeleteChangelog => shell.cluster.delete("log"),
            Step::CommitLog => shell.commit(),
            Step::Refuse(refuse) => shell.refuse_appends = refuse.then_some(ErrorCode::NotEnoughReplicas),
            Step::InstantCommit(instant) => shell.instant_commit = instant,
            Step::FailOver => shell.fail_over(usize::try_from(shell.high_watermark.0).unwrap()),
        }
        self.check_running_tasks();
    }

    /// The thread acts on its last response, if that has arrived, and sends its next heartbeat.
    fn act(&mut self, at: usize) {
        let Some(Running { thread, asked }) = &mut self.running[at] else {
            return;
        };
        if let Some(token) = asked {
            let Some(GroupResponse::StreamsGroupHeartbeat(response)) = self.shell.delivered.remove(token) else {
                return;
            };
            assert_ne!(response.error, ErrorCode::InvalidRequest, "{response:?}");
            assert_ne!(response.error, ErrorCode::GroupIdNotFound, "{response:?}");
            thread.obey(&response);
            for topic in response.topics_to_create {
                self.shell.cluster.set(topic.name.as_str(), topic.partitions);
            }
        }
        let request = GroupRequest::StreamsGroupHeartbeat(Box::new(thread.request()));
        *asked = Some(submit(&mut self.shell, request));
    }

    fn threads(&self) -> impl Iterator<Item = &Thread> {
        self.running.iter().flatten().map(|running| &running.thread)
    }

    /// Checks STR-1 and STR-3 for what the threads really run. A removed member may run tasks until it learns of that.
    fn check_running_tasks(&self) {
        let Some(group) = self.shell.shard.groups.streams("g") else {
            return;
        };
        for thread in self.threads() {
            if let Some(member) = group.members.get(&thread.joining.member_id) {
                let held: Tasks = member.current.held().cloned().collect();
                // A standby runs on until the thread learns of its promotion.
                let is_held = |task| held.contains(task) || held.contains(&Task::in_role(task, Role::Active));
                assert!(thread.tasks.iter().all(is_held), "{thread:?} runs more than {member:?}");
            }
        }
    }

    fn settle(&mut self) {
        self.apply(&Step::Refuse(false));
        self.apply(&Step::InstantCommit(true));
        self.apply(&Step::CommitLog);
        self.start(0);
        for _ in 0..12 {
            self.shell.pass(8_000);
            for at in (0..PROCESSES.len()).cycle().take(2 * PROCESSES.len()) {
                self.apply(&Step::Act(at));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 80, rng_seed: RngSeed::Fixed(46), ..ProptestConfig::default() })]

    #[test]
    fn when_it_is_quiet_every_task_runs_once(steps in prop::collection::vec(step(), 1..200)) {
        let mut world = World::new();
        for step in &steps {
            world.apply(step);
        }
        world.settle();
        prop_assert_eq!(state(&mut world.shell), StreamsGroupState::Stable);

        let all = |topic| 0..world.shell.cluster.view(topic).unwrap().partitions;
        let mut expected: Vec<Task> = Task::list(Role::Active, "0", all("in")).collect();
        expected.extend(Task::list(Role::Active, "1", all("other")));
        let processes: BTreeSet<_> = world.threads().map(|thread| &thread.joining.process_id).collect();
        if processes.len() > 1 {
            expected.extend(Task::list(Role::Standby, "0", all("in")));
        }
        let mut run: Vec<Task> = world.threads().flat_map(|thread| thread.tasks.clone()).collect();
        run.sort();
        prop_assert_eq!(run, expected);

        let topology = world.threads().next().unwrap().joining.topology.as_ref().unwrap();
        let configured = ConfiguredTopology::new(topology, &world.shell.cluster).unwrap();
        let run = world.threads().map(|thread| (thread.joining.endpoint.as_ref().unwrap(), &thread.tasks));
        let endpoints = EndpointPartitions::list(run, &configured);
        for thread in world.threads() {
            prop_assert_eq!(&thread.endpoints, &endpoints);
        }
        world.shell.check_compaction();
        prop_assert!(world.shell.loaded().same_durable_state(&world.shell.shard));
    }
}
