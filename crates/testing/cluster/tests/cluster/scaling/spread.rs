//! The replicas and leaders of each broker, as a client sees them.

use std::collections::BTreeMap;

use anyhow::ensure;
use cluster::{Cluster, wait_until};

/// The limit of each wait.
pub(super) const SECONDS: u64 = 240;

/// Counts by broker id. Brokers without any are missing.
#[derive(Debug, Default)]
pub(super) struct Spread {
    pub(super) replicas: BTreeMap<i32, usize>,
    pub(super) leaders: BTreeMap<i32, usize>,
}

impl Spread {
    /// Waits until each partition has three replicas in sync and its preferred leader, and `is_wanted` accepts the counts.
    pub(super) fn wait(cluster: &Cluster, what: &str, is_wanted: impl Fn(&Self) -> bool) -> Self {
        let wanted = || {
            let spread = Self::read(cluster)?;
            ensure!(is_wanted(&spread), "{spread:?}");
            Ok(Some(spread))
        };
        wait_until(what, SECONDS, wanted).unwrap()
    }

    /// Whether exactly these brokers have replicas, each within a quarter of the mean.
    pub(super) fn is_even_on(&self, brokers: &[i32]) -> bool {
        let mean = self.replicas.values().sum::<usize>() / brokers.len();
        self.replicas.keys().eq(brokers) && self.replicas.values().all(|it| it.abs_diff(mean) <= mean.div_ceil(4))
    }

    fn read(cluster: &Cluster) -> anyhow::Result<Self> {
        let mut spread = Self::default();
        for topic in cluster.metadata(None)?.topics() {
            for partition in topic.partitions() {
                let (leader, replicas, isr) = (partition.leader(), partition.replicas(), partition.isr());
                ensure!(
                    replicas.len() == 3 && isr.len() == 3 && leader == replicas[0],
                    "{}-{} has the leader {leader}, the replicas {replicas:?} and the ISR {isr:?}",
                    topic.name(),
                    partition.id()
                );
                *spread.leaders.entry(leader).or_default() += 1;
                for replica in replicas {
                    *spread.replicas.entry(*replica).or_default() += 1;
                }
            }
        }
        Ok(spread)
    }
}

/// Runs a `klamm` command, which must succeed.
pub(super) fn run(cluster: &Cluster, command: &str) {
    let timeout = if command.starts_with("kafka-") {
        ""
    } else {
        " --timeout 2m"
    };
    let command = format!("{command}{timeout} --bootstrap-server {}", cluster.nodes()[0].address());
    let output = cluster.klamm(&command.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
}
