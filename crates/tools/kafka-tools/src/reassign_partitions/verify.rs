//! `kafka-reassign-partitions --verify`.

use std::collections::{BTreeMap, BTreeSet};

use admin::groups::TopicPartition;
use admin::partitions::{PlannedReplicas, Reassignment, list_reassignments, replicas_of};
use anyhow::Result;

use super::{ClusterState, Directories, name, planned_directories, throttles};
use crate::toolkit::columns::joined;
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

pub(super) async fn verify(state: &mut ClusterState, plan: &[PlannedReplicas], options: &Options) -> Result<()> {
    let moving = list_reassignments(&mut state.brokers, None).await?;
    write_line(&partition_lines(plan, &moving, &replicas_of(&state.metadata)))?;
    let named: BTreeSet<i32> = plan
        .iter()
        .filter(|planned| planned.names_a_directory())
        .flat_map(|planned| planned.replicas.iter().copied())
        .collect();
    let directories = state.directories(&named).await?;
    let (lines, done) = directory_lines(plan, &directories);
    write_line(&lines)?;
    if moving.is_empty() && done && !options.has("preserve-throttles") {
        throttles::clear(state, plan).await?;
    }
    Ok(())
}

fn partition_lines(
    plan: &[PlannedReplicas],
    moving: &[Reassignment],
    current: &BTreeMap<TopicPartition, Vec<i32>>,
) -> String {
    let planned: BTreeMap<TopicPartition, &[i32]> = plan
        .iter()
        .map(|planned| (planned.place(), planned.replicas.as_slice()))
        .collect();
    let mut lines = vec!["Status of partition reassignment:".to_owned()];
    for (place, wanted) in planned {
        let shown = name(&place);
        let has = current.get(&place).map(Vec::as_slice).unwrap_or_default();
        lines.push(if moving.iter().any(|one| one.place() == place) {
            format!("Reassignment of partition {shown} is still in progress.")
        } else if has == wanted {
            format!("Reassignment of partition {shown} is completed.")
        } else {
            format!(
                "There is no active reassignment of partition {shown}, but replica set is {} rather than {}.",
                joined(has),
                joined(wanted)
            )
        });
    }
    lines.join("\n")
}

/// Returns a status line for each replica that has a target directory in the plan. The flag is true if none of these
/// replicas is still moving.
fn directory_lines(plan: &[PlannedReplicas], directories: &Directories) -> (String, bool) {
    let mut done = true;
    let lines = planned_directories(plan).into_iter().map(|((broker, place), target)| {
        let partition = name(&place);
        let found = directories.get(&(place, broker));
        match found.map(|found| (found.current.as_deref(), found.future.as_deref())) {
            None => format!("Partition {partition} cannot be found in any live log directory on broker {broker}."),
            Some((None, _)) => format!(
                "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline log \
                 directory on the broker."
            ),
            Some((Some(current), None)) if current == target => {
                format!("Reassignment of replica {partition}-{broker} completed successfully.")
            }
            Some((Some(current), None)) => format!(
                "Partition {partition} on broker {broker} is not being moved from log dir {current} to {target}."
            ),
            Some((Some(_), Some(future))) => {
                done = false;
                if future == target {
                    format!("Reassignment of replica {partition}-{broker} is still in progress.")
                } else {
                    format!(
                        "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {target}."
                    )
                }
            }
        }
    });
    let lines: Vec<String> = lines.collect();
    (lines.join("\n"), done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reassign_partitions::command::ReplicaDirectory;

    fn planned(partition: i32, log_dir: Option<&str>) -> PlannedReplicas {
        PlannedReplicas {
            topic: "t".to_owned(),
            partition,
            replicas: vec![1],
            log_dirs: log_dir.map(|directory| vec![directory.to_owned()]),
        }
    }

    #[test]
    fn a_move_is_completed_running_or_inactive() {
        let moving = Reassignment {
            topic: "t".to_owned(),
            partition: 1,
            replicas: vec![1, 2],
            adding: vec![1],
            removing: vec![2],
        };
        let current = BTreeMap::from([(("t".to_owned(), 0), vec![1]), (("t".to_owned(), 2), vec![3, 4])]);
        let plan = [planned(0, None), planned(1, None), planned(2, None)];
        assert_eq!(
            partition_lines(&plan, &[moving], &current),
            "Status of partition reassignment:\n\
             Reassignment of partition t-0 is completed.\n\
             Reassignment of partition t-1 is still in progress.\n\
             There is no active reassignment of partition t-2, but replica set is 3,4 rather than 1."
        );
    }

    #[test]
    fn only_replicas_with_a_target_directory_have_a_line() {
        let directory = ReplicaDirectory {
            current: Some("/a".to_owned()),
            future: None,
        };
        let found = Directories::from([((("t".to_owned(), 0), 1), directory)]);
        assert_eq!(
            directory_lines(&[planned(0, Some("any"))], &found),
            (String::new(), true)
        );
        let (text, _) = directory_lines(&[planned(0, Some("/a"))], &found);
        assert_eq!(text, "Reassignment of replica t-0-1 completed successfully.");
        let (text, _) = directory_lines(&[planned(0, Some("/b"))], &found);
        assert_eq!(
            text,
            "Partition t-0 on broker 1 is not being moved from log dir /a to /b."
        );
        let (text, _) = directory_lines(&[planned(7, Some("/b"))], &found);
        assert!(text.contains("cannot be found in any live log directory"));
    }
}
