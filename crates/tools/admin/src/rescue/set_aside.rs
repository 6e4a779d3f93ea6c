//! Asks the brokers for the logs that they have set aside, and sends them calls about these logs.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use metadata::proto::set_aside_call::Call;
use metadata::proto::{SetAsideCall, SetAsidePaths, SetAsideReply};
use types::Check;
use wire::OwnCall as _;

use crate::brokers::Brokers;
use crate::cluster::{AsideLog, findings_in, inspection_request};
use crate::error_advice::accepted;

/// The number of logs in one call. The broker opens or syncs each of them, and must answer within the timeout.
const PATHS_PER_CALL: usize = 16;

/// The set-aside logs of all running brokers.
pub async fn aside_logs(brokers: &mut Brokers) -> Result<Vec<AsideLog>> {
    Ok(search(brokers).await?.0)
}

/// Like [`aside_logs`], with the directories that couldn't be searched.
pub async fn search(brokers: &mut Brokers) -> Result<(Vec<AsideLog>, Check)> {
    let (mut logs, mut check) = (Vec::new(), Check::default());
    for broker in brokers.ids() {
        logs.extend(search_broker(brokers, broker, &mut check).await?);
    }
    Ok((logs, check))
}

/// The set-aside logs of one broker. `check` gets its offline directories.
pub(crate) async fn search_broker(brokers: &mut Brokers, broker: i32, check: &mut Check) -> Result<Vec<AsideLog>> {
    let request = inspection_request().with_topics(Some(Vec::new()));
    let response = brokers.call(broker, &request).await?;
    accepted("listing the logs that are set aside", response.error_code, None)?;
    for offline in response.results.iter().filter(|it| it.error_code != 0) {
        check.miss(
            format!("{} of broker {broker}", offline.log_dir.as_str()),
            "the directory is offline",
        );
    }
    let findings = findings_in(&response);
    Ok(Vec::from_iter(
        findings.iter().filter_map(|finding| AsideLog::of(broker, finding)),
    ))
}

/// Sends one call to a broker, which first applies the metadata up to `metadata_offset`.
pub(super) async fn call(
    brokers: &mut Brokers,
    broker: i32,
    call: Call,
    metadata_offset: i64,
) -> Result<SetAsideReply> {
    let call = SetAsideCall {
        call: Some(call),
        metadata_offset,
    };
    let reply = SetAsideCall::reply_in(&brokers.call(broker, &call.request()).await?)?;
    let reply = reply.with_context(|| format!("broker {broker} doesn't know this command: it needs Klamm"))?;
    let what = format!("the request to broker {broker}");
    accepted(&what, reply.error_code.try_into()?, Some(&reply.error_message))?;
    Ok(reply)
}

/// Sends calls about `logs` to their brokers. Returns each reply with the logs that it is about.
pub async fn call_about<'a>(
    brokers: &mut Brokers,
    logs: impl IntoIterator<Item = &'a AsideLog>,
    kind: impl Fn(SetAsidePaths) -> Call,
) -> Result<Vec<(Vec<&'a AsideLog>, SetAsideReply)>> {
    let mut by_broker: BTreeMap<i32, Vec<&AsideLog>> = BTreeMap::new();
    for log in logs {
        by_broker.entry(log.broker).or_default().push(log);
    }
    let mut replies = Vec::new();
    for (broker, logs) in by_broker {
        for logs in logs.chunks(PATHS_PER_CALL) {
            let paths = SetAsidePaths {
                paths: logs.iter().map(|log| log.path.clone()).collect(),
                ..SetAsidePaths::default()
            };
            replies.push((logs.to_vec(), call(brokers, broker, kind(paths), 0).await?));
        }
    }
    Ok(replies)
}
