//! Tiered records after a failover, on a new replica, and with a bucket that fails.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use cluster::wait_until;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Message, Offset, TopicPartitionList};

use super::tiered::{PATIENCE, TOPIC, Tiered};

/// The end offset of a leader epoch. librdkafka has no call for OffsetForLeaderEpoch, so this sends version 2 itself.
fn epoch_end(tiered: &mut Tiered, epoch: i32) -> i64 {
    let numbers = |numbers: &[i32]| Vec::from_iter(numbers.iter().flat_map(|number| number.to_be_bytes()));
    let header = [0, 23, 0, 2, 0, 0, 0, 1, 0, 0];
    let request = [
        &header[..],
        &numbers(&[1]),
        &[0, 3],
        TOPIC.as_bytes(),
        &numbers(&[1, 0, -1, epoch]),
    ]
    .concat();
    let answered = wait_until("the end of the epoch", 60, || {
        let leader = tiered.cluster.leader(TOPIC, 0)?;
        let mut stream = TcpStream::connect(tiered.cluster.node(leader)?.address())?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(&[numbers(&[request.len().try_into()?]), request.clone()].concat())?;
        let mut response = [0; 43];
        stream.read_exact(&mut response)?;
        let (error, end) = (&response[25..27], response[35..].try_into()?);
        Ok((error == [0, 0]).then(|| i64::from_be_bytes(end)))
    });
    answered.unwrap()
}

/// A consumer at the start of the topics. It would skip records if the broker called an offset out of range.
fn consumer(tiered: &Tiered, topics: &[&str]) -> BaseConsumer {
    let mut config = tiered.cluster.client();
    config.set("group.id", "patient").set("enable.auto.commit", "false");
    let consumer: BaseConsumer = config.set("auto.offset.reset", "latest").create().unwrap();
    let mut assignment = TopicPartitionList::new();
    for topic in topics {
        assignment.add_partition_offset(topic, 0, Offset::Beginning).unwrap();
    }
    consumer.assign(&assignment).unwrap();
    consumer
}

fn take(consumer: &BaseConsumer, count: usize) -> Vec<i64> {
    let next = || {
        let message = consumer.poll(Duration::from_millis(200)).transpose()?;
        Ok(message.map(|message| message.payload_view::<str>().unwrap().unwrap().parse().unwrap()))
    };
    (0..count).map(|_| wait_until("a record", 60, next).unwrap()).collect()
}

/// The pieces with this record. An upload that was repeated leaves a second one.
fn pieces_with(tiered: &Tiered, number: i64) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = |folder: PathBuf| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let pieces = entries(tiered.bucket()).flat_map(|generation| entries(generation.join("pieces")));
    // The file of an unfinished upload may be renamed at any moment.
    let pieces = pieces.filter(|path| !path.to_string_lossy().contains('#'));
    let pieces = pieces.map(|path| (path.clone(), fs::read(path).unwrap()));
    let key = format!("<{number}>...");
    pieces
        .filter(|(_, content)| String::from_utf8_lossy(content).contains(&key))
        .collect()
}

#[test]
fn a_new_leader_continues_the_tier_and_a_new_replica_serves_it() {
    let mut tiered = Tiered::start(3);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..50);
    let first = tiered.cluster.leader(TOPIC, 0).unwrap();
    tiered.cluster.kill9(first).unwrap();
    tiered.fill(&producer, 50..100);
    assert_eq!(epoch_end(&mut tiered, 0), 50);

    // The other replicas keep the next records, but the new one must not copy those that are in the bucket.
    tiered.run("config alter topic old -c local.retention.ms=-2");
    tiered.send(&producer, 100..150);
    let uploaded = wait_until("an upload", 60, || {
        Ok(Some(tiered.offset("-6")?).filter(|end| *end > 100))
    })
    .unwrap();
    tiered.cluster.node(first).unwrap().wipe().unwrap();
    tiered.cluster.restart(first).unwrap();
    tiered.cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    let leads = wait_until("the new replica to lead", 60, || {
        tiered.try_run("cluster elect old/0")?;
        Ok((tiered.cluster.leader(TOPIC, 0)? == first).then_some(()))
    });
    leads.unwrap();
    tiered.send(&producer, 150..155);
    tiered.assert_holds(0..155);
    let local_start = wait_until("the local start", 60, || {
        Ok(Some(tiered.offset("-4")?).filter(|start| *start >= uploaded))
    });
    let shared = local_start.unwrap();
    assert!(shared < 150);
    assert_eq!(epoch_end(&mut tiered, 0), 50);

    // Without the tier, an older replica must not offer records that the new one lacks.
    tiered.cluster.kill9(first).unwrap();
    tiered.send(&producer, 155..160);
    tiered.cluster.restart(first).unwrap();
    tiered.cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    tiered.run("config alter topic old -c remote.storage.enable=false -c remote.log.delete.on.disable=true");
    tiered.await_offset("earliest", shared);
    tiered.assert_holds(shared..160);
}

#[test]
fn a_consumer_waits_at_a_missing_object_until_it_is_back() {
    let tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..30);
    tiered.fill(&producer, 30..90);
    let pieces = pieces_with(&tiered, 30);
    pieces.iter().for_each(|(path, _)| fs::remove_file(path).unwrap());

    let consumer = consumer(&tiered, &[TOPIC]);
    assert_eq!(take(&consumer, 30), Vec::from_iter(0..30));
    let problem = tiered.await_problems(&["bucketObjectLost"])["needsCare"][0]["problem"].to_string();
    assert!(
        problem.contains("offsets 30 to ") && problem.contains("/pieces/"),
        "{problem}"
    );
    assert_eq!(tiered.metric("klamm_bucket_lost_objects"), 1.0);
    assert_eq!(tiered.consume("--offset 88 --exit-at-end"), [88, 89]);

    pieces
        .iter()
        .for_each(|(path, content)| fs::write(path, content).unwrap());
    assert_eq!(take(&consumer, 60), Vec::from_iter(30..90));
    tiered.await_problems(&[]);
}

#[test]
fn a_share_group_waits_at_a_gap_until_the_operator_deletes_it() {
    let mut tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..30);
    tiered.run("config alter topic old -c remote.log.copy.disable=true -c local.retention.ms=-2");
    tiered.run("config alter group workers -c share.auto.offset.reset=earliest");
    tiered.send(&producer, 30..45);
    let node = tiered.cluster.node(1).unwrap();
    node.terminate(60).unwrap();
    let checkpoint = node.log_dir().join("log-start-offset-checkpoint");
    fs::remove_file(checkpoint.with_extension("copy")).unwrap();
    fs::write(checkpoint, "0\n1\nold 0 40\n").unwrap();
    tiered.cluster.restart(1).unwrap();
    tiered.await_offset("earliest-local", 40);

    assert_eq!(tiered.consume("--share -g workers -n 30"), Vec::from_iter(0..30));
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| tiered.consume("--share -g workers -n 1"));
        let care = tiered.await_problems(&["bucketObjectLost"])["needsCare"][0].to_string();
        assert!(
            care.contains("gap at offsets 30 to 39") && care.contains("to offset 40"),
            "{care}"
        );
        assert_eq!(tiered.consume("--offset 40 -n 1"), [40]);
        tiered.delete_below(42);
        assert_eq!(waiting.join().unwrap(), [42]);
    });
    tiered.await_problems(&[]);
}

#[test]
fn a_damaged_piece_is_uploaded_again_before_its_records_leave_the_disk() {
    let tiered = Tiered::start(1);
    tiered.run("config alter topic old -c local.retention.ms=-2");
    tiered.send(&tiered.producer(None), 0..30);
    wait_until("an upload", 60, || Ok((tiered.offset("-6")? > 0).then_some(()))).unwrap();
    let pieces = pieces_with(&tiered, 0);
    assert!(!pieces.is_empty());
    for (path, mut content) in pieces {
        content[100] ^= 1;
        fs::write(path, content).unwrap();
    }

    tiered.run("config alter topic old -c local.retention.ms=1");
    tiered.await_offset("earliest-local", 30);
    tiered.assert_holds(0..30);
    tiered.await_problems(&[]);
}

#[test]
fn without_its_bucket_a_node_starts_takes_records_and_serves_the_local_ones() {
    let mut tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..50);
    tiered.run("topic create new -p 1");
    tiered.cluster.kill9(1).unwrap();
    let away = tiered.folder.path().join("away");
    fs::rename(tiered.bucket(), &away).unwrap();
    tiered.cluster.restart(1).unwrap();
    assert_eq!(epoch_end(&mut tiered, 0), 50);

    tiered.send(&producer, 50..100);
    assert_eq!(["-2", "-4"].map(|time| tiered.offset(time).unwrap()), [0, 50]);
    assert_eq!(tiered.consume("--offset 50 -n 50"), Vec::from_iter(50..100));
    let consumer = consumer(&tiered, &[TOPIC, "new"]);
    tiered.run("produce new 777");
    assert_eq!(take(&consumer, 1), [777]);
    let lag = || {
        Ok(tiered.await_problems(&["bucketFails"])["bucket"]["uploadLagBytes"]
            .as_u64()
            .filter(|lag| *lag > 0))
    };
    wait_until("an upload lag", 60, lag).unwrap();

    fs::rename(&away, tiered.bucket()).unwrap();
    assert_eq!(take(&consumer, 100), Vec::from_iter(0..100));
    tiered.await_offset("earliest-local", 100);
    tiered.await_problems(&[]);
}

#[test]
fn an_undelete_names_a_lost_piece() {
    let tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..10);
    tiered.fill(&producer, 10..20);
    drop(producer);
    tiered.run("topic delete old");
    for (path, _) in pieces_with(&tiered, 10) {
        fs::remove_file(path).unwrap();
    }
    let refusal = tiered.try_run("topic undelete old").unwrap_err().to_string();
    assert!(
        refusal.contains("the bucket has lost records from offset 10"),
        "{refusal}"
    );
}
