//! The rows of the metrics table about share groups.

use super::row::Kind::*;
use super::row::Row;
use super::row::Source::*;

pub(super) const SHARE_GROUPS: &[Row] = &[
    Row(
        "klamm_share_group_lag",
        Gauge,
        "Records below the high watermark that the group hasn't finished",
        ShareLag,
    ),
    Row(
        "klamm_share_group_records_in_flight",
        Gauge,
        "Records that the group's members hold",
        ShareInFlight,
    ),
    Row(
        "klamm_share_group_blocked_records",
        Gauge,
        "Records retried beyond the delivery limit; with the order, those of failing keys in half of a full window",
        ShareBlocked,
    ),
    Row(
        "klamm_share_acknowledged_records",
        Counter,
        "Records that members have acknowledged, by type: accept, release, reject or renew",
        ShareAcknowledgements,
    ),
    Row(
        "klamm_share_acquired_records",
        Counter,
        "Deliveries of records to members",
        Broker(|_, broker| Some(broker.shares.records.acquired as f64)),
    ),
    Row(
        "klamm_share_expired_records",
        Counter,
        "Records that came back because their lock ran out",
        Broker(|_, broker| Some(broker.shares.records.expired as f64)),
    ),
    Row(
        "klamm_share_over_limit_records",
        Counter,
        "Records given up at the delivery limit",
        Broker(|_, broker| Some(broker.shares.records.over_limit as f64)),
    ),
    Row(
        "klamm_share_deleted_records",
        Counter,
        "Offsets that retention or DeleteRecords removed before their group had finished them",
        Broker(|_, broker| Some(broker.shares.records.deleted as f64)),
    ),
    Row(
        "klamm_share_failed_state_writes",
        Counter,
        "Writes of a share-partition's state that failed",
        Broker(|_, broker| Some(broker.shares.failed_writes as f64)),
    ),
    Row(
        "klamm_share_sessions",
        Gauge,
        "Open share sessions",
        Broker(|_, broker| Some(broker.shares.sessions as f64)),
    ),
    Row(
        "klamm_share_partitions",
        Gauge,
        "Share-partitions that are loaded here",
        Broker(|_, broker| Some(broker.shares.partitions as f64)),
    ),
];
