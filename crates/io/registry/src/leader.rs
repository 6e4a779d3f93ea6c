//! Answers a request of the REST API on the leader of `_schemas`.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use http_server::{Purpose, Refusal, Room};
use metadata::schemas::awaits_schemas;
use rpc::proto::{RegistryRequest, SchemaReply};
use subjects::{Context, Permission, ReadOnly, Record, Request, SchemaChange};
use tokio::time::Instant;
use types::ErrorCode;

use crate::cache::is_lookup_by_id;
use crate::changes::Attempt;
use crate::ids::{missing_gap, store};
use crate::permissions::permissions;
use crate::shard::{Shard, Snapshot};
use crate::{Answer, Registry};

/// How long one request may parse and compare schemas.
const DECISION_TIME: Duration = Duration::from_secs(5);

/// A reply that holds once its records are committed.
pub(crate) struct Decided {
    pub(crate) records: Vec<Record>,
    pub(crate) reply: SchemaReply,
    registered_id: Option<i32>,
    change: Option<SchemaChange>,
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
            let turn = shard.writing.lock().await;
            while !decided.records.is_empty() {
                let newest = shard.up_to(shard.status()?.log_end_offset).await?;
                let now = self.replicas.shared().clock.now();
                if newest.end.0 != decided.reply.offset {
                    decided = self.decide(newest, request, None).await?;
                } else if !self.become_writer().await? {
                    decided = self.decide(newest, request, Some(ReadOnly::OtherRegistry)).await?;
                } else if let Some(gap) = missing_gap(&self.image(), shard.id.topic_id, &newest.state) {
                    shard.write(newest.end, vec![gap], now).await?;
                } else {
                    let records = std::mem::take(&mut decided.records);
                    let attempt = Attempt {
                        registry: self,
                        change: decided.change.take(),
                        author: request.author.clone().unwrap_or_default(),
                    };
                    decided.reply.offset = match shard.write(newest.end, records, now).await {
                        Ok(end) => end.0,
                        Err(ErrorCode::RequestTimedOut) => return Err(ErrorCode::RequestTimedOut),
                        Err(error) => {
                            attempt.refused();
                            return Err(error);
                        }
                    };
                    drop(turn);
                    attempt.committed().await;
                    return self.reply(decided).await;
                }
            }
        }
        self.prove_leadership(shard).await?;
        self.reply(decided).await
    }

    /// A client gets an id only when the metadata has it, too (SCH-1).
    async fn reply(&self, decided: Decided) -> Result<SchemaReply, ErrorCode> {
        if let Some(id) = decided.registered_id {
            store(&self.image(), &self.controllers, id).await?;
        }
        Ok(decided.reply)
    }

    /// Runs the rules, and again if they have lacked memory. The reply's body keeps its room.
    pub(crate) async fn decide(
        &self,
        snapshot: Arc<Snapshot>,
        request: &RegistryRequest,
        read_only: Option<ReadOnly>,
    ) -> Result<Decided, ErrorCode> {
        let room = self.memory().room(Purpose::Work);
        loop {
            let mut decided = self
                .decide_in(room.clone(), Arc::clone(&snapshot), request, read_only)
                .await?;
            let records = decided.records.iter().flat_map(|record| &record.value);
            let bytes = decided.reply.body.len() + records.map(|value| value.len()).sum::<usize>();
            if room.refused_bytes() == 0 && room.try_grow(bytes) {
                room.set(bytes);
                decided.reply.body = room.attach(decided.reply.body);
                return Ok(decided);
            }
            (decided.records, decided.reply.body, decided.registered_id) = Default::default();
            if let Err(shortage) = room.wait_for_refused().await {
                let Answer { status, body } = Refusal::from(shortage).into();
                (decided.reply.status, decided.reply.body) = (status.into(), body);
                return Ok(decided);
            }
        }
    }

    /// Only a quick request stays on the threads that serve records (SCH-4).
    async fn decide_in(
        &self,
        room: Room,
        snapshot: Arc<Snapshot>,
        request: &RegistryRequest,
        read_only: Option<ReadOnly>,
    ) -> Result<Decided, ErrorCode> {
        let (is_quick, request, image) = (parts(request).is_quick(), request.clone(), self.image());
        // A registry with ids of its own can't take the source's, so waiting would gain nothing.
        let awaits = snapshot.state.highest_id() == 0 && awaits_schemas(&image) && !parts(&request).is_import();
        let read_only = read_only.or(awaits.then_some(ReadOnly::AwaitsMirror));
        let shares = self.replicas.shared().budgets.limit.shares();
        let memory_bytes = usize::try_from(shares.limit_bytes() / 8).unwrap_or(usize::MAX);
        let work = move || {
            decide(
                &snapshot,
                &request,
                read_only,
                memory_bytes,
                &room,
                image.cluster_id().map_or("", |id| &id.0),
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
    room: &Room,
    cluster_id: &str,
    permits: &dyn Fn(Permission<'_>) -> bool,
) -> Decided {
    let (began, is_cached, described) = (Instant::now(), is_lookup_by_id(request), RefCell::new(Vec::new()));
    let allows = |permission: Permission<'_>| {
        let is_allowed = permits(permission);
        match permission {
            _ if !is_cached || !is_allowed => {}
            Permission::Describe(topic) => described.borrow_mut().push(topic.to_owned()),
            Permission::ReadAnyTopic => described.borrow_mut().push(crate::cache::ANY_TOPIC.to_owned()),
            _ => {}
        }
        is_allowed
    };
    let context = Context {
        allows: &allows,
        read_only,
        is_overdue: &|| began.elapsed() > DECISION_TIME,
        memory_bytes,
        may_hold: &|bytes| room.try_grow(bytes),
        cluster_id,
    };
    let decision = subjects::decide(&snapshot.state, parts(request), context);
    let registered_id = parts(request).registered_id(&decision);
    let change = parts(request).change(&decision);
    let reply = SchemaReply {
        offset: snapshot.end.0,
        status: decision.status.into(),
        body: decision.body.into(),
        described_topics: described.take(),
        ..SchemaReply::default()
    };
    Decided {
        records: decision.records,
        registered_id,
        change,
        reply,
    }
}
