//! Slow disks and busy nodes (RAFT-12).

use tokio::time::{Instant, sleep};

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const STALL: Duration = Duration::from_secs(3_600);

impl Cluster {
    async fn settled(nodes: i32, seed: u64, change: fn(&mut QuorumConfig)) -> Self {
        let mut cluster = Self {
            change,
            ..Self::new(nodes)
        };
        seed_randomness(Some(seed));
        for node in 1..=nodes {
            cluster.sync_times.entry(node).or_default();
            cluster.start(node).await.unwrap();
        }
        cluster.agree(cluster.write("a").await).await;
        cluster
    }

    fn sync_in(&self, time: Duration) {
        self.sync_times
            .values()
            .for_each(|of_node| of_node.send_modify(|old| *old = time));
    }

    fn term(&self) -> u64 {
        self.running().iter().map(|quorum| quorum.status().term).max().unwrap()
    }

    /// Returns the time until another controller is active.
    async fn lose_leader(&mut self, is_silent: bool) -> Duration {
        let leader = self.active().await.node_id().0;
        self.hub.silent.lock().extend(is_silent.then_some(port(leader)));
        self.kill(leader).await;
        let began = Instant::now();
        self.active().await;
        began.elapsed()
    }

    async fn assert_leader_stays(&self) {
        let (mut leadership, term) = (self.active().await.leadership(), self.term());
        leadership.mark_unchanged();
        for index in 0..8 {
            self.write(&format!("stays-{index}")).await;
            sleep(SECOND).await;
        }
        assert_eq!(self.term(), term);
        assert!(!leadership.has_changed().unwrap());
    }
}

#[tokio::test(start_paused = true)]
async fn a_controller_is_elected_within_ten_syncs_and_2_s_and_stays() {
    for sync_ms in [5, 300, 1_000, 3_000] {
        for (nodes, is_silent) in [(3, false), (3, true), (5, false), (5, true)] {
            // Snapshots make the nodes purge their logs.
            let mut cluster = Cluster::settled(nodes, sync_ms, |config| config.snapshot_entries = 3).await;
            let sync = Duration::from_millis(sync_ms);
            cluster.sync_in(sync);
            let took = cluster.lose_leader(is_silent).await;
            assert!(took <= sync * 10 + SECOND * 2, "{nodes} nodes, {sync:?}: {took:?}");
            cluster.assert_leader_stays().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_quick_voter_waits_for_a_slow_one_that_it_needs() {
    for (after_leader, is_silent) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut cluster = Cluster::settled(3, 1, |_| {}).await;
        let slow = (cluster.active().await.node_id().0 + after_leader) % 3 + 1;
        cluster.sync_times[&slow].send_replace(SECOND * 3);
        let took = cluster.lose_leader(is_silent).await;
        assert!(took <= SECOND * 17, "{took:?}");
        cluster.assert_leader_stays().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_controller_stays_active_through_a_stall_of_all_disks() {
    let cluster = Cluster::settled(3, 1, |_| {}).await;
    let (active, began) = (cluster.active().await, Instant::now());
    let leadership = active.leadership();
    cluster.sync_in(STALL);
    let writing = async {
        cluster.write("b").await;
        began.elapsed()
    };
    let (took, ()) = tokio::join!(writing, async {
        sleep(SECOND * 60).await;
        assert!(!active.undisputed_for().is_zero());
        cluster.sync_in(Duration::ZERO);
    });
    assert_eq!(took.as_secs(), 60);
    assert!(!leadership.has_changed().unwrap());
}

#[tokio::test(start_paused = true)]
async fn an_election_in_a_stall_names_the_disk_and_ends_with_the_stall() {
    let mut cluster = Cluster::settled(3, 1, |_| {}).await;
    cluster.sync_in(STALL);
    cluster.kill(cluster.active().await.node_id().0).await;
    sleep(SECOND * 60).await;
    let reasons = Vec::from_iter(cluster.running().iter().filter_map(MetadataQuorum::waiting_for));
    assert!(
        reasons.iter().any(|it| it.contains("the disk of /metadata")),
        "{reasons:?}"
    );
    cluster.sync_in(Duration::ZERO);
    let began = Instant::now();
    cluster.write("b").await;
    assert!(began.elapsed() < SECOND * 2);
}

#[tokio::test(start_paused = true)]
async fn the_fetch_timeout_delays_only_the_failover_of_a_silent_leader() {
    for (is_silent, expected_ms) in [(true, 5_700..8_100), (false, 0..500)] {
        let mut cluster = Cluster::settled(3, 1, |config| config.fetch_timeout = SECOND * 8).await;
        let took = cluster.lose_leader(is_silent).await;
        assert!(expected_ms.contains(&took.as_millis()), "{took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_leader_may_be_silent_for_longer_but_not_for_ever() {
    let mut cluster = Cluster::settled(3, 1, |_| {}).await;
    cluster.delays.set_link_queue(Some(SECOND / 4));
    let took = cluster.lose_leader(true).await;
    assert!((7_200..8_100).contains(&took.as_millis()), "{took:?}");
}
