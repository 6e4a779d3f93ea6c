//! The move of a schema registry.

use cluster::wait_until;
use rdkafka::error::RDKafkaErrorCode::InvalidRecord;
use serde_json::json;

use super::clients::ORDERS;
use super::sites::{STOP, Site, create, nodes, nodes_with_acls, two_sites};
use crate::schemas::checks::{FIRST, SECOND, node_with_registry};

#[test]
fn a_stop_waits_for_the_schemas_and_the_registry_goes_on_with_their_ids() {
    let [old, new] = [(); 2].map(|()| Site(node_with_registry().start().unwrap()));
    old.run("topic create orders -p 1 -c confluent.value.schema.validation=true");
    assert_eq!(old.register_type("int"), Some(0));
    old.write(ORDERS, FIRST);
    new.run(&create("old", &old.0.bootstrap()));
    new.run("mirror start old --wait");
    assert_eq!(new.register_type("double"), Some(1));

    new.run("mirror pause old --topics _schemas");
    assert_eq!(old.register_type("long"), Some(0));
    new.comes_to_say("mirror check old --topics orders", "_schemas: it is paused");
    new.run("mirror resume old");
    new.catch_up();
    new.run(&format!("{STOP} --topics orders"));
    new.write(ORDERS, SECOND);
    assert_eq!(new.refusal(ORDERS, "plain"), Some(InvalidRecord));

    new.run(STOP);
    wait_until("a writable registry", 60, || {
        Ok(new.register_type("double").filter(|code| *code == 0))
    })
    .unwrap();
    for (id, name) in [(1, "int"), (2, "long"), (3, "double")] {
        new.says(&format!("schema describe --id {id}"), &format!("\"{name}\""));
    }

    for line in ["mirror copy-back old --dry-run", "mirror copy-back old"] {
        new.refuses(line, "set klamm.schema.registry.owned=false on the source's topic");
    }
    old.run("topic alter _schemas -c klamm.schema.registry.owned=false");
    new.comes_to_say("mirror copy-back old", "restart the clients");
    old.comes_to_say("schema describe --id 3", "\"double\"");
}

/// A source with `orders` and another registry's `_schemas`, and a cluster with a registry and the mirror `old`.
fn sites_with_subjects(subjects: &[&str]) -> [Site; 2] {
    let [old, new] = [nodes(1), node_with_registry()].map(|nodes| Site(nodes.start().unwrap()));
    old.run("topic create orders _schemas -p 1 -c cleanup.policy=compact");
    for subject in subjects {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
        let value = json!({"subject": subject, "version": 1, "id": 1, "schema": "\"int\""});
        old.run(&format!("produce _schemas --fixed-key {key} {value}"));
    }
    new.run(&create("old", &old.0.bootstrap()));
    [old, new]
}

#[test]
fn a_subject_in_a_context_holds_up_the_stop_which_then_protects_the_schemas() {
    let [_old, new] = sites_with_subjects(&["orders-value", ":.lab:heat-value"]);
    new.run("mirror start old --wait");
    new.refuses("mirror check old", ":.lab:heat-value");
    new.refuses(&format!("{STOP} --within 1s"), "");
    new.run("mirror alter old --set schemas.ignore=:.lab:.*");
    new.run(STOP);
    new.refuses("topic delete _schemas --yes", "belongs to the schema registry");

    new.run("topic alter _schemas -c klamm.schema.registry.owned=false");
    new.run("topic delete _schemas --purge --yes");
    assert_eq!(new.register_type("long"), Some(0));
    new.says("schema describe --id 10002", "\"long\"");
}

#[test]
fn the_ids_of_records_that_move_without_their_schemas_are_not_given_again() {
    let [_old, new] = sites_with_subjects(&["orders-value"]);
    new.run("mirror start old --topics orders --wait");
    assert_eq!(new.register_type("long"), Some(1));
    new.refuses("mirror check old --topics orders", "topics.exclude");
    new.refuses("mirror check old --group billing", "topics.exclude");
    new.run("mirror alter old --set topics.exclude=_schemas");
    new.catch_up();

    new.run("mirror stop old --force --yes");
    new.run("mirror delete old");
    assert_eq!(new.register_type("long"), Some(0));
    new.says("schema describe --id 10001", "\"long\"");
}

#[test]
fn a_standby_keeps_its_acls_and_gets_the_gap_of_ids_when_the_source_is_rescued() {
    let (mut old, new) = two_sites(&nodes_with_acls(1).property("klamm.schema.registry.listener", "127.0.0.1:0"));
    old.run("acl allow app read --topic orders");
    old.write(ORDERS, "a");
    old.write(("orders", 1), "b");
    assert_eq!(old.register_type("int"), Some(0));
    new.run("mirror start old --wait");
    new.catch_up();

    let node = old.0.node(1).unwrap();
    node.terminate(60).unwrap();
    std::fs::remove_dir_all(node.log_dir().join("__cluster_metadata-0")).unwrap();
    node.set_property("klamm.accept.metadata.loss", "true").unwrap();
    node.start().unwrap();
    old.0.wait_for_brokers(1, 60).unwrap();
    for topic in ["orders", "_schemas"] {
        old.comes_to_say("log list", topic);
    }
    old.run("log rescue --all");
    old.says("topic describe _schemas", "compact");
    new.comes_to_say("mirror check old", "it was rescued on the source");
    new.refuses("mirror start old --topics _schemas --truncate --yes", "stay here");
    assert_eq!(old.register_type("long"), Some(0));
    new.comes_to_say("schema describe --id 10002", "\"long\"");
    new.run("mirror stop old --force --yes");
    new.says("acl list", "User:app");
}
