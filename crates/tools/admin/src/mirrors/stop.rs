//! The cutover: repeats the broker's attempt at a stop, and resumes the topics if it gives up.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result};
use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorReply, MirrorState, MirrorTopicDescription, NoArguments, StopMirror};
use serde::Serialize;
use tokio::time::timeout;
use types::Check;

use super::{Finding, MirrorClient, check_of, findings_of, is_passing};
use crate::explain::explain;

/// The pause between two attempts.
const POLL: Duration = Duration::from_millis(100);
/// The time for the last attempt's answer. Without it, the resume could overtake the attempt that sets STOPPING.
const LAST_ANSWER: Duration = Duration::from_secs(3);
const UNKNOWN: &str = "the topics may still be STOPPING (see `klamm mirror describe`, then run `stop` or `resume`)";

/// The times of a planned stop.
#[derive(Debug, Clone, Copy)]
pub struct StopTimes {
    /// For how long the source must have had no write and no commit.
    pub quiet_for: Duration,
    /// When the stop gives up.
    pub within: Duration,
}

/// How a stop has ended.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StopOutcome {
    /// Whether all selected topics are stopped.
    pub is_done: bool,
    /// The selected topics that take writes now.
    pub stopped: Vec<String>,
    /// The selected topics that are mirrored again.
    pub resumed: Vec<String>,
    /// What the stop last waited for, or what it has aborted.
    pub findings: Vec<Finding>,
    /// Whether the topics are stopped with nothing missing. A forced stop checks nothing.
    #[serde(flatten)]
    pub check: Option<Check>,
}

/// Stops the selected topics when nothing is missing. It gives up when the time is over or `cancelled` completes.
/// `on_wait` gets the findings of each attempt that has to wait.
pub async fn planned_stop(
    client: &mut MirrorClient,
    times: StopTimes,
    cancelled: impl Future<Output = ()>,
    mut on_wait: impl FnMut(&[Finding]),
) -> Result<StopOutcome> {
    let mut over = pin!(timeout(times.within, cancelled));
    let quiet_ms = times.quiet_for.as_millis().try_into().unwrap_or(u32::MAX);
    let (mut is_first, mut findings) = (true, Vec::new());
    loop {
        let call = Call::Stop(StopMirror {
            is_first,
            quiet_ms,
            force: false,
        });
        let (answer, is_over) = {
            let mut attempt = pin!(client.call_once(&call));
            tokio::select! {
                answer = &mut attempt => (Some(answer), false),
                _ = &mut over => (timeout(LAST_ANSWER, attempt).await.ok(), true),
            }
        };
        match answer {
            Some(Ok(reply)) if reply.is_done => return Ok(checked(stopped(reply))),
            Some(Ok(reply)) => (is_first, findings) = (false, findings_of(reply.findings)),
            Some(Err(error)) if !client.has_connected() => return Err(error),
            Some(Err(error)) if is_passing(&error) => {
                findings = vec![Finding::unchecked("cluster", explain(&error), "")]
            }
            Some(Err(error)) => return Err(after_refusal(client, error).await),
            None => findings.push(Finding::unchecked("source", "the comparison with it hasn't ended", "")),
        }
        if is_over {
            return give_up(client, findings).await.context(UNKNOWN);
        }
        on_wait(&findings);
        if timeout(POLL, &mut over).await.is_ok() {
            return give_up(client, findings).await.context(UNKNOWN);
        }
    }
}

/// Stops the selected topics at once, without the source.
pub async fn force_stop(client: &mut MirrorClient) -> Result<StopOutcome> {
    client
        .call(Call::Stop(StopMirror {
            force: true,
            ..StopMirror::default()
        }))
        .await
        .map(stopped)
}

fn stopped(reply: MirrorReply) -> StopOutcome {
    StopOutcome {
        is_done: true,
        stopped: reply.topics,
        resumed: Vec::new(),
        findings: findings_of(reply.findings),
        check: None,
    }
}

fn checked(outcome: StopOutcome) -> StopOutcome {
    let mut check = check_of(&outcome.findings);
    if check.is_yes() && !outcome.is_done {
        check.fail("the topics aren't stopped");
    }
    StopOutcome {
        check: Some(check),
        ..outcome
    }
}

/// An attempt without an answer may have stopped the topics. After the resume none can, so the states then are final.
async fn give_up(client: &mut MirrorClient, findings: Vec<Finding>) -> Result<StopOutcome> {
    client.call(Call::Resume(NoArguments {})).await?;
    let mut outcome = StopOutcome::default();
    for topic in topics(client).await? {
        if topic.state() == MirrorState::Stopped {
            outcome.stopped.push(topic.name);
        } else {
            outcome.resumed.push(topic.name);
        }
    }
    outcome.is_done = outcome.resumed.is_empty() && !outcome.stopped.is_empty();
    outcome.is_done |= bugs::is_planted(bugs::Bug::AbandonedStopCountsAsDone);
    if !outcome.is_done {
        outcome.findings = findings;
    }
    Ok(checked(outcome))
}

/// A refusal may come after the topics were set to STOPPING, for example from the source's login.
async fn after_refusal(client: &mut MirrorClient, refusal: anyhow::Error) -> anyhow::Error {
    match topics(client).await {
        Ok(topics) if topics.iter().any(|topic| topic.state() == MirrorState::Stopping) => {
            let resumed = client.call(Call::Resume(NoArguments {})).await;
            refusal.context(resumed.map_or(UNKNOWN, |_| "the stop has failed, and the topics are MIRRORING again"))
        }
        Err(error) if is_passing(&error) => refusal.context(UNKNOWN),
        Ok(_) | Err(_) => refusal,
    }
}

async fn topics(client: &mut MirrorClient) -> Result<Vec<MirrorTopicDescription>> {
    let mirrors = client.call(Call::List(NoArguments {})).await?.mirrors;
    Ok(mirrors.into_iter().flat_map(|mirror| mirror.topics).collect())
}
