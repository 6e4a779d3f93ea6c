//! Members that change their controller listeners (RAFT-10).

use super::codec::member_to;
use super::proto::raft_request::Call;
use super::strangers::member_of;
use super::type_config::Member;
use super::*;

/// A listener's name, and the offset of its port from the node's usual port.
type Kind = (&'static str, u16);
const OLD: Kind = ("OLD", 0);
const NEW: Kind = ("NEW", 100);

/// A transport that reaches only the ports of one listener, as if each listener had its own security protocol.
#[derive(Debug)]
struct OneProtocol(Link, Kind);

#[async_trait]
impl RaftTransport for OneProtocol {
    async fn call(&self, to: &VoterAddress, request: Bytes, deadline: Duration) -> Result<Bytes, TransportError> {
        if to.port / 100 != (port(0) + self.1.1) / 100 {
            return Err(TransportError::Unreachable("another security protocol".to_owned()));
        }
        self.0.call(to, request, deadline).await
    }

    async fn dial(&self, to: &VoterAddress) -> DialOutcome {
        self.0.dial(to).await
    }
}

async fn kill(cluster: &Cluster, node: i32) {
    let removed = [OLD, NEW].map(|kind| cluster.hub.listening.lock().remove(&(port(node) + kind.1)));
    cluster.disks[&node].kill();
    removed.iter().flatten().next().unwrap().kill().await;
}

/// Starts a node that connects to the others on the first of its listeners.
async fn start(cluster: &mut Cluster, node: i32, kinds: &[Kind]) -> MetadataQuorum {
    let mut config = cluster.config(node);
    let listeners: Vec<_> = kinds
        .iter()
        .map(|kind| MemberListener {
            name: kind.0.to_owned(),
            host: "test".to_owned(),
            port: port(node) + kind.1,
        })
        .collect();
    config.port = listeners[0].port;
    config.listener_name = kinds[0].0.to_owned();
    if listeners.len() > 1 {
        config.listeners.clone_from(&listeners);
    }
    for voter in &mut config.voters {
        voter.port += kinds[0].1;
    }
    let link = Link {
        hub: Arc::clone(&cluster.hub),
        from: port(node),
    };
    let disk = Arc::new(cluster.disks.entry(node).or_default().clone());
    let quorum = MetadataQuorum::start(config, disk, Arc::new(OneProtocol(link, kinds[0])))
        .await
        .unwrap();
    cluster
        .hub
        .listening
        .lock()
        .extend(listeners.iter().map(|listener| (listener.port, quorum.clone())));
    quorum
}

/// Waits until every running node has stored the voter's listeners. Then writes a record, and waits until every running
/// node has applied it.
async fn stored(cluster: &Cluster, node: i32, kinds: &[Kind]) {
    let is_current = |voter: &ReplicaStatus| match kinds {
        [only] => voter.listeners.is_empty() && voter.address.port == port(node) + only.1,
        _ => voter
            .listeners
            .iter()
            .map(|own| own.port)
            .eq(kinds.iter().map(|kind| port(node) + kind.1)),
    };
    let knows = |quorum: &MetadataQuorum| quorum.status().voters.iter().any(is_current);
    eventually("the voter's listeners", || {
        cluster.running().iter().all(knows).then_some(())
    })
    .await;
    cluster.agree(cluster.write("stored").await).await;
}

async fn roll(cluster: &mut Cluster, nodes: &[i32], kinds: &[Kind]) {
    for &node in nodes {
        kill(cluster, node).await;
        start(cluster, node, kinds).await;
        stored(cluster, node, kinds).await;
    }
}

#[tokio::test(start_paused = true)]
async fn any_majority_can_start_again_at_each_step_of_three_rolls() {
    for by_bootstrap_server in [false, true] {
        let mut cluster = Cluster::started(3).await;
        cluster.agree(cluster.write("a").await).await;
        if by_bootstrap_server {
            cluster.voters = vec![VoterAddress {
                node_id: None,
                ..address(1)
            }];
        }
        let mut nodes = BTreeMap::from([1, 2, 3].map(|node| (node, &[OLD][..])));
        for kinds in [&[OLD, NEW][..], &[NEW, OLD], &[NEW]] {
            for node in 1..=3 {
                roll(&mut cluster, &[node], kinds).await;
                nodes.insert(node, kinds);
                restart_each_majority(&mut cluster, &nodes).await;
            }
        }
    }
}

async fn restart_each_majority(cluster: &mut Cluster, nodes: &BTreeMap<i32, &[Kind]>) {
    for (late, its_kinds) in nodes {
        for node in nodes.keys() {
            kill(cluster, *node).await;
        }
        for (node, kinds) in nodes.iter().filter(|(node, _)| *node != late) {
            start(cluster, *node, kinds).await;
        }
        let offset = cluster.write("majority").await;
        start(cluster, *late, its_kinds).await;
        cluster.agree(offset).await;
    }
}

/// The leader must replicate to the voter's new address without starting a new term.
#[tokio::test(start_paused = true)]
async fn a_voter_that_missed_all_rolls_returns_without_an_election() {
    let mut cluster = Cluster::started(3).await;
    cluster.agree(cluster.write("a").await).await;
    kill(&cluster, 3).await;
    for kinds in [&[OLD, NEW][..], &[NEW, OLD], &[NEW]] {
        roll(&mut cluster, &[1, 2], kinds).await;
    }
    let term = cluster.active().await.status().term;
    start(&mut cluster, 3, &[NEW]).await;
    stored(&cluster, 3, &[NEW]).await;
    assert_eq!(cluster.active().await.status().term, term);
}

#[tokio::test(start_paused = true)]
async fn an_operator_adds_a_voter_with_all_its_listeners_by_one_address() {
    let mut cluster = Cluster::started(3).await;
    cluster.agree(cluster.write("a").await).await;
    roll(&mut cluster, &[1, 2, 3], &[OLD, NEW]).await;
    // The new node's configured voter address has no controller, so the node can't join by itself.
    cluster.voters = vec![address(9)];
    let new = start(&mut cluster, 4, &[NEW, OLD]).await;
    let leader = cluster.active().await;
    leader
        .add_voter(
            BrokerId(4),
            new.directory_id(),
            Some(address(4)),
            Duration::from_secs(30),
        )
        .await
        .unwrap();
    assert_eq!(leader.status().voters[3].listeners.len(), 2);
    stored(&cluster, 4, &[NEW, OLD]).await;
}

#[tokio::test(start_paused = true)]
async fn a_port_that_the_leader_has_left_does_not_prove_its_death() {
    for has_moved in [false, true] {
        let cluster = Cluster::started(3).await;
        cluster.agree(cluster.write("a").await).await;
        let leader = cluster.active().await;
        let (term, old) = (leader.status().term, member_of(&leader));
        cluster.hub.listening.lock().remove(&old.port);
        let follower = cluster.running().remove(0);
        let named = Member {
            port: old.port + u16::from(has_moved) * NEW.1,
            ..old
        };
        let heartbeat = proto::RaftRequest {
            from: Some(member_to(&named)),
            to: member_of(&follower).raft_id(),
            cluster_id: leader.status().cluster_id.unwrap().0,
            call: Some(Call::Append(proto::AppendRequest {
                vote: Some(proto::Vote {
                    term,
                    voted_for: named.raft_id(),
                    committed: true,
                }),
                ..proto::AppendRequest::default()
            })),
            ..proto::RaftRequest::default()
        };
        follower.handle(heartbeat.encode_to_vec().into()).await;
        follower.suspect_leader().await;
        cluster.hub.listening.lock().insert(old.port, leader);
        cluster.agree(cluster.write("b").await).await;
        assert_eq!(follower.status().term == term, has_moved);
    }
}
