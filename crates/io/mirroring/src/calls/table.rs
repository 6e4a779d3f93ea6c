//! The function that answers each call.

use futures::future::BoxFuture;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorCall, MirrorReply, MirrorState, Origin, RemoveMirror};
use mirror::{Pattern, finding};
use types::ErrorCode;

use super::asked::{Asked, done, receiver};
use super::{check, configure, describe, start, stop};
use crate::Mirrors;
use crate::fetch::{find_cuts, truncate};
use crate::refusal::Refusal;
use crate::running::wait_for_metadata;
use crate::sync::{copy_own_groups, lower_to_cuts, moved_groups, own_moved_groups};

/// Answers a call whose permission is checked. The future is boxed, because a call may ask this broker again.
pub fn answer_call(
    mirrors: &Mirrors,
    origin: Option<Origin>,
    call: MirrorCall,
) -> BoxFuture<'_, Result<MirrorReply, Refusal>> {
    Box::pin(async move {
        let own = receiver(mirrors, mirrors.shared.local);
        if !call.receiver.is_empty() && call.receiver != own {
            let message = format!("its address leads to broker {own}");
            return Err(Refusal::new(ErrorCode::NetworkException, message));
        }
        wait_for_metadata(mirrors, call.metadata_offset).await?;
        let asked = Asked {
            mirrors,
            origin,
            name: call.name,
            topics: Pattern::parse("--topics", &call.topics)?,
            pattern: call.topics,
        };
        let kind = call
            .call
            .ok_or_else(|| Refusal::new(ErrorCode::UnsupportedVersion, "this release doesn't know the call"))?;
        let mut reply = answer(&asked, kind).await?;
        finding::tidy(&mut reply.findings);
        Ok(reply)
    })
}

async fn answer(asked: &Asked<'_>, call: Call) -> Result<MirrorReply, Refusal> {
    let (mirrors, topics) = (asked.mirrors, &asked.topics);
    match call {
        Call::List(_) => describe::list(asked),
        Call::Describe(_) => describe::describe(asked).await,
        Call::Check(call) => check::check(asked, &call).await,
        Call::MovedGroups(_) => Ok(moved_groups(asked).await),
        Call::Create(call) => configure::create(asked, &call).await,
        Call::Alter(call) => configure::alter(asked, &call).await,
        Call::Delete(_) => asked
            .change(Change::Delete(RemoveMirror::default()))
            .await
            .map(|()| done()),
        Call::Start(call) => start::start(asked, call).await,
        Call::Pause(_) => stop::set_state(asked, MirrorState::Paused).await,
        Call::Resume(_) => stop::set_state(asked, MirrorState::Mirroring).await,
        Call::Stop(call) if call.force => stop::force(asked).await,
        Call::Stop(call) => stop::attempt(asked, call).await,
        Call::Status(_) => describe::own_status(asked),
        Call::FindCuts(_) => find_cuts(mirrors, &*asked.mirror()?, topics).await,
        Call::Truncate(call) => {
            let mut findings = Vec::from_iter(lower_to_cuts(mirrors, &call.cuts).await);
            findings.extend(truncate(mirrors, &asked.mirror()?, &call.cuts).await);
            Ok(MirrorReply { findings, ..done() })
        }
        Call::SyncGroups(call) => copy_own_groups(asked, Some(&call)).await,
        Call::OwnMovedGroups(_) => Ok(own_moved_groups(asked).await),
        Call::Room(_) => Ok(start::own_room(mirrors).await),
    }
}
