//! Undeletes a topic, for the command and for the console: plan, check, claim, create, and commit the groups' offsets.
//!
//! Only [`Undeletion::apply`] changes something. No step deletes a record, and each can be repeated (UNDO-2).

use std::collections::BTreeMap;

use access::{AclFilter, Operation, PatternFilter, ResourceType};
use anyhow::{Context as _, Result, bail};
use config::topic_schema::turns_check_on;
use metadata::proto::kept_call::Call;
use metadata::proto::{
    ClaimKept, ConfigEntry, InspectedBroker, KeptCall, KeptLog, KeptReply, KeptTopic, OutlookRequest,
    UndeleteTopicRequest,
};
use metadata::record::uuid_bytes;
use metadata::undelete_plan::{Doubt, UndeletePlan, plan_undelete};
use serde::Serialize;
use thiserror::Error;
use types::{ErrorCode, TopicId};
use wire::OwnCall as _;

use super::kept::{DeletedTopic, NO_UNDO, ask_all, ask_any, id_in, preview, reply_in, request, send_to_all};
use super::recovery_plan::INSPECTION_WITHIN;
use super::{Accepted, Doubts, RecoveryPlan, wait_for_leaders};
use crate::acls::{describe_acls, sentence};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::groups::{RestoredGroup, offsets_at_deletion, restore_offsets};
use crate::mirrors::bytes_text;
use crate::printable::printable;
use crate::words::join_ids;

/// The broker syncs each claimed log, and must answer within the timeout.
const CLAIMS_PER_CALL: usize = 128;

/// The operator's choices.
#[derive(Debug, Clone, Default)]
pub struct UndeleteOptions {
    /// The name that the topic gets.
    pub name: String,
    /// Set a topic of this name aside.
    pub replace: bool,
    /// These override the kept configuration.
    pub configs: Vec<(String, String)>,
}

/// Another topic has the name.
#[derive(Debug, Error)]
#[error(
    "a topic {0} exists, perhaps because a running client has created it: give --replace to set it aside, or --as NAME"
)]
pub struct NameTaken(String);

/// An undelete that the controller would accept.
#[derive(Debug)]
pub struct Undeletion {
    /// What it will do.
    pub plan: RecoveryPlan,
    kept: KeptTopic,
    /// Empty if an earlier run has created the topic.
    steps: UndeletePlan,
    request: UndeleteTopicRequest,
}

/// A topic that is back.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Undeleted {
    /// Its name.
    pub topic: String,
    /// Its new id.
    pub topic_id: String,
    /// The id of the topic that was set aside.
    pub replaced_id: Option<String>,
    /// What the operator has accepted.
    pub accepted: Doubts,
    /// The groups that had offsets in it.
    pub groups: Vec<RestoredGroup>,
    /// The steps that have failed after the topic's creation. A repeated undelete tries them again.
    pub unfinished: Vec<String>,
}

/// The deletion of `name` that an undelete as `new_name` means. It never guesses among several.
pub fn choose_deletion<'a>(
    all: &'a [DeletedTopic],
    name: &str,
    new_name: &str,
    id: Option<TopicId>,
) -> Result<&'a DeletedTopic> {
    let named = all
        .iter()
        .filter(|it| it.topic == name && id.is_none_or(|id| id == it.topic_id));
    let (open, undone): (Vec<_>, Vec<_>) =
        named.partition(|it| it.undeleted_as.as_deref().is_none_or(|now| now == new_name));
    let other_name = undone
        .iter()
        .filter_map(|it| it.undeleted_as.as_deref())
        .find(|now| !now.is_empty());
    match (open.as_slice(), other_name) {
        (&[one], _) => Ok(one),
        ([], Some(now)) => bail!("it was already undeleted as {now}"),
        ([], None) => {
            bail!("no such deleted topic is kept, or you may not describe it: see `klamm topic list --deleted`")
        }
        (several, _) => {
            let choices = Vec::from_iter(several.iter().map(|it| it.choice())).join("\n");
            bail!("several topics of this name were deleted. Choose one:\n{choices}")
        }
    }
}

/// The ACLs that allow or deny reading a topic of this name. `None` without an authorizer.
pub async fn read_acls(brokers: &mut Brokers, name: &str) -> Result<Option<Vec<String>>> {
    let filter = AclFilter {
        resource_type: Some(ResourceType::Topic),
        resource_name: Some(name.to_owned()),
        pattern: PatternFilter::Match,
        ..AclFilter::default()
    };
    let mut acls = match describe_acls(&mut brokers.take_any().await?, &[filter]).await {
        Err(error) if is_refused_with(&error, ErrorCode::SecurityDisabled) => return Ok(None),
        acls => acls?,
    };
    acls.retain(|acl| matches!(acl.operation, Operation::Read | Operation::All));
    Ok(Some(acls.iter().map(sentence).collect()))
}

/// One line for each kind of loss, with its partitions.
fn losses(found: &[(i32, Doubt)]) -> Vec<String> {
    let mut by_doubt: BTreeMap<Doubt, Vec<i32>> = BTreeMap::new();
    for (partition, doubt) in found {
        by_doubt.entry(*doubt).or_default().push(*partition);
    }
    by_doubt
        .iter()
        .map(|(doubt, partitions)| format!("partition {}: {doubt}", join_ids(partitions)))
        .collect()
}

/// What the running brokers have of a deleted topic.
struct Inspection {
    kept: KeptTopic,
    logs: BTreeMap<i32, Vec<KeptLog>>,
    /// The brokers that have a log.
    inspected: Vec<InspectedBroker>,
}

async fn inspect(brokers: &mut Brokers, request: &UndeleteTopicRequest) -> Result<Inspection> {
    brokers.refresh(Some(&[])).await?;
    let call = KeptCall {
        call: Some(Call::Inspect(request.topic_id.clone())),
        configs: request.configs.clone(),
    };
    let timeout = brokers.timeout().max(INSPECTION_WITHIN);
    let (mut kept, mut logs, mut inspected) = (None, BTreeMap::new(), Vec::new());
    for (broker, reply) in send_to_all(brokers, "inspecting the kept logs", &call.request(), timeout).await {
        // A slow broker must not count as down, or accepting another loss would also give up its logs.
        let reply = reply.with_context(|| format!("broker {broker}"))?;
        // A broker that knows of another operator's undelete reports no logs.
        kept = kept.filter(|known: &KeptTopic| known.is_undeleted).or(reply.topic);
        inspected.extend(reply.inspected.filter(|_| !reply.logs.is_empty()));
        logs.insert(broker, reply.logs);
    }
    Ok(Inspection {
        kept: kept.context("no broker is running")?,
        logs,
        inspected,
    })
}

impl Undeletion {
    /// Plans the undelete of the topic with this id. The controller checks the name and the configuration.
    pub async fn plan(brokers: &mut Brokers, id: TopicId, options: &UndeleteOptions) -> Result<Self> {
        let mut request = UndeleteTopicRequest {
            topic_id: uuid_bytes(id.0),
            name: options.name.clone(),
            ..UndeleteTopicRequest::default()
        };
        for (key, value) in options.configs.clone() {
            request.configs.push(ConfigEntry {
                key,
                value: Some(value),
            });
        }
        let Inspection { kept, logs, inspected } = inspect(brokers, &request).await?;
        request.inspected = inspected;
        if options.replace && !kept.is_undeleted {
            let mut reply = ask_any(brokers, "looking up the name", preview(vec![options.name.clone()])).await?;
            request.replaced_id = reply.previews.pop().unwrap_or_default().topic_id;
        }
        let checked = send(brokers, request.clone()).await?;
        let plan = RecoveryPlan {
            topic: options.name.clone(),
            source_ids: vec![id.to_string()],
            replaced_id: id_in(&request.replaced_id).map(|id| id.to_string()),
            ..RecoveryPlan::default()
        };
        let mut undeletion = Self {
            plan,
            kept,
            steps: UndeletePlan::default(),
            request,
        };
        if undeletion.kept.is_undeleted {
            undeletion.plan.notes.push(
                "it is back already. This run only waits for the groups' offsets, and changes no configuration"
                    .to_owned(),
            );
        } else {
            undeletion.steps = plan_undelete(&undeletion.kept, &logs);
            undeletion.complete_plan(brokers, checked).await?;
        }
        Ok(undeletion)
    }

    /// The logs that it will claim. Empty if an earlier run has created the topic.
    pub fn steps(&self) -> &UndeletePlan {
        &self.steps
    }

    async fn complete_plan(&mut self, brokers: &mut Brokers, checked: KeptReply) -> Result<()> {
        let Self {
            plan,
            kept,
            steps,
            request,
        } = self;
        let asked = OutlookRequest {
            old_name: kept.name.clone(),
            new_name: request.name.clone(),
            topic_id: kept.topic_id.clone(),
        };
        steps.add_bucket(&plan.add_outlook(brokers, asked, &request.configs).await?);
        // The controller names no replicas if another run has undeleted the topic meanwhile.
        let mut placed = checked.replicas.into_iter();
        let replicas = kept
            .partitions
            .iter()
            .map(|before| placed.next().map_or_else(|| before.replicas.clone(), |it| it.ids));
        plan.add_partitions(&steps.spans, replicas.collect());
        if checked.lacks_brokers {
            plan.notes
                .push("it gets fewer replicas than it had, because the cluster has too few brokers".to_owned());
        }
        if steps.unread_bytes > 0 {
            plan.notes.push(format!(
                "{} of its records weren't checked for damage. As in any topic, reads and the scrub will check them",
                bytes_text(steps.unread_bytes)
            ));
        }
        let old = kept.configs.iter().map(|it| (&it.key, &it.value));
        let configs = BTreeMap::from_iter(old.chain(request.configs.iter().map(|it| (&it.key, &it.value))));
        for (key, value) in configs {
            if request.name != kept.name && value.as_ref().is_some_and(|value| turns_check_on(key, value)) {
                plan.notes.push(format!(
                    "{key} stays on, but the subjects of {} aren't renamed. Register their schemas for the new name \
                     before you produce",
                    kept.name
                ));
            }
        }
        plan.add_transactions(&steps.transactions, false);
        plan.doubts.losses = losses(&steps.doubts);
        match offsets_at_deletion(brokers, kept.id()).await {
            Ok(groups) => plan.groups = groups,
            Err(error) => plan
                .notes
                .push(printable(&format!("the groups couldn't be listed: {error:#}")).into_owned()),
        }
        if plan.replaced_id.is_some() && !plan.groups.is_empty() {
            plan.add_running_groups(brokers).await?;
        }
        if !request.configs.iter().any(|config| config.key == "retention.ms") {
            plan.check_retention();
        }
        Ok(())
    }

    /// Brings the topic back, and then its groups' offsets. It fails if the plan has a doubt that isn't `accepted`.
    pub async fn apply(self, brokers: &mut Brokers, accepted: Accepted) -> Result<Undeleted> {
        self.plan.doubts.check(accepted)?;
        self.create(brokers)
            .await
            .context("the undelete was interrupted, and can be repeated")?;
        let mut done = Undeleted {
            replaced_id: self.plan.replaced_id,
            topic: self.request.name,
            topic_id: self.kept.successor().to_string(),
            accepted: self.plan.doubts,
            ..Undeleted::default()
        };
        // A broker that is behind would show the leaders of the replaced topic.
        let timeout = brokers.timeout();
        ask_all(brokers, "catching up", preview(Vec::new()), timeout).await;
        if !wait_for_leaders(brokers, &[done.topic.as_str()]).await.unwrap_or(false) {
            done.unfinished
                .push("a partition has no leader yet, or you may not describe the topic".to_owned());
        }
        match restore_offsets(brokers, self.kept.id()).await {
            Ok(groups) => done.groups = groups,
            Err(error) => done
                .unfinished
                .push(format!("the groups lack their offsets: {error:#}")),
        }
        for group in &done.groups {
            if let Some(problem) = &group.problem {
                done.unfinished
                    .push(printable(&format!("group {} lacks offsets: {problem}", group.group)).into_owned());
            }
        }
        Ok(done)
    }

    async fn create(&self, brokers: &mut Brokers) -> Result<()> {
        let (plan, timeout) = (&self.steps, brokers.timeout());
        let mut rounds: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for (broker, partitions) in &plan.claims {
            for (round, some) in partitions.chunks(CLAIMS_PER_CALL).enumerate() {
                let claim = ClaimKept {
                    topic_id: self.request.topic_id.clone(),
                    partitions: some.to_vec(),
                };
                rounds
                    .entry(round)
                    .or_default()
                    .push((*broker, request(Call::Claim(claim))));
            }
        }
        if bugs::is_planted(bugs::Bug::UndeleteSkipsClaims) {
            rounds.clear();
        }
        for requests in rounds.into_values() {
            for (broker, response) in brokers.call_each(requests, timeout).await {
                reply_in(&format!("claiming the logs of broker {broker}"), &response?)?.context(NO_UNDO)?;
            }
        }
        send(
            brokers,
            UndeleteTopicRequest {
                partitions: plan.partitions.clone(),
                end_offsets: plan.spans.iter().map(|span| span.end_offset).collect(),
                ..self.request.clone()
            },
        )
        .await
        .map(drop)
    }
}

/// Without partitions, the controller only checks the request.
async fn send(brokers: &mut Brokers, request: UndeleteTopicRequest) -> Result<KeptReply> {
    let name = request.name.clone();
    match ask_any(brokers, "undeleting the topic", Call::Undelete(request)).await {
        Err(error) if is_refused_with(&error, ErrorCode::TopicAlreadyExists) => Err(NameTaken(name).into()),
        reply => reply,
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    fn deleted(id: u128, undeleted_as: Option<&str>) -> DeletedTopic {
        DeletedTopic {
            topic: "orders".to_owned(),
            topic_id: TopicId(Uuid::from_u128(id)),
            deleted_ms: 0,
            kept_until_ms: 1,
            partitions: 1,
            undeleted_as: undeleted_as.map(str::to_owned),
        }
    }

    #[test]
    fn a_repeated_undelete_never_takes_another_deletion_of_the_name() {
        let all = [deleted(1, Some("")), deleted(2, Some("orders")), deleted(3, None)];
        let choose =
            |count: usize, name, id| choose_deletion(&all[..count], "orders", name, id).map_err(|it| it.to_string());
        assert!(choose(1, "orders", None).unwrap_err().contains("no such"));
        assert_eq!(choose(2, "orders", None), Ok(&all[1]));
        assert!(
            choose(2, "copy", None)
                .unwrap_err()
                .contains("already undeleted as orders")
        );
        assert_eq!(choose(3, "orders", None).unwrap_err().matches("--id").count(), 2);
        assert_eq!(choose(3, "orders", Some(all[2].topic_id)), Ok(&all[2]));
        assert_eq!(choose(3, "copy", None), Ok(&all[2]));
    }
}
