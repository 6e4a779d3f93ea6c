//! Takes turns with another registry on the same `_schemas`, so that the two never give one id twice (SCH-1).
//!
//! Other registries elect their writer in a group. While it has members, clients may write to the topic, and this
//! registry only reads. Otherwise this registry marks the topic before its first write, which locks clients out.

use bytes::Bytes;
use coordinator::{DescribeGroupRequest, GroupRequest, GroupResponse};
use coordinators::retry;
use futures::future::BoxFuture;
use records::{Batch, Tail, batches};
use replicas::OFFSETS_TOPIC;
use rpc::proto::NoArguments;
use rpc::proto::schema_call::Call;
use subjects::{OTHER_REGISTRY_GROUP, is_noop};
use types::ErrorCode;

use crate::Registry;
use crate::front::DEADLINE;
use crate::service::envelope;

/// A batch of NOOP records is far smaller. The limit bounds the work of decompressing it.
const NOOP_BYTES_MAX: usize = 4096;

impl Registry {
    /// Whether a client may append these batches to `_schemas` although it is marked. A starting registry writes a NOOP
    /// before it joins its group. The answer is no if the group has no coordinator.
    pub fn admits_client<'a>(&'a self, records: &'a Bytes) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let attempt = || async move { self.has_other_registry().await.ok().map(Ok) };
            has_only_noops(records) || retry(&self.calls, DEADLINE, attempt).await.unwrap_or(false)
        })
    }

    /// Whether this registry may append now. The group is asked last, directly before the append.
    pub(crate) async fn become_writer(&self) -> Result<bool, ErrorCode> {
        while !self.has_other_registry().await? {
            if self.owns_topic() {
                return Ok(true);
            }
            self.claim_topic().await?;
        }
        Ok(false)
    }

    async fn has_other_registry(&self) -> Result<bool, ErrorCode> {
        let partition = self.groups.partition_of(OTHER_REGISTRY_GROUP).ok();
        let Some(coordinator) = partition.and_then(|it| self.calls.leadership(OFFSETS_TOPIC, it)) else {
            return Ok(false);
        };
        let has_members = if self.calls.is_local(coordinator) {
            self.has_members_here().await
        } else {
            let call = envelope(Call::HasMembers(NoArguments {}));
            self.calls.call(coordinator, call).await.map(|reply| reply.has_members)
        };
        has_members.map_err(|_| ErrorCode::CoordinatorNotAvailable)
    }

    pub(crate) async fn has_members_here(&self) -> Result<bool, ErrorCode> {
        // In version 0 an unknown group is no error.
        let request = GroupRequest::DescribeGroup(DescribeGroupRequest {
            api_version: 0,
            group_id: OTHER_REGISTRY_GROUP.to_owned(),
        });
        match self.groups.ask(OTHER_REGISTRY_GROUP, request).await? {
            GroupResponse::DescribeGroup(group) if group.error.is_none() => Ok(!group.members.is_empty()),
            _ => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }
}

fn has_only_noops(records: &Bytes) -> bool {
    let is_of_noops = |batch: Batch| {
        let mut all = batch.records_within(NOOP_BYTES_MAX).ok()?;
        let are_noops = all.all(|record| record.is_ok_and(|it| it.key.as_deref().is_some_and(is_noop)));
        (are_noops && !batch.header.is_transactional()).then_some(())
    };
    records.len() <= NOOP_BYTES_MAX
        && batches(records, Tail::MayBeTruncated).all(|batch| batch.ok().and_then(is_of_noops).is_some())
}
