//! `kafka-reassign-partitions` while a broker is dead.

use anyhow::ensure;
use cluster::{Cluster, TopicSpec, wait_until};

const SECONDS: u64 = 60;

fn reassign(cluster: &Cluster, topic: &str, options: &[&str]) -> anyhow::Result<String> {
    let replicas = if topic == "kept" { "[1,2,3]" } else { "[1,2]" };
    let plan = cluster.nodes()[0].directory("plan.json");
    let partition = format!(r#"{{"topic":"{topic}","partition":0,"replicas":{replicas}}}"#);
    std::fs::write(&plan, format!(r#"{{"version":1,"partitions":[{partition}]}}"#))?;
    let (plan, server) = (plan.display().to_string(), cluster.nodes()[0].address());
    let tool = [
        "kafka-reassign-partitions",
        "--bootstrap-server",
        &server,
        "--reassignment-json-file",
        &plan,
    ];
    let output = cluster.klamm(&[&tool, options].concat())?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn replicas_move_off_a_dead_broker_while_it_is_listed_and_afterwards() {
    let mut cluster = Cluster::start(3).unwrap();
    for topic in ["plain", "throttled", "later", "kept"] {
        cluster.create_topic(&TopicSpec::new(topic, 1, 3)).unwrap();
    }
    cluster.kill9(3).unwrap();
    let throttled = ["--execute", "--additional", "--throttle", "1000000"];
    reassign(&cluster, "plain", &["--execute"]).unwrap();
    reassign(&cluster, "throttled", &throttled).unwrap();
    reassign(&cluster, "plain", &["--verify"]).unwrap();
    wait_until("broker 3 to leave the list", SECONDS, || {
        Ok((cluster.metadata(None)?.brokers().len() == 2).then_some(()))
    })
    .unwrap();
    reassign(&cluster, "later", &throttled).unwrap();
    reassign(&cluster, "kept", &throttled).unwrap();
    for topic in ["plain", "throttled", "later", "kept"] {
        wait_until("the reassignment", SECONDS, || {
            let text = reassign(&cluster, topic, &["--verify"])?;
            ensure!(
                text.contains("is completed") && text.contains("Clearing topic-level"),
                "{text}"
            );
            Ok(Some(()))
        })
        .unwrap();
    }
}
