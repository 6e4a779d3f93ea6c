//! Keeps the records that a restored source has lost (MIR-9). Its higher log start would pass for a deletion.
//!
//! A restore raises the source's leader epochs so far that a partition needs a new epoch to go on. It gets one only after
//! this check. So nothing needs to be stored: every later leader finds the jump again.

use std::collections::BTreeMap;

use client::EARLIEST;
use metadata::control::has_epoch_jumped;
use mirror::Problem;
use types::Offset;

use super::led::Led;
use crate::Mirrors;
use crate::running::Running;

pub(super) async fn check_epoch_jumps(mirrors: &Mirrors, mirror: &Running) {
    let (partitions, mut leaders) = (mirror.led(mirrors), BTreeMap::new());
    for led in &partitions {
        let state = led.state.lock();
        let jumped = state
            .leader
            .as_ref()
            .filter(|leader| has_epoch_jumped(led.epoch, leader.epoch));
        leaders.extend(jumped.map(|leader| (led.name.clone(), leader.clone())));
    }
    let Ok(setup) = mirror.setup(mirrors).await else { return };
    let mut starts = setup.source.list_offsets(&leaders, EARLIEST).await;
    for led in &partitions {
        let checked = match starts.remove(&led.name) {
            Some(Ok(start)) => check_start(mirrors, led, start).await,
            Some(Err(problem)) => Err(problem),
            None => continue,
        };
        if let Err(problem) = checked {
            led.on_problem(mirror, problem, mirrors.now());
        } else {
            led.state.lock().checked_jump = leaders.get(&led.name).map(|leader| leader.epoch);
            mirror.fetching.renewals.notify_one();
        }
    }
}

/// Only `retention.ms` explains records that are missing below the source's `start`.
async fn check_start(mirrors: &Mirrors, led: &Led, start: Offset) -> Result<(), Problem> {
    let unreadable = || Problem::Local("its log can't be read".to_owned());
    let log = led.log().ok_or_else(unreadable)?;
    let lost_below = start.min(log.end);
    if lost_below <= log.start {
        return Ok(());
    }
    let newest = mirrors.reader.header_at(&led.partition, lost_below.plus(-1)).await;
    let age_ms = mirrors
        .shared
        .clock
        .now()
        .since(newest.ok_or_else(unreadable)?.max_timestamp);
    let image = mirrors.image();
    let configs = image.topic_config(&led.name.topic);
    let deletes = configs
        .get("cleanup.policy")
        .is_some_and(|policy| policy.contains("delete"));
    match configs.get("retention.ms").and_then(|ms| ms.parse::<i64>().ok()) {
        Some(ms) if deletes && (0..=age_ms).contains(&ms) => Ok(()),
        Some(_) | None => Err(Problem::Restored(lost_below)),
    }
}
