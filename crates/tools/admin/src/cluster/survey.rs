//! Asks every broker whether it reaches an active controller. One broker can't tell a quorum without a leader from a
//! cut between itself and the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Error, Result, anyhow, ensure};
use client::{ClientError, patience};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::cut_off::cut_off_broker;
use super::description::{NodeDescription, describe_brokers, is_leaderless};
use crate::brokers::describe_cluster;
use crate::connection::{Cluster, Connection};
use crate::notices::note;
use crate::quorum::{QuorumDescription, describe_quorum};

/// A broker of Klamm searches this long for the active controller.
const SEARCH: Duration = Duration::from_secs(2);

/// The answers of the brokers.
#[derive(Debug, Default)]
pub struct Survey {
    /// The brokers that answer, but reach no active controller.
    pub cut_off: BTreeSet<i32>,
    /// The brokers that don't answer, each with the reason.
    pub unreachable: BTreeMap<i32, String>,
    /// The highest epoch of the quorum that a broker has reported, and the connection to this broker.
    pub informed: Option<(i32, Cluster)>,
}

impl Survey {
    /// Asks all `brokers` at the same time.
    pub async fn of(connection: &Connection, cluster_id: &str, brokers: &[NodeDescription]) -> Self {
        let mut answers = JoinSet::new();
        for broker in brokers {
            let (id, address) = (broker.id, broker.address.clone().unwrap_or_default());
            let (connection, cluster_id) = (connection.clone(), cluster_id.to_owned());
            // A fenced broker is probably dead.
            let wait = patience(connection.timeout()) / if broker.fenced == Some(true) { 2 } else { 1 };
            answers.spawn(async move {
                let answer = async {
                    let mut cluster = connect_within(&connection, &address, &cluster_id, wait).await?;
                    let quorum = timeout(SEARCH + wait, describe_quorum(&mut cluster)).await;
                    Ok::<_, Error>((quorum.ok(), cluster))
                };
                (id, answer.await)
            });
        }
        let mut survey = Self::default();
        while let Some(answer) = answers.join_next().await {
            match answer {
                Ok((_, Ok((Some(Ok(quorum)), cluster))))
                    if survey.informed.is_none()
                        || (!quorum.view.is_stale && survey.is_no_better_than(quorum.epoch, &cluster)) =>
                {
                    survey.informed = Some((quorum.epoch, cluster));
                }
                Ok((id, Ok((Some(Err(error)), _)))) if is_leaderless(&error) => {
                    survey.cut_off.insert(id);
                }
                Ok((id, Err(error))) => {
                    let reason = match error.downcast_ref() {
                        Some(ClientError::Connect { source, .. }) => source.to_string(),
                        _ => error.to_string(),
                    };
                    survey.unreachable.insert(id, reason);
                }
                _ => {}
            }
        }
        survey
    }

    /// Asks all brokers that `cluster` lists, and moves `cluster` to one that reaches the active controller. Also returns
    /// the quorum, as that broker describes it.
    pub(super) async fn around(
        connection: &Connection,
        cluster: &mut Cluster,
    ) -> Result<(Self, Result<QuorumDescription>)> {
        let listed = describe_brokers(cluster).await?;
        let others = Self::of(connection, &listed.cluster_id, &listed.nodes);
        let (mut quorum, mut survey) = tokio::join!(describe_quorum(cluster), others);
        let is_current = quorum
            .as_ref()
            .is_ok_and(|own| !own.view.is_stale && survey.is_no_better_than(own.epoch, cluster));
        if let Some((_, informed)) = survey.informed.take() {
            if !is_current {
                *cluster = informed;
            }
            // The first answer may be seconds old by now.
            quorum = describe_quorum(cluster).await;
        }
        Ok((survey, quorum))
    }

    /// Whether a broker that reports this epoch is at least as well informed as the best one so far.
    fn is_no_better_than(&self, epoch: i32, broker: &Cluster) -> bool {
        let best = self.informed.as_ref();
        best.is_none_or(|(best, at)| (*best, !at.is_cut_off()) <= (epoch, !broker.is_cut_off()))
    }
}

/// Connects to a broker of this cluster. An advertised address can be out of date, or mean another host from here.
async fn connect_within(connection: &Connection, address: &str, cluster_id: &str, wait: Duration) -> Result<Cluster> {
    let mut cluster = Cluster::new(connection.router().open(address, wait).await?, connection.timeout());
    let found = timeout(wait, describe_cluster(&mut cluster, false)).await;
    let found = found.map_err(|_| anyhow!("no response within {wait:?}"))??;
    ensure!(
        cluster_id.is_empty() || found.cluster_id.as_str() == cluster_id,
        "the broker at this address isn't in this cluster"
    );
    Ok(cluster)
}

/// Connects to a broker that reaches the active controller, and describes the quorum. Prints a note for each broker that
/// doesn't reach it.
pub async fn reach_quorum(connection: &Connection) -> Result<(Cluster, QuorumDescription)> {
    let mut cluster = connection.connect().await?;
    if connection.is_to_controllers() {
        let quorum = describe_quorum(&mut cluster).await?;
        return Ok((cluster, quorum));
    }
    let (survey, quorum) = Survey::around(connection, &mut cluster).await?;
    let quorum = quorum?;
    for broker in survey.cut_off {
        note(&format!("note: {}", cut_off_broker(broker, quorum.leader).problem));
    }
    Ok((cluster, quorum))
}
