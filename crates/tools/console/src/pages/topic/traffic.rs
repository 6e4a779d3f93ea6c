//! The records a second of the past hour. The records' timestamps fill in the time before the sampler began.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::groups::TopicPartition;
use admin::topics::{TopicDescription, records_between};

use crate::pages::at_hand::at_hand_within;
use crate::problem::Answer;
use crate::sampler::{Snapshot, now_ms};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// The time that the chart covers.
const SPAN_MS: i64 = 3_600_000;
/// The times that the chart can cover without points by record time. It takes the shortest that holds the samples.
const SAMPLED_SPANS_MS: [i64; 4] = [60_000, 240_000, 1_200_000, SPAN_MS];
/// The steps of the sampled line, if it covers the whole chart.
const SAMPLED_POINTS: usize = 120;
/// The points by record time. Each costs one ListOffsets request to each leader.
const PAST_POINTS: i64 = 30;
/// A larger topic gets no points by record time, because each partition may read its time index from disk.
const PAST_PARTITIONS_MAX: usize = 200;
/// How long the points by record time are kept.
const PAST_AGE: Duration = Duration::from_secs(60);

/// A time in ms, and the records a second in the step that ends there.
type Point = (i64, Option<f64>);

/// The points of a topic's chart.
#[derive(Debug, Default, PartialEq)]
pub(in crate::pages) struct Traffic {
    pub(in crate::pages) points: Vec<Point>,
    /// The points up to this time come from the records' timestamps.
    pub(in crate::pages) by_record_time_until: Option<i64>,
}

/// The sampled points of a topic or of the cluster, with those by record time if they are at hand. Internal topics
/// have no points by record time in the cluster's chart.
pub(in crate::pages) async fn load(visit: &Visit, snapshot: &Snapshot, topic: Option<&TopicDescription>) -> Traffic {
    let name = topic.map(|topic| topic.topic.as_str());
    let hour = sampled(snapshot, name, SPAN_MS);
    let is_complete = !hour.is_empty() && hour.iter().all(|point| point.1.is_some());
    if !is_complete && let Some(leaders) = leaders(snapshot, topic) {
        // A topic that was deleted and created again has another id.
        let key = format!("past of {:?}", topic.map(|topic| (&topic.topic, &topic.topic_id)));
        let end_ms = hour.get(unbroken(&hour)).map_or_else(now_ms, |point| point.0);
        let load = past(Arc::clone(&visit.viewer), leaders, end_ms);
        // The points take a round of requests each, so the page doesn't wait. The tab's stream brings them.
        match at_hand_within(Duration::ZERO, &visit.viewer, &key, PAST_AGE, load).await {
            Some(Ok(past)) => return joined(&past, &hour),
            // The axis has its hour already, so that it doesn't jump when the points arrive.
            None => return joined(&[], &hour),
            Some(Err(_)) => {}
        }
    }
    Traffic {
        points: sampled(snapshot, name, snapshot.fitting_span_ms(&SAMPLED_SPANS_MS)),
        by_record_time_until: None,
    }
}

/// Two more steps than `span_ms` let the line start at the chart's left edge.
fn sampled(snapshot: &Snapshot, topic: Option<&str>, span_ms: i64) -> Vec<Point> {
    let steps = SAMPLED_POINTS.min((span_ms / 1000) as usize);
    let mut points = snapshot
        .rates(topic, span_ms + 2 * span_ms / steps as i64, steps + 2)
        .points;
    let left = points.last().map_or(0, |now| now.0 - span_ms);
    points.iter_mut().for_each(|point| point.0 = point.0.max(left));
    points
}

/// `None` if there are too many partitions, or if one has no leader.
fn leaders(snapshot: &Snapshot, topic: Option<&TopicDescription>) -> Option<BTreeMap<TopicPartition, i32>> {
    let topics = topic.map_or(snapshot.topics(), std::slice::from_ref);
    let mut leaders = BTreeMap::new();
    for one in topics.iter().filter(|one| topic.is_some() || !one.internal) {
        if leaders.len() + one.partitions.len() > PAST_PARTITIONS_MAX {
            return None;
        }
        for partition in &one.partitions {
            leaders.insert((one.topic.clone(), partition.partition), partition.leader?);
        }
    }
    Some(leaders)
}

/// The hour before `end_ms`. It ends where the samples begin, so that no record falls between the two.
async fn past(viewer: Arc<Viewer>, leaders: BTreeMap<TopicPartition, i32>, end_ms: i64) -> Answer<Vec<Point>> {
    let step = SPAN_MS / PAST_POINTS;
    // One more step at the beginning lets the line start at the chart's left edge.
    let times: Vec<i64> = (-1..=PAST_POINTS)
        .map(|index| end_ms - SPAN_MS + index * step)
        .collect();
    let counts = records_between(&mut *viewer.brokers().await?, &leaders, &times).await?;
    let rates = counts
        .into_iter()
        .map(|count| Some(count as f64 * 1000.0 / step as f64));
    Ok(times.into_iter().skip(1).zip(rates).collect())
}

/// The index of the first sample after the last gap.
fn unbroken(sampled: &[Point]) -> usize {
    sampled
        .iter()
        .rposition(|point| point.1.is_none())
        .map_or(0, |gap| gap + 1)
}

/// The points of `past` that are less than an hour old, then the samples since their last gap.
fn joined(past: &[Point], sampled: &[Point]) -> Traffic {
    let Some(&(until, _)) = past.last() else {
        return Traffic {
            points: sampled.to_vec(),
            by_record_time_until: None,
        };
    };
    let later = sampled[unbroken(sampled)..].iter().filter(|point| point.0 > until);
    let mut points: Vec<Point> = past.iter().chain(later).copied().collect();
    let left = points.last().map_or(0, |now| now.0 - SPAN_MS);
    // The last point before the chart's left edge moves onto it.
    points.drain(..points.partition_point(|point| point.0 <= left).saturating_sub(1));
    points.iter_mut().for_each(|point| point.0 = point.0.max(left));
    Traffic {
        points,
        by_record_time_until: Some(until),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000;

    fn points(values: &[(i64, Option<f64>)]) -> Vec<Point> {
        values.iter().map(|(minute, rate)| (minute * MINUTE, *rate)).collect()
    }

    #[test]
    fn record_times_fill_the_chart_up_to_the_last_gap_in_the_samples() {
        let past = points(&[(-15, Some(5.0)), (-1, Some(1.0)), (29, Some(2.0)), (45, Some(3.0))]);
        let sampled = points(&[(15, Some(7.0)), (30, None), (45, Some(8.0)), (60, Some(9.0))]);
        let expected = Traffic {
            points: points(&[(0, Some(1.0)), (29, Some(2.0)), (45, Some(3.0)), (60, Some(9.0))]),
            by_record_time_until: Some(45 * MINUTE),
        };
        assert_eq!(joined(&past, &sampled), expected);
    }

    #[test]
    fn the_chart_is_full_before_the_first_sample() {
        let past = points(&[(0, Some(1.0)), (60, Some(3.0))]);
        assert_eq!(joined(&past, &points(&[(30, None), (60, None)])).points, past);
        assert_eq!(joined(&past, &[]).points, past);
    }
}
