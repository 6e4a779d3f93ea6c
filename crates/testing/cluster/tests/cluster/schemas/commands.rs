//! `klamm schema`, `produce`, `consume` and the console find the registry of one node by themselves.

use std::fs;
use std::process::Output;

use cluster::{Cluster, ConsoleProcess, Visitor, wait_until};
use serde_json::{Value, json};

use super::rest::{Rest, with_registry};

const STATE: &str = r#"{"type":"enum","name":"State","symbols":["NEW","PAID"]}"#;
const REFERENCE: &str = "-r State=shop/state";

fn order(more: &str) -> String {
    let fields = format!(r#"{{"name":"state","type":"State"}},{{"name":"id","type":"long"}}{more}"#);
    format!("{{\"type\":\"record\",\r\n\"name\":\"Order\",\"fields\":[{fields}]}}\r\n")
}

fn klamm(cluster: &Cluster, line: &str) -> Output {
    cluster
        .klamm(&Vec::from_iter(line.split(' ').chain(["--timeout", "120s"])))
        .unwrap()
}

#[test]
fn schemas_evolve_and_their_records_are_written_and_read_as_json() {
    let builder = with_registry(1);
    let cluster = builder
        .property("share.coordinator.state.topic.num.partitions", "1")
        .start()
        .unwrap();
    let run = |line: &str| {
        let output = klamm(&cluster, line);
        assert!(output.status.success(), "klamm {line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let json_of = |line: &str| serde_json::from_str::<Value>(&run(&format!("{line} -o json"))).unwrap();
    let refused = |line: &str, reason: &str| {
        let output = klamm(&cluster, line);
        let said = format!(
            "{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        assert!(
            output.status.code() == Some(1) && said.contains(reason),
            "klamm {line}: {said}"
        );
    };
    let folder = tempfile::tempdir().unwrap();
    // UTF-16 with a byte-order mark, as PowerShell writes it.
    let file = |name: &str, text: &str| {
        let (path, marked) = (folder.path().join(name), format!("\u{feff}{text}"));
        fs::write(&path, Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes))).unwrap();
        path.display().to_string()
    };
    wait_until("the registry", 120, || {
        Ok(klamm(&cluster, "schema list").status.success().then_some(()))
    })
    .unwrap();

    let first = file("first.avsc", &order(""));
    let broken = file("broken.avsc", &order(r#",{"name":"note","type":"string"}"#));
    let second = file(
        "second.avsc",
        &order(r#",{"name":"note","type":["null","string"],"default":null}"#),
    );
    run(&format!("schema register shop/state {}", file("state.avsc", STATE)));
    run(&format!(
        "schema register orders-key {}",
        file("key.json", r#"{"type":"string"}"#)
    ));
    assert_eq!(
        json_of(&format!("schema check orders-value {first} {REFERENCE}"))["first"],
        true
    );
    assert_eq!(
        json_of(&format!("schema register orders-value {first} {REFERENCE}"))["id"],
        3
    );
    refused(&format!("schema check orders-value {broken} {REFERENCE}"), "note");
    assert_eq!(
        json_of(&format!("schema register orders-value {second} {REFERENCE}"))["version"],
        2
    );
    assert!(run("schema diff orders-value").contains("\n+    {\"name\": \"note\""));
    assert_eq!(
        json_of(&format!("schema diff orders-value --file {second}"))["equal"],
        true
    );
    run("schema compatibility orders-value --set full");
    let described = json_of("schema describe orders-value --version 1");
    assert_eq!(
        (&described["versions"], &described["compatibility"]),
        (&json!([1, 2]), &json!("FULL"))
    );

    run("topic create orders -p 1 -c klamm.schema.value=content");
    let (new, paid) = (
        r#"{"state":"NEW","id":7}"#,
        r#"{"state":"PAID","id":8,"note":"\u009b\n"}"#,
    );
    run(&format!("produce orders --schema=@1 {new}"));
    run(&format!("produce orders --schema --key-schema --fixed-key ann {paid}"));
    refused(r#"produce orders --schema {"state":"LOST","id":9}"#, "state");
    refused("produce orders text", "orders-value");

    assert_eq!(run("consume orders --from-beginning -n 1"), "\0\0\0\0\x03\0\x0e\n");
    assert_eq!(
        run("consume orders --from-beginning -e --decode --key --filter PAID"),
        format!("\"ann\"\t{paid}\n")
    );
    let record = json_of("consume orders --last 1 --decode --filter-value NEW");
    assert_eq!(record["valueDecoded"], json!({"state": "NEW", "id": 7}));
    run(&format!("produce orders --input json {record}"));
    run("group reset-offsets workers --share -t orders --to-earliest --execute");
    assert_eq!(
        run("consume orders --share -g workers -n 3 --decode"),
        format!("{new}\n{paid}\n{new}\n")
    );

    let console = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    for (path, text) in [
        ("/topic?name=orders&q=value.state%3DPAID&wait=1", "id=\"record-0-1\""),
        ("/topic?name=orders&tab=schemas", "of client klamm-cli"),
        ("/schema?subject=orders-value&against=1", "1 line added, 0 removed"),
    ] {
        wait_until(path, 120, || {
            Ok(console.visitor().get(path)?.body.contains(text).then_some(()))
        })
        .unwrap();
    }

    assert_eq!(json_of("schema delete orders-value")["versions"], json!([1, 2]));
    assert_eq!(json_of("schema list --deleted")[1]["deleted"], true);
    assert_eq!(run("consume orders --last 1 --decode"), format!("{new}\n"));
    refused("schema delete orders-value --permanent", "--yes");
    run("schema delete orders-value --permanent --yes");
    assert!(json_of("consume orders --last 1 --decode")["valueError"].is_string());

    run("topic delete orders --yes");
    assert!(run("topic undelete orders --as other --dry-run").contains("klamm.schema.value stays on"));

    let account =
        "message A { map<bool, bool> m = 1; message In { optional bool a = 1; } message Out { optional bool b = 1; } }";
    let id = json_of(&format!("schema register bank-value {}", file("bank.proto", account)))["id"].clone();
    let as_java = "-X schema.registry.protobuf.map.entries=skipped";
    run("topic create bank -p 1");
    refused("produce bank --schema --message A.In {}", "message index");
    run(&format!(
        r#"produce bank --schema --message A.Out {{"b":true}} {as_java}"#
    ));
    assert!(json_of("consume bank --last 1 --decode")["valueError"].is_string());
    assert_eq!(
        json_of(&format!("consume bank --last 1 --decode {as_java}"))["valueDecoded"],
        json!({"b": true})
    );

    // The broker caches the answer for each kind of client.
    for (agent, has_guid) in [("curl/8", true), ("Java/17", false), ("curl/8", true)] {
        let mut visitor = Visitor::of(&Rest::of(&cluster, 1).address);
        let reply = visitor
            .send("GET", &format!("/schemas/ids/{id}"), &[("User-Agent", agent)], "")
            .unwrap();
        assert_eq!((reply.status, reply.body.contains("guid")), (200, has_guid));
    }
    // The warning is left out if the registry is slow.
    wait_until("the warning about plain values", 120, || {
        let said = klamm(&cluster, "produce bank text").stderr;
        Ok(String::from_utf8_lossy(&said)
            .contains("--schema encodes")
            .then_some(()))
    })
    .unwrap();
}
