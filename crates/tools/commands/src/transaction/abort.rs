//! `klamm transaction abort`: through the coordinator, or with a marker in one partition.
//!
//! ABORT-1: the command writes a marker itself only if no coordinator knows the transaction. Otherwise the producer
//! could still commit it, and consumers would get only a part of it.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::transactions::{
    Selection, TransactionPartition, abort_in_partition, coordinated, described_transaction, open_at,
    terminate_transaction,
};
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;

use super::describe::joined;

/// `klamm transaction abort`.
#[derive(Debug, Args)]
pub struct AbortArgs {
    /// The transactional id
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "start_offset"])]
    id: Option<String>,
    /// The topic of a hanging transaction
    #[arg(short, long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// The partition of a hanging transaction
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// The first offset of a hanging transaction, as find-hanging shows it
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Aborted {
    transactional_id: Option<String>,
    producer_id: i64,
    partitions: Vec<TransactionPartition>,
}

impl AbortArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let aborted = match (&self.id, &self.topic, self.partition, self.start_offset) {
            (Some(id), ..) => by_coordinator(&mut brokers, id).await?,
            (None, Some(topic), Some(partition), Some(offset)) => {
                by_marker(&mut brokers, topic, partition, offset).await?
            }
            _ => bail!("give a transactional id, or --topic, --partition and --start-offset"),
        };
        self.output.write(&aborted, |aborted| {
            format!(
                "aborted the transaction of producer {} in {}",
                aborted.producer_id,
                joined(&aborted.partitions)
            )
        })
    }
}

async fn by_coordinator(brokers: &mut Brokers, id: &str) -> Result<Aborted> {
    // The request would also create an unknown id, and fence a producer that is between two transactions.
    let found = described_transaction(brokers, id).await?;
    ensure!(
        found.state == "Ongoing",
        "{id} has no transaction to abort: its state is {}",
        found.state
    );
    terminate_transaction(brokers, id, Duration::from_millis(u64::try_from(found.timeout_ms)?)).await?;
    Ok(Aborted {
        transactional_id: Some(id.to_owned()),
        producer_id: found.producer_id,
        partitions: found.partitions,
    })
}

async fn by_marker(brokers: &mut Brokers, topic: &str, partition: i32, offset: i64) -> Result<Aborted> {
    let producer = open_at(brokers, Selection::leader_of(topic, partition), offset).await?;
    let producer = producer.with_context(|| {
        format!(
            "no open transaction starts at offset {offset} of {topic}-{partition}; see `klamm transaction find-hanging`"
        )
    })?;
    // The coordinators list only the ids that the user may describe. A hidden transaction would seem to hang.
    let unused = format!("klamm-unused-{}", producer.last_timestamp);
    let probed = admin::transactions::describe_transaction(brokers, &unused).await;
    probed.context("this abort needs DESCRIBE on all transactional ids")?;
    let known = coordinated(brokers, BTreeSet::from([producer.producer_id])).await?;
    if let Some(id) = known.get(&(producer.producer_id, (topic.to_owned(), partition))) {
        bail!(
            "this transaction doesn't hang: it belongs to {id:?}. To abort it in all its partitions, give this id instead"
        );
    }
    let still_open = open_at(brokers, Selection::leader_of(topic, partition), offset).await?;
    ensure!(still_open.is_some(), "the transaction has ended meanwhile");
    abort_in_partition(brokers, topic, partition, &producer).await?;
    Ok(Aborted {
        transactional_id: None,
        producer_id: producer.producer_id.0,
        partitions: vec![TransactionPartition {
            topic: topic.to_owned(),
            partition,
        }],
    })
}
