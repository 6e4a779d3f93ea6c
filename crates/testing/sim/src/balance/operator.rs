//! The operator's jobs. Each leaves three brokers that may get replicas, so the cluster can always finish it.

use std::time::Duration;

use metadata::proto::{BalanceAction, BalanceCall, BalanceReply, BalanceStatus};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use types::BrokerId;
use wire::OwnCall as _;
use wire::messages::DescribeClusterRequest;

use super::shape::{HOSTS, Policy};
use crate::clients::{Client, TOPIC};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::keeping::{Action, Administrator};
use crate::mirror::Outcome;
use crate::view::event_partitions;
use crate::world::World;

/// Longer than a broker tries to reach the controller. So no abandoned call takes effect after a later one.
const ANSWER: Duration = Duration::from_secs(35);

/// What the operator wants of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Cordon,
    Maintenance,
    Drain,
    /// A drain of a lost broker to this one, with `--remove`.
    Replace(NodeId),
}

impl World {
    /// Starts a job that the cluster's state allows.
    pub(super) fn random_job(&mut self) -> Outcome {
        loop {
            let state = &self.balancing;
            let open = state.open();
            let node = open[self.dice.random_range(0..open.len())];
            let is_replacement = state.orders.values().any(|it| *it == Order::Replace(node));
            let can_close = open.len() > 3 && !is_replacement;
            let (can_add, can_lose) = (state.last_started < HOSTS, state.lost.is_empty());
            let closed = state.living().into_iter().find(|it| !open.contains(it));
            return match (self.dice.random_range(0..15), closed) {
                (0..2, _) if can_add => self.add_broker().map(drop),
                (2..5, _) if can_close => self.give_order(node, Order::Drain),
                (5, _) if can_close => self.give_order(node, Order::Cordon),
                (6..8, _) if can_close => self.give_order(node, Order::Maintenance),
                (8, _) if can_add && can_lose => self.replace_broker(node),
                (9, _) if can_close && can_lose && state.shape.policy == Policy::All => self.lose_broker(node),
                (10..13, Some(closed)) => self.resume_broker(closed),
                (13, _) => self.balance_or_cancel(),
                (14, _) => self.move_by_hand(),
                _ => continue,
            };
        }
    }

    pub(super) fn wait_for_living_brokers(&mut self) -> Outcome {
        self.wait("a broker did not register", |world| {
            let (image, living) = (world.watched_image(), world.balancing.living());
            living.into_iter().all(|node| image.is_active(BrokerId(node)))
        })
    }

    pub(super) fn add_broker(&mut self) -> Outcome<NodeId> {
        self.clients.count_fault("new broker");
        self.balancing.last_started += 1;
        let node = self.balancing.last_started;
        if let Some(host) = self.hosts.get_mut(&node) {
            host.start_at = Some(self.now_ms);
        }
        self.wait_for_living_brokers()?;
        Ok(node)
    }

    /// Kills a broker for good, once other replicas have all its records.
    pub(super) fn lose_broker(&mut self, node: NodeId) -> Outcome {
        self.wait("the replicas did not get in sync", World::can_lose_a_broker)?;
        self.clients.count_fault("lost broker");
        self.inflict(Fault::Kill(vec![(node, 0)]))?;
        if let Some(host) = self.hosts.get_mut(&node) {
            host.start_at = None;
        }
        self.balancing.lost.insert(node);
        Ok(())
    }

    pub(super) fn replace_broker(&mut self, old: NodeId) -> Outcome {
        self.lose_broker(old)?;
        let new = self.add_broker()?;
        self.give_order(old, Order::Replace(new))
    }

    pub(super) fn give_order(&mut self, node: NodeId, order: Order) -> Outcome {
        let (kind, action, replacement) = match order {
            Order::Cordon => ("cordon", BalanceAction::Cordon, None),
            Order::Maintenance => ("maintenance", BalanceAction::Maintenance, None),
            Order::Drain => ("drain", BalanceAction::Drain, None),
            Order::Replace(new) => ("replace", BalanceAction::Drain, Some(new)),
        };
        self.balancing.orders.insert(node, order);
        let call = BalanceCall {
            replacement,
            remove: replacement.is_some(),
            ..call(action, node)
        };
        self.command(kind, call)
    }

    pub(super) fn end_a_maintenance(&mut self) -> Outcome {
        let mut orders = self.balancing.orders.iter();
        let node = orders.find_map(|(node, order)| (*order == Order::Maintenance).then_some(*node));
        node.map_or(Ok(()), |node| self.resume_broker(node))
    }

    fn resume_broker(&mut self, node: NodeId) -> Outcome {
        self.balancing.orders.remove(&node);
        self.command("resume", call(BalanceAction::Resume, node))
    }

    pub(super) fn request_balance(&mut self) -> Outcome {
        self.balancing.watch.is_balance_requested = true;
        self.command("balance", call(BalanceAction::Balance, 0))
    }

    fn balance_or_cancel(&mut self) -> Outcome {
        self.request_balance()?;
        if self.dice.random_ratio(1, 3) {
            self.command("cancel", call(BalanceAction::Cancel, 0))?;
            // It also ends the filling of new brokers.
            let started = (1..=self.balancing.last_started).map(BrokerId);
            self.balancing.watch.served.extend(started);
        }
        Ok(())
    }

    /// Reassigns a partition with Kafka's request, also one that the balancer is moving.
    fn move_by_hand(&mut self) -> Outcome {
        let Some(id) = event_partitions(&self.watched_image()).choose(&mut self.dice).copied() else {
            return Ok(());
        };
        let mut target = self.balancing.open();
        target.shuffle(&mut self.dice);
        target.truncate(3);
        self.clients.count_fault("operator's move");
        self.balancing.watch.expect_operator(id, &target);
        self.change_topic(TOPIC, Action::Reassign(id.partition.0, Some(target)))
    }

    /// Repeats a request until it is confirmed.
    pub(crate) fn change_topic(&mut self, topic: &'static str, action: Action) -> Outcome {
        let what = format!("{action:?} of {topic}");
        self.note(format_args!("{what}"));
        let mut administrator = Administrator::without_ledger(Client::new(self.clients.clone(), self.seed()));
        self.perform(&what, async move {
            loop {
                let node = administrator.client.any_broker();
                if administrator.act(node, topic, &action).await {
                    return;
                }
                administrator.client.back_off().await;
            }
        })
    }

    pub(super) fn balance_status(&mut self) -> Outcome<BalanceStatus> {
        self.call_balancer(call(BalanceAction::Describe, 0))
    }

    fn command(&mut self, kind: &'static str, call: BalanceCall) -> Outcome {
        self.note(format_args!("{call:?}"));
        self.clients.count_fault(kind);
        self.call_balancer(call).map(drop)
    }

    fn call_balancer(&mut self, call: BalanceCall) -> Outcome<BalanceStatus> {
        let client = Client::new(self.clients.clone(), self.seed());
        self.perform(&format!("{call:?}"), insist(client, call))
    }
}

/// Orders the drain of a broker.
pub(crate) async fn drain(client: Client, node: NodeId) {
    insist(client, call(BalanceAction::Drain, node)).await;
}

/// Repeats a call until it succeeds.
async fn insist(mut client: Client, call: BalanceCall) -> BalanceStatus {
    let request = call.request();
    loop {
        match ask(&mut client, &request).await {
            Some(reply) if reply.error_code == 0 => return reply.status.unwrap_or_default(),
            reply => tracing::info!(?reply, "a call to the balancer failed"),
        }
        client.back_off().await;
    }
}

fn call(action: BalanceAction, broker_id: NodeId) -> BalanceCall {
    BalanceCall {
        action: action.into(),
        broker_id,
        ..BalanceCall::default()
    }
}

async fn ask(client: &mut Client, request: &DescribeClusterRequest) -> Option<BalanceReply> {
    let node = client.any_broker();
    let response = client.call(node, 0, request, ANSWER).await.ok()?;
    BalanceCall::reply_in(&response).ok()?
}
