//! Asks the brokers for the usage of their clients, and adds up the answers.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use metadata::proto::{Policy, Usage, UsageCall, UsageReply};
use serde::Serialize;
use types::Check;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use super::row::{By, Names, Order, Row, rounded};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::policies;

/// Why a broker tells no usage.
pub const NO_USAGE: &str = "Apache Kafka doesn't report the usage of clients";

/// The usage of the last seconds.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UsageReport {
    /// The brokers that have answered.
    pub brokers: Vec<i32>,
    /// The sums over these brokers, with the highest load first.
    pub rows: Vec<Row>,
    /// The usage that has no row.
    #[serde(serialize_with = "rounded")]
    pub others_per_second: Usage,
    /// Names the brokers that are missing.
    #[serde(flatten)]
    pub check: Check,
    #[serde(skip)]
    pub(super) rows_of_brokers: Vec<Vec<Row>>,
}

impl UsageReport {
    /// Asks all brokers at once, or `only` one. `None` if none of them knows the call. Fails if none answers.
    pub async fn ask(brokers: &mut Brokers, by: By, only: Option<i32>) -> Result<Option<Self>> {
        let call = UsageCall { view: by.view().into() };
        let asked = only.map_or_else(|| brokers.ids(), |id| vec![id]);
        let requests = asked.into_iter().map(|id| (id, call.request())).collect();
        let responses = brokers.call_each(requests, brokers.timeout()).await;
        let mut report = Self::of(responses.into_iter().collect(), only.is_none())?;
        if let Some(report) = report.as_mut().filter(|_| by == By::Policy) {
            report.sum_by(&policies::list(&mut brokers.take_any().await?).await?);
        }
        Ok(report)
    }

    /// Replaces the rows of topics with one for each policy. A topic counts for its longest prefix alone, so the rows still
    /// add up. `policies` is sorted by prefix.
    fn sum_by(&mut self, policies: &[Policy]) {
        let mut rows = Vec::from_iter(policies.iter().map(|policy| {
            let mut row = Row::default();
            row.names.policy = Some(format!("{}*", policy.prefix));
            row
        }));
        for row in std::mem::take(&mut self.rows) {
            let topic = row.names.topic.unwrap_or_default();
            let found = policies.iter().rposition(|policy| policy.covers(&topic));
            *found.map_or(&mut self.others_per_second, |at| &mut rows[at].per_second) += row.per_second;
        }
        rows.sort_by(|a, b| b.rank(Order::Load).total_cmp(&a.rank(Order::Load)));
        self.rows = rows;
    }

    fn of(responses: BTreeMap<i32, Result<DescribeClusterResponse>>, wants_all: bool) -> Result<Option<Self>> {
        let asked: BTreeSet<i32> = responses.keys().copied().collect();
        let (mut report, mut registered, mut failure) = (Self::default(), BTreeSet::new(), None);
        for (id, response) in responses {
            match response.and_then(|response| reply_in(&response)) {
                Ok(Some(reply)) => {
                    registered.extend(reply.brokers);
                    report.brokers.push(id);
                    report.others_per_second += reply.others.unwrap_or_default();
                    report
                        .rows_of_brokers
                        .push(reply.rows.into_iter().map(Row::from).collect());
                }
                Ok(None) => report.check.miss(format!("broker {id}"), NO_USAGE),
                Err(error) => {
                    report.check.miss(format!("broker {id}"), &error);
                    failure.get_or_insert(error.context(format!("asking broker {id}")));
                }
            }
        }
        if report.brokers.is_empty() {
            return failure.map_or(Ok(None), Err);
        }
        for id in registered.difference(&asked).filter(|_| wants_all) {
            report
                .check
                .miss(format!("broker {id}"), "it is down or fenced, or lacks this listener");
        }
        let mut sums: BTreeMap<Names, Usage> = BTreeMap::new();
        for row in report.rows_of_brokers.iter().flatten() {
            *sums.entry(row.names.clone()).or_default() += row.per_second;
        }
        report.rows = sums
            .into_iter()
            .map(|(names, per_second)| Row { names, per_second })
            .collect();
        report
            .rows
            .sort_by(|a, b| b.rank(Order::Load).total_cmp(&a.rank(Order::Load)));
        Ok(Some(report))
    }
}

fn reply_in(response: &DescribeClusterResponse) -> Result<Option<UsageReply>> {
    let reply = UsageCall::reply_in(response)?;
    let code = reply
        .as_ref()
        .map_or(Ok(response.error_code), |reply| reply.error_code.try_into())?;
    accepted("describing the usage of clients", code, None)?;
    Ok(reply)
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use metadata::proto::UsageRow;

    use super::*;

    #[test]
    fn a_topic_counts_for_its_longest_prefix() {
        let topics = [("a.x", 1.0), ("a.y", 2.0), ("a.b.x", 4.0), ("c", 8.0)];
        let rows = topics.map(|(topic, bytes)| {
            let mut row = Row::default();
            (row.names.topic, row.per_second.bytes_in) = (Some(topic.to_owned()), bytes);
            row
        });
        let mut report = UsageReport {
            rows: rows.into(),
            ..UsageReport::default()
        };
        report.sum_by(&["a.", "a.b.", "d"].map(|prefix| Policy {
            prefix: prefix.to_owned(),
            ..Policy::default()
        }));
        let sums = report
            .rows
            .iter()
            .map(|row| format!("{} {}", row.names.cells().join(" "), row.per_second.bytes_in));
        assert_eq!(Vec::from_iter(sums), ["a.b.* 4", "a.* 3", "d* 0"]);
        assert_eq!(report.others_per_second.bytes_in, 8.0);
    }

    #[test]
    fn answers_are_added_and_each_missing_broker_is_named() {
        let mut row = UsageRow::default();
        row.usage.get_or_insert_default().bytes_in = 5.0;
        let reply = UsageReply {
            rows: vec![row],
            brokers: vec![1, 2, 3, 4, 5],
            ..UsageReply::default()
        };
        let (new, old) = (|| Ok(UsageCall::response(&reply)), || Ok(Default::default()));
        let responses = [(1, new()), (2, new()), (3, old()), (4, Err(anyhow!("no answer")))];
        let report = UsageReport::of(responses.into(), true).unwrap().unwrap();
        assert_eq!(report.rows[0].per_second.bytes_in, 10.0);
        for part in ["broker 3: Apache Kafka", "broker 4: no answer", "broker 5: it is down"] {
            assert!(report.check.to_string().contains(part), "{}", report.check);
        }
        assert!(
            UsageReport::of([(1, new())].into(), false)
                .unwrap()
                .unwrap()
                .check
                .is_yes()
        );
        assert!(UsageReport::of([(1, old())].into(), true).unwrap().is_none());
        assert!(UsageReport::of([(1, Err(anyhow!("")))].into(), true).is_err());
    }
}
