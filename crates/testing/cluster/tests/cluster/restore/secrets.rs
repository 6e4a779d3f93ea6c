//! ACLs are always restored, and users only from a sealed snapshot.

use super::backup::{Backup, RESTORE, comes_to_log, restart_with};
use super::choices::waits_because;
use crate::mirrors::sites::{Site, nodes_with_acls};
use crate::schemas::access::add_scram_listener;

const SEAL_KEY: &str = "klamm.bucket.seal.key";
const AUTHORIZER: &str = "authorizer.class.name";

/// A lost node that had the first user `admin`, the user `alice` and an ACL.
fn lost(backup: &Backup, seal_key: &str) -> Site {
    let nodes = backup
        .behind(nodes_with_acls(1))
        .property(SEAL_KEY, seal_key)
        .property(RESTORE, "latest");
    let nodes = nodes.property("klamm.bootstrap.scram", "SCRAM-SHA-256=[name=admin,password=sesame]");
    let mut site = Site(nodes.start().unwrap());
    site.spawn("user create alice").input("sesame\n").end(0, "");
    site.run("acl allow alice --producer --topic orders");
    backup.lose(&mut site);
    site
}

#[test]
fn without_a_seal_key_the_acls_return_and_the_lost_users_are_named() {
    let backup = Backup::new();
    let mut site = lost(&backup, "");
    restart_with(&mut site.0, AUTHORIZER, "");
    waits_because(&site, "it has ACLs");
    restart_with(
        &mut site.0,
        AUTHORIZER,
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    site.comes_to_say("acl list alice", "orders");
    site.comes_to_say("audit --topic orders", "the cluster was restored from");
    site.says("audit --topic orders", "created an ACL: ALLOW User:alice");
    assert!(!site.says("user list", "admin").contains("alice"));
    comes_to_log(&site.0, "the restore point has no secrets users=\"alice\"");
}

#[test]
fn only_the_right_seal_key_brings_the_users_back() {
    let (backup, key) = (Backup::new(), "k".repeat(32));
    let mut site = lost(&backup, &key);
    for (wrong, reason) in [("", "is encrypted"), (&"x".repeat(32), "doesn't decrypt")] {
        restart_with(&mut site.0, SEAL_KEY, wrong);
        waits_because(&site, reason);
    }
    restart_with(&mut site.0, SEAL_KEY, &key);
    site.comes_to_say("user list", "alice");
}

#[test]
fn a_restore_without_the_administrator_waits_for_a_first_user_who_is_one() {
    let backup = Backup::new();
    let mut site = lost(&backup, "");
    let node = &site.0.nodes()[0];
    add_scram_listener(node);
    node.set_property("super.users", "User:ANONYMOUS;User:admin").unwrap();
    let first_user = |name: &str| format!("SCRAM-SHA-256=[name={name},password=sesame]");
    for useless in [String::new(), first_user("alice")] {
        restart_with(&mut site.0, "klamm.bootstrap.scram", &useless);
        waits_because(&site, "admin couldn't log in");
    }
    restart_with(&mut site.0, "klamm.bootstrap.scram", &first_user("admin"));
    site.comes_to_say("user list", "admin");
}
