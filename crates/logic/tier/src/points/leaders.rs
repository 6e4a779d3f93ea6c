//! Which brokers take part in a point, and whether they led all partitions meanwhile.

use metadata::MetadataImage;
use types::{BrokerId, crc32c_append};

/// The broker that makes the points and sweeps. Two brokers may do so for a moment, which harms nothing.
#[must_use]
pub fn point_maker(image: &MetadataImage) -> Option<BrokerId> {
    image
        .brokers()
        .find(|broker| broker.is_active())
        .map(|broker| broker.id)
}

/// Whether a partition still needs the journals of the point from which the cluster is restored.
#[must_use]
pub fn is_restoring(image: &MetadataImage) -> bool {
    let mut partitions = image.topics().flat_map(|topic| topic.partitions.iter());
    partitions.any(|partition| partition.tier.as_ref().is_some_and(|mark| mark.is_restoring))
}

/// The brokers that lead a partition, or may do so soon.
pub fn asked_brokers(image: &MetadataImage) -> impl Iterator<Item = BrokerId> {
    let leads = |id| image.partitions_led_by(id).next().is_some();
    let brokers = image.brokers();
    brokers
        .filter(move |broker| (broker.is_active() && !broker.unreachable) || leads(broker.id))
        .map(|broker| broker.id)
}

/// Changes with each election, and when a partition is created or deleted.
#[must_use]
pub fn leaders_checksum(image: &MetadataImage) -> u32 {
    image.topics().fold(0, |crc, topic| {
        let epochs = topic.partitions.iter().map(|partition| partition.leader_epoch.0);
        epochs.fold(crc32c_append(crc, topic.id.0.as_bytes()), |crc, epoch| {
            crc32c_append(crc, &epoch.to_be_bytes())
        })
    })
}

/// Whether no other broker can have led during the pause. Each asked broker has checked its own leaderships, but all
/// of them may have had old metadata. `confirmed` has all changes up to the end of the pause.
#[must_use]
pub fn were_all_leaders_asked(image: &MetadataImage, confirmed: &MetadataImage) -> bool {
    let asked: Vec<BrokerId> = asked_brokers(image).collect();
    confirmed.brokers().all(|broker| asked.contains(&broker.id))
        || leaders_checksum(image) == leaders_checksum(confirmed)
}

/// Whether only asked brokers can be elected cleanly. So it is for the last brokers of a stop in sequence.
#[must_use]
pub fn are_all_eligible_asked(image: &MetadataImage) -> bool {
    let asked: Vec<BrokerId> = asked_brokers(image).collect();
    let mut partitions = image.topics().flat_map(|topic| topic.partitions.iter());
    partitions.all(|partition| {
        let mut eligible = partition.replicas.iter().filter(|id| partition.relies_on(**id));
        eligible.all(|id| asked.contains(id))
    })
}
