//! Divides a topic's partitions among connections, and runs a task for each connection.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::words::thousands;
use anyhow::Result;
use terminal::progress::Progress;
use tokio::task::JoinSet;

/// The time limit for a connection or a response.
pub(crate) const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
/// The interval of progress updates.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The partitions that share a connection to their leader.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Lane {
    pub(crate) leader: String,
    pub(crate) partitions: Vec<i32>,
}

/// At most `per_leader` lanes for each leader. `leaders` has an address for each partition.
pub(crate) fn lanes(leaders: &[String], per_leader: usize) -> Vec<Lane> {
    let mut led: BTreeMap<&String, Vec<i32>> = BTreeMap::new();
    for (partition, leader) in (0..).zip(leaders) {
        led.entry(leader).or_default().push(partition);
    }
    let mut all = Vec::new();
    for (leader, partitions) in led {
        let parts = partitions.chunks(partitions.len().div_ceil(per_leader));
        all.extend(parts.map(|part| Lane {
            leader: leader.clone(),
            partitions: part.to_vec(),
        }));
    }
    all
}

/// Runs the tasks until all have ended or one has failed. `state` returns the completed fraction and the number of
/// records, for the progress display.
pub(super) async fn run_all<T: Send + 'static>(
    tasks: impl Iterator<Item = impl Future<Output = Result<T>> + Send + 'static>,
    progress: &mut Progress,
    state: impl Fn() -> (f64, u64),
) -> Result<Vec<T>> {
    let mut running: JoinSet<Result<T>> = tasks.collect();
    let mut results = Vec::new();
    let mut look = tokio::time::interval(CHECK_INTERVAL);
    progress.restart();
    loop {
        tokio::select! {
            ended = running.join_next() => match ended {
                Some(ended) => results.push(ended??),
                None => break,
            },
            _ = look.tick() => {
                let (part, records) = state();
                progress.show(part.min(1.0), records, |rate| format!("{} records ({rate:.0}/s)", thousands(records)));
            }
        }
    }
    progress.clear();
    Ok(results)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_is_in_one_lane_to_its_leader() {
        let leaders = ["a", "b", "a", "a"].map(str::to_owned);
        let lane = |leader: &str, partitions: &[i32]| Lane {
            leader: leader.to_owned(),
            partitions: partitions.to_vec(),
        };
        assert_eq!(lanes(&leaders, 1), [lane("a", &[0, 2, 3]), lane("b", &[1])]);
        assert_eq!(
            lanes(&leaders, 2),
            [lane("a", &[0, 2]), lane("a", &[3]), lane("b", &[1])]
        );
    }
}
