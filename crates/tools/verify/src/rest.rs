//! Checks at the end of a run that the cluster has come to rest. Only runs that damage files or have an administrator
//! or a mirror do this.

use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Result, bail};
use commands::{Problem, cluster_problems};
use terminal::program::runtime;

use crate::probe::{Probe, until};
use crate::replica_files::ReplicaFiles;

/// The kind of problem that a node reports for a log that it keeps but doesn't use.
const LOG_SET_ASIDE: &str = "logSetAside";

/// What the end of a run is compared with.
#[derive(Debug)]
pub(crate) struct Rest {
    connection: Connection,
    /// The nodes' files, if the run has started the nodes.
    files: Option<ReplicaFiles>,
    /// The kinds of problems that don't count.
    tolerated: Vec<String>,
}

impl Rest {
    /// Notes the problems that the cluster has before the run, such as an even number of voters. In a run that damages
    /// files, a node may set a log aside, and only an operator deletes it.
    pub(crate) fn before_run(connection: Connection, files: Option<ReplicaFiles>, damages_files: bool) -> Result<Self> {
        let mut tolerated: Vec<String> = problems(&connection)?.into_iter().map(|found| found.kind).collect();
        tolerated.extend(damages_files.then(|| LOG_SET_ASIDE.to_owned()));
        Ok(Self {
            connection,
            files,
            tolerated,
        })
    }

    /// Waits until the replicas of `topics` are equal below the high watermark, and `klamm cluster describe` has no new
    /// problem. That includes the ISRs of all topics.
    pub(crate) fn wait(&self, topics: &[String], within: Duration) -> Result<()> {
        if let Some(files) = &self.files {
            let mut probe = Probe::new(self.connection.clone())?;
            for topic in topics {
                for (index, partition) in until(within, || false, || probe.topic(topic))?.partitions {
                    let place = (topic.clone(), index);
                    let compare = || files.compare(&partition.replicas, &place, &probe.offsets(&place)?);
                    until(within, || false, compare)?;
                }
            }
        }
        let check = || {
            let problems = problems(&self.connection)?;
            match problems.iter().find(|found| !self.tolerated.contains(&found.kind)) {
                Some(found) => bail!("the cluster has a problem: {}", found.text),
                None => Ok(()),
            }
        };
        until(within, || false, check)
    }
}

fn problems(connection: &Connection) -> Result<Vec<Problem>> {
    runtime()?.block_on(cluster_problems(connection))
}
