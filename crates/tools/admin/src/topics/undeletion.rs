//! Undeletes a topic, for the command and for the console: inspect, check, claim, create, and commit the groups' offsets.
//!
//! Only [`Undeletion::apply`] changes something. No step deletes a record, and each can be repeated (UNDO-2).

use std::collections::BTreeMap;
use std::time::Duration;

use access::{AclFilter, Operation, PatternFilter, ResourceType};
use anyhow::{Context as _, Result, bail, ensure};
use metadata::proto::kept_call::Call;
use metadata::proto::{ClaimKept, ConfigEntry, KeptTopic, UndeleteTopicRequest};
use metadata::record::uuid_bytes;
use metadata::undelete_plan::{Doubt, UndeletePlan, plan_undelete};
use serde::Serialize;
use thiserror::Error;
use types::{ErrorCode, TopicId};

use super::kept::{DeletedTopic, NO_UNDO, ask_all, ask_any, id_in, preview, reply_in, request};
use super::wait_for_leaders;
use crate::acls::{describe_acls, sentence};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::groups::{RestoredGroup, restore_offsets};
use crate::output::join_ids;
use crate::printable::printable;

/// What the operator accepts with [`UndeleteOptions::accept_open_transactions`].
pub const TRANSACTION_RISK: &str = "A transaction that has ended since the deletion is aborted in this topic, unless its \
    coordinator still knows of a commit. Consumers with read_committed may then get only a part of a committed transaction.";
/// The broker syncs each claimed log, and must answer within the timeout.
const CLAIMS_PER_CALL: usize = 128;
/// The shortest timeout of an inspection. Just after the deletion, a broker first syncs all logs of the topic.
const INSPECTION_WITHIN: Duration = Duration::from_secs(60);

/// The operator's choices.
#[derive(Debug, Clone, Default)]
pub struct UndeleteOptions {
    /// The name that the topic gets.
    pub name: String,
    /// Set a topic of this name aside.
    pub replace: bool,
    /// These override the kept configuration.
    pub configs: Vec<(String, String)>,
    /// Go on in spite of [`Doubts::losses`].
    pub accept_loss: bool,
    /// Go on in spite of [`Doubts::open_transactions`].
    pub accept_open_transactions: bool,
}

/// Another topic has the name.
#[derive(Debug, Error)]
#[error(
    "a topic {0} exists, perhaps because a running client has created it: give --replace to set it aside, or --as NAME"
)]
pub struct NameTaken(String);

/// Why a topic may not return as it was. Each line names its partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Doubts {
    /// Why records may be missing.
    pub losses: Vec<String>,
    /// The transactions whose outcome the logs lack.
    pub open_transactions: Vec<String>,
}

/// What the brokers have of a deleted topic.
#[derive(Debug)]
pub struct Inspection {
    id: TopicId,
    successor: TopicId,
    /// Empty if an earlier run has created the topic.
    plan: UndeletePlan,
    /// What needs the operator's word.
    pub doubts: Doubts,
}

/// An undelete that the controller would accept.
#[derive(Debug)]
pub struct Undeletion {
    inspection: Inspection,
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

impl Doubts {
    fn of(found: &[(i32, Doubt)]) -> Self {
        let mut by_doubt: BTreeMap<Doubt, Vec<i32>> = BTreeMap::new();
        for (partition, doubt) in found {
            by_doubt.entry(*doubt).or_default().push(*partition);
        }
        let mut doubts = Self::default();
        for (doubt, partitions) in by_doubt {
            let line = format!("partition {}: {doubt}", join_ids(&partitions));
            if matches!(doubt, Doubt::OpenTransaction { .. }) {
                doubts.open_transactions.push(line);
            } else {
                doubts.losses.push(line);
            }
        }
        doubts
    }

    /// Fails unless the operator has accepted each kind of doubt.
    pub fn check(&self, options: &UndeleteOptions) -> Result<()> {
        let mut lines = Vec::new();
        if !self.losses.is_empty() && !options.accept_loss {
            lines.extend(self.losses.iter().map(String::as_str));
            lines.push("Start any broker that is down, or give --accept-loss to take what is left.");
            lines.push("A broker that stays down for longer than the topic is kept discards its logs.");
        }
        if !self.open_transactions.is_empty() && !options.accept_open_transactions {
            lines.extend(self.open_transactions.iter().map(String::as_str));
            lines.extend([TRANSACTION_RISK, "Give --accept-open-transactions to go on."]);
        }
        ensure!(
            lines.is_empty(),
            "nothing was changed, because it may not come back whole:\n  {}",
            lines.join("\n  ")
        );
        Ok(())
    }
}

impl Inspection {
    /// Asks all running brokers for their logs of the deleted topic with this id.
    pub async fn of(brokers: &mut Brokers, id: TopicId) -> Result<Self> {
        brokers.refresh(Some(&[])).await?;
        let (call, timeout) = (
            Call::Inspect(uuid_bytes(id.0)),
            brokers.timeout().max(INSPECTION_WITHIN),
        );
        let (mut topic, mut logs) = (None, BTreeMap::new());
        for (broker, reply) in ask_all(brokers, "inspecting the kept logs", call, timeout).await {
            // A slow broker must not count as down, or accepting another loss would also give up its logs.
            let reply = reply.with_context(|| format!("broker {broker}"))?;
            // A broker that knows of another operator's undelete reports no logs.
            topic = topic.filter(|known: &KeptTopic| known.is_undeleted).or(reply.topic);
            logs.insert(broker, reply.logs);
        }
        let topic = topic.context("no broker is running")?;
        let plan = if topic.is_undeleted {
            UndeletePlan::default()
        } else {
            plan_undelete(&topic, &logs)
        };
        Ok(Self {
            id,
            successor: topic.successor(),
            doubts: Doubts::of(&plan.doubts),
            plan,
        })
    }

    /// Checks the doubts, and lets the controller check the name and the configuration.
    pub async fn plan(self, brokers: &mut Brokers, options: &UndeleteOptions) -> Result<Undeletion> {
        self.doubts.check(options)?;
        let mut request = UndeleteTopicRequest {
            topic_id: uuid_bytes(self.id.0),
            name: options.name.clone(),
            ..UndeleteTopicRequest::default()
        };
        for (key, value) in options.configs.clone() {
            request.configs.push(ConfigEntry {
                key,
                value: Some(value),
            });
        }
        if options.replace && !self.plan.partitions.is_empty() {
            let mut reply = ask_any(brokers, "looking up the name", preview(vec![options.name.clone()])).await?;
            request.replaced_id = reply.previews.pop().unwrap_or_default().topic_id;
        }
        send(brokers, request.clone()).await?;
        Ok(Undeletion {
            inspection: self,
            request,
        })
    }
}

impl Undeletion {
    /// The topic that will be set aside.
    pub fn replaced(&self) -> Option<TopicId> {
        id_in(&self.request.replaced_id)
    }

    /// Brings the topic back, and then its groups' offsets.
    pub async fn apply(self, brokers: &mut Brokers) -> Result<Undeleted> {
        self.create(brokers)
            .await
            .context("the undelete was interrupted, and can be repeated")?;
        let mut done = Undeleted {
            replaced_id: self.replaced().map(|id| id.to_string()),
            topic: self.request.name,
            topic_id: self.inspection.successor.to_string(),
            accepted: self.inspection.doubts,
            ..Undeleted::default()
        };
        // A broker that is behind would show the leaders of the replaced topic.
        let timeout = brokers.timeout();
        ask_all(brokers, "catching up", preview(Vec::new()), timeout).await;
        if !wait_for_leaders(brokers, &[done.topic.as_str()]).await.unwrap_or(false) {
            done.unfinished
                .push("a partition has no leader yet, or you may not describe the topic".to_owned());
        }
        match restore_offsets(brokers, self.inspection.id).await {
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
        let (plan, timeout) = (&self.inspection.plan, brokers.timeout());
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
        for requests in rounds.into_values() {
            for (broker, response) in brokers.call_each(requests, timeout).await {
                reply_in(&format!("claiming the logs of broker {broker}"), &response?)?.context(NO_UNDO)?;
            }
        }
        send(
            brokers,
            UndeleteTopicRequest {
                partitions: plan.partitions.clone(),
                ..self.request.clone()
            },
        )
        .await
    }
}

/// Without partitions, the controller only checks the request.
async fn send(brokers: &mut Brokers, request: UndeleteTopicRequest) -> Result<()> {
    let name = request.name.clone();
    match ask_any(brokers, "undeleting the topic", Call::Undelete(request)).await {
        Err(error) if is_refused_with(&error, ErrorCode::TopicAlreadyExists) => Err(NameTaken(name).into()),
        reply => reply.map(drop),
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

    #[test]
    fn a_loss_and_an_open_transaction_each_need_their_own_word() {
        let open = Doubt::OpenTransaction {
            producer_id: 7,
            first_offset: 3,
        };
        let doubts = Doubts::of(&[(0, Doubt::NoLog), (1, open), (2, Doubt::NoLog)]);
        assert_eq!(doubts.losses, ["partition 0,2: no log is left"]);
        let passes = |(accept_loss, accept_open_transactions)| {
            doubts
                .check(&UndeleteOptions {
                    accept_loss,
                    accept_open_transactions,
                    ..UndeleteOptions::default()
                })
                .is_ok()
        };
        assert_eq!(
            [(true, false), (false, true), (true, true)].map(passes),
            [false, false, true]
        );
    }
}
