//! A test cluster with what the controller's task and the brokers do for the balancer.

use std::collections::BTreeMap;

use types::{BrokerId, ErrorCode, TopicIdPartition};

use super::cluster::{Cluster, code};
use crate::control::{BalancerRound, Loads, Situation};
use crate::image::numbers;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{BalanceAction, BalanceCall, BalanceStatus, BalancerStep, BalancerStepResponse, LoadReport};

pub(super) struct Balanced {
    pub(super) cluster: Cluster,
    /// The size that the brokers report for each replica. `None`: they don't report.
    pub(super) replica_bytes: Option<u64>,
    /// For how long the dead brokers have been dead.
    pub(super) dead_ms: i64,
    pub(super) ids: Vec<TopicIdPartition>,
}

pub(super) fn call(action: BalanceAction, broker_id: i32) -> BalanceCall {
    BalanceCall {
        action: action.into(),
        broker_id,
        ..BalanceCall::default()
    }
}

impl Balanced {
    /// Topics `t0`, `t1` and so on, each with one partition of 100 MB on `replicas`. The min ISR is 2.
    pub(super) fn new(brokers: i32, topics: usize, replicas: &[i32]) -> Self {
        let mut cluster = Cluster::with_brokers(brokers, 2);
        let ids = (0..topics)
            .map(|at| cluster.topic(&format!("t{at}"), replicas))
            .collect();
        Self {
            cluster,
            replica_bytes: Some(100_000_000),
            dead_ms: 0,
            ids,
        }
    }

    pub(super) fn send(&mut self, call: BalanceCall) -> ErrorCode {
        code(self.cluster.request(Request::Balance(call)).error_code)
    }

    pub(super) fn act(&mut self, action: BalanceAction, broker: i32) {
        assert_eq!(self.send(call(action, broker)), ErrorCode::None);
    }

    fn look<T>(&self, look: impl FnOnce(&Situation<'_>) -> T) -> T {
        let (image, mut loads) = (&self.cluster.image, Loads::default());
        for (broker, bytes) in image
            .brokers()
            .filter_map(|broker| Some((broker.id, self.replica_bytes?)))
        {
            loads.set(
                image,
                &LoadReport {
                    broker_id: broker.0,
                    replicas: 1,
                    bytes,
                    ..LoadReport::default()
                },
            );
        }
        self.look_with(&loads, look)
    }

    pub(super) fn look_with<T>(&self, loads: &Loads, look: impl FnOnce(&Situation<'_>) -> T) -> T {
        let image = &self.cluster.image;
        look(&Situation {
            image,
            loads,
            dead_ms: &BTreeMap::from_iter(image.dead_brokers().map(|id| (id, self.dead_ms))),
            defaults: &self.cluster.defaults,
            now: self.cluster.now,
        })
    }

    pub(super) fn round(&self) -> BalancerRound {
        self.look(|situation| situation.round())
    }

    pub(super) fn status(&self) -> BalanceStatus {
        self.look(|situation| situation.status(false))
    }

    pub(super) fn take(&mut self, step: BalancerStep) -> BalancerStepResponse {
        match self.cluster.request(Request::BalancerStep(step)).response {
            Some(Response::BalancerStep(done)) => done,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn step(&mut self) -> BalancerStepResponse {
        self.take(self.round().step.unwrap_or_default())
    }

    /// Lets all moves end, until the balancer has nothing to do.
    pub(super) fn settle(&mut self) {
        for _ in 0..100 {
            let running = Vec::from_iter(self.cluster.image.running_moves().map(|(id, _)| id));
            for id in running {
                let mut isr = self.replicas(id);
                isr.retain(|broker| self.cluster.image.is_active(BrokerId(*broker)));
                self.cluster.propose(id, &isr);
            }
            let Some(step) = self.round().step else { return };
            self.take(step);
        }
        panic!("no rest: {:?}", self.status());
    }

    pub(super) fn replicas(&self, id: TopicIdPartition) -> Vec<i32> {
        numbers(&self.cluster.partition(id).replicas)
    }

    pub(super) fn count(&self, broker: i32) -> usize {
        self.cluster.image.replicas_on(BrokerId(broker))
    }
}
