//! The set-aside logs of a name, such as those of a replaced topic. The metadata doesn't know them, so a purge has to ask
//! every broker.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use metadata::proto::set_aside_call::Call;
use types::{Check, TopicId};

use super::kept::{ask_all, preview};
use crate::brokers::{Brokers, describe_cluster};
use crate::cluster::AsideLog;
use crate::connection::Connection;
use crate::rescue::{call_about, search_broker};

/// A broker that hangs delays each step of a purge by at most this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// What the brokers have set aside under some names.
#[derive(Debug, Default)]
pub struct Remains {
    /// The logs.
    pub logs: Vec<AsideLog>,
    /// The brokers and directories that couldn't be searched.
    unchecked: Check,
}

impl Remains {
    /// Searches all registered brokers. It needs Describe on the cluster only for those that have such logs.
    pub async fn find(connection: &Connection, names: &[String]) -> Result<Self> {
        let (mut brokers, mut remains) = (Brokers::reach(connection).await?, Self::default());
        let registered = describe_cluster(&mut brokers.take_any().await?, true).await?.brokers;
        let mut replies = ask_all(&mut brokers, "looking for logs", preview(names.to_vec()), ANSWER_WITHIN).await;
        for broker in registered.iter().map(|it| it.broker_id.0) {
            let what = format!("the logs of broker {broker}");
            let Some(reply) = replies.remove(&broker) else {
                let why =
                    "it is down. It erases those of purged topics when it starts, but not those that are set aside";
                remains.unchecked.miss(what, why);
                continue;
            };
            let reply = remains.unchecked.look(&what, reply);
            if reply.is_some_and(|reply| reply.previews.iter().any(|it| !it.has_nothing_aside)) {
                let found = search_broker(&mut brokers, broker, &mut remains.unchecked).await;
                let logs = remains.unchecked.look(what, found).unwrap_or_default();
                remains
                    .logs
                    .extend(logs.into_iter().filter(|log| names.contains(&log.topic)));
            }
        }
        Ok(remains)
    }

    /// Leaves out the logs of other topics than `id`, and returns them.
    pub fn narrow_to(&mut self, id: Option<TopicId>) -> Vec<AsideLog> {
        let is_other = |log: &mut AsideLog| id.is_some_and(|id| id.to_string() != log.id_text());
        self.logs.extract_if(.., is_other).collect()
    }

    /// Discards those logs that were also found `earlier`, because the operator has agreed only to these. The check names all
    /// that is left, or couldn't be searched.
    pub async fn erase(self, connection: &Connection, earlier: &Self) -> Result<Check> {
        let (mut brokers, mut check) = (Brokers::reach(connection).await?, self.unchecked);
        let agreed = earlier.logs.iter().map(|log| (log.broker, &log.path));
        let agreed = BTreeSet::from_iter(agreed);
        for log in &self.logs {
            let reason = if agreed.contains(&(log.broker, &log.path)) {
                match call_about(&mut brokers, [log], Call::Discard).await {
                    Ok(_) => continue,
                    Err(error) => format!("{error:#}"),
                }
            } else {
                "it was set aside during the purge".to_owned()
            };
            check.fail(format!("broker {} still has {} ({reason})", log.broker, log.path));
        }
        Ok(check)
    }
}
