//! Keeps an id from being given again after `_schemas` has lost it (SCH-1).
//!
//! The metadata has a copy of the highest id. If the log is behind that copy, for whatever reason, the leader leaves
//! a gap above it. An id is copied after its commit, so a failed registration uses up none.

use std::sync::{Arc, Weak};
use std::time::Duration;

use metadata::MetadataImage;
use metadata::proto::control_request::Request;
use metadata::proto::{KeptTopic, StoreSchemaIdRequest};
use metadata::schemas::is_registrys;
use replicas::{BrokerShared, ControllerClient};
use subjects::{Loss, Record, State, TOPIC};
use tokio::time::{sleep, timeout};
use types::{ErrorCode, TopicId};

use crate::shard::Shard;
use crate::topic::CONTROLLER_WAIT;

/// How long the ids of other writers may be missing from the metadata. The gap covers them.
const COPY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns when the metadata has this id or a higher one.
pub(crate) async fn store(image: &MetadataImage, controllers: &ControllerClient, id: i32) -> Result<(), ErrorCode> {
    if bugs::is_planted(bugs::Bug::SchemaIdFromLiveSchemas) || bugs::is_planted(bugs::Bug::SchemaAnsweredBeforeCommit) {
        return Ok(());
    }
    if id <= image.schema_ids().highest_id {
        return Ok(());
    }
    let request = Request::StoreSchemaId(StoreSchemaIdRequest { id });
    match controllers.request(request, CONTROLLER_WAIT).await {
        Ok(response) if response.error_code == 0 => Ok(()),
        _ => Err(ErrorCode::NotController),
    }
}

/// Stores the ids that a mirror, another registry or an earlier release has written, until the shard ends.
pub(crate) async fn keep_storing(shard: Weak<Shard>, shared: Arc<BrokerShared>, controllers: Arc<ControllerClient>) {
    while let Some(shard) = shard.upgrade() {
        let highest_id = shard.latest().state.highest_id();
        // The next round repeats what fails.
        let _ = timeout(CONTROLLER_WAIT, leave_gap(shard, &shared)).await;
        let _ = store(&shared.image.load_full(), &controllers, highest_id).await;
        sleep(COPY_INTERVAL).await;
    }
}

/// Writes a missing gap without waiting for a client, so that a mirror of this cluster copies it.
async fn leave_gap(shard: Arc<Shard>, shared: &BrokerShared) -> Result<(), ErrorCode> {
    let (image, topic) = (shared.image.load_full(), shard.id.topic_id);
    // After a failover, a record that no client has asked for would stand in the way back.
    let may_write = is_registrys(&image, TOPIC)
        && image
            .mirror_topic(topic)
            .is_none_or(|it| it.is_stopped() && !it.is_forced());
    if may_write && missing_gap(&image, topic, &shard.latest().state).is_some() {
        let _turn = shard.writing.lock().await;
        let newest = shard.up_to(shard.status()?.log_end_offset).await?;
        if let Some(gap) = missing_gap(&image, topic, &newest.state) {
            shard.write(newest.end, vec![gap], shared.clock.now()).await?;
        }
    }
    Ok(())
}

/// The record that must precede the next write to `topic`, if records or clients may have ids that `state` lacks.
pub(crate) fn missing_gap(image: &MetadataImage, topic: TopicId, state: &State) -> Option<Record> {
    let ids = image.schema_ids();
    let restore = image.restore().map(|it| Loss::Restore {
        point: &it.point,
        number: it.number,
    });
    // Of a loss before level 5, the mirror's state and the kept topic are the only traces.
    let forced = image.mirror_topic(topic).filter(|it| it.is_forced());
    let unknown = (ids.unknown_ids_ms != 0)
        .then_some(ids.unknown_ids_ms)
        .or(forced.map(|it| it.started_ms));
    let kept = (ids.highest_id == 0).then(|| image.kept_topics());
    let deleted = kept.into_iter().flatten().filter(|kept| may_have_schemas(kept));
    let times = unknown.into_iter().chain(deleted.map(|kept| kept.deleted_ms));
    let known = Loss::Records {
        highest_id: ids.highest_id,
    };
    let mut losses = [known]
        .into_iter()
        .chain(restore)
        .chain(times.map(|time_ms| Loss::Unknown { time_ms }));
    losses.find_map(|loss| state.gap_after(loss))
}

fn may_have_schemas(kept: &KeptTopic) -> bool {
    kept.name == TOPIC && kept.partitions.len() == 1 && !kept.is_undeleted
}
