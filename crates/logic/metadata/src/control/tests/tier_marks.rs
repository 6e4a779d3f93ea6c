//! Marks: who may publish one, and in place of which.

use types::TopicIdPartition;

use super::cluster::Cluster;
use crate::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{ChangeBucketRequest, MarkProposal, SetTopicAsideRequest, TierMark};

fn cluster() -> (Cluster, TopicIdPartition) {
    let mut cluster = Cluster::new(1);
    (1..=2).for_each(|id| cluster.start(id, false));
    let id = cluster.topic("orders", &[1, 2]);
    (cluster, id)
}

fn mark(id: TopicIdPartition, version: i64, start_offset: i64, end_offset: i64) -> TierMark {
    TierMark {
        version,
        manifest: "g/manifests/m".to_owned(),
        start_offset,
        end_offset,
        tiered_end: end_offset,
        ..TierMark::blank(id)
    }
}

fn propose(cluster: &mut Cluster, broker_id: i32, leader_epoch: i32, mark: TierMark) -> bool {
    let mark = Some(mark);
    let request = ChangeBucketRequest {
        broker_id,
        broker_epoch: cluster.epoch(broker_id),
        marks: vec![MarkProposal { leader_epoch, mark }],
    };
    let response = cluster.request(Request::ChangeBucket(request)).response;
    matches!(response, Some(Response::ChangeBucket(response)) if response.accepted == [true])
}

#[test]
fn only_the_current_leader_replaces_the_current_mark() {
    let (mut cluster, id) = cluster();
    assert!(!propose(&mut cluster, 2, 0, mark(id, 0, 0, 10)));
    assert!(propose(&mut cluster, 1, 0, mark(id, 0, 0, 10)));
    assert!(!propose(&mut cluster, 1, 0, mark(id, 0, 0, 20)));
    assert_eq!(cluster.partition(id).partition_epoch.0, 0);
    cluster.fence(1);
    assert!(!propose(&mut cluster, 1, 0, mark(id, 1, 0, 20)));
    assert!(!propose(&mut cluster, 2, 0, mark(id, 1, 0, 20)));
    assert!(propose(&mut cluster, 2, 1, mark(id, 1, 0, 20)));
    assert_eq!(cluster.partition(id).tier.as_deref(), Some(&mark(id, 2, 0, 20)));
    let image = &cluster.image;
    assert_eq!(
        &MetadataImage::from_snapshot(image.offset(), image.to_records()).unwrap(),
        image
    );
}

#[test]
fn a_tier_neither_loses_its_end_nor_gets_deleted_records_back() {
    let (mut cluster, id) = cluster();
    assert!(propose(&mut cluster, 1, 0, mark(id, 0, 5, 20)));
    assert!(!propose(&mut cluster, 1, 0, mark(id, 1, 5, 10)));
    assert!(!propose(&mut cluster, 1, 0, mark(id, 1, 4, 20)));
    assert!(propose(&mut cluster, 1, 0, mark(id, 1, 6, 20)));
}

#[test]
fn a_topic_with_tiered_records_is_not_set_aside() {
    let (mut cluster, id) = cluster();
    assert!(propose(&mut cluster, 1, 0, mark(id, 0, 0, 10)));
    let name = "orders".to_owned();
    assert_ne!(
        cluster
            .request(Request::SetTopicAside(SetTopicAsideRequest { name }))
            .error_code,
        0
    );
    assert!(cluster.image.topic("orders").is_some());
}

#[test]
fn after_a_loss_of_metadata_the_cluster_leaves_its_generation_unswept() {
    let (mut cluster, id) = cluster();
    assert!(propose(
        &mut cluster,
        1,
        0,
        TierMark {
            tiered_end: 0,
            ..mark(id, 0, 0, 10)
        }
    ));
    let first = cluster.image.bucket().unwrap().clone();
    cluster.start(1, true);
    assert_eq!(cluster.image.bucket(), Some(&first));
    let mut registration = cluster.registration(2);
    registration.has_seen_lost_metadata = true;
    cluster.request(Request::RegisterBroker(registration));
    let second = cluster.image.bucket().unwrap();
    assert_ne!(second.generation, first.generation);
    assert_eq!(second.ancestors, [first.generation]);
}
