//! A command needs one request for each SCRAM mechanism, and one of them can end its own login.

use tls::Authority;

use super::secured::Secured;

#[test]
fn a_user_changes_its_own_password_for_both_mechanisms() {
    let secured = Secured::start(1, &Authority::new("cluster").unwrap());
    let both = "SCRAM-SHA-256=[password=second],SCRAM-SHA-512=[password=second]";
    secured
        .run(&format!("kafka-configs --alter --user alice --add-config {both}"))
        .unwrap();
    secured.use_password("second");
    let users = secured.run("user list").unwrap();
    assert!(users.contains("SCRAM-SHA-256,SCRAM-SHA-512"), "{users}");
}
