//! Transactions that could block `read_committed` consumers, and `kafka-transactions`, which shows and ends them.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

const TOPIC: &str = "held";
const PATIENCE: Duration = Duration::from_secs(60);

fn one_node() -> Cluster {
    let cluster = ClusterBuilder::new(1)
        .property("transaction.state.log.num.partitions", "1")
        .property("transaction.state.log.replication.factor", "1")
        .property("transaction.state.log.min.isr", "1")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 1)).unwrap();
    cluster
}

/// Opens a transaction with one record, whose value is the id. The record's timestamp is an hour old, so that
/// `find-hanging` considers the transaction.
fn open_transaction(cluster: &Cluster, id: &str) -> BaseProducer {
    let mut config = cluster.client();
    config
        .set("transactional.id", id)
        .set("transaction.timeout.ms", "900000");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    let time = i64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap() - 3_600_000;
    producer
        .send(BaseRecord::<(), str>::to(TOPIC).payload(id).timestamp(time))
        .unwrap();
    producer.flush(PATIENCE).unwrap();
    producer
}

/// The lines that a command prints, with single spaces between their cells.
fn run(cluster: &Cluster, line: &str) -> anyhow::Result<Vec<String>> {
    let line = format!("{line} --bootstrap-server {}", cluster.bootstrap());
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>())?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    Ok(text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect())
}

/// The rows that `kafka-transactions` prints, without the headings.
fn transactions(cluster: &Cluster, command: &str) -> anyhow::Result<Vec<String>> {
    let lines = run(cluster, &format!("kafka-transactions {command}"))?;
    Ok(lines.into_iter().skip(1).collect())
}

fn read(cluster: &Cluster, level: &str) -> Vec<String> {
    run(
        cluster,
        &format!("consume held --from-beginning --exit-at-end --isolation-level {level}"),
    )
    .unwrap()
}

/// Commits a transaction, and waits for its marker.
fn commit(cluster: &Cluster, id: &str) {
    open_transaction(cluster, id).commit_transaction(PATIENCE).unwrap();
    wait_for_commit(cluster, id);
}

fn wait_for_commit(cluster: &Cluster, id: &str) {
    wait_until("the marker", 60, || {
        let rows = transactions(cluster, &format!("describe --transactional-id {id}"))?;
        Ok(rows[0].contains("CompleteCommit").then_some(()))
    })
    .unwrap();
}

#[test]
fn a_transaction_that_its_coordinator_has_lost_is_found_and_aborted() {
    let cluster = one_node();
    commit(&cluster, "before");
    drop(open_transaction(&cluster, "lost"));
    commit(&cluster, "after");
    let hanging = || transactions(&cluster, "find-hanging --broker-id 1");
    assert!(hanging().unwrap().is_empty(), "the coordinator still knows it");

    run(&cluster, "topic delete __transaction_state --purge").unwrap();
    let found = wait_until("a hanging transaction", 60, || Ok(hanging()?.pop())).unwrap();
    let cells: Vec<&str> = found.split(' ').collect();
    assert_eq!((cells[0], cells[1], cells[5]), (TOPIC, "0", "2"));
    let older = transactions(&cluster, "find-hanging --topic held --max-transaction-timeout 600");
    assert!(older.unwrap().is_empty());
    assert_eq!(read(&cluster, "read_committed"), ["before"]);

    let abort = |offset| {
        transactions(
            &cluster,
            &format!("abort --topic held --partition 0 --start-offset {offset}"),
        )
    };
    for wrong in [-1, 0, 3] {
        assert!(abort(wrong).unwrap_err().to_string().contains("Could not find"));
    }
    abort(2).unwrap();
    assert!(hanging().unwrap().is_empty());
    assert_eq!(read(&cluster, "read_committed"), ["before", "after"]);
    assert_eq!(read(&cluster, "read_uncommitted"), ["before", "lost", "after"]);
}

#[test]
fn a_marker_aborts_no_part_of_a_live_transaction() {
    let cluster = one_node();
    let live = open_transaction(&cluster, "live");
    let refusal = transactions(&cluster, "abort --topic held --partition 0 --start-offset 0").unwrap_err();
    assert!(refusal.to_string().contains("doesn't hang"), "{refusal}");
    live.commit_transaction(PATIENCE).unwrap();
    wait_for_commit(&cluster, "live");
    assert_eq!(read(&cluster, "read_committed"), ["live"]);
}

#[test]
fn a_terminated_transaction_is_aborted_and_its_producer_is_fenced() {
    let cluster = one_node();
    let stuck = open_transaction(&cluster, "stuck");
    commit(&cluster, "after");
    let described = transactions(&cluster, "describe --transactional-id stuck").unwrap();
    assert!(
        described[0].contains(" Ongoing 900000 ") && described[0].ends_with(" held-0"),
        "{described:?}"
    );

    transactions(&cluster, "forceTerminateTransaction --transactionalId stuck").unwrap();
    stuck.commit_transaction(PATIENCE).unwrap_err();
    assert_eq!(read(&cluster, "read_committed"), ["after"]);
}

#[test]
fn klamms_own_command_aborts_by_id_and_writes_a_marker_only_for_a_hanging_transaction() {
    let cluster = one_node();
    let klamm = |line: &str| run(&cluster, &format!("transaction {line}"));
    let refusal = |line: &str| klamm(line).unwrap_err().to_string();
    let stuck = open_transaction(&cluster, "stuck");
    assert!(klamm("list --open").unwrap()[1].starts_with("stuck Ongoing "));
    assert!(klamm("describe stuck").unwrap()[1].ends_with(" held-0"));
    assert!(refusal("abort -t held -p 0 --start-offset 0").contains("belongs to \"stuck\""));
    assert!(refusal("abort absent").contains("no transactional id"));
    klamm("abort stuck").unwrap();
    stuck.commit_transaction(PATIENCE).unwrap_err();
    commit(&cluster, "kept");
    assert!(refusal("abort kept").contains("CompleteCommit"));

    drop(open_transaction(&cluster, "lost"));
    let last = || run(&cluster, "consume held --last 1").unwrap();
    assert_eq!(last(), ["kept"]);
    run(&cluster, "topic delete __transaction_state --purge").unwrap();
    let advice = wait_until("a hanging transaction", 60, || {
        Ok(klamm("find-hanging")?.get(2).cloned())
    })
    .unwrap();
    klamm(advice.split_once("klamm transaction ").unwrap().1).unwrap();
    assert_eq!(klamm("find-hanging -o json").unwrap(), ["[]"]);
    assert_eq!(last(), ["kept"], "markers and aborted records don't count");
}

#[test]
fn a_transaction_whose_marker_an_unclean_election_has_lost_does_not_hang() {
    let mut cluster = ClusterBuilder::separate(1, 3)
        .property("transaction.state.log.num.partitions", "3")
        .property("transaction.state.log.min.isr", "1")
        .start()
        .unwrap();
    cluster
        .create_topic(&TopicSpec::new(TOPIC, 1, 2).config("min.insync.replicas", "1"))
        .unwrap();
    let replicas = cluster.partitions(TOPIC).unwrap().remove(0).replicas;
    let (last, behind) = (replicas[0], replicas[1]);
    let (_aborted, ongoing) = (
        open_transaction(&cluster, "aborted"),
        open_transaction(&cluster, "ongoing"),
    );
    cluster.terminate(behind).unwrap();
    transactions(&cluster, "forceTerminateTransaction --transactionalId aborted").unwrap();
    cluster.terminate(last).unwrap();
    cluster.node(behind).unwrap().start().unwrap();
    cluster.node(behind).unwrap().wait_until_ready(60).unwrap();
    run(&cluster, "cluster elect --type unclean held/0").unwrap();

    cluster
        .node(behind)
        .unwrap()
        .wait_for_log("rewrote a transaction marker", 60)
        .unwrap();
    ongoing.commit_transaction(PATIENCE).unwrap();
    wait_for_commit(&cluster, "ongoing");
    assert_eq!(read(&cluster, "read_committed"), ["ongoing"]);
}

#[test]
fn a_log_from_another_cluster_is_read_right_and_its_producers_fence_no_new_ones() {
    let directory = |cluster: &Cluster| cluster.nodes()[0].replica_directory("held-0");
    let mut old = one_node();
    // Start the same transactional producer twice. The second instance aborts the first instance's transaction, which
    // bumps the epoch of the cluster's first producer id.
    drop(open_transaction(&old, "old"));
    commit(&old, "old");
    old.terminate(1).unwrap();
    let files: Vec<_> = fs::read_dir(directory(&old))
        .unwrap()
        .map(Result::unwrap)
        .filter(|file| file.file_name() != "partition.metadata")
        .map(|file| (file.file_name(), fs::read(file.path()).unwrap()))
        .collect();
    drop(old);

    let mut new = one_node();
    new.terminate(1).unwrap();
    for (name, bytes) in files {
        fs::write(directory(&new).join(name), bytes).unwrap();
    }
    new.start_all().unwrap();
    commit(&new, "new");
    assert_eq!(read(&new, "read_committed"), ["old", "new"]);
    assert_eq!(read(&new, "read_uncommitted"), ["old", "old", "new"]);
}
