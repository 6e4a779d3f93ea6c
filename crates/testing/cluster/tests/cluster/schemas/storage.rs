//! Ids and schemas through failovers, compaction and a second registry (SCH-1, SCH-2).

use std::io::Read as _;
use std::time::Duration;

use cluster::{Cluster, TopicSpec, Visitor, read_all, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer};
use serde_json::json;

use super::rest::{LISTENER, Rest, SECONDS, record_with, with_registry};

const TOPIC: &str = "_schemas";

fn klamm(cluster: &Cluster, line: &str) {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

fn delete_for_good(rest: &Rest, subject: &str) {
    for query in ["", "?permanent=true"] {
        // An attempt that got 503 may have deleted it.
        let (status, body) = rest.ask("DELETE", &format!("/subjects/{subject}{query}"), "");
        assert!(matches!(status, 200 | 404), "{body}");
    }
}

#[test]
fn every_broker_finds_a_schema_at_once_also_after_its_leader_froze_or_died() {
    let mut cluster = with_registry(3).start().unwrap();
    let all = [1, 2, 3].map(|id| Rest::of(&cluster, id));
    let (at, beside) = (|id: i32| &all[id as usize - 1], |id: i32| &all[id as usize % 3]);
    assert_eq!(at(2).get("/schemas/ids/1").0, 404);
    assert!(
        cluster
            .metadata(None)
            .unwrap()
            .topics()
            .iter()
            .all(|it| it.name() != TOPIC)
    );
    for (id, writer) in (1..).zip(&all) {
        assert_eq!(writer.register("orders-value", &record_with(&format!("f{id}"))), id);
        for reader in &all {
            assert_eq!(reader.get(&format!("/schemas/ids/{id}")).0, 200);
            assert_eq!(reader.get("/subjects/orders-value/versions/latest").1["id"], id);
            assert_eq!(reader.get(&format!("/schemas/ids/{}", id + 1)).0, 404);
        }
    }

    cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
    let frozen = cluster.leader(TOPIC, 0).unwrap();
    cluster.pause(frozen).unwrap();
    assert_eq!(beside(frozen).register("late", &record_with("f4")), 4);
    let mut waiting = Visitor::of(&at(frozen).address)
        .open("GET", "/schemas/ids/4", &[], "")
        .unwrap();
    cluster.resume(frozen).unwrap();
    let mut answer = String::new();
    waiting.read_to_string(&mut answer).unwrap();
    assert!(matches!(answer.split(' ').nth(1), Some("200" | "503")), "{answer}");

    assert_eq!(at(frozen).get("/schemas/ids/4").0, 200);
    delete_for_good(beside(frozen), "late");
    let is_gone = || Ok((at(frozen).get("/schemas/ids/4").0 == 404).then_some(()));
    wait_until("the cache to drop a deleted schema", SECONDS, is_gone).unwrap();

    cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
    let killed = cluster.leader(TOPIC, 0).unwrap();
    cluster.kill9(killed).unwrap();
    assert_eq!(beside(killed).register("orders-value", &record_with("f5")), 5);
    assert_eq!(
        beside(killed + 1).get("/subjects/orders-value/versions").1,
        json!([1, 2, 3, 4])
    );
}

#[test]
fn a_leader_without_the_listener_keeps_the_highest_id_through_compaction_and_a_restart() {
    let builder = with_registry(2).voters(1).property("log.cleaner.backoff.ms", "50");
    let mut cluster = builder.prepare_only().unwrap();
    cluster.node(2).unwrap().set_property(LISTENER, "").unwrap();
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(2, SECONDS).unwrap();
    let create = format!(
        "kafka-topics --bootstrap-server {} --create --topic {TOPIC}",
        cluster.bootstrap()
    );
    let settings = "--config cleanup.policy=compact --config segment.ms=1 --config min.cleanable.dirty.ratio=0";
    klamm(&cluster, &format!("{create} --replica-assignment 2 {settings}"));
    let rest = Rest::of(&cluster, 1);
    assert_eq!(rest.register("kept", &record_with("first")), 1);
    assert_eq!(rest.register("gone", &record_with("removed")), 2);
    delete_for_good(&rest, "gone");
    assert_eq!(rest.get("/schemas/ids/2").0, 404);

    // Each write closes a segment.
    let mut levels = ["NONE", "FULL"].into_iter().cycle();
    let compacted = wait_until("the compaction of the deleted schema", SECONDS, || {
        rest.ask("PUT", "/config", &json!({"compatibility": levels.next()}).to_string());
        let values: Vec<u8> = read_all(&cluster, TOPIC, SECONDS)?
            .into_iter()
            .flat_map(|it| it.value)
            .collect();
        let values = String::from_utf8(values)?;
        Ok((values.contains("first") && !values.contains("removed")).then_some(()))
    });
    compacted.unwrap();
    cluster.kill9(2).unwrap();
    cluster.restart(2).unwrap();
    assert_eq!(rest.register("gone", &record_with("other")), 3);
    assert_eq!(rest.register("kept", &record_with("first")), 1);
}

/// Writes a schema as another registry does, and returns whether the broker took it.
fn write_as_client(cluster: &Cluster, id: i32) -> bool {
    let key = format!(r#"{{"keytype":"SCHEMA","subject":"theirs","version":{id},"magic":1}}"#);
    let schema = record_with(&format!("f{id}"));
    let value = json!({"subject": "theirs", "version": id, "id": id, "schema": schema, "deleted": false});
    cluster
        .klamm(&[
            "produce",
            TOPIC,
            "--timeout=60s",
            "--fixed-key",
            &key,
            &value.to_string(),
        ])
        .unwrap()
        .status
        .success()
}

#[test]
fn a_wrong_topic_is_refused_and_two_registries_take_turns() {
    let cluster = with_registry(1).start().unwrap();
    let rest = Rest::of(&cluster, 1);
    let wait_for = |text: &str| {
        let has_text = || {
            Ok(rest
                .send("GET", "/subjects", "")
                .1
                .to_string()
                .contains(text)
                .then_some(()))
        };
        wait_until(text, SECONDS, has_text).unwrap();
    };
    cluster.create_topic(&TopicSpec::new(TOPIC, 2, 1)).unwrap();
    wait_for("has 2 partitions");
    klamm(&cluster, "topic delete _schemas --yes");
    wait_for("[]");
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 1)).unwrap();
    wait_for("klamm topic alter _schemas -c cleanup.policy=compact");
    klamm(&cluster, "topic alter _schemas -c cleanup.policy=compact");

    assert!(write_as_client(&cluster, 7));
    assert_eq!(rest.register("ours", &record_with("a")), 8);
    assert!(!write_as_client(&cluster, 8));
    klamm(
        &cluster,
        r#"produce _schemas --tombstone --fixed-key {"keytype":"NOOP","magic":0}"#,
    );

    let member: BaseConsumer = cluster.client().set("group.id", "schema-registry").create().unwrap();
    member.subscribe(&[TOPIC]).unwrap();
    let joined = wait_until("the other registry to join", SECONDS, || {
        let _ = member.poll(Duration::from_millis(50));
        Ok((member.assignment()?.count() > 0).then_some(()))
    });
    joined.unwrap();
    let body = json!({"schema": record_with("b")}).to_string();
    let register = || rest.ask("POST", "/subjects/ours/versions", &body).1;
    assert_eq!(register()["error_code"], 42205);
    assert!(write_as_client(&cluster, 9));
    assert_eq!(rest.get("/subjects/theirs/versions").1, json!([7, 9]));
    drop(member);
    let id = wait_until("the registry to write again", SECONDS, || Ok(register()["id"].as_i64()));
    assert_eq!(id.unwrap(), 10);

    let forged =
        Visitor::of(&rest.address).send("DELETE", "/subjects/ours", &[("Origin", "http://localhost:3000")], "");
    assert_eq!(forged.unwrap().status, 403);
}

#[test]
fn a_browser_needs_a_known_host_name_on_loopback() {
    let cluster = with_registry(1)
        .property("klamm.console.hosts", "proxy.test")
        .start()
        .unwrap();
    let rest = Rest::of(&cluster, 1);
    for (method, host, header, is_refused) in [
        ("DELETE", "other.test:1", ("Origin", "http://other.test:1"), true),
        ("GET", "other.test:1", ("User-Agent", "Mozilla/5.0"), true),
        ("DELETE", "other.test:1", ("User-Agent", "Java/21"), false),
        ("GET", "other.test:1", ("User-Agent", "Mozilla/5.0 PowerShell/7"), false),
        ("DELETE", "localhost:1", ("Origin", "http://localhost:1"), false),
        ("DELETE", "proxy.test", ("Origin", "http://proxy.test"), false),
    ] {
        let reply = Visitor::of(&rest.address).send(method, "/subjects/a", &[("Host", host), header], "");
        assert_eq!(reply.unwrap().status == 403, is_refused, "{host} {header:?}");
    }
}

#[test]
fn no_id_returns_after_the_topic_was_deleted_replaced_or_purged() {
    let cluster = with_registry(1).start().unwrap();
    let rest = Rest::of(&cluster, 1);
    let release = "topic alter _schemas -c klamm.schema.registry.owned=false";
    let mut highest = rest.register("first", &record_with("first"));
    for (subject, lines, status_of_first) in [
        ("deleted", &[release, "topic delete _schemas --yes"][..], 404),
        ("replaced", &["topic undelete _schemas --replace"], 200),
        ("purged", &[release, "topic delete _schemas --purge --yes"], 404),
    ] {
        for line in lines {
            klamm(&cluster, line);
        }
        let is_applied = || Ok((rest.get("/schemas/ids/1").0 == status_of_first).then_some(()));
        wait_until(subject, SECONDS, is_applied).unwrap();
        let id = rest.register(subject, &record_with(subject));
        assert!(id > highest, "{subject}: id {id} follows {highest}");
        highest = id;
    }
}
