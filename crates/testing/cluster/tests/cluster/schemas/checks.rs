//! Topics that refuse wrong records (SCH-5), and the protection of `_schemas`.

use cluster::ClusterBuilder;
use rdkafka::error::RDKafkaErrorCode::{self, InvalidRecord, PolicyViolation};
use rdkafka::producer::Producer as _;

use crate::mirrors::clients::{ORDERS, PATIENCE, Place, delivered, send};
use crate::mirrors::sites::{Site, nodes};

/// The number 1 in Avro, with the schemas 1 and 2.
pub(crate) const FIRST: &str = "\0\0\0\0\x01\x02";
pub(crate) const SECOND: &str = "\0\0\0\0\x02\x02";
const SCHEMAS: Place = ("_schemas", 0);

pub(crate) fn node_with_registry() -> ClusterBuilder {
    nodes(1)
        .property("klamm.schema.registry.listener", "127.0.0.1:0")
        .property("log.retention.ms", "-1")
}

impl Site {
    /// Registers a primitive type of Avro for the values of `orders`. Returns the command's exit code.
    pub(crate) fn register_type(&self, name: &str) -> Option<i32> {
        let file = tempfile::Builder::new().suffix(".avsc").tempfile().unwrap();
        std::fs::write(&file, format!("\"{name}\"")).unwrap();
        let path = file.path().to_str().unwrap();
        let output = self
            .0
            .klamm(&["schema", "register", "orders-value", path, "--timeout=60s"])
            .unwrap();
        eprintln!("{output:?}");
        output.status.code()
    }

    /// Writes a record, and returns its error.
    pub(crate) fn refusal(&self, place: Place, value: &str) -> Option<RDKafkaErrorCode> {
        let error = delivered(send(&self.producer(&[]), place, value)).err()?;
        Some(error.rdkafka_error_code().unwrap())
    }
}

#[test]
fn producers_go_on_after_a_refusal_and_a_new_schema_passes_at_once() {
    let site = Site(node_with_registry().start().unwrap());
    site.run("topic create orders -p 1 -c klamm.schema.value=content");
    let producer = site.producer(&[("enable.idempotence", "true"), ("client.id", "till-7")]);
    let write = |value| delivered(send(&producer, ORDERS, value)).map_err(|error| error.rdkafka_error_code());
    assert_eq!(write(FIRST), Err(Some(InvalidRecord)));
    assert_eq!(site.register_type("int"), Some(0));
    assert_eq!(write(FIRST), Ok(()));
    assert_eq!(write(&FIRST[..5]), Err(Some(InvalidRecord)));

    let transactional = site.producer(&[("transactional.id", "till-8")]);
    transactional.init_transactions(PATIENCE).unwrap();
    assert_eq!(site.register_type("long"), Some(0));
    transactional.begin_transaction().unwrap();
    delivered(send(&transactional, ORDERS, SECOND)).unwrap();
    transactional.commit_transaction(PATIENCE).unwrap();
    transactional.begin_transaction().unwrap();
    let refused = delivered(send(&transactional, ORDERS, "plain")).unwrap_err();
    assert_eq!(refused.rdkafka_error_code(), Some(InvalidRecord));
    site.comes_to_have(ORDERS, &format!("0:{FIRST} 1:{SECOND}"));

    let node = &site.0.nodes()[0];
    node.wait_for_log("till-7", 60).unwrap();
    let series = r#"klamm_schema_check_failed_records_total{topic="orders",reason="content",action="refuse"}"#;
    assert!(node.http_get("metrics").unwrap().1.contains(series));
}

#[test]
fn clients_cannot_change_the_registrys_topic_until_the_operator_takes_it_back() {
    let site = Site(node_with_registry().start().unwrap());
    assert_eq!(site.register_type("int"), Some(0));
    assert_eq!(site.refusal(SCHEMAS, "plain"), Some(PolicyViolation));
    for change in [
        "delete _schemas",
        "alter _schemas --partitions 2",
        "alter _schemas -c cleanup.policy=delete",
    ] {
        site.spawn(&format!("topic {change}"))
            .end(1, "belongs to the schema registry");
    }
    site.run("topic alter _schemas -c klamm.schema.registry.owned=false");
    site.run("topic delete _schemas");
}
