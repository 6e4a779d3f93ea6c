//! The calls between brokers. A broker's calls to itself take the same way, without the network.

use async_trait::async_trait;
use bytes::Bytes;
use coordinators::Leadership;
use rpc::proto::schema_call::Call;
use rpc::proto::{FoundSchema, SchemaCall, SchemaImport, SchemaReply, UnservedSchema};
use rpc::{Link, SchemaService};
use schema::Format;
use schema::framing::SchemaId;
use subjects::{Found, Unserved};
use tokio::time::timeout;
use types::{ErrorCode, LeaderEpoch};

use crate::Registry;
use crate::front::DEADLINE;
use crate::ids::store;

#[async_trait]
impl SchemaService for Registry {
    async fn calls(&self, link: Link<SchemaReply, SchemaCall>) {
        self.calls.serve(link, |call| self.answer_peer(call)).await;
    }
}

impl Registry {
    /// Sends a call to the leader of a partition, once.
    pub(crate) async fn send(&self, to: Leadership<'_>, call: &Call) -> Result<SchemaReply, ErrorCode> {
        if !self.calls.is_local(to) {
            return self.calls.call(to, envelope(call.clone())).await;
        }
        tokio::select! {
            biased;
            reply = self.answer(call) => reply,
            () = self.calls.end_of(to) => Err(ErrorCode::RequestTimedOut),
        }
    }

    async fn answer_peer(&self, call: SchemaCall) -> Result<SchemaReply, ErrorCode> {
        let call = call.call.ok_or(ErrorCode::UnsupportedVersion)?;
        timeout(DEADLINE, self.answer(&call))
            .await
            .unwrap_or(Err(ErrorCode::RequestTimedOut))
    }

    async fn answer(&self, call: &Call) -> Result<SchemaReply, ErrorCode> {
        let mut reply = SchemaReply::default();
        match call {
            Call::Request(request) => {
                let shard = self.shard()?;
                reply = self.lead(&shard, request).await?;
                reply.leader_epoch = shard.epoch.0;
            }
            Call::Position(_) => {
                let shard = self.shard()?;
                (reply.leader_epoch, reply.offset) = (shard.epoch.0, shard.status()?.high_watermark.0);
            }
            Call::Unserved(_) => reply.unserved = self.unserved_here().await?,
            Call::FindId(id) => reply.found = self.find_here(SchemaId::Number(*id)).await?,
            Call::FindGuid(guid) => {
                let guid = <[u8; 16]>::try_from(&guid[..]).map_err(|_| ErrorCode::InvalidRequest)?;
                reply.found = self.find_here(SchemaId::Guid(guid)).await?;
            }
            Call::ConfirmEpoch(epoch) if self.is_in_epoch(LeaderEpoch(*epoch)) => {}
            Call::ConfirmEpoch(_) => return Err(ErrorCode::FencedLeaderEpoch),
            Call::HasMembers(_) => reply.has_members = self.has_members_here().await?,
        }
        Ok(reply)
    }

    /// A mirror asks this before its stop, so the copied ids are in the metadata by then.
    async fn unserved_here(&self) -> Result<Vec<UnservedSchema>, ErrorCode> {
        let shard = self.shard()?;
        let snapshot = shard.up_to(shard.status()?.log_end_offset).await?;
        self.prove_leadership(&shard).await?;
        store(&self.image(), &self.controllers, snapshot.state.highest_id()).await?;
        let all = self.replicas.pool().run(move || snapshot.state.unserved()).await;
        let all = all.ok_or(ErrorCode::UnknownServerError)?.into_iter();
        Ok(all
            .map(|Unserved { name, reason }| UnservedSchema { name, reason })
            .collect())
    }

    /// A hit needs the proof, too, because a later leader may have added the schema to a subject.
    async fn find_here(&self, id: SchemaId) -> Result<Option<FoundSchema>, ErrorCode> {
        let shard = self.shard()?;
        let snapshot = shard.acknowledged().await?;
        self.prove_leadership(&shard).await?;
        Ok(snapshot.state.find(id).map(found_to_message))
    }
}

pub(crate) fn envelope(call: Call) -> SchemaCall {
    SchemaCall {
        call: Some(call),
        ..SchemaCall::default()
    }
}

pub(crate) fn find_call(id: SchemaId) -> Call {
    match id {
        SchemaId::Number(id) => Call::FindId(id),
        SchemaId::Guid(guid) => Call::FindGuid(Bytes::copy_from_slice(&guid)),
    }
}

fn found_to_message(found: Found) -> FoundSchema {
    let imports = found.imports.into_iter();
    FoundSchema {
        id: found.id,
        format: found.format.name().to_owned(),
        text: found.text,
        imports: imports.map(|(name, text)| SchemaImport { name, text }).collect(),
        subjects: found.subjects,
    }
}

/// `None` for a format of a later release.
pub(crate) fn found_from_message(found: FoundSchema) -> Option<Found> {
    Some(Found {
        id: found.id,
        format: Format::named(&found.format)?,
        text: found.text,
        imports: found.imports.into_iter().map(|it| (it.name, it.text)).collect(),
        subjects: found.subjects,
    })
}
