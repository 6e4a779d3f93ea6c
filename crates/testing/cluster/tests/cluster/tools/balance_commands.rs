//! `klamm cluster cordon`, `maintenance`, `drain`, `replace`, `balance` and `resume`, and their dialogs in the console.

use std::fs;
use std::io::Write as _;
use std::process::{Child, Command, Stdio};

use cluster::{Cluster, ClusterBuilder, ConsoleProcess, TopicSpec, klamm_binary, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

const SECONDS: u64 = 60;
const STARTED: &str = "Ctrl-C stops only the waiting";

/// A running command. It is killed if the test fails.
struct Running(Child, NamedTempFile);

impl Running {
    fn start(bootstrap: &str, line: &str) -> Self {
        let output = NamedTempFile::new().unwrap();
        let file = || output.as_file().try_clone().unwrap();
        let mut command = Command::new(klamm_binary().unwrap());
        command.args(line.split(' ')).args(["-b", bootstrap]);
        let child = command.stdin(Stdio::piped()).stdout(file()).stderr(file()).spawn();
        Self(child.unwrap(), output)
    }

    fn wait_for(&self, text: &str) {
        wait_until(text, SECONDS, || {
            let printed = fs::read_to_string(&self.1)?;
            anyhow::ensure!(printed.contains(text), printed);
            Ok(Some(()))
        })
        .unwrap();
    }

    fn ends_with(mut self, code: i32, text: &str) {
        let status = wait_until("the command to end", SECONDS, || Ok(self.0.try_wait()?));
        let printed = fs::read_to_string(&self.1).unwrap();
        assert_eq!(status.expect(&printed).code(), Some(code), "{printed}");
        assert!(printed.contains(text), "{printed}");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn run(cluster: &Cluster, line: &str, code: i32, text: &str) {
    Running::start(&cluster.bootstrap(), line).ends_with(code, text);
}

fn result(cluster: &Cluster, line: &str) -> Value {
    cluster.klamm_json(&Vec::from_iter(line.split(' '))).unwrap()
}

/// Writes records of 100 kB to `orders` with acks=all.
fn produce(cluster: &Cluster, count: usize) {
    let mut producer = Running::start(&cluster.bootstrap(), "produce orders");
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(count);
    producer.0.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
    producer.ends_with(0, "");
}

/// The controller's view of a broker. It is null if the broker isn't registered.
fn broker(cluster: &Cluster, id: i32) -> Value {
    let brokers = || Ok(cluster.describe()?["balance"]["brokers"].as_array().cloned());
    let brokers = wait_until("the balancer's status", SECONDS, brokers).unwrap();
    brokers.into_iter().find(|it| it["id"] == id).unwrap_or_default()
}

#[test]
fn a_broker_is_cordoned_filled_drained_and_takes_the_place_of_a_dead_one() {
    let mut cluster = ClusterBuilder::new(4).voters(1).start().unwrap();
    run(&cluster, "cluster cordon 9 --yes", 1, "BROKER_ID_NOT_REGISTERED");
    run(&cluster, "cluster cordon 4", 1, "add --yes");
    run(&cluster, "cluster cordon 4 --dry-run", 0, "nothing was changed");
    assert_eq!(broker(&cluster, 4)["isCordoned"], false);
    run(&cluster, "cluster cordon 4 --yes", 0, "broker 4 is cordoned");
    cluster.create_topic(&TopicSpec::new("orders", 8, 3)).unwrap();
    assert_eq!(broker(&cluster, 4)["replicas"], 0);
    run(&cluster, "cluster drain 3 --yes", 1, "8 replicas can't move");
    assert_eq!(broker(&cluster, 3)["mode"], "normal");

    run(&cluster, "cluster resume 4 --yes", 0, "normal service");
    run(&cluster, "cluster balance --yes", 0, "at rest");
    let held = broker(&cluster, 4)["replicas"].clone();
    assert_ne!(held, 0);

    let count = |list: &Value| list.as_array().unwrap().len();
    wait_until("a plan with every replica", SECONDS, || {
        let plan = result(&cluster, "cluster drain 4 --dry-run");
        Ok((held == count(&plan["moved"]) && held == count(&plan["remaining"])).then_some(()))
    })
    .unwrap();
    let drained = result(&cluster, "cluster drain 4 --yes --within 1m");
    assert_eq!(held, count(&drained["moved"]), "{drained}");
    let fields = ["broker", "dryRun", "remaining"].map(|key| &drained[key]);
    assert_eq!(json!(fields), json!([4, false, []]));

    run(&cluster, "cluster resume 4 --yes", 0, "normal service");
    cluster.kill9(3).unwrap();
    let is_fenced = || Ok((broker(&cluster, 3)["isAlive"] == false).then_some(()));
    wait_until("broker 3 to be fenced", SECONDS, is_fenced).unwrap();
    run(&cluster, "cluster replace 3 4 --remove --yes", 0, "is unregistered");
    assert_eq!(broker(&cluster, 3), Value::Null);
    assert_eq!(broker(&cluster, 4)["replicas"], 8);
}

#[test]
fn a_drain_outlives_its_command_and_a_command_outlives_the_controller() {
    let builder = ClusterBuilder::new(4).property("klamm.balance.bytes.per.second", "1");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new("orders", 1, 3)).unwrap();
    result(&cluster, "cluster reassign orders/0=1,2,4");
    // The throttle lets the first batches pass, so the log needs many.
    produce(&cluster, 200);

    let interrupted = Running::start(&cluster.bootstrap(), "cluster drain 4 --yes");
    interrupted.wait_for(STARTED);
    kill_process(Pid::from_child(&interrupted.0), Signal::INT).unwrap();
    interrupted.ends_with(1, "The work goes on");
    wait_until("the move in the description", SECONDS, || {
        let text = String::from_utf8(cluster.klamm(&["cluster", "describe"])?.stdout)?;
        anyhow::ensure!(text.contains("broker 4 is draining") && text.contains("(drain)"), text);
        Ok(Some(()))
    })
    .unwrap();
    run(&cluster, "cluster drain 4 --yes --within 0s", 1, "The work goes on");

    let controller = cluster.active_controller().unwrap();
    let waiting = Running::start(&cluster.node(controller).unwrap().address(), "cluster drain 4 --yes");
    waiting.wait_for(STARTED);
    cluster.kill9(controller).unwrap();
    cluster.restart(controller).unwrap();
    let faster = [
        "config",
        "alter",
        "broker",
        "--default",
        "--config",
        "klamm.balance.bytes.per.second=1GB",
    ];
    wait_until("a new throttle", SECONDS, || cluster.klamm_json(&faster).map(Some)).unwrap();
    waiting.ends_with(0, "broker 4 has no replicas");
}

#[test]
fn a_partition_with_fewer_replicas_than_its_min_isr_takes_writes_while_it_moves() {
    let builder = ClusterBuilder::new(2).voters(1);
    let cluster = builder.property("klamm.balance.bytes.per.second", "1").start().unwrap();
    run(&cluster, "cluster cordon 2 --yes", 0, "broker 2 is cordoned");
    let topic = TopicSpec::new("orders", 1, 1).config("min.insync.replicas", "2");
    cluster.create_topic(&topic).unwrap();
    produce(&cluster, 200);
    run(&cluster, "cluster resume 2 --yes", 0, "normal service");
    run(&cluster, "cluster drain 1 --yes --no-wait", 0, "");
    let partitions = || anyhow::Ok(cluster.describe()?["partitions"].clone());
    let is_moving = || Ok((partitions()?["moving"] == json!(["orders-0"])).then_some(()));
    wait_until("the move", SECONDS, is_moving).unwrap();

    produce(&cluster, 1);
    wait_until("the unfinished move", SECONDS, is_moving).unwrap();
    assert_eq!(partitions().unwrap()["underMinIsr"], json!([]));
}

#[test]
fn maintenance_waits_until_the_broker_is_safe_to_stop() {
    let mut cluster = ClusterBuilder::new(3).voters(1).start().unwrap();
    let topic = TopicSpec::new("orders", 6, 3).config("min.insync.replicas", "2");
    cluster.create_topic(&topic).unwrap();
    cluster.terminate(3).unwrap();
    cluster.wait_for_isr("orders", 2, SECONDS).unwrap();
    run(&cluster, "cluster maintenance 2 --dry-run", 0, " -> 0");
    let waiting = Running::start(&cluster.bootstrap(), "cluster maintenance 2 --yes");
    waiting.wait_for("node 2 is not safe to stop");
    cluster.restart(3).unwrap();
    waiting.ends_with(0, "broker 2 is safe to stop");
    let state = broker(&cluster, 2);
    assert_eq!(json!([state["leaders"], state["replicas"]]), json!([0, 6]));
}

#[test]
fn a_broker_that_was_unregistered_with_its_replicas_can_be_drained() {
    let mut cluster = ClusterBuilder::new(3).voters(1).start().unwrap();
    cluster.create_topic(&TopicSpec::new("orders", 3, 2)).unwrap();
    cluster.terminate(3).unwrap();
    run(&cluster, "kafka-cluster unregister --id 3", 0, "");
    run(&cluster, "cluster drain 3 --yes", 0, "broker 3 has no replicas");
    cluster.wait_for_isr("orders", 2, SECONDS).unwrap();
    run(&cluster, "cluster drain 9 --yes", 1, "there is no broker 9");
}

#[test]
fn a_plan_needs_describe_and_a_job_needs_alter_also_in_the_console() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let builder = ClusterBuilder::new(1).property("authorizer.class.name", authorizer);
    let cluster = builder
        .property("allow.everyone.if.no.acl.found", "true")
        .start()
        .unwrap();
    let console = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
    let apply = |job: &str| {
        let path = format!("/nodes?do={job}&broker=1");
        console.visitor().change(&path, &[]).unwrap()
    };
    assert_eq!(apply("cordon").status, 303);

    result(&cluster, "acl allow ANONYMOUS describe cluster-action --cluster");
    run(&cluster, "cluster resume 1 --dry-run", 0, "nothing was changed");
    run(&cluster, "cluster resume 1 --yes", 1, "CLUSTER_AUTHORIZATION_FAILED");
    let dialog = apply("resume").body;
    assert!(dialog.contains("allows Alter on the cluster"), "{dialog}");
    assert_eq!(broker(&cluster, 1)["isCordoned"], true);
}
