//! Starts of real nodes from the journal, and from the summaries of idle logs. `klamm verify --chaos power-all` cuts real power.

use std::fs;

use cluster::{Cluster, ClusterBuilder, TopicSpec, read_all};

use super::open_files::{producer, write_to_each};
use crate::TOPIC;

const PARTITIONS: i32 = 100;

/// A stopped cluster that has lost all files of a topic's acknowledged records, as a power cut can take them.
pub(crate) fn with_records_only_in_journals() -> Cluster {
    let builder = ClusterBuilder::new(3).property("log.flush.interval.messages", "1");
    // A checkpoint would say that the periodic sync has saved some of these files.
    let builder = builder.property("log.flush.offset.checkpoint.interval.ms", "3600000");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    let producer = producer(&cluster);
    (0..2).for_each(|offset| write_to_each(&producer, TOPIC, PARTITIONS, offset));
    cluster.kill9_all().unwrap();
    for node in cluster.nodes() {
        fs::remove_file(node.log_dir().join("klamm.incarnation")).unwrap();
        for index in 0..PARTITIONS {
            fs::remove_dir_all(node.replica_directory(&format!("{TOPIC}-{index}"))).unwrap();
        }
    }
    cluster
}

pub(crate) fn assert_records_return(cluster: &mut Cluster) {
    cluster.start_all().unwrap();
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    write_to_each(&producer(cluster), TOPIC, PARTITIONS, 2);
    assert_eq!(read_all(cluster, TOPIC, 60).unwrap().len(), 3 * PARTITIONS as usize);
}

#[test]
fn the_journal_restores_logs_that_were_never_synced_and_a_clean_stop_removes_it() {
    let mut cluster = with_records_only_in_journals();
    assert_records_return(&mut cluster);
    cluster.terminate(1).unwrap();
    let files = fs::read_dir(cluster.nodes()[0].log_dir()).unwrap().flatten();
    let mut names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    assert_eq!(names.find(|name| name.starts_with("klamm.journal")), None);
}

#[test]
#[cfg(target_os = "linux")]
fn a_start_reads_no_file_of_a_thousand_idle_logs() {
    const LOGS: i32 = 1_000;
    let builder = ClusterBuilder::new(1).property("klamm.log.scrub.interval.ms", "3600000");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, LOGS, 1)).unwrap();
    write_to_each(&producer(&cluster), TOPIC, LOGS, 0);
    assert!(cluster.node(1).unwrap().terminate(120).unwrap().success());
    cluster.start_all().unwrap();
    cluster.nodes()[0].wait_until_ready(60).unwrap();
    let counts = fs::read_to_string(format!("/proc/{}/io", cluster.nodes()[0].pid().unwrap())).unwrap();
    let reads = counts.lines().find_map(|line| line.strip_prefix("syscr: ")).unwrap();
    assert!(reads.parse::<i32>().unwrap() < 2 * LOGS, "{counts}");
    write_to_each(&producer(&cluster), TOPIC, LOGS, 1);
    assert_eq!(read_all(&cluster, TOPIC, 60).unwrap().len(), 2 * LOGS as usize);
}
