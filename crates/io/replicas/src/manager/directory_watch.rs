//! Handles full and failed log directories (see "promise DISK" in the glossary). It frees space in a full directory,
//! and drops the replicas of a failed one. It stops the process when all log directories have failed, or when the
//! directory with the metadata log has failed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::ReplicaManager;
use crate::fault::FaultSink;

/// Interval at which a full directory is checked for free space.
const ROUND: Duration = Duration::from_secs(1);

/// Starts the task that watches the log directories. It runs until the async runtime shuts down.
pub(crate) fn start(replicas: &Arc<ReplicaManager>, faults: FaultSink) {
    let changed = Arc::new(Notify::new());
    let runtime = Handle::current();
    for health in replicas.logs().healths() {
        // The callback below runs on the thread that noticed the full or failed disk. The `watch` task can't do this
        // work, because it may be blocked on that disk.
        let (changed, faults, replicas) = (Arc::clone(&changed), faults.clone(), Arc::downgrade(replicas));
        let runtime = runtime.clone();
        health.on_change(move || {
            changed.notify_one();
            let Some(replicas) = replicas.upgrade() else { return };
            replicas.note_room_changed();
            if replicas.logs().has_wrong_mark() {
                unmark(&runtime, &replicas);
            }
            if let Err(error) = replicas.logs().check_usable() {
                faults.report(error.to_string());
            }
        });
    }
    tokio::spawn(watch(Arc::clone(replicas), changed));
}

/// Deletes each directory's incarnation file, so that the next startup assumes an unclean shutdown (MARK-1). The
/// deletions run on new threads, because a hanging disk may have blocked its directory's whole thread pool.
fn unmark(runtime: &Handle, replicas: &Arc<ReplicaManager>) {
    for at in 0..replicas.logs().directory_count() {
        let (job, pool) = (Arc::clone(replicas), replicas.pool().another());
        runtime.spawn(async move { pool.run(move || job.logs().unmark(at)).await });
    }
}

async fn watch(replicas: Arc<ReplicaManager>, changed: Arc<Notify>) {
    loop {
        replicas.count_directories();
        replicas.report_set_aside();
        tokio::select! {
            () = changed.notified() => {}
            () = sleep(ROUND) => {}
        }
        for at in 0..replicas.logs().directory_count() {
            if replicas.logs().health(at).is_offline() {
                replicas.take_offline(at);
            }
            if replicas.logs().health(at).is_full() {
                let job = Arc::clone(&replicas);
                replicas
                    .unless_stalled(at, replicas.pool_of(at).run(move || job.make_room(at)))
                    .await;
            }
        }
        if replicas.retries_missing.swap(false, Ordering::AcqRel) {
            replicas.make_missing().await;
        }
    }
}
