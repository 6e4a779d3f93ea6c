//! The rows of the metrics table about mirrors.

use super::row::Kind::*;
use super::row::Row;
use super::row::Source::*;

pub(super) const MIRRORS: &[Row] = &[
    Row(
        "klamm_mirror_lag_seconds",
        Gauge,
        "Longest time since a partition led here had all that the source had. It grows while the source is silent",
        MirrorTopic(|topic| Some(topic.lag_ms as f64 / 1e3)),
    ),
    Row(
        "klamm_mirror_lag_records",
        Gauge,
        "Offsets that are still to copy. No series while that is unknown for a partition led here",
        MirrorTopic(|topic| topic.lag_records),
    ),
    Row(
        "klamm_mirror_bytes_left",
        Gauge,
        "Bytes that are still to copy, estimated from the records so far",
        MirrorTopic(|topic| topic.bytes_left),
    ),
    Row(
        "klamm_mirror_skipped_records",
        Gauge,
        "Offsets of the partitions led here that the source has deleted before they were copied, since the topic's start",
        MirrorTopic(|topic| Some(topic.skipped_records)),
    ),
    Row(
        "klamm_mirror_failed_partitions",
        Gauge,
        "Partitions that won't follow the source again by themselves",
        MirrorTopic(|topic| Some(topic.failed_partitions as f64)),
    ),
    Row(
        "klamm_mirror_records_after_stop",
        Gauge,
        "Offsets that the source has beyond the stop. This cluster lacks their records. No series in place of an unchecked 0",
        MirrorTopic(|topic| Some(topic.records_after_stop).filter(|count| *count > 0.0 || topic.is_counted)),
    ),
    Row(
        "klamm_mirror_partitions",
        Gauge,
        "Partitions led here, by their topic's state: mirroring, paused, stopping or stopped",
        MirrorStates,
    ),
    Row(
        "klamm_mirror_copied_bytes",
        Counter,
        "Bytes of batches that were copied from the source",
        Mirror(|mirror| mirror.copied_bytes as f64),
    ),
    Row(
        "klamm_mirror_problems",
        Gauge,
        "Problems with reaching the source, or with copying topics, configs, ACLs and offsets",
        Mirror(|mirror| mirror.problems as f64),
    ),
];
