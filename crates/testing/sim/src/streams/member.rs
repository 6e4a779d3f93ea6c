//! A stream thread, as a member of the streams group. As in Java's client, a heartbeat reports the tasks only when they
//! have changed, or when it is repeated.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use types::ErrorCode;
use wire::messages::streams_group_heartbeat_response::TaskIds;
use wire::messages::{GroupId, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use super::ledger::{SharedLedger, Standing, Tenure, Thread};
use super::topology::{Role, Task, Tasks, task_ids, tasks_of, topology};
use crate::clients::{Clients, GROUP};
use crate::epochs::Exchange;
use crate::transactions::{Router, Target};

/// The time within which a member must give up a task.
const REBALANCE_MS: u16 = 1_500;
/// After these errors a member joins anew. Any other error ends a real stream thread, and fails the run.
const FENCED: &[ErrorCode] = &[ErrorCode::UnknownMemberId, ErrorCode::FencedMemberEpoch];
/// The errors for a member that leaves before it has joined. The group may not exist yet.
const NOT_JOINED: &[ErrorCode] = &[ErrorCode::UnknownMemberId, ErrorCode::GroupIdNotFound];

struct Member {
    thread: Thread,
    router: Router,
    ledger: SharedLedger,
    version: i16,
    epoch: i32,
    /// The tasks that the member holds, each with the index of its tenure in the ledger.
    held: BTreeMap<(Task, Role), usize>,
    /// An assignment for which the member must give up tasks, and when it will have done so.
    pending: Option<(Tasks, u64)>,
    must_report: bool,
}

/// Runs one thread of this process after the other, until the run ends.
pub(super) async fn run(clients: Clients, ledger: SharedLedger, process: usize, seed: u64) {
    let mut dice = StdRng::seed_from_u64(seed);
    loop {
        ledger.lock().members += 1;
        let member = ledger.lock().members;
        let mut member = Member {
            thread: Thread { process, member },
            router: Router::new(clients.clone(), dice.random()).expecting(FENCED),
            ledger: ledger.clone(),
            version: dice.random_range(0..2),
            epoch: 0,
            held: BTreeMap::new(),
            pending: None,
            must_report: true,
        };
        member.router.client.rest(0..1_500).await;
        member.work().await;
    }
}

impl Member {
    async fn work(mut self) {
        let ends_ms = self.now_ms() + self.dice().random_range(500..9_000);
        while self.is_calm() || self.now_ms() < ends_ms {
            self.heartbeat().await;
            if !self.is_calm() && self.dice().random_ratio(1, 80) {
                self.router.client.clients.count_fault("paused member");
                self.router.client.rest(800..2_000).await;
            }
        }
        self.ledger.lock().standings.remove(&self.thread);
        if self.dice().random_bool(0.5) {
            self.router.client.clients.count_fault("crashed member");
            return;
        }
        let leave = self.request(-1);
        if self.epoch == 0 {
            self.router = self.router.expecting(NOT_JOINED);
        }
        let sent = self
            .router
            .ask(Target::Group, self.version, &leave, |it| Some(it.error_code));
        let _ = sent.await;
    }

    async fn heartbeat(&mut self) {
        let now_ms = self.now_ms();
        if let Some((tasks, _)) = self.pending.take_if(|(_, due_ms)| *due_ms <= now_ms) {
            self.hold(&tasks);
        }
        let mut request = self.request(self.epoch);
        if self.epoch == 0 {
            request.rebalance_timeout_ms = REBALANCE_MS.into();
            request.topology = Some(topology());
            request.process_id = Some(format!("process-{}", self.thread.process).into());
            request.client_tags = Some(Vec::new());
        }
        if self.must_report {
            request.active_tasks = Some(task_ids(&self.tasks(), Role::Active));
            request.standby_tasks = Some(task_ids(&self.tasks(), Role::Standby));
            request.warmup_tasks = Some(Vec::new());
        }
        self.must_report = true;
        let sent = self
            .router
            .attempt(Target::Group, self.version, &request, |it| Some(it.error_code));
        match sent.await {
            Some((exchange, Ok(response))) => {
                self.on_response(&response, exchange);
                if !self.must_report {
                    let interval = u64::from(response.heartbeat_interval_ms.unsigned_abs());
                    self.router.client.rest(interval..interval + 10).await;
                }
            }
            Some((_, Err(_))) => {
                (self.epoch, self.pending) = (0, None);
                self.hold(&Tasks::new());
            }
            None => {}
        }
    }

    fn on_response(&mut self, response: &StreamsGroupHeartbeatResponse, exchange: Exchange) {
        (self.epoch, self.must_report) = (response.member_epoch, false);
        for tenure in self.held.values() {
            self.ledger.lock().tenures[*tenure].confirmed_ms = Some(exchange.sent_ms);
        }
        if let (Some(active), Some(standby)) = (&response.active_tasks, &response.standby_tasks) {
            let of = |entries: &[TaskIds], role| -> Tasks {
                let entries = entries.iter();
                entries
                    .flat_map(|it| tasks_of(&it.subtopology_id, &it.partitions, role))
                    .collect()
            };
            self.on_assignment(&of(active, Role::Active) | &of(standby, Role::Standby));
        }
        let standing = Standing {
            epoch: self.epoch,
            tasks: self.tasks(),
            heard_ms: exchange.sent_ms,
        };
        self.ledger.lock().standings.insert(self.thread, standing);
    }

    fn on_assignment(&mut self, tasks: Tasks) {
        if self.is_calm() || self.tasks().is_subset(&tasks) {
            self.pending = None;
            self.hold(&tasks);
            return;
        }
        let longest = if self.dice().random_ratio(1, 10) {
            2 * REBALANCE_MS
        } else {
            REBALANCE_MS / 2
        };
        let due_ms = self.now_ms() + u64::from(self.dice().random_range(0..longest));
        let due_ms = self.pending.as_ref().map_or(due_ms, |(_, earlier)| *earlier);
        self.pending = Some((tasks, due_ms));
    }

    /// Gives up the other tasks, and takes the new ones.
    fn hold(&mut self, tasks: &Tasks) {
        self.must_report |= self.tasks() != *tasks;
        self.held.retain(|task, _| tasks.contains(task));
        let (since_ms, tenures) = (self.now_ms(), &mut self.ledger.lock().tenures);
        for (task, role) in tasks {
            self.held.entry((task.clone(), *role)).or_insert_with(|| {
                tenures.push(Tenure {
                    thread: self.thread,
                    task: task.clone(),
                    role: *role,
                    since_ms,
                    confirmed_ms: None,
                });
                tenures.len() - 1
            });
        }
    }

    fn request(&self, epoch: i32) -> StreamsGroupHeartbeatRequest {
        StreamsGroupHeartbeatRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_member_id(format!("member-{}", self.thread.member).into())
            .with_member_epoch(epoch)
    }

    fn tasks(&self) -> Tasks {
        self.held.keys().cloned().collect()
    }

    fn is_calm(&self) -> bool {
        self.ledger.lock().is_calm
    }

    fn dice(&mut self) -> &mut StdRng {
        &mut self.router.client.dice
    }

    fn now_ms(&self) -> u64 {
        self.router.client.clients.now_ms()
    }
}
