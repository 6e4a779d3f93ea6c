//! The problems that `klamm cluster describe` shows for set-aside logs, one for each topic.

use std::collections::BTreeMap;

use types::shell;

use super::care::{Care, CareKind};
use super::description::ClusterDescription;
use super::{AsideLog, distinct};
use crate::words::join_ids;

/// With more topics than this, one problem stands for all of them.
const TOPICS_MAX: usize = 10;

/// The problems for all logs that the brokers have set aside.
pub(super) fn care_for_set_aside(cluster: &ClusterDescription) -> Vec<Care> {
    let mut logs = Vec::new();
    for node in &cluster.nodes {
        logs.extend(
            node.findings
                .iter()
                .filter_map(|finding| AsideLog::of(node.id, finding)),
        );
    }
    let (pending, kept): (Vec<_>, Vec<_>) = logs.iter().partition(|log| log.is_pending());
    let mut care = care_for_kept(cluster, &kept);
    care.extend(pending.first().map(|first| Care {
        kind: CareKind::LogSetAside,
        problem: format!(
            "{} log(s) wait aside on broker {}, such as {}-{}: {}",
            pending.len(),
            join_ids(&distinct(&pending, |log| log.broker)),
            first.topic,
            first.partition,
            first.reason
        ),
        next: "wait, and keep these brokers running; start the other replicas' brokers if they are down".to_owned(),
    }));
    care
}

/// The problems for the logs that wait for the operator.
fn care_for_kept(cluster: &ClusterDescription, logs: &[&AsideLog]) -> Vec<Care> {
    let mut topics: BTreeMap<&str, Vec<&AsideLog>> = BTreeMap::new();
    for log in logs {
        topics.entry(&log.topic).or_default().push(log);
    }
    let command = |command: &str| format!("`klamm log {command}`");
    if topics.len() > TOPICS_MAX {
        let names: Vec<&str> = topics.keys().take(TOPICS_MAX).copied().collect();
        return vec![Care {
            kind: CareKind::LogSetAside,
            problem: format!(
                "logs of {} topics are set aside ({}, …)",
                topics.len(),
                names.join(", ")
            ),
            next: format!(
                "{} shows them; {} takes them back",
                command("list"),
                command("rescue --all")
            ),
        }];
    }
    let care = topics.into_iter().map(|(topic, logs)| {
        let name = shell::name(topic);
        // Logs of another topic with this name may be set aside before the command is run.
        let which = match distinct(&logs, |log| log.topic_id.as_deref()).as_slice() {
            [None] => name.clone(),
            [Some(id)] => format!("{name} --id {}", shell::name(id)),
            _ => format!("{name} --id ID"),
        };
        let rescue = if cluster.partitions.topic_names.contains(topic) {
            format!(
                "{} takes them back beside the topic; {} gives each of its partitions the longer log, if both are the same topic",
                command(&format!(
                    "rescue {which} --as {}",
                    shell::name(&format!("{topic}-rescued"))
                )),
                command(&format!("rescue {name} --replace"))
            )
        } else {
            format!("{} takes them back", command(&format!("rescue {which}")))
        };
        Care {
            kind: CareKind::LogSetAside,
            problem: format!(
                "logs of {} partition(s) of {topic} are set aside on broker {}: {}",
                distinct(&logs, |log| log.partition).len(),
                join_ids(&distinct(&logs, |log| log.broker)),
                distinct(&logs, |log| log.reason.as_str()).first().unwrap_or(&"")
            ),
            next: format!("{rescue}; {} deletes them", command(&format!("discard {which}"))),
        }
    });
    care.collect()
}
