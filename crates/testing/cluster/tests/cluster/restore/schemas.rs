//! The schemas of restored records (POINT-5).

use rdkafka::error::RDKafkaErrorCode::InvalidRecord;

use super::backup::{Backup, RESTORE, restart_with};
use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::Site;
use crate::schemas::checks::{FIRST, SECOND, node_with_registry};

#[test]
fn a_restored_cluster_has_the_schemas_of_its_records_and_checks_new_ones() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(node_with_registry()).start().unwrap());
    site.run("topic create orders -p 1 -c klamm.schema.value=content");
    assert_eq!(site.register_type("int"), Some(0));
    site.write(ORDERS, FIRST);
    backup.lose(&mut site);

    restart_with(&mut site.0, RESTORE, "latest");
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_have(ORDERS, &format!("0:{FIRST}"));
    site.write(ORDERS, FIRST);
    assert_eq!(site.refusal(ORDERS, SECOND), Some(InvalidRecord));
    assert_eq!(site.register_type("long"), Some(0));
    // The lost cluster may have given the id 2 to another schema (SCH-1).
    assert_eq!(site.refusal(ORDERS, SECOND), Some(InvalidRecord));
    site.says("schema describe --id 10002", "\"long\"");
}
