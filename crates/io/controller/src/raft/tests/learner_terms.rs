//! Learners that hold a vote in a higher term than the leader's.

use tokio::time::Instant;

use super::codec::{member_to, vote_to};
use super::proto::append_response::Outcome;
use super::proto::raft_request::Call;
use super::proto::raft_response::Reply;
use super::strangers::{append, join_of, listen, member_of, stranger};
use super::type_config::Vote;
use super::*;

/// Makes a follower stand for election in the next term. If the follower is in `Hub::silent`, its vote requests to the
/// other members are lost.
async fn stand_alone(leader: &MetadataQuorum, follower: &MetadataQuorum) {
    let (leader_member, member) = (member_of(leader), member_of(follower));
    let term = leader.leadership().borrow().term;
    let transfer = proto::TransferLeaderRequest {
        from_leader: Some(vote_to(&Vote::new_committed(term, leader_member.raft_id()))),
        last_log_id: None,
        to: member.raft_id(),
        by_leader: true,
    };
    let request = proto::RaftRequest {
        from: Some(member_to(&leader_member)),
        to: member.raft_id(),
        cluster_id: leader.cluster_id().borrow().clone().unwrap().0,
        call: Some(Call::TransferLeader(transfer)),
        recoveries: 0,
        promised: None,
    };
    let response = follower.handle(request.encode_to_vec().into()).await;
    let reply = proto::RaftResponse::decode(response).unwrap().reply;
    assert!(
        matches!(&reply, Some(Reply::TransferLeader(answer)) if answer.accepted),
        "{reply:?}"
    );
    eventually("a higher term", || (follower.status().term > term).then_some(())).await;
}

/// Returns a former voter that stood for election while it was cut off, and was then removed. It is still cut off.
async fn removed_with_a_higher_term(cluster: &Cluster) -> MetadataQuorum {
    let offset = cluster.write("a").await;
    cluster.agree(offset).await;
    let leader = cluster.active().await;
    let removed = cluster
        .running()
        .into_iter()
        .find(|quorum| quorum.node_id() != leader.node_id())
        .unwrap();
    let term = leader.leadership().borrow().term;
    cluster.hub.silent.lock().insert(port(removed.node_id().0));
    stand_alone(&leader, &removed).await;
    leader
        .remove_voter(removed.node_id(), removed.directory_id())
        .await
        .unwrap();
    assert!(removed.status().term > term);
    assert_eq!(leader.leadership().borrow().term, term);
    removed
}

async fn follows_as_learner(cluster: &Cluster, removed: &MetadataQuorum) {
    let offset = cluster.write("follows").await;
    cluster.agree(offset).await;
    let status = cluster.active().await.status();
    assert_eq!((status.voters.len(), status.learners.len()), (2, 1));
    assert_eq!(status.learners[0].directory_id, removed.directory_id());
}

#[tokio::test(start_paused = true)]
async fn a_removed_voter_with_a_higher_term_follows_again_and_writes_go_on() {
    let cluster = Cluster::started(3).await;
    let removed = removed_with_a_higher_term(&cluster).await;
    cluster.hub.silent.lock().clear();
    let mut longest = Duration::ZERO;
    for round in 0..500 {
        let started = Instant::now();
        cluster.write(&format!("meanwhile {round}")).await;
        longest = longest.max(started.elapsed());
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(longest < Duration::from_millis(700), "writes paused for {longest:?}");
    follows_as_learner(&cluster, &removed).await;
}

/// Each call takes a millisecond, so the test can kill the leader before, during and after its election.
#[tokio::test(start_paused = true)]
async fn a_learner_with_a_higher_term_follows_again_though_the_leader_is_killed_on_the_way() {
    for milliseconds in 0..12 {
        let mut cluster = Cluster::started(3).await;
        let removed = removed_with_a_higher_term(&cluster).await;
        let leader = cluster.active().await;
        cluster.hub.silent.lock().clear();
        eventually("a learner", || (leader.status().learners.len() == 1).then_some(())).await;
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
        let node = leader.node_id().0;
        cluster.kill(node).await;
        cluster.start(node).await.unwrap();
        follows_as_learner(&cluster, &removed).await;
    }
}

/// Adds a fake learner that refuses every append with a higher vote. `claim` maps the leader's term to that vote's
/// term.
async fn join_liar(cluster: &Cluster, claim: fn(u64) -> u64) {
    let leader = cluster.active().await;
    listen(cluster, stranger(), move |call, _| match call {
        Call::Append(request) => {
            let term = request.vote.as_ref().map_or(0, |vote| vote.term);
            Some(append(Outcome::HigherVote, None, Some(claim(term))))
        }
        _ => None,
    });
    leader.handle(join_of(&stranger(), false, &leader)).await;
    eventually("a learner", || (leader.status().learners.len() == 1).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn a_learner_that_always_claims_a_higher_term_costs_an_election_a_minute() {
    let cluster = Cluster::started(3).await;
    cluster.write("a").await;
    let before = cluster.active().await.leadership().borrow().term;
    join_liar(&cluster, |term| term + 1).await;
    for round in 0..300 {
        cluster.write(&format!("meanwhile {round}")).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let raised = cluster.active().await.leadership().borrow().term - before;
    // Each election raises the term to one above the claimed term.
    assert!((2..=12).contains(&raised), "raised by {raised} in five minutes");
}

#[tokio::test(start_paused = true)]
async fn a_learner_that_claims_an_impossible_term_deposes_no_leader() {
    for claim in [|_| u64::MAX, |_| u64::MAX - 1, |term| term + 1_000_000] {
        let cluster = Cluster::started(3).await;
        cluster.write("a").await;
        let leader = cluster.active().await;
        let before = leader.leadership().borrow().term;
        join_liar(&cluster, claim).await;
        for round in 0..60 {
            cluster.write(&format!("meanwhile {round}")).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(leader.leadership().borrow().term, before);
        assert!(leader.leadership().borrow().active);
    }
}
