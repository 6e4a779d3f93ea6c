//! The move of a schema registry.

use cluster::wait_until;
use rdkafka::error::RDKafkaErrorCode::InvalidRecord;

use super::clients::ORDERS;
use super::sites::{STOP, Site, create};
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
}
