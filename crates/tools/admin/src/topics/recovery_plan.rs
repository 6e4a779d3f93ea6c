//! What an undelete or a rescue will do to one topic. `--dry-run` and the console show the plan that the real run checks.
//!
//! A plan that would lose or expose records stops the command, and names the option that accepts this.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use metadata::proto::kept_call::Call;
use metadata::proto::{ConfigEntry, KeptCall, Outlook, OutlookRequest, TransactionFate};
use metadata::undelete_plan::{Span, Unfinished};
use serde::Serialize;
use wire::OwnCall as _;

use super::kept::{reply_in, unfenced};
use crate::brokers::Brokers;
use crate::groups::{SHARE, listed_groups, members_of};
use crate::printable::printable;
use crate::words::join_ids;

/// The shortest timeout of an inspection. Just after the deletion, a broker first syncs all logs of the topic.
pub(super) const INSPECTION_WITHIN: Duration = Duration::from_secs(60);

/// How a topic returns.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryPlan {
    /// The name that it gets.
    pub topic: String,
    /// The topics whose logs it gets.
    pub source_ids: Vec<String>,
    /// The topic that is set aside to free the name.
    pub replaced_id: Option<String>,
    /// Ordered by index.
    pub partitions: Vec<PlannedPartition>,
    /// The groups that get their offsets back.
    pub groups: Vec<PlannedGroup>,
    /// The open transactions that will end as their producers decide.
    pub transactions: Vec<String>,
    /// What else the operator should know, and what couldn't be checked.
    pub notes: Vec<String>,
    /// What needs the operator's word.
    pub doubts: Doubts,
}

/// One partition of a [`RecoveryPlan`].
#[derive(Debug, Clone, Serialize)]
pub struct PlannedPartition {
    /// Its offsets.
    #[serde(flatten)]
    pub span: Span,
    /// Its brokers.
    pub replicas: Vec<i32>,
}

/// One group of a [`RecoveryPlan`].
#[derive(Debug, Clone, Serialize)]
pub struct PlannedGroup {
    /// The group id.
    pub group: String,
    /// Its offsets, by partition.
    pub offsets: BTreeMap<i32, i64>,
}

/// Why records may be lost or exposed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Doubts {
    /// Why records may be missing.
    pub losses: Vec<String>,
    /// The open transactions whose outcome isn't stored.
    pub open_transactions: Vec<String>,
    /// Who could read the records only under their new name.
    pub new_readers: Vec<String>,
    /// The groups that read the replaced topic, and would go on at its offsets.
    pub running_groups: Vec<String>,
    /// The unread records that the old retention would remove at once.
    pub expiring: Vec<String>,
}

/// The kinds of [`Doubts`] that the operator has accepted.
#[derive(Debug, Clone, Copy, Default)]
pub struct Accepted {
    /// `--accept-loss`.
    pub loss: bool,
    /// `--accept-open-transactions`.
    pub open_transactions: bool,
    /// `--accept-new-readers`.
    pub new_readers: bool,
    /// `--accept-running-groups`.
    pub running_groups: bool,
}

impl Doubts {
    /// One line for each doubt.
    pub fn lines(&self) -> Vec<String> {
        [
            &self.losses[..],
            &self.open_transactions,
            &self.new_readers,
            &self.running_groups,
            &self.expiring,
        ]
        .concat()
    }

    /// Fails unless the operator has accepted each kind of doubt.
    pub fn check(&self, accepted: Accepted) -> Result<()> {
        let mut lines = Vec::new();
        let mut add = |doubts: &[String], is_accepted: bool, advice: &str| {
            if !doubts.is_empty() && !is_accepted {
                lines.extend(doubts.iter().cloned().chain([advice.to_owned()]));
            }
        };
        add(
            &self.losses,
            accepted.loss,
            "Start any broker that is down, or give --accept-loss to take what is left.\n  \
             A broker that stays down for longer than the topic is kept discards its logs.",
        );
        add(
            &self.open_transactions,
            accepted.open_transactions,
            "Consumers with read_committed may then get only a part of a transaction. Give --accept-open-transactions to go on.",
        );
        add(
            &self.new_readers,
            accepted.new_readers,
            "Add ACLs for the new name, or give --accept-new-readers.",
        );
        add(
            &self.running_groups,
            accepted.running_groups,
            "Stop these consumers, or give --accept-running-groups.",
        );
        add(
            &self.expiring,
            false,
            "Give --config retention.ms=-1 to keep them. Any other value accepts what it removes.",
        );
        ensure!(
            lines.is_empty(),
            "nothing was changed, because records may be lost or exposed:\n  {}",
            lines.join("\n  ")
        );
        Ok(())
    }
}

impl RecoveryPlan {
    /// Asks a broker who gains read access, and what the bucket has.
    pub async fn add_outlook(
        &mut self,
        brokers: &mut Brokers,
        asked: OutlookRequest,
        configs: &[ConfigEntry],
    ) -> Result<Outlook> {
        let names = format!("{}, but not {}", asked.new_name, asked.old_name);
        let call = KeptCall {
            call: Some(Call::Outlook(asked)),
            configs: configs.to_vec(),
        };
        let first = Vec::from_iter(unfenced(brokers).await.first().map(|broker| (*broker, call.request())));
        let timeout = brokers.timeout().max(INSPECTION_WITHIN);
        let (_, response) = brokers
            .call_each(first, timeout)
            .await
            .into_iter()
            .next()
            .context("no broker is running")?;
        let outlook = reply_in("checking the ACLs and the bucket", &response?)?
            .and_then(|reply| reply.outlook)
            .context("the broker's reply doesn't describe the ACLs and the bucket")?;
        let readers = outlook.new_readers.iter();
        self.doubts.new_readers = readers
            .map(|user| format!("{} may read {names}", printable(user)))
            .collect();
        Ok(outlook)
    }

    /// Sets the offsets and the replicas of the partitions.
    pub fn add_partitions(&mut self, spans: &[Span], replicas: Vec<Vec<i32>>) {
        self.partitions = spans
            .iter()
            .zip(replicas)
            .map(|(&span, replicas)| PlannedPartition { span, replicas })
            .collect();
        if spans.iter().any(|span| span.retained_from.is_none()) {
            self.notes
                .push("a broker couldn't tell what retention removes".to_owned());
        }
    }

    /// Says how the transactions will end. With `awaits_coordinators`, their coordinators' state is still to be rescued.
    pub fn add_transactions(&mut self, transactions: &[Unfinished], awaits_coordinators: bool) {
        for Unfinished { partition, transaction } in transactions {
            let (list, fate) = match transaction.fate() {
                TransactionFate::Committed => (&mut self.transactions, "was committed"),
                TransactionFate::Aborted => (&mut self.transactions, "was aborted"),
                TransactionFate::Ongoing => (&mut self.transactions, "ends as its producer decides"),
                TransactionFate::Unknown if awaits_coordinators => {
                    (&mut self.transactions, "ends when __transaction_state is rescued")
                }
                TransactionFate::Unknown => (
                    &mut self.doubts.open_transactions,
                    "is open, and may end otherwise than its producer was told, because its outcome isn't stored",
                ),
            };
            let (producer, first) = (transaction.producer_id, transaction.first_offset);
            list.push(format!(
                "partition {partition}: the transaction of producer {producer} from offset {first} {fate}"
            ));
        }
    }

    /// Names the groups whose members read the topic that is replaced. A consumer keeps its position by name.
    pub(super) async fn add_running_groups(&mut self, brokers: &mut Brokers) -> Result<()> {
        for listed in listed_groups(brokers).await? {
            if listed.kind != SHARE
                && self.groups.iter().any(|it| it.group == listed.group)
                && members_of(brokers, &listed)
                    .await?
                    .iter()
                    .any(|member| member.partitions.contains_key(&self.topic))
            {
                let group = printable(&listed.group);
                self.doubts.running_groups.push(format!(
                    "group {group} is reading the newer topic, and would go on at that position"
                ));
            }
        }
        Ok(())
    }

    /// Adds a doubt if retention would remove records that a group hasn't read, or that no group reads.
    pub(super) fn check_retention(&mut self) {
        let (mut partitions, mut unread) = (Vec::new(), 0);
        for (index, partition) in (0..).zip(&self.partitions) {
            let slowest = self.groups.iter().filter_map(|group| group.offsets.get(&index)).min();
            let count = partition.span.expiring(slowest.copied().unwrap_or(0));
            partitions.extend((count > 0).then_some(index));
            unread += count;
        }
        if unread > 0 {
            self.doubts.expiring.push(format!(
                "partition {}: retention would at once remove up to {unread} unread record(s)",
                join_ids(&partitions)
            ));
        }
    }

    /// The plan for people, without its doubts.
    pub fn lines(&self) -> Vec<String> {
        let sum = |count: fn(&Span) -> i64| self.partitions.iter().map(|it| count(&it.span)).sum::<i64>();
        let mut replicas = Vec::from_iter(self.partitions.iter().map(|it| it.replicas.len()));
        replicas.sort_unstable();
        replicas.dedup();
        let mut lines = Vec::new();
        if !self.partitions.is_empty() {
            lines.extend([
                format!(
                    "records: up to {} in {} partition(s), from the topic with the id {}",
                    sum(|it| it.end_offset - it.start_offset),
                    self.partitions.len(),
                    self.source_ids.join(" and ")
                ),
                format!(
                    "replicas: {} of each partition",
                    Vec::from_iter(replicas.iter().map(usize::to_string)).join(" or ")
                ),
                format!("retention: removes {} of the records at once", sum(|it| it.expiring(0))),
            ]);
        }
        lines.extend(
            self.replaced_id
                .iter()
                .map(|id| format!("replaces: the topic with the id {id}, which is set aside")),
        );
        for PlannedGroup { group, offsets } in &self.groups {
            let lags = (0..)
                .zip(&self.partitions)
                .filter_map(|(index, it)| Some((it.span.end_offset - offsets.get(&index)?).max(0)));
            lines.push(format!(
                "group {}: gets its offsets in {} partition(s), with a lag of {}",
                printable(group),
                offsets.len(),
                lags.sum::<i64>()
            ));
        }
        lines.extend(self.transactions.iter().cloned());
        lines.extend(self.notes.iter().map(|note| format!("note: {note}")));
        lines
    }

    /// The text of `--dry-run`.
    pub fn render(plans: &[Self]) -> String {
        let mut lines = Vec::new();
        for plan in plans {
            let warnings = plan.doubts.lines().into_iter().map(|doubt| format!("warning: {doubt}"));
            lines.push(printable(&plan.topic).into_owned());
            lines.extend(plan.lines().into_iter().chain(warnings).map(|line| format!("  {line}")));
        }
        lines.push("Nothing was changed.".to_owned());
        lines.join("\n")
    }

    /// What a real run says before it acts, because a run after a lost reply can no longer find these facts.
    pub fn announcements(&self) -> Vec<String> {
        let warnings = self
            .doubts
            .lines()
            .into_iter()
            .map(|doubt| format!("warning: {}, {doubt}", self.topic));
        let notes = self
            .transactions
            .iter()
            .chain(&self.notes)
            .map(|note| format!("note: {}, {note}", self.topic));
        warnings.chain(notes).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_doubt_needs_its_own_word() {
        let one = || vec![String::new()];
        let doubts = Doubts {
            losses: one(),
            open_transactions: one(),
            new_readers: one(),
            ..Doubts::default()
        };
        for (at, option) in ["--accept-loss", "--accept-open-transactions", "--accept-new-readers"]
            .into_iter()
            .enumerate()
        {
            let accepted = Accepted {
                loss: at != 0,
                open_transactions: at != 1,
                new_readers: at != 2,
                running_groups: false,
            };
            let refusal = doubts.check(accepted).unwrap_err().to_string();
            assert!(
                refusal.contains(option) && refusal.matches("--").count() == 1,
                "{refusal}"
            );
        }
    }

    #[test]
    fn retention_may_remove_only_what_every_group_has_read() {
        let passes = |offsets: &[i64]| {
            let mut plan = RecoveryPlan::default();
            plan.add_partitions(
                &[Span {
                    start_offset: 2,
                    end_offset: 9,
                    retained_from: Some(5),
                }],
                vec![vec![1]],
            );
            plan.groups.extend(offsets.iter().map(|offset| PlannedGroup {
                group: String::new(),
                offsets: [(0, *offset)].into(),
            }));
            plan.check_retention();
            plan.doubts.check(Accepted::default()).is_ok()
        };
        assert_eq!([passes(&[5, 9]), passes(&[4, 9]), passes(&[])], [true, false, false]);
    }
}
