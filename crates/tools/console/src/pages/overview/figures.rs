//! The cluster's figures: rate, size, worst lag, brokers, partitions and the bucket.

use admin::cluster::{BucketHealth, QuorumState};
use maud::{Markup, html};

use crate::pages::groups::lag_time;
use crate::pages::nodes::{brokers_figure, unknown_figure};
use crate::pages::topics::figure;
use crate::sampler::Snapshot;
use crate::ui::format::{self, plural};
use crate::ui::{self, Stat};
use crate::url;

/// The row of figures.
pub(super) fn figures(snapshot: &Snapshot) -> Markup {
    let always = [
        rate(snapshot),
        stored(snapshot),
        lag(snapshot),
        brokers_figure(snapshot),
        partitions(snapshot),
    ];
    ui::stats(always.into_iter().chain(bucket(snapshot)))
}

fn bucket(snapshot: &Snapshot) -> Vec<Stat> {
    let Some(bucket) = BucketHealth::of(&snapshot.description().nodes) else {
        return Vec::new();
    };
    let lag = html! { (format::bytes(bucket.upload_lag_bytes)) " to upload" };
    // The size counts only pieces. Until the first one, the copy's journals have the records.
    let size = if bucket.copy && bucket.size_bytes == 0 && bucket.last_point_age_ms.is_some() {
        Stat::new("Bucket", "In use")
    } else {
        Stat::new("Bucket", format::bytes(bucket.size_bytes))
    };
    let mut figures = vec![size.remark(lag)];
    if bucket.copy {
        let age = bucket
            .last_point_age_ms
            .map(|ms| format::duration(i64::try_from(ms).unwrap_or(i64::MAX)));
        let remark = match (&age, bucket.read_point_age_ms) {
            (None, _) => html! { "none known" },
            (Some(_), None) => html! { "ago, none read whole" },
            (Some(_), Some(ms)) => {
                let read = format::duration(i64::try_from(ms).unwrap_or(i64::MAX));
                html! { "ago, read whole as of " (read) " ago" }
            }
        };
        let remark = html! { (remark) @if let Some(share) = bucket.verified_share() { ", " (share) } };
        figures.push(Stat::new("Restore point", format::or_dash(age)).remark(remark));
    }
    figures
}

fn rate(snapshot: &Snapshot) -> Stat {
    let topics = snapshot.topics().iter().filter(|topic| !topic.internal).count();
    let rate = figure(snapshot.cluster_rate().map(format::rate), snapshot.outage.is_none());
    Stat::new("Records/s", rate).remark(html! { "into " a href="/topics" { (plural(topics, "topic")) } })
}

fn stored(snapshot: &Snapshot) -> Stat {
    const LABEL: &str = "Stored";
    match snapshot.sizes() {
        None => Stat::new(LABEL, ui::loading()),
        Some(Err(problem)) => unknown_figure(LABEL, problem.needing("Describe on the cluster")),
        Some(Ok(())) => {
            let directories = snapshot.description().nodes.iter().flat_map(|node| &node.log_dirs);
            let bytes = directories
                .map(|directory| directory.stored_bytes)
                .fold(0, u64::saturating_add);
            Stat::new(LABEL, format::bytes(bytes)).remark("with all replicas")
        }
    }
}

fn lag(snapshot: &Snapshot) -> Stat {
    const LABEL: &str = "Furthest behind";
    match &snapshot.groups {
        Some(Err(problem)) => unknown_figure(LABEL, problem.clone()),
        Some(Ok(groups)) if groups.is_described => match groups.worst() {
            Some((group, lag)) => {
                let name = &group.listed.group;
                Stat::new(LABEL, lag_time(lag)).remark(html! { a href=(url::group(name)) { (format::name(name)) } })
            }
            None => Stat::new(LABEL, "none").remark(format!("in {}", plural(groups.all.len(), "group"))),
        },
        Some(Ok(_)) | None => Stat::new(LABEL, ui::loading()),
    }
}

fn partitions(snapshot: &Snapshot) -> Stat {
    let health = &snapshot.description().partitions;
    let is_stale = matches!(snapshot.description().quorum, QuorumState::Leaderless);
    let remark = html! {
        @match (health.offline.len(), health.under_replicated.len(), health.moving.len()) {
            (0, 0, 0) if health.partitions == 0 => "none yet",
            _ if is_stale => span.bad { "state unknown" },
            (0, ..) if !health.under_min_isr.is_empty() => span.bad { (format::exact(health.under_min_isr.len())) " under min ISR" },
            (0, 0, 0) => "all in sync",
            (0, 0, moving) => a href="/nodes" { (format::exact(moving)) " moving" },
            (0, lagging, _) => span.warning { (format::exact(lagging)) " under-replicated" },
            (offline, ..) => span.bad { (format::exact(offline)) " offline" },
        }
    };
    Stat::new("Partitions", format::exact(health.partitions)).remark(remark)
}
