//! The console reads records from real nodes.

use std::io::BufRead as _;
use std::time::Duration;

use cluster::{Cluster, ConsoleProcess, Deadline, TopicSpec, Visitor, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

const SECONDS: u64 = 60;
const TIMEOUT: Duration = Duration::from_secs(SECONDS);

/// The places of the rows of a list, as in `0-12`.
fn places(markup: &str) -> Vec<String> {
    let rows = markup.split("<tr id=\"record-").skip(1);
    rows.map(|row| row.split('"').next().unwrap().to_owned()).collect()
}

/// The list, as soon as it has these rows.
fn list_with(visitor: &mut Visitor, query: &str, expected: &[&str]) -> String {
    let path = format!("/topic?name=orders&wait=1&{query}");
    let shown = || Ok(Some(visitor.get(&path)?.body).filter(|body| places(body) == expected));
    wait_until(&format!("{expected:?} in {path}"), SECONDS, shown).unwrap()
}

fn produce(cluster: &Cluster, value: &str) {
    let output = cluster.klamm(&["produce", "orders", value]).unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn the_list_follows_transactions_and_live_survives_a_failover() {
    let mut cluster = Cluster::start(3).unwrap();
    cluster.create_topic(&TopicSpec::new("orders", 1, 3)).unwrap();
    let mut config = cluster.client();
    config.set("transactional.id", "writer").set("compression.type", "zstd");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    let begin_with = |value: &str| {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::to("orders").key("k").payload(value)).unwrap();
        producer.flush(TIMEOUT).unwrap();
    };
    begin_with("dropped");
    producer.abort_transaction(TIMEOUT).unwrap();
    begin_with(r#"{"id":7}"#);
    producer.commit_transaction(TIMEOUT).unwrap();
    begin_with("open");

    let console = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    let visitor = &mut console.visitor();
    let all = list_with(visitor, "all=1", &["0-4", "0-2", "0-0"]);
    assert!(
        all.contains("aborted</span>") && all.contains("pending</span>"),
        "{all}"
    );
    assert!(list_with(visitor, "", &["0-2"]).contains("holds back the last 1 offset of partition 0"));
    list_with(visitor, "all=1&from=offset&start=1", &["0-2", "0-4"]);
    list_with(visitor, "all=1&from=time&start=1h&q=value.id%3D7", &["0-2"]);
    let download = visitor.get("/download?name=orders&record=0-2").unwrap();
    assert_eq!(download.body, r#"{"id":7}"#);
    assert_eq!(visitor.get("/download?name=orders&record=0-3").unwrap().status, 404);
    producer.commit_transaction(TIMEOUT).unwrap();

    let page = "/topic%3Fname%3Dorders%26live%3D1";
    let events = visitor.open("GET", &format!("/events?page={page}&feed={page}"), &[], "");
    let mut lines = events.unwrap().lines().map(|line| line.unwrap().replace("\\\"", "\""));
    let mut next_rows = |operation: &str| {
        let deadline = Deadline::seconds(SECONDS);
        let in_time = lines.by_ref().take_while(|_| !deadline.is_over());
        let mut patches = in_time.filter(|line| line.contains(operation));
        patches
            .find_map(|line| Some(places(&line)).filter(|rows| !rows.is_empty()))
            .unwrap()
    };
    while next_rows("message-rows")[0] != "0-4" {}
    produce(&cluster, "before");
    assert_eq!(next_rows("prepend"), ["0-6"]);
    cluster.kill9(cluster.leader("orders", 0).unwrap()).unwrap();
    produce(&cluster, "after");
    assert_eq!(next_rows("prepend"), ["0-7"]);
}

#[test]
fn a_list_ends_at_a_time_and_its_download_can_be_written_again() {
    let cluster = Cluster::start(1).unwrap();
    let topic = TopicSpec::new("orders", 1, 1).config("retention.ms", "-1");
    cluster.create_topic(&topic).unwrap();
    let write = |lines: &str| {
        let arguments = Vec::from_iter(
            ["produce", "orders", "--timeout=60s", "--input", "json"]
                .into_iter()
                .chain(lines.lines()),
        );
        let output = cluster.klamm(&arguments).unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    write(
        r#"{"timestamp":1700000001000,"keyHex":"00000000000000ff","valueHex":"08ff01"}
        {"timestamp":1700000003000,"key":"b","value":"{\"total\":7}"}
        {"timestamp":1700000002000,"keyHex":"00000000000000ff","value":null}"#,
    );
    let console = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    let visitor = &mut console.visitor();
    list_with(visitor, "until=1700000002000&late=1", &["0-2", "0-0"]);
    list_with(visitor, "until=1700000002000", &["0-2", "0-0"]);
    assert!(list_with(visitor, "q=value.total%3E5", &["0-1"]).contains("1 value isn't JSON"));

    // The console waits only 2 s for a leader. The file's name then says that it is incomplete.
    let download = wait_until("a complete download", SECONDS, || {
        let reply = visitor.get("/download?name=orders&q=key%3D255&format=jsonl")?;
        let name = reply.header("content-disposition").unwrap_or_default();
        anyhow::ensure!(name.contains("orders.jsonl"), "{name}: {}", reply.body);
        Ok(Some(reply.body))
    });
    write(&download.unwrap());
    list_with(visitor, "q=key%3D255+is:tombstone", &["0-4", "0-2"]);
    list_with(visitor, "q=value%3D08ff01&value-as=hex", &["0-3", "0-0"]);
}
