//! Answers a request of the REST API on the leader of `_schemas`.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use rpc::proto::{RegistryRequest, SchemaReply};
use subjects::{Context, Loss, Permission, ReadOnly, Record, Request, State};
use tokio::time::Instant;
use types::ErrorCode;

use crate::Registry;
use crate::cache::is_lookup_by_id;
use crate::permissions::permissions;
use crate::shard::{Shard, Snapshot};

/// How long one request may parse and compare schemas.
const DECISION_TIME: Duration = Duration::from_secs(5);

/// A reply that holds once its records are committed.
pub(crate) struct Decided {
    pub(crate) records: Vec<Record>,
    pub(crate) reply: SchemaReply,
}

impl Registry {
    pub(crate) async fn lead(&self, shard: &Shard, request: &RegistryRequest) -> Result<SchemaReply, ErrorCode> {
        // An id never changes its schema, so a hit needs neither the newest state nor a proof.
        if is_lookup_by_id(request) {
            let snapshot = shard.up_to(shard.status()?.high_watermark).await?;
            let reply = self.decide(snapshot, request, None).await?.reply;
            if reply.status == 200 {
                return Ok(reply);
            }
        }
        let read_only = self
            .image()
            .is_mirrored(shard.id.topic_id)
            .then_some(ReadOnly::Mirrored);
        // Most registrations find their schema, and needn't wait for other writers.
        let mut decided = self.decide(shard.acknowledged().await?, request, read_only).await?;
        if !decided.records.is_empty() {
            let _turn = shard.writing.lock().await;
            while !decided.records.is_empty() {
                let newest = shard.up_to(shard.status()?.log_end_offset).await?;
                let now = self.replicas.shared().clock.now();
                if newest.end.0 != decided.reply.offset {
                    decided = self.decide(newest, request, None).await?;
                } else if !self.become_writer().await? {
                    decided = self.decide(newest, request, Some(ReadOnly::OtherRegistry)).await?;
                } else if let Some(gap) = self.missing_gap(shard, &newest.state) {
                    shard.write(newest.end, vec![gap], now).await?;
                } else {
                    decided.reply.offset = shard.write(newest.end, decided.records, now).await?.0;
                    return Ok(decided.reply);
                }
            }
        }
        self.prove_leadership(shard).await?;
        Ok(decided.reply)
    }

    /// The record that must precede the first write after a restore, or after the forced stop of a mirror.
    fn missing_gap(&self, shard: &Shard, state: &State) -> Option<Record> {
        let image = self.image();
        let restore = image.restore().map(|it| Loss::Restore {
            point: &it.point,
            number: it.number,
        });
        let forced = image.mirror_topic(shard.id.topic_id).filter(|it| it.is_forced());
        let forced = forced.map(|it| Loss::ForcedStop {
            started_ms: it.started_ms,
        });
        restore.into_iter().chain(forced).find_map(|loss| state.gap_after(loss))
    }

    /// Runs the rules. Only a quick request stays on the threads that serve records (SCH-4).
    pub(crate) async fn decide(
        &self,
        snapshot: Arc<Snapshot>,
        request: &RegistryRequest,
        read_only: Option<ReadOnly>,
    ) -> Result<Decided, ErrorCode> {
        let (is_quick, request, image) = (parts(request).is_quick(), request.clone(), self.image());
        let memory_bytes = usize::try_from(self.config.memory.limit_bytes() / 8).unwrap_or(usize::MAX);
        let work = move || {
            decide(
                &snapshot,
                &request,
                read_only,
                memory_bytes,
                &permissions(image.acls(), request.user.as_ref()),
            )
        };
        if is_quick {
            return Ok(work());
        }
        // The work keeps the permit, because it goes on when its client disconnects.
        let permit = Arc::clone(&self.threads).acquire_owned().await;
        let decided = self.replicas.pool().run(move || {
            let _permit = permit;
            work()
        });
        decided.await.ok_or(ErrorCode::UnknownServerError)
    }
}

fn parts(request: &RegistryRequest) -> Request<'_> {
    let (path, query) = request.target.split_once('?').unwrap_or((request.target.as_str(), ""));
    Request {
        method: &request.method,
        path,
        query,
        body: &request.body,
    }
}

fn decide(
    snapshot: &Snapshot,
    request: &RegistryRequest,
    read_only: Option<ReadOnly>,
    memory_bytes: usize,
    permits: &dyn Fn(Permission<'_>) -> bool,
) -> Decided {
    let (began, is_cached, described) = (Instant::now(), is_lookup_by_id(request), RefCell::new(Vec::new()));
    let allows = |permission: Permission<'_>| {
        let is_allowed = permits(permission);
        if is_cached
            && is_allowed
            && let Permission::Describe(topic) = permission
        {
            described.borrow_mut().push(topic.to_owned());
        }
        is_allowed
    };
    let context = Context {
        allows: &allows,
        read_only,
        is_overdue: &|| began.elapsed() > DECISION_TIME,
        memory_bytes,
    };
    let decision = subjects::decide(&snapshot.state, parts(request), context);
    let reply = SchemaReply {
        offset: snapshot.end.0,
        status: decision.status.into(),
        body: decision.body.into(),
        described_topics: described.take(),
        ..SchemaReply::default()
    };
    Decided {
        records: decision.records,
        reply,
    }
}
