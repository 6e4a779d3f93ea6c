//! Sends the calls of `proto/erasure.proto`.

use anyhow::{Context as _, Result};
use metadata::proto::erase_call::Call;
use metadata::proto::{EraseCall, EraseReply, ErasureDescription};
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::brokers::Brokers;
use crate::error_advice::accepted;

pub(super) fn call_about(topic: &str, call: Call) -> EraseCall {
    EraseCall {
        topic: topic.to_owned(),
        call: Some(call),
        ..EraseCall::default()
    }
}

pub(super) fn reply_in(what: &str, response: &DescribeClusterResponse) -> Result<EraseReply> {
    let reply = EraseCall::reply_in(response).context("the broker's reply is malformed")?;
    let reply = reply.context("the broker can't erase records: that needs Klamm 0.6 or later")?;
    accepted(what, reply.error_code.try_into()?, Some(&reply.error_message))?;
    Ok(reply)
}

pub(super) async fn ask_any(brokers: &mut Brokers, what: &str, call: &EraseCall) -> Result<EraseReply> {
    reply_in(what, &brokers.call_any(&call.request()).await?)
}

pub(super) async fn describe(brokers: &mut Brokers, what: &str, call: &EraseCall) -> Result<ErasureDescription> {
    let reply = ask_any(brokers, what, call).await?;
    reply.description.context("the broker's reply is incomplete")
}
