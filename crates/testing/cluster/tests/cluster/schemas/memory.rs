//! The registry and the console of a small node serve what fits into its memory, and name the limit for the rest.

use std::time::Duration;

use cluster::{TopicSpec, Visitor, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use serde_json::json;

use super::rest::{Rest, SECONDS, with_registry};

const LIMIT: &str = "klamm.memory.limit.bytes";

#[test]
fn what_never_fits_is_refused_with_the_limit_and_hides_nothing_else() {
    let builder = with_registry(1).property(LIMIT, "1073741824");
    let mut cluster = builder
        .property("klamm.console.listener", "127.0.0.1:0")
        .start()
        .unwrap();
    let topic = TopicSpec::new("orders", 3, 1).config("max.message.bytes", "9000000");
    cluster.create_topic(&topic).unwrap();
    // The first two need more than a reader starts with. The others are too large to decompress, and to fetch.
    for (partition, codec, bytes) in [
        (0, "zstd", 1_500_000),
        (0, "none", 900_000),
        (1, "zstd", 3_000_000),
        (2, "none", 3_000_000),
    ] {
        let mut config = cluster.client();
        config
            .set("compression.type", codec)
            .set("message.max.bytes", "9000000");
        let (producer, value): (BaseProducer, _) = (config.create().unwrap(), "x".repeat(bytes));
        let record = BaseRecord::to("orders").key("k").payload(&value).partition(partition);
        producer.send(record).unwrap();
        producer.flush(Duration::from_secs(SECONDS)).unwrap();
    }
    // A small node wouldn't have accepted these records.
    cluster.terminate(1).unwrap();
    cluster.node(1).unwrap().set_property(LIMIT, "67108864").unwrap();
    cluster.restart(1).unwrap();
    cluster.wait_for_brokers(1, SECONDS).unwrap();

    let rest = Rest::of(&cluster, 1);
    let record = |fields: usize| {
        let fields = Vec::from_iter((0..fields).map(|it| json!({"name": format!("f{it}"), "type": "int"})));
        json!({"type": "record", "name": "R", "fields": fields}).to_string()
    };
    rest.register("fits", &record(2_000));
    let body = json!({"schema": record(20_000)}).to_string();
    let (status, refusal) = rest.ask("POST", "/subjects/large/versions", &body);
    assert!(status == 413 && refusal.to_string().contains(LIMIT), "{refusal}");
    assert_eq!(rest.get("/schemas").1.as_array().unwrap().len(), 1);

    let log = cluster.nodes()[0].log();
    let address = log.rsplit_once("console=http://").unwrap().1.split_whitespace().next();
    let mut visitor = Visitor::of(address.unwrap());
    for query in ["", "&q=xxx"] {
        let expected = [
            "record-0-0",
            "record-0-1",
            "offsets 0 to 0 can",
            "the next batch is too large",
            LIMIT,
        ];
        wait_until("both records and both refusals", SECONDS, || {
            let page = visitor.get(&format!("/topic?name=orders&wait=1{query}"))?.body;
            let missing = Vec::from_iter(expected.iter().filter(|it| !page.contains(**it)));
            anyhow::ensure!(missing.is_empty(), "the page lacks {missing:?}");
            Ok(Some(()))
        })
        .unwrap();
    }
    for (place, bytes) in [("0-0", 1_500_000), ("0-1", 900_000)] {
        let download = visitor.get(&format!("/download?name=orders&record={place}")).unwrap();
        assert_eq!(download.body.len(), bytes);
    }
    assert!(
        visitor
            .get("/download?name=orders&record=1-0")
            .unwrap()
            .body
            .contains(LIMIT)
    );
}
