//! Measures how long a cluster of three nodes takes to elect an active controller. Each round runs two experiments:
//!
//! 1. The active controller is killed with `kill -9`. The time runs from the kill until another node reports that it is
//!    the active controller.
//! 2. All nodes are killed with `kill -9` at once, and then restarted. The time runs from the restart until a node
//!    reports that it is the active controller.
//!
//! `cargo run --release -p cluster --example elections -- [ROUNDS]` prints each experiment's times in milliseconds. The
//! default is 10 rounds.

use std::time::Instant;

use anyhow::{Context, Result};
use cluster::{Cluster, wait_until};

#[expect(clippy::print_stdout, reason = "a report for people")]
fn main() -> Result<()> {
    let rounds: usize = std::env::args().nth(1).map_or(Ok(10), |text| text.parse())?;
    let mut cluster = Cluster::start(3)?;
    let (mut one, mut all) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let active = active(&cluster, &[])?;
        cluster.kill9(active)?;
        let killed = Instant::now();
        wait_until("another active controller", 30, || {
            self::active(&cluster, &[active]).map(Some)
        })?;
        one.push(killed.elapsed().as_millis());
        cluster.restart(active)?;
        ready(&cluster)?;

        cluster.kill9_all()?;
        let restarted = Instant::now();
        cluster.start_all()?;
        wait_until("an active controller", 30, || self::active(&cluster, &[]).map(Some))?;
        all.push(restarted.elapsed().as_millis());
        ready(&cluster)?;
    }
    one.sort_unstable();
    all.sort_unstable();
    println!("after a kill of the active controller, ms: {one:?}");
    println!("after a restart of all killed nodes, ms: {all:?}");
    Ok(())
}

fn active(cluster: &Cluster, without: &[i32]) -> Result<i32> {
    let mut nodes = cluster.nodes().iter().filter(|node| !without.contains(&node.id()));
    let active = nodes.find(|node| {
        let metrics = node.http_get("metrics");
        metrics.is_ok_and(|(_, text)| text.lines().any(|line| line == "klamm_controller_active 1"))
    });
    active
        .map(cluster::Node::id)
        .context("there is no active controller yet")
}

fn ready(cluster: &Cluster) -> Result<()> {
    cluster.nodes().iter().try_for_each(|node| node.wait_until_ready(60))
}
