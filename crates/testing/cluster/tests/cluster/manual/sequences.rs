//! Each guide must work on the cluster that the guides before it have left, with their topics, listeners and users.

use std::fs;

use super::reader::Reader;
use crate::pages::{blocks, read_page, section, steps};

const REGISTRY: &str = "klamm.schema.registry.listener=:8081";
const PAYMENT: &str = r#"{"id":7}"#;

#[test]
fn one_cluster_goes_from_the_readme_through_the_main_guides_to_a_restore() {
    let mut reader = Reader::new();
    get_started(&mut reader);
    back_up(&mut reader);
    secure(&mut reader);
    use_as_application(&reader);
    erase(&mut reader);
    undo(&mut reader);
    restore(&mut reader);
}

#[test]
fn a_new_cluster_is_secured_and_shared_by_teams() {
    let mut reader = Reader::new();
    let page = read_page("secure-a-new-cluster");
    reader.configure(&page);
    reader.start();
    assert!(reader.follow(&page).contains("allowed: ALLOW User:app WRITE"));
    assert!(reader.follow(&read_page("quotas")).contains("102400"));
    share(&mut reader);
}

/// Follows the guide, and then tries what it promises as a member of a team.
fn share(reader: &mut Reader) {
    let output = reader.follow(&read_page("shared-cluster"));
    assert!(output.contains("it needs at least 3 replicas, not 1"));
    assert!(reader.run("cat payments.yaml").contains("max-total-partitions: 200"));
    reader.run("klamm audit --since 1h --user admin | grep 'set a policy: search.' # repeat");
    let alice = |line: &str| {
        let (command, comment) = line.split_once('#').unwrap_or((line, ""));
        reader.run(&format!("klamm {command} --command-config alice.properties #{comment}"))
    };
    assert!(alice("topic create search.mine # exits with 1").contains("AUTHORIZATION"));
    assert!(alice("policy delete 'payments.*' # exits with 1").contains("AUTHORIZATION"));
    let forever = alice("topic alter payments.refunds -c retention.ms=-1 --dry-run # exits with 1");
    assert!(forever.contains("POLICY_VIOLATION") && forever.contains("retention.ms from 0"));
    let fewer = reader.run("klamm topic alter payments.refunds --replication-factor 2 --dry-run # exits with 1");
    assert!(fewer.contains("at least 3 replicas"), "{fewer}");

    alice("produce payments.refunds kept");
    assert!(reader.run("klamm top --by policy").contains("payments.*"));
    assert!(
        reader
            .run("klamm policy set 'payments.*' --max-bytes 10")
            .contains("max-retention")
    );
    reader.run("klamm policy list | grep refused # repeat");
    let refusal = alice("produce payments.refunds refused # exits with 1");
    assert!(refusal.contains("allows its topics 10 bytes"), "{refusal}");
    assert!(alice("consume payments.refunds --from-beginning --exit-at-end").contains("kept\n"));
    alice("topic empty payments.refunds --yes");
    alice("produce payments.refunds again # repeat");
}

/// The later guides edit `server.properties`. So the nodes stand in for `klamm dev`, which also has the registry on.
fn get_started(reader: &mut Reader) {
    let schemas = read_page("schemas");
    assert!(schemas.contains(REGISTRY));
    reader.set(REGISTRY);
    reader.start();
    reader.run("klamm cluster describe # repeat");
    let front_page = fs::read_to_string("../../../README.md").unwrap();
    assert!(reader.follow(section(&front_page, "Use")).contains("hello\n"));
    let start = read_page("start");
    assert!(
        reader
            .follow(section(&start, "Write and read records"))
            .contains("hello\n")
    );
    assert!(reader.follow(&schemas).contains(PAYMENT));
}

fn back_up(reader: &mut Reader) {
    let page = read_page("bucket");
    reader.run("mkdir /mnt/backup/klamm");
    // The directory takes the place of step 1.
    reader.configure(section(&page, "Back up to a directory"));
    for step in steps(section(&page, "Steps")).into_iter().skip(2) {
        assert!(!step.contains("klamm.bucket.url="), "{step}");
        reader.configure(step);
        reader.follow(step);
    }
    reader.run("mkdir empty");
    let check = "klamm bucket check /etc/klamm/server.properties --override klamm.bucket.url=file://$PWD/empty";
    reader.roll();
    assert!(
        reader
            .follow(section(&page, "Check the result"))
            .contains("is complete")
    );
    assert!(
        reader
            .run(&format!("{check} # exits with 1"))
            .contains("no restore point")
    );
}

fn secure(reader: &mut Reader) {
    let page = read_page("secure-a-running-cluster");
    let registry = blocks(section(&page, "With the schema registry"), "properties");
    reader.follow(section(&page, "Before you begin"));
    for (number, step) in steps(section(&page, "Steps")).into_iter().enumerate() {
        reader.configure(step);
        match number {
            1 => reader.set(registry[0]),
            4 => reader.set(registry[1]),
            _ => {}
        }
        if step.contains("and restart.**") {
            reader.roll();
        }
        reader.follow(step);
    }
    reader.follow(section(&page, "Check the result"));
    reader.assert_configured(section(&page, "The final settings"));
}

/// Leaves three records in `orders`, which the group `billing` has read.
fn use_as_application(reader: &Reader) {
    reader.run("sed 's/admin/app/; s/ADMIN/APP/' admin.properties >app.properties");
    reader.run("klamm produce orders paid shipped --command-config app.properties");
    reader.run("klamm consume orders -g billing --from-beginning -n 3 --command-config app.properties");
    assert_application_is_confined(reader);
}

fn assert_application_is_confined(reader: &Reader) {
    let refusal = reader.run("klamm produce greetings no --command-config app.properties # exits with 1");
    assert!(refusal.to_lowercase().contains("authoriz"), "{refusal}");
}

fn undo(reader: &mut Reader) {
    reader.run("klamm group reset-offsets billing --topic orders --to-earliest --execute");
    reader.follow(section(&read_page("undo-offsets"), "Steps"));

    reader.run("klamm topic delete orders && klamm topic create orders -p 1 && klamm produce orders newer");
    let page = read_page("undo");
    reader.follow(section(&page, "Steps"));
    reader.follow(section(&page, "Check the result"));
    let events = reader.run("klamm cluster events");
    assert!(!events.contains("unclean election"), "{events}");
}

/// Neither the undelete nor the restore may bring the record back. The old restore points have it for a day.
fn erase(reader: &mut Reader) {
    reader.run("klamm produce orders -k : customer-17:private");
    reader.run("klamm bucket point");
    let page = read_page("erase");
    let plan = reader.run("klamm erase orders customer-17 </dev/null # exits with 1");
    assert!(plan.contains("has 1 record(s) of 1 of the 1 key(s)"), "{plan}");
    reader.follow(section(&page, "Steps"));
    let status = reader.follow(section(&page, "Check the result"));
    let left = Vec::from_iter(
        status
            .lines()
            .filter(|row| row.contains("  ") && !row.contains(" erased")),
    );
    assert!(
        matches!(left[..], [_heading, row] if row.contains(" until 20")),
        "{status}"
    );
}

/// Loses all disks. What each of the earlier guides has made must return.
fn restore(reader: &mut Reader) {
    reader.run("klamm user groups app --add readers && klamm acl allow Group:readers read --topic greetings");
    reader.run("klamm policy set 'orders*' --max-partitions 7");
    reader.run("klamm bucket point");
    reader.cluster.kill9_all().unwrap();
    for node in reader.cluster.nodes() {
        node.wipe().unwrap();
    }
    let page = read_page("restore");
    reader.configure(section(&page, "Steps"));
    let output = reader.follow(section(&page, "Steps"));
    assert!(
        ["hello\n", "paid\n", "shipped\n"]
            .iter()
            .all(|record| output.contains(record))
    );
    assert!(
        !reader
            .run("klamm consume orders --from-beginning -e")
            .contains("private")
    );
    assert!(
        reader
            .run("klamm consume payments --from-beginning -n 1 --decode")
            .contains(PAYMENT)
    );
    assert!(
        reader
            .run("klamm consume orders-new --from-beginning -n 1")
            .contains("newer\n")
    );

    assert!(
        reader
            .run("klamm acl check app read --topic greetings")
            .contains("ALLOW Group:readers")
    );
    assert!(
        reader
            .run("klamm topic create orders-wide -p 8 # exits with 1")
            .contains("at most 7 partitions")
    );
    reader.run("klamm produce orders returned --command-config app.properties");
    let unread = "klamm consume orders -g billing --from-beginning --exit-at-end --command-config app.properties";
    assert_eq!(reader.run(&format!("{unread} 2>/dev/null")), "returned\n");
    assert_application_is_confined(reader);
}
