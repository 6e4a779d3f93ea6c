//! `klamm top` and the metrics by user, with real clients.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use cluster::{Cluster, TopicSpec, klamm_binary, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord};
use rdkafka::{Offset, TopicPartitionList};
use serde_json::Value;

const WRITER: &str = "-it's $HOME\n\x1b[2J";

#[test]
fn top_names_the_clients_and_its_command_throttles_the_first() {
    let cluster = Cluster::start(1).unwrap();
    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    let producer: BaseProducer = cluster.client().set("client.id", WRITER).create().unwrap();
    let mut reader = cluster.client();
    let reader: BaseConsumer = reader.set("client.id", "reader").set("group.id", "g").create().unwrap();
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset("t", 0, Offset::Beginning).unwrap();
    reader.assign(&partitions).unwrap();
    // Sends records until the client leads the table of topics with this figure.
    let lead = |client_id: &str, sort: &str, figure: &str, bytes: usize| -> Value {
        let shown = wait_until(figure, 60, || {
            let value = vec![7_u8; bytes];
            producer.send(BaseRecord::<(), _>::to("t").payload(&value)).unwrap();
            producer.poll(Duration::ZERO);
            let top = cluster.klamm_json(&["top", "--by", "client-topic", "--sort", sort])?;
            let first = &top["rows"][0];
            ensure!(first["clientId"] == client_id && first["topic"] == "t", "{top}");
            ensure!(first["perSecond"][figure].as_f64() > Some(0.0), "{top}");
            ensure!(sort != "in" || top["quotaCommand"].is_string(), "{top}");
            Ok(Some(top))
        });
        shown.unwrap()
    };
    lead("reader", "out", "bytesOut", 20_000);
    let top = lead(WRITER, "in", "bytesIn", 20_000);

    let command = top["quotaCommand"].as_str().unwrap();
    let script = format!("klamm() {{ \"$0\" \"$@\"; }}; {command}");
    let mut bash = Command::new("bash");
    let output = bash
        .args(["-c", &script])
        .arg(klamm_binary().unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    lead(WRITER, "throttle", "throttleMs", 500_000);

    wait_until("the user's counters", 60, || {
        let (_, page) = cluster.nodes()[0].http_get("metrics")?;
        for name in ["produced_bytes", "fetched_bytes", "requests", "throttle_seconds"] {
            let series = format!("klamm_user_{name}_total{{user=\"ANONYMOUS\"}} ");
            let value = page
                .lines()
                .find_map(|line| line.strip_prefix(&series)?.parse::<f64>().ok());
            ensure!(value > Some(0.0), "{series}{value:?}");
        }
        Ok(Some(()))
    })
    .unwrap();

    wait_until("the table", 60, || {
        let table = String::from_utf8(cluster.klamm(&["top"])?.stdout)?;
        assert!(!table.contains('\x1b'), "{table:?}");
        Ok(table.contains(r"-it's $HOME\n\u001b[2J  ANONYMOUS").then_some(()))
    })
    .unwrap();
}
