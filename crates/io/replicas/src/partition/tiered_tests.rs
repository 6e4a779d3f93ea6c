use metadata::PartitionRegistration;
use types::{BrokerEpoch, BrokerId, FollowId, PartitionEpoch, PartitionIndex};

use super::*;
use crate::partition::leader_side::FollowReply;
use crate::partition::push_stream::NoStream;
use crate::testing::LoneReplicas;

#[tokio::test]
async fn a_leader_with_a_gap_tells_a_restarting_follower_to_keep_its_records() {
    for (tiered_end, gap_end, keeps) in [(9, 0, false), (5, 0, true), (9, 8, true)] {
        let lone = LoneReplicas::with_topics(&["a"]).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        partition
            .start_anew(&mut partition.lock(), Offset(9), |_| true)
            .unwrap();
        partition.apply_registration(&PartitionRegistration {
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            tier: Some(Arc::new(TierMark {
                tiered_end,
                gap_end,
                ..TierMark::default()
            })),
            ..PartitionRegistration::new(vec![BrokerId(1), BrokerId(2)], vec![BrokerId(1)])
        });
        let request = FollowRequest {
            replica: BrokerId(2),
            broker_epoch: BrokerEpoch(2),
            follow_id: FollowId(1),
            leader_epoch: LeaderEpoch(1),
            offset: Offset(7),
            acknowledgeable_end: Offset(7),
            last_epoch: LeaderEpoch(0),
            doubtful_from: None,
        };
        let reply = partition.on_follow(&request, (Offset::ZERO, Offset::ZERO), Arc::new(NoStream), false);
        assert!(matches!(reply, FollowReply::Restart(restart) if restart.unclean_election == keeps));
    }
}
