//! librdkafka leaves a broker that closes no connection (DEPART-1). `tests/compat/python/dead_machine.py` adds TLS.

use std::time::Duration;

use cluster::{ClusterBuilder, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};

#[test]
fn a_survivor_without_a_stream_from_a_frozen_broker_frees_its_clients() {
    let mut cluster = ClusterBuilder::new(3)
        .voters(1)
        .property("klamm.dead.broker.redirect", "true")
        .property("min.insync.replicas", "1")
        .property("offsets.topic.replication.factor", "1")
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    // The clients talk to the brokers 1 and 3, which share no partition.
    let create = format!("kafka-topics --bootstrap-server {bootstrap} --create --topic t --replica-assignment 1:2,3:2");
    assert!(
        cluster
            .klamm(&Vec::from_iter(create.split(' ')))
            .unwrap()
            .status
            .success()
    );
    cluster.wait_for_isr("t", 2, 30).unwrap();

    // No time-out and no periodic refresh can free the clients before the test gives up.
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", bootstrap)
        .set("socket.timeout.ms", "300000");
    let producer: BaseProducer = config.clone().set("enable.idempotence", "true").create().unwrap();
    let consumer: BaseConsumer = config
        .set("group.id", "g")
        .set("enable.auto.commit", "false")
        .create()
        .unwrap();
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_range("t", 0, 1);
    partitions.set_all_offsets(Offset::Beginning).unwrap();
    consumer.assign(&partitions).unwrap();

    let (mut sent, mut read) = (0_u32, [0_u32; 2]);
    let mut pass_records = |what| {
        let goal = sent + 20;
        let passed = wait_until(what, 40, || {
            let value = sent.to_be_bytes();
            for partition in 0..2 {
                let record = BaseRecord::<(), _>::to("t").partition(partition).payload(&value);
                producer.send(record).unwrap();
            }
            sent += 1;
            producer.poll(Duration::ZERO);
            while let Some(Ok(record)) = consumer.poll(Duration::from_millis(10)) {
                let next = &mut read[usize::try_from(record.partition()).unwrap()];
                assert_eq!(record.payload().unwrap(), next.to_be_bytes());
                *next += 1;
            }
            Ok(read.iter().all(|count| *count >= goal).then_some(()))
        });
        passed.unwrap();
    };
    pass_records("records before the fault");
    cluster.pause(3).unwrap();
    pass_records("records without broker 3");

    // The producer must forget the borrowed address.
    cluster.resume(3).unwrap();
    // Only the leader is asked. A broker that has just woken still shows the ISR from before its freeze.
    let in_sync = wait_until("broker 3 in the ISR", 30, || {
        let (_, metrics) = cluster.node(2)?.http_get("metrics")?;
        let name = "klamm_server_replica_manager_under_replicated_partitions ";
        let count = metrics.lines().find_map(|line| line.strip_prefix(name));
        Ok(matches!(count, Some("0" | "0.0")).then_some(()))
    });
    in_sync.unwrap();
    cluster.terminate(2).unwrap();
    pass_records("records through broker 3 again");
}
