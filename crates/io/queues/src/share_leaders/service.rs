//! Answers the calls of other brokers, as the share coordinator or as a partition's leader.

use async_trait::async_trait;
use coordinator::share_state::StateOperation;
use rpc::proto::share_call::Call;
use rpc::proto::{ShareCall, ShareReply};
use rpc::{Link, ShareService};
use types::{ErrorCode, LeaderEpoch};

use super::ShareLeaders;
use crate::dead_letters::append_letters;
use crate::share_state::messages::{fresh_from_message, key_of, state_from_message, state_to_message};

#[async_trait]
impl ShareService for ShareLeaders {
    async fn calls(&self, link: Link<ShareReply, ShareCall>) {
        self.state.calls.serve(link, |call| self.answer(call)).await;
    }
}

impl ShareLeaders {
    async fn answer(&self, call: ShareCall) -> Result<ShareReply, ErrorCode> {
        let (key, mut reply) = (key_of(&call)?, ShareReply::default());
        let operation = match call.call.ok_or(ErrorCode::UnsupportedVersion)? {
            Call::Create(fresh) => StateOperation::Create(fresh_from_message(fresh)),
            Call::Inherit(state) => StateOperation::Inherit(state_from_message(&state)),
            Call::Reset(fresh) => StateOperation::Reset(fresh_from_message(fresh)),
            Call::Read(leader_epoch) => StateOperation::Read(LeaderEpoch(leader_epoch)),
            Call::Write(write) => StateOperation::Write(state_from_message(&write)),
            Call::Cut(cut) => StateOperation::Cut(state_from_message(&cut)),
            Call::Close(tenure) => StateOperation::Close(tenure),
            Call::Delete(state_epoch) => StateOperation::Delete(state_epoch),
            Call::Summarize(_) => StateOperation::Summarize,
            Call::DescribeWindow(_) => {
                reply.window = self.describe_here(&key)?.encode();
                return Ok(reply);
            }
            Call::EndOfEpoch(epoch) => {
                let end = self.partitions.end_of_epoch(key.partition, LeaderEpoch(epoch))?;
                (reply.epoch, reply.end_offset) = (end.epoch.0, end.end_offset.0);
                return Ok(reply);
            }
            Call::LogStart(_) => {
                reply.log_start_offset = self.partitions.log_start(key.partition).await?.0;
                return Ok(reply);
            }
            Call::Forget(_) => {
                self.forget_here(&key, call.current_state_epoch);
                return Ok(reply);
            }
            Call::Load(_) => {
                self.load_here(&key);
                return Ok(reply);
            }
            Call::AppendLetters(batch) => {
                append_letters(&self.replicas, key.partition, batch).await?;
                return Ok(reply);
            }
        };
        let state = self.state.ask_here(key, operation).await?;
        reply.state = state.as_ref().map(state_to_message);
        Ok(reply)
    }
}
