//! Voters that change their addresses at the same time (FIND-1), and names that lead to another cluster for a while.

use super::*;

/// The configured voters, given all voters' new addresses.
type Listing = fn(Vec<VoterAddress>) -> Vec<VoterAddress>;

/// Kills all nodes, and starts the first `count` at these ports.
async fn restart_at(cluster: &mut Cluster, ports: [u16; 3], count: usize, listing: Listing) {
    let running = std::mem::take(&mut *cluster.hub.listening.lock());
    for quorum in running.into_values() {
        cluster.disks[&quorum.node_id().0].kill();
        quorum.kill().await;
    }
    let nodes = (1..).zip(ports);
    cluster.voters = listing(
        nodes
            .clone()
            .map(|(node, port)| VoterAddress { port, ..address(node) })
            .collect(),
    );
    for (node, port) in nodes.take(count) {
        let config = QuorumConfig {
            port,
            ..cluster.config(node)
        };
        let link = Link {
            hub: Arc::clone(&cluster.hub),
            from: port,
        };
        let quorum = MetadataQuorum::start(config, Arc::new(cluster.disks[&node].clone()), Arc::new(link)).await;
        cluster.hub.listening.lock().insert(port, quorum.unwrap());
    }
}

#[tokio::test(start_paused = true)]
async fn voters_that_move_at_once_elect_a_leader_and_store_their_addresses() {
    let one_bootstrap_server: Listing = |all| {
        vec![VoterAddress {
            node_id: None,
            ..all[0].clone()
        }]
    };
    for listing in [|all| all, one_bootstrap_server] {
        let mut cluster = Cluster::started(3).await;
        cluster.agree(cluster.write("a").await).await;
        // New ports, each other's ports, two of three, only a majority running, and back to the first ports.
        for (ports, count) in [
            ([11, 12, 13], 3),
            ([12, 13, 11], 3),
            ([12, 22, 23], 3),
            ([31, 32, 33], 2),
            ([1, 2, 3], 3),
        ] {
            restart_at(&mut cluster, ports.map(port), count, listing).await;
            cluster.agree(cluster.write("moved").await).await;
            tokio::time::sleep(Duration::from_secs(10)).await;
            restart_at(&mut cluster, ports.map(port), count, |_| vec![address(99)]).await;
            cluster.agree(cluster.write("stored").await).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_outlasts_names_that_lead_to_another_cluster_for_30_s() {
    let (ours, mut theirs) = (Cluster::started(3).await, Cluster::new(3));
    theirs.starts = 100;
    for node in 1..=3 {
        theirs.start(node).await.unwrap();
    }
    for cluster in [&ours, &theirs] {
        cluster.agree(cluster.write("a").await).await;
    }
    let wrong = theirs.hub.listening.lock().clone();
    let right = std::mem::replace(&mut *ours.hub.listening.lock(), wrong);
    let ends = futures::future::select_all(right.values().map(|quorum| Box::pin(quorum.fatal())));
    assert!(tokio::time::timeout(Duration::from_secs(30), ends).await.is_err());
    *ours.hub.listening.lock() = right;
    ours.agree(ours.write("b").await).await;
}
