//! Reports the objects that a sweep or the drill has found lost, and has them replaced (promise HEAL).

use std::collections::BTreeMap;
use std::sync::Arc;

use ::tier::proto::round_call::Step;
use ::tier::proto::{MarkedManifest, Suspects};
use bucket::BucketError;
use bucket::catalogue::NeededObject;
use metadata::MetadataImage;
use metadata::proto::{Finding, FindingKind};
use metadata::record::uuid_bytes;
use types::BrokerId;

use crate::Tier;
use crate::point::Peer;

/// At most this many lost objects are shown.
const FINDINGS_MAX: usize = 100;
/// The objects that one call names. A request may have 16 MiB.
const NAMED_MAX: usize = 50_000;

/// An object that the current marks or the latest point need, and that is missing or damaged.
pub(super) type Lost = (NeededObject, BucketError);

/// Replaces the findings about `subject`.
pub(super) fn show_lost(tier: &Tier, subject: &str, lost: &[Lost]) {
    let image = tier.image();
    let findings: Vec<Finding> = lost
        .iter()
        .take(FINDINGS_MAX)
        .map(|lost| finding(&image, lost))
        .collect();
    for Finding {
        topic,
        partition,
        reason,
        ..
    } in &findings
    {
        tracing::error!(topic, partition, reason, "the bucket has lost an object");
    }
    let shown = &tier.replicas.shared().findings;
    shown.set(FindingKind::BucketObjectLost, subject, findings);
}

/// Asks the point maker and the partitions' leaders to upload the records again. The next sweep or drill repeats a failed
/// call.
pub(crate) async fn replace_lost(tier: &Arc<Tier>, lost: &[Lost]) {
    let (image, mut by_leader) = (tier.image(), BTreeMap::<BrokerId, Suspects>::new());
    for (object, _) in lost {
        let Some(id) = object.partition() else {
            tier.points.lost.lock().insert(object.name().to_owned());
            continue;
        };
        let leader = image.partition(id).and_then(|partition| partition.leader);
        let Some(leader) = leader else { continue };
        let suspects = by_leader.entry(leader).or_default();
        if suspects.objects.len() < NAMED_MAX {
            suspects.objects.push(object.name().to_owned());
            suspects.manifests.push(MarkedManifest {
                topic_id: uuid_bytes(id.topic_id.0),
                index: id.partition.0,
                ..MarkedManifest::default()
            });
        }
    }
    for (leader, suspects) in by_leader {
        let called = async { Peer::open(tier, leader).await?.call(Step::Suspects(suspects)).await };
        if let Err(failure) = called.await {
            tracing::warn!(reason = %failure, "failed to report lost objects to a leader");
        }
    }
}

fn finding(image: &MetadataImage, (object, error): &Lost) -> Finding {
    let id = object.partition();
    let topic = id.and_then(|id| image.topic_by_id(id.topic_id));
    let mark = id.and_then(|id| image.partition(id)?.tier.as_ref());
    // Consumers can still read the records of a mere copy, so the operator must not skip them.
    let tiered_end = mark.map_or(0, |mark| mark.tiered_end);
    let (start_offset, end_offset) = match object {
        NeededObject::Piece(_, piece) if piece.end_offset <= tiered_end => (piece.start_offset, piece.end_offset),
        _ => (0, 0),
    };
    Finding {
        topic: topic.map(|topic| topic.name.to_string()).unwrap_or_default(),
        partition: id.map_or(-1, |id| id.partition.0),
        path: object.name().to_owned(),
        start_offset,
        end_offset,
        reason: error.to_string(),
        ..Finding::default()
    }
}
