//! Voters whose metadata log was restored from an older copy.

use super::*;

/// A running node that doesn't lead.
async fn follower(cluster: &Cluster) -> i32 {
    let active = cluster.active().await.node_id();
    let followers = cluster.running().into_iter().map(|quorum| quorum.node_id());
    followers
        .filter(|node| *node != active)
        .map(|node| node.0)
        .max()
        .unwrap()
}

/// Copies a stopped node's disk, lets the node run for a while, and stops it again. Returns the copy.
async fn older_copy(cluster: &mut Cluster, node: i32) -> MemoryFileSystem {
    cluster.kill(node).await;
    let copy = cluster.disks[&node].copy();
    cluster.start(node).await.unwrap();
    for number in 0..5 {
        let offset = cluster.write(&format!("forgotten-{number}")).await;
        cluster.agree(offset).await;
    }
    cluster.kill(node).await;
    copy
}

fn voter_directories(quorum: &MetadataQuorum, node: i32) -> Vec<DirectoryId> {
    let voters = quorum.status().voters.into_iter();
    let of_node = voters.filter(|voter| voter.node_id == BrokerId(node));
    of_node.map(|voter| voter.directory_id).collect()
}

#[tokio::test(start_paused = true)]
async fn a_restored_voter_joins_anew_with_another_directory_id() {
    let mut cluster = Cluster::started(3).await;
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let node = follower(&cluster).await;
    let former = cluster.node(node).directory_id();
    let copy = older_copy(&mut cluster, node).await;
    cluster.disks.insert(node, copy);
    let restored = cluster.start(node).await.unwrap();
    assert_ne!(restored.directory_id(), former);
    let directory = restored.directory_id();
    eventually("the new directory as the node's only voter", || {
        (voter_directories(&cluster.running()[0], node) == [directory]).then_some(())
    })
    .await;
    let offset = cluster.write("b").await;
    cluster.agree(offset).await;
    // The node is a full voter under its new directory id. With another voter down, this write needs the node for a
    // majority.
    let other = (1..=3).find(|other| *other != node).unwrap();
    cluster.kill(other).await;
    cluster.write("c").await;
}

/// Restores a follower while the other follower is down. Returns both.
async fn restored_while_another_is_down(cluster: &mut Cluster) -> (i32, i32) {
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let node = follower(cluster).await;
    let former = cluster.node(node).directory_id();
    let copy = older_copy(cluster, node).await;
    let leader = cluster.active().await.node_id().0;
    let down = (1..=3).find(|other| *other != node && *other != leader).unwrap();
    cluster.kill(down).await;
    cluster.disks.insert(node, copy);
    assert_eq!(cluster.start(node).await.unwrap().directory_id(), former);
    (node, down)
}

/// Whether any running node is the active controller after many election time-outs.
async fn elects(cluster: &Cluster) -> bool {
    tokio::time::sleep(Duration::from_secs(30)).await;
    let running = cluster.running();
    running.iter().any(|quorum| quorum.leadership().borrow().active)
}

#[tokio::test(start_paused = true)]
async fn a_restored_voter_stays_one_and_waits_while_another_is_down() {
    let mut cluster = Cluster::started(3).await;
    let (node, down) = restored_while_another_is_down(&mut cluster).await;
    assert!(!elects(&cluster).await);
    cluster.start(down).await.unwrap();
    let offset = cluster.write("b").await;
    cluster.agree(offset).await;
    assert_eq!(offset, MetadataOffset(7));
    // The directory no longer counts as a copy.
    assert!(elects(&cluster).await);
    cluster.kill(down).await;
    cluster.kill(node).await;
    cluster.start(node).await.unwrap();
    cluster.write("c").await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_can_end_the_wait_of_a_restored_voter() {
    let mut cluster = Cluster::started(3).await;
    let (node, _) = restored_while_another_is_down(&mut cluster).await;
    cluster.kill(node).await;
    cluster.change = |config| config.accepts_loss = true;
    cluster.start(node).await.unwrap();
    let offset = cluster.write("b").await;
    cluster.agree(offset).await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_voter_forms_no_majority_with_one_that_lags() {
    for loses_promises in [false, true] {
        let mut cluster = Cluster::started(3).await;
        let offset = cluster.write("a").await;
        cluster.agree(offset).await;
        let restored = follower(&cluster).await;
        let leader = cluster.active().await.node_id().0;
        let behind = (1..=3).find(|other| *other != restored && *other != leader).unwrap();
        let copy = cluster.disks[&restored].copy();
        cluster.kill(behind).await;
        cluster.write("forgotten").await;
        cluster.kill(restored).await;
        if loses_promises {
            cluster.power_cut(leader, 1).await;
        } else {
            cluster.kill(leader).await;
        }
        cluster.disks.insert(restored, copy);
        cluster.start(behind).await.unwrap();
        for _ in 0..2 {
            cluster.start(restored).await.unwrap();
            assert!(!elects(&cluster).await);
            cluster.kill(restored).await;
        }
        for node in [restored, leader] {
            cluster.start(node).await.unwrap();
        }
        let offset = cluster.write("b").await;
        assert_eq!(offset, MetadataOffset(3));
        cluster.agree(offset).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_from_before_the_node_joined_gets_another_directory_id() {
    let mut cluster = Cluster::new(3);
    let former = cluster.start(3).await.unwrap().directory_id();
    let copy = cluster.disks[&3].copy();
    for node in [1, 2] {
        cluster.start(node).await.unwrap();
    }
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    cluster.kill(3).await;
    cluster.disks.insert(3, copy);
    assert_ne!(cluster.start(3).await.unwrap().directory_id(), former);
    cluster.agree(offset).await;
}

#[tokio::test(start_paused = true)]
async fn a_backup_of_a_running_voter_is_recognised_after_it_was_written_over_the_files() {
    let mut cluster = Cluster::started(3).await;
    cluster.write("a").await;
    let path = cluster.config(1).directory.join("origin");
    let backup = storage::read_file(&cluster.disks[&1], &path).unwrap().unwrap();
    cluster.write("b").await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    for node in [1, 2] {
        cluster.kill(node).await;
    }
    let file = storage::FileSystem::open(&cluster.disks[&1], &path, storage::OpenMode::READ_WRITE).unwrap();
    file.set_len(0).unwrap();
    file.write_all_at(&backup, 0).unwrap();
    cluster.start(1).await.unwrap();
    assert!(!elects(&cluster).await);
}

/// Whether each running node takes the cluster for a possible clone, after many rounds of questions.
async fn clone_doubts(cluster: &Cluster) -> Vec<bool> {
    assert!(elects(cluster).await);
    cluster.running().iter().map(MetadataQuorum::may_be_clone).collect()
}

async fn restart_all(cluster: &mut Cluster, copied: &[i32]) {
    for node in 1..=3 {
        cluster.kill(node).await;
    }
    for node in copied {
        cluster.disks.insert(*node, cluster.disks[node].copy());
    }
    for node in 1..=3 {
        cluster.start(node).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn every_leader_of_a_clone_knows_it_until_one_has_begun_a_generation() {
    let mut cluster = Cluster::started(3).await;
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    restart_all(&mut cluster, &[1, 2]).await;
    assert_eq!(clone_doubts(&cluster).await, [false; 3], "voter 3 is the original");

    restart_all(&mut cluster, &[1, 2, 3]).await;
    assert_eq!(clone_doubts(&cluster).await, [true; 3]);
    let first = cluster.active().await.node_id().0;
    cluster.kill(first).await;
    assert_eq!(clone_doubts(&cluster).await, [true; 2]);
    cluster.start(first).await.unwrap();
    restart_all(&mut cluster, &[]).await;
    assert_eq!(clone_doubts(&cluster).await, [true; 3]);

    cluster.active().await.on_own_generation();
    assert_eq!(clone_doubts(&cluster).await, [false; 3]);
    restart_all(&mut cluster, &[]).await;
    assert_eq!(clone_doubts(&cluster).await, [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_whole_quorum_moves_to_copies_of_its_disks() {
    for voters in [1, 2, 3, 5] {
        let mut cluster = Cluster::started(voters).await;
        cluster.write("a").await;
        for node in 1..=voters {
            cluster.kill(node).await;
            cluster.disks.insert(node, cluster.disks[&node].copy());
        }
        for node in 1..=voters {
            cluster.start(node).await.unwrap();
        }
        assert_eq!(cluster.write("b").await, MetadataOffset(2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_from_before_a_voter_was_replaced_catches_up() {
    let mut cluster = Cluster::started(3).await;
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let copy = cluster.disks[&1].copy();
    cluster.kill(2).await;
    cluster.wipe(2);
    let directory = cluster.start(2).await.unwrap().directory_id();
    eventually("the new directory as the node's only voter", || {
        (voter_directories(&cluster.node(1), 2) == [directory]).then_some(())
    })
    .await;
    cluster.write("b").await;
    cluster.kill(1).await;
    cluster.disks.insert(1, copy);
    cluster.start(1).await.unwrap();
    let offset = cluster.write("c").await;
    cluster.agree(offset).await;
}

/// In a quorum of two, admitting a new directory id needs both voters. So the restored voter can't empty its directory
/// and rejoin.
#[tokio::test(start_paused = true)]
async fn a_restored_voter_of_two_stays_one() {
    let mut cluster = Cluster::started(2).await;
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let node = follower(&cluster).await;
    let former = cluster.node(node).directory_id();
    let copy = cluster.disks[&node].copy();
    for number in 0..5 {
        let offset = cluster.write(&format!("forgotten-{number}")).await;
        cluster.agree(offset).await;
    }
    cluster.kill(node).await;
    cluster.disks.insert(node, copy);
    assert_eq!(cluster.start(node).await.unwrap().directory_id(), former);
    let offset = cluster.write("b").await;
    cluster.agree(offset).await;
}

#[tokio::test(start_paused = true)]
async fn two_restored_voters_of_three_lose_nothing_and_are_replaced_one_after_the_other_at_most() {
    let mut cluster = Cluster::started(3).await;
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let leader = cluster.active().await.node_id().0;
    let others: Vec<i32> = (1..=3).filter(|node| *node != leader).collect();
    let copies: Vec<MemoryFileSystem> = others.iter().map(|node| cluster.disks[node].copy()).collect();
    for number in 0..5 {
        let offset = cluster.write(&format!("forgotten-{number}")).await;
        cluster.agree(offset).await;
    }
    for (node, copy) in others.iter().zip(copies) {
        cluster.kill(*node).await;
        cluster.disks.insert(*node, copy);
    }
    for node in &others {
        cluster.start(*node).await.unwrap();
    }
    let offset = cluster.write("b").await;
    assert_eq!(offset, MetadataOffset(7));
    cluster.agree(offset).await;
    assert_eq!(cluster.active().await.status().voters.len(), 3);
}

/// The old leader remembers across its own restart what the restored voter had acknowledged. The test starts the old
/// leader before the lagging voter.
#[tokio::test(start_paused = true)]
async fn a_voter_restored_while_all_were_down_elects_nobody_who_lacks_what_it_had() {
    for _ in 0..5 {
        let mut cluster = Cluster::started(3).await;
        let offset = cluster.write("a").await;
        cluster.agree(offset).await;
        let restored = follower(&cluster).await;
        let leader = cluster.active().await.node_id().0;
        let behind = (1..=3).find(|other| *other != restored && *other != leader).unwrap();
        let copy = cluster.disks[&restored].copy();
        cluster.kill(behind).await;
        for number in 0..5 {
            cluster.write(&format!("forgotten-{number}")).await;
        }
        for node in [restored, leader] {
            cluster.kill(node).await;
        }
        cluster.disks.insert(restored, copy);
        for node in [leader, restored, behind] {
            cluster.start(node).await.unwrap();
        }
        let offset = cluster.write("b").await;
        assert_eq!(offset, MetadataOffset(7));
        cluster.agree(offset).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_observer_gets_the_log_again() {
    let mut cluster = Cluster::started(3).await;
    cluster.change = |config| config.wants_vote = false;
    cluster.start(4).await.unwrap();
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let copy = older_copy(&mut cluster, 4).await;
    cluster.disks.insert(4, copy);
    cluster.start(4).await.unwrap();
    let offset = cluster.write("b").await;
    cluster.agree(offset).await;
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_never_costs_a_voter_its_vote() {
    for seed in 0..20 {
        let mut cluster = Cluster::started(3).await;
        let directories: Vec<DirectoryId> = (1..=3).map(|node| cluster.node(node).directory_id()).collect();
        for number in 0..5 {
            cluster.write(&format!("n{number}")).await;
            let node = 1 + i32::try_from((seed + number) % 3).unwrap();
            cluster.power_cut(node, seed * 10 + number).await;
            cluster.start(node).await.unwrap();
        }
        let offset = cluster.write("after").await;
        cluster.agree(offset).await;
        let now: Vec<DirectoryId> = (1..=3).map(|node| cluster.node(node).directory_id()).collect();
        assert_eq!(now, directories, "seed {seed}");
    }
}
