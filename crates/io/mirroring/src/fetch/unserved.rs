//! Finds the records that the source has and doesn't serve: those above its high watermark, or behind a quota.

use std::collections::BTreeMap;

use tokio::time::sleep;

use crate::Mirrors;
use crate::running::{Running, UNUSABLE_PAUSE};
use crate::source::Source;

/// Runs until the mirror is deleted.
pub(super) async fn watch_unserved(mirrors: &Mirrors, mirror: &Running) {
    loop {
        let mut interval = UNUSABLE_PAUSE;
        if let Ok(setup) = mirror.setup(mirrors).await {
            note_log_ends(mirrors, mirror, &setup.source).await;
            interval = setup.source.settings.refresh_interval;
        }
        sleep(interval).await;
    }
}

async fn note_log_ends(mirrors: &Mirrors, mirror: &Running, source: &Source) {
    let (partitions, mut leaders) = (mirror.led(mirrors), BTreeMap::new());
    for led in &partitions {
        let leader = led.state.lock().leader.clone();
        leaders.extend(leader.map(|leader| (led.name.clone(), leader)));
    }
    let ends = source.log_ends(&leaders).await;
    for led in &partitions {
        if let Some(Ok(end)) = ends.get(&led.name) {
            let mut state = led.state.lock();
            if let Some(served) = state.following.source() {
                state.unserved.note(served.end..*end, mirrors.now());
            }
        }
    }
}
