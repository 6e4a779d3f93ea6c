//! `klamm cluster elect`: runs preferred or unclean leader elections.

use admin::brokers::Brokers;
use admin::groups::TopicPartition;
use admin::partitions::{Election, ElectionType, elect_leaders, parse_place};
use anyhow::{Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use terminal::choices::Choice as _;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

/// `klamm cluster elect`.
#[derive(Debug, Args)]
pub struct ElectArgs {
    /// The partitions [default: all; an unclean election needs partitions or --all]
    #[arg(value_name = "TOPIC/PARTITION", value_parser = parse_place)]
    partitions: Vec<TopicPartition>,
    /// All partitions of the cluster
    #[arg(long, conflicts_with = "partitions")]
    all: bool,
    /// Which replica to elect
    #[arg(short, long = "type", value_parser = ElectionType::parser(), default_value = "preferred")]
    kind: ElectionType,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ElectedPartition {
    topic: String,
    partition: i32,
    result: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl ElectArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let places = self.places()?;
        let mut brokers = Brokers::reach(&self.connection).await?;
        let timeout_ms = self.connection.timeout_ms();
        let elections = elect_leaders(&mut brokers, self.kind, places, timeout_ms).await?;
        let results: Vec<ElectedPartition> = elections
            .into_iter()
            // If the user named no partitions, leave out the partitions that needed no election.
            .filter(|(_, election)| !self.partitions.is_empty() || !matches!(election, Election::NotNeeded))
            .map(|((topic, partition), election)| {
                let (result, error) = match election {
                    Election::Elected => ("elected", None),
                    Election::NotNeeded => ("not needed", None),
                    Election::Failed(error) => ("failed", Some(error.to_string())),
                };
                ElectedPartition {
                    topic,
                    partition,
                    result,
                    error,
                }
            })
            .collect();
        self.output.write(&results, |results| {
            if results.is_empty() {
                return "no partition needed an election".to_owned();
            }
            let rows = results
                .iter()
                .map(|one| [one.topic.clone(), one.partition.to_string(), one.result.to_owned()]);
            table(&["topic", "partition", "result"], rows)
        })?;
        let errors: Vec<&str> = results.iter().filter_map(|one| one.error.as_deref()).collect();
        ensure!(errors.is_empty(), errors.join("\n"));
        Ok(())
    }

    /// The partitions whose leaders to elect, or `None` for all. An unclean election may lose records, so the user must
    /// name partitions or give `--all`.
    fn places(&self) -> Result<Option<&[TopicPartition]>> {
        match (self.partitions.as_slice(), self.kind) {
            ([], ElectionType::Unclean) if !self.all => {
                bail!("an unclean election may lose records: name partitions, or give --all for the whole cluster")
            }
            ([], ElectionType::Preferred | ElectionType::Unclean) => Ok(None),
            (places, ElectionType::Preferred | ElectionType::Unclean) => Ok(Some(places)),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        elect: ElectArgs,
    }

    /// The number of partitions, or `None` for all.
    fn places(line: &str) -> Result<Option<usize>> {
        let line = Line::try_parse_from(std::iter::once("elect").chain(line.split_whitespace()))?;
        Ok(line.elect.places()?.map(<[TopicPartition]>::len))
    }

    #[test]
    fn an_unclean_election_of_all_partitions_needs_an_option() {
        assert_eq!(places("").unwrap(), None);
        assert_eq!(places("--all").unwrap(), None);
        assert_eq!(places("--type unclean t/0 t/1").unwrap(), Some(2));
        assert_eq!(places("--type unclean --all").unwrap(), None);
        let error = places("--type unclean").unwrap_err().to_string();
        assert!(error.contains("--all"), "{error}");
        places("--all t/0").unwrap_err();
    }
}
