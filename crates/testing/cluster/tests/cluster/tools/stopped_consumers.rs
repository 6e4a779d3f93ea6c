//! What `klamm consume` and `kafka-console-consumer` do after a stop signal, or after the end of their reader.

use std::io::Read as _;
use std::process::{Child, Command, Stdio};

use cluster::{Cluster, TopicSpec, klamm_binary, wait_until};
use rustix::process::{Pid, Signal, kill_process};

const CONSUME: &str = "consume orders --from-beginning";
const CONSOLE_CONSUMER: &str = "kafka-console-consumer --topic orders --from-beginning";

/// A cluster whose topic `orders` has one record.
fn cluster_with_record(value: &str) -> Cluster {
    let cluster = Cluster::start(3).unwrap();
    cluster.create_topic(&TopicSpec::new("orders", 1, 3)).unwrap();
    let produced = cluster.klamm(&["produce", "orders", value]).unwrap();
    assert!(produced.status.success(), "{produced:?}");
    cluster
}

/// A running consumer. It is killed if the test fails.
struct Consumer(Child);

impl Consumer {
    /// Starts the command, and waits until it begins to print. Only the first four bytes of its output are read.
    fn start(cluster: &Cluster, line: &str) -> Self {
        let child = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--bootstrap-server", &cluster.bootstrap()])
            .stdout(Stdio::piped())
            .spawn();
        let mut consumer = Self(child.unwrap());
        consumer.0.stdout.as_mut().unwrap().read_exact(&mut [0; 4]).unwrap();
        consumer
    }

    /// Sends the signal, and returns the exit code.
    fn stop(mut self, signal: Signal) -> Option<i32> {
        kill_process(Pid::from_child(&self.0), signal).unwrap();
        let status = wait_until("the consumer to exit", 60, || Ok(self.0.try_wait()?));
        status.unwrap().code()
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_stopped_consumer_commits_its_offsets_and_leaves_its_group() {
    let cluster = cluster_with_record("one");
    let new_protocol = format!("{CONSUME} -X group.protocol=consumer");
    for (group, command, signal, code) in [
        ("interrupted", CONSUME, Signal::INT, 0),
        ("terminated", CONSUME, Signal::TERM, 143),
        ("new-protocol", new_protocol.as_str(), Signal::TERM, 143),
        ("console", CONSOLE_CONSUMER, Signal::TERM, 143),
    ] {
        let consumer = Consumer::start(&cluster, &format!("{command} --group {group}"));
        let exited = consumer.stop(signal);
        // A member that doesn't leave stays in its group for 45 s.
        let described = wait_until(&format!("group {group} to be empty"), 30, || {
            let described = cluster.klamm_json(&["group", "describe", group])?;
            Ok((described[0]["state"] == "Empty").then_some(described))
        });
        assert_eq!(described.unwrap()[0]["partitions"][0]["committed"], 1, "{group}");
        assert_eq!(exited, Some(code), "{group}");
    }
}

#[test]
fn a_stopped_consumer_ends_even_if_its_output_is_not_read() {
    // The record is larger than a pipe's buffer, so a consumer blocks while it prints the record.
    let cluster = cluster_with_record(&"x".repeat(100_000));
    std::thread::scope(|scope| {
        for command in [CONSUME, CONSOLE_CONSUMER] {
            let consumer = Consumer::start(&cluster, command);
            scope.spawn(move || assert_eq!(consumer.stop(Signal::TERM), Some(143), "{command}"));
        }
    });
}

#[test]
fn a_group_goes_on_after_the_last_record_that_its_reader_has_taken() {
    let cluster = Cluster::start(1).unwrap();
    cluster.create_topic(&TopicSpec::new("orders", 1, 1)).unwrap();
    let run = |line: &str| {
        let line = format!("{line} --bootstrap-server {}", cluster.bootstrap());
        let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    run("produce orders a b c d e");
    for group in ["queue", "console-queue"] {
        run(&format!(
            "config alter group {group} -c share.auto.offset.reset=earliest"
        ));
    }
    for (command, limit) in [
        (format!("{CONSUME} --group plain"), "-n"),
        (format!("{CONSOLE_CONSUMER} --group console"), "--max-messages"),
        ("consume orders --share --group queue".to_owned(), "-n"),
        (
            "kafka-console-share-consumer --topic orders --group console-queue".to_owned(),
            "--max-messages",
        ),
    ] {
        let mut consumer = Consumer::start(&cluster, &format!("{command} {limit} 5"));
        drop(consumer.0.stdout.take());
        wait_until("the consumer to exit", 60, || Ok(consumer.0.try_wait()?)).unwrap();
        run("produce orders later");
        assert_eq!(run(&format!("{command} {limit} 1")), "c\n", "{command}");
    }
}
