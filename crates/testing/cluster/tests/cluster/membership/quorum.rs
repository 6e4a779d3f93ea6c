//! The operator's commands for the metadata quorum: describe, add, remove and recover voters, and check whether a
//! node can stop.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Output;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use cluster::{Cluster, ClusterBuilder, TopicSpec, Workload, WorkloadSpec, wait_until};
use serde_json::Value;

use crate::pages::Procedure;
use crate::{PARTITIONS, TOPIC, three_nodes, verify};

const PROGRESS: usize = 1_000;
const RECOVERY_SECONDS: u64 = 30;
const ADD_RAFT_VOTER: u8 = 80;
const REMOVE_RAFT_VOTER: u8 = 81;

fn describe(cluster: &Cluster) -> anyhow::Result<Value> {
    cluster.klamm_json(&["quorum", "describe"])
}

/// The node id and directory id of each quorum member that has one of these roles, sorted by node id.
fn with_role(quorum: &Value, roles: &[&str]) -> Vec<(i64, String)> {
    let replicas = quorum["replicas"].as_array().unwrap();
    let mut found: Vec<(i64, String)> = replicas
        .iter()
        .filter(|replica| roles.contains(&replica["role"].as_str().unwrap()))
        .map(|replica| {
            let directory = replica["directoryId"].as_str().unwrap_or_default().to_owned();
            (replica["node"].as_i64().unwrap(), directory)
        })
        .collect();
    found.sort();
    found
}

fn voters(cluster: &Cluster) -> anyhow::Result<Vec<i64>> {
    let found = with_role(&describe(cluster)?, &["leader", "voter"]);
    Ok(found.into_iter().map(|(node, _)| node).collect())
}

fn wait_for_voters(cluster: &Cluster, expected: &[i64]) {
    wait_until(&format!("the voters {expected:?}"), 60, || {
        let now = voters(cluster)?;
        anyhow::ensure!(now == expected, "{now:?}");
        Ok(Some(()))
    })
    .unwrap();
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Runs a command that must succeed.
fn run(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.klamm(arguments).unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", said(&output));
    said(&output)
}

/// Runs a command that must fail. Its output must contain these words.
fn refused(cluster: &Cluster, arguments: &[&str], words: &[&str]) {
    let output = cluster.klamm(arguments).unwrap();
    let said = said(&output);
    assert!(!output.status.success(), "{arguments:?}: {said}");
    for word in words {
        assert!(said.contains(word), "{arguments:?}: {word:?} is missing in: {said}");
    }
}

#[test]
fn the_quorum_is_described_with_voters_observers_and_their_lag() {
    let mut cluster = ClusterBuilder::separate(3, 3).start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    let all = wait_until("voters and observers without lag", 30, || {
        let quorum = describe(&cluster)?;
        let replicas = quorum["replicas"].as_array().unwrap();
        anyhow::ensure!(replicas.len() == 6, "{quorum}");
        anyhow::ensure!(replicas.iter().all(|replica| replica["lag"] == 0), "{quorum}");
        Ok(Some(quorum))
    })
    .unwrap();
    let high_watermark = all["highWatermark"].as_i64().unwrap();
    for replica in all["replicas"].as_array().unwrap() {
        assert!(replica["logEndOffset"].as_i64().unwrap() >= high_watermark, "{all}");
        assert_eq!(replica["directoryId"].as_str().unwrap().len(), 22, "{all}");
    }
    let nodes = |roles: &[&str]| -> Vec<i64> { with_role(&all, roles).into_iter().map(|(node, _)| node).collect() };
    assert_eq!(nodes(&["leader", "voter"]), [101, 102, 103]);
    assert_eq!(nodes(&["observer"]), [1, 2, 3]);
    // The directory ids must match `meta.properties`, which Kafka's tools read.
    for (node, directory) in with_role(&all, &["leader", "voter", "observer"]) {
        let node = cluster.node(i32::try_from(node).unwrap()).unwrap();
        let meta = std::fs::read_to_string(node.log_dir().join("meta.properties")).unwrap();
        assert!(meta.contains(&format!("directory.id={directory}")), "{meta}");
        assert!(meta.contains(&format!("node.id={}", node.id())), "{meta}");
    }
    // A voter that is paused with SIGSTOP falls behind, and `klamm quorum describe` must show its lag.
    let active = cluster.active_controller().unwrap();
    let frozen = [101, 102, 103].into_iter().find(|id| *id != active).unwrap();
    cluster.pause(frozen).unwrap();
    cluster.create_topic(&TopicSpec::new("behind", 1, 2)).unwrap();
    wait_until("lag of the frozen voter", 30, || {
        let quorum = describe(&cluster)?;
        let replicas = quorum["replicas"].as_array().unwrap();
        let replica = replicas.iter().find(|replica| replica["node"] == frozen).unwrap();
        let silent = replica["lastFetchMsAgo"].as_i64().unwrap_or(0);
        Ok((replica["lag"].as_i64().unwrap_or(0) > 0 && silent > 1_000).then_some(()))
    })
    .unwrap();
    cluster.resume(frozen).unwrap();
    let text = run(&cluster, &["quorum", "describe"]);
    assert!(
        text.contains("HighWatermark") && text.contains("DIRECTORY ID"),
        "{text}"
    );
}

#[test]
fn voters_are_removed_and_added_one_by_one_and_the_majority_is_never_given_away() {
    let mut cluster = three_nodes();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();
    let active = cluster.active_controller().unwrap();
    let others: Vec<i32> = (1..=3).filter(|id| *id != active).collect();
    let (first, second) = (others[0].to_string(), others[1].to_string());

    // A removed follower doesn't become a voter again by itself.
    run(&cluster, &["quorum", "remove", &first]);
    wait_for_voters(&cluster, &sorted(&[active, others[1]]));
    cluster.terminate(others[0]).unwrap();
    cluster.restart(others[0]).unwrap();
    cluster.node(others[0]).unwrap().wait_until_ready(60).unwrap();
    wait_until("the removed voter as an observer", 30, || {
        let observers = with_role(&describe(&cluster)?, &["observer"]);
        Ok(observers
            .iter()
            .any(|(node, _)| *node == i64::from(others[0]))
            .then_some(()))
    })
    .unwrap();
    assert_eq!(voters(&cluster).unwrap(), sorted(&[active, others[1]]));
    refused(&cluster, &["quorum", "remove", &first], &["not a voter"]);
    refused(&cluster, &["quorum", "add", &second], &["voter already"]);
    // The short timeout, which ends the wait for this node, also limits each answer.
    wait_until("the refusal of an unknown node", 60, || {
        let said = said(&cluster.klamm(&["quorum", "add", "9", "--timeout=1s"])?);
        Ok((said.contains("isn't in the metadata quorum") && said.contains("process.roles=controller")).then_some(()))
    })
    .unwrap();
    add(&cluster, others[0]);
    wait_for_voters(&cluster, &[1, 2, 3]);
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();

    // After the leader is removed, another voter leads. The old leader can be added again.
    let active = cluster.active_controller().unwrap();
    run(&cluster, &["quorum", "remove", &active.to_string()]);
    wait_until("another leader", 30, || {
        Ok((cluster.active_controller()? != active).then_some(()))
    })
    .unwrap();
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();
    cluster.create_topic(&TopicSpec::new("after-the-leader", 1, 3)).unwrap();
    add(&cluster, active);
    wait_for_voters(&cluster, &[1, 2, 3]);

    // With one of three voters down, no other voter may be removed, because the majority needs both live voters.
    let active = cluster.active_controller().unwrap();
    let others: Vec<i32> = (1..=3).filter(|id| *id != active).collect();
    cluster.kill9(others[0]).unwrap();
    // Run the command right after the kill. The controller must not mistake the dead voter for a live one.
    let dead = format!("node {}", others[0]);
    let second = others[1].to_string();
    let words = ["would then need 2 of 2 voters", dead.as_str()];
    refused(&cluster, &["quorum", "remove", &second], &words);
    assert_eq!(voters(&cluster).unwrap(), [1, 2, 3]);
    // The dead voter can be removed.
    run(&cluster, &["quorum", "remove", &others[0].to_string()]);
    wait_for_voters(&cluster, &sorted(&[active, others[1]]));
    cluster.restart(others[0]).unwrap();
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    verify(&cluster, load);
}

#[test]
fn a_node_is_safe_to_remove_after_its_drain_and_without_its_vote() {
    let cluster = Cluster::start(3).unwrap();
    let node = (cluster.active_controller().unwrap() % 3 + 1).to_string();
    let check = ["cluster", "safe-to-remove", node.as_str(), "9"];
    refused(&cluster, &check, &["it can still get replicas", "it has a vote"]);
    cluster.create_topic(&TopicSpec::new(TOPIC, 3, 2)).unwrap();
    refused(&cluster, &check, &["replica(s): run `klamm cluster drain"]);
    run(&cluster, &["cluster", "drain", &node, "--remove", "--yes"]);
    refused(&cluster, &check, &["it has a vote"]);
    run(&cluster, &["cluster", "safe-to-remove", &node, "--keep-vote"]);
    run(&cluster, &["quorum", "remove", &node]);
    let expected = format!("node {node} is safe to remove\nnode 9 isn't in the cluster\n");
    let text = run(&cluster, &check);
    assert!(text.starts_with(&expected), "{text}");
    // The node hasn't joined as an observer yet.
    run(&cluster, &["quorum", "add", &node, "--timeout=60s"]);
}

fn read_frame(from: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let mut body = vec![0; usize::try_from(u32::from_be_bytes(length)).unwrap()];
    from.read_exact(&mut body)?;
    Ok([&length[..], &body[..]].concat())
}

/// Forwards a client's requests. It drops the reply to a change of the voters, repeats the request, and reports its key.
fn repeat_changes(mut client: TcpStream, broker: &str, repeated: &Sender<u8>) -> io::Result<()> {
    let mut broker = TcpStream::connect(broker)?;
    loop {
        let request = read_frame(&mut client)?;
        if let key @ (ADD_RAFT_VOTER | REMOVE_RAFT_VOTER) = request[5] {
            broker.write_all(&request)?;
            read_frame(&mut broker)?;
            repeated.send(key).unwrap();
        }
        broker.write_all(&request)?;
        client.write_all(&read_frame(&mut broker)?)?;
    }
}

#[test]
fn a_change_of_the_voters_succeeds_if_it_is_repeated_after_a_lost_reply() {
    let cluster = Cluster::start(3).unwrap();
    let node = (cluster.active_controller().unwrap() % 3 + 1).to_string();
    let broker = cluster.bootstrap().split(',').next().unwrap().to_owned();
    let (listener, (sender, repeated)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let proxy = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for client in listener.incoming() {
            let (broker, sender) = (broker.clone(), sender.clone());
            thread::spawn(move || repeat_changes(client?, &broker, &sender));
        }
    });
    for (change, key) in [("remove", REMOVE_RAFT_VOTER), ("add", ADD_RAFT_VOTER)] {
        run(
            &cluster,
            &["quorum", change, &node, "--timeout=60s", "--bootstrap-server", &proxy],
        );
        assert!(repeated.try_iter().any(|it| it == key));
    }
    wait_for_voters(&cluster, &[1, 2, 3]);
}

/// Adds a voter. The command is repeated, because a node that has just started may not be an observer yet.
fn add(cluster: &Cluster, node: i32) {
    wait_until(&format!("node {node} as a voter"), 60, || {
        let output = cluster.klamm(&["quorum", "add", &node.to_string()])?;
        anyhow::ensure!(output.status.success(), "{}", said(&output));
        Ok(Some(()))
    })
    .unwrap();
}

fn sorted(nodes: &[i32]) -> Vec<i64> {
    let mut sorted: Vec<i64> = nodes.iter().map(|node| i64::from(*node)).collect();
    sorted.sort_unstable();
    sorted
}

#[test]
fn adding_a_dead_controller_times_out_and_leaves_the_voters_as_they_were() {
    let mut cluster = three_nodes();
    let victim = {
        let active = cluster.active_controller().unwrap();
        (1..=3).find(|id| *id != active).unwrap()
    };
    let before = with_role(&describe(&cluster).unwrap(), &["leader", "voter"]);
    let directory = before
        .iter()
        .find(|(node, _)| *node == i64::from(victim))
        .unwrap()
        .1
        .clone();
    run(&cluster, &["quorum", "remove", &victim.to_string()]);
    // The removed voter becomes an observer. It is then frozen (SIGSTOP), so its port accepts connections but is
    // silent.
    wait_until("the removed voter as a member that can vote again", 60, || {
        let quorum = describe(&cluster)?;
        let observers = with_role(&quorum, &["observer"]);
        let replicas = quorum["replicas"].as_array().unwrap();
        let has_address = |node: &Value| node["node"] == victim && node["address"].is_string();
        let is_member = observers.contains(&(i64::from(victim), directory.clone()));
        Ok((is_member && replicas.iter().any(has_address)).then_some(()))
    })
    .unwrap();
    cluster.pause(victim).unwrap();
    refused(
        &cluster,
        &["quorum", "add", &victim.to_string()],
        &["can't become a voter", "start it"],
    );
    cluster.resume(victim).unwrap();
    cluster.kill9(victim).unwrap();
    let address = format!("127.0.0.1:{}", cluster.node(victim).unwrap().ports().controller);
    let (node, directory_id) = (victim.to_string(), directory.as_str());
    let arguments = [
        "quorum",
        "add",
        &node,
        "--directory-id",
        directory_id,
        "--controller-address",
        &address,
    ];
    refused(&cluster, &arguments, &["can't become a voter", &address]);
    let stranger = "AAAAAAAAAAAAAAAAAAAAAQ";
    let mut unknown = arguments;
    unknown[4] = stranger;
    refused(&cluster, &unknown, &["can't become a voter"]);
    // The refused commands haven't changed the quorum, and the other two voters can still commit.
    let rest: Vec<i64> = before
        .iter()
        .map(|(node, _)| *node)
        .filter(|node| *node != i64::from(victim))
        .collect();
    assert_eq!(voters(&cluster).unwrap(), rest);
    cluster.create_topic(&TopicSpec::new("whole", 1, 2)).unwrap();
    cluster.restart(victim).unwrap();
    cluster.node(victim).unwrap().wait_until_ready(60).unwrap();
    add(&cluster, victim);
    wait_for_voters(&cluster, &[1, 2, 3]);
}

#[test]
fn a_quorum_whose_majority_is_lost_for_good_is_recovered_from_one_survivor() {
    let mut cluster = three_nodes();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();
    let history = load.finish().unwrap();
    let survivor = 2;
    let data = cluster.node(survivor).unwrap().log_dir();
    let data = data.to_str().unwrap();
    let accept = ["quorum", "recover", "--data", data, "--accept-metadata-loss"];
    // Recovery must refuse to change a running node.
    refused(&cluster, &accept, &["in use by another process"]);
    cluster.kill9_all().unwrap();
    // Nodes 1 and 3 lose their disks. Node 3's data directory is only renamed, so that the test can restore it later.
    let old_disk = cluster.node(3).unwrap().log_dir();
    let hidden = old_disk.with_extension("hidden");
    std::fs::rename(&old_disk, &hidden).unwrap();
    cluster.node(1).unwrap().wipe().unwrap();

    // A single voter of three can't elect a leader.
    cluster.restart(survivor).unwrap();
    wait_until("the survivor to report that there is no leader", 30, || {
        let (status, why) = cluster.node(survivor)?.http_get("readyz")?;
        anyhow::ensure!(status == 503 && why.contains("no leader"), "{why}");
        Ok(Some(()))
    })
    .unwrap();

    let mut page = Procedure::new("lost-quorum", "Steps", &[]);
    let said = page.follow("Stop", &mut cluster, &[survivor]);
    for word in [
        "WARNING",
        "LOST",
        "1@127.0.0.1",
        "3@127.0.0.1",
        "--accept-metadata-loss",
    ] {
        assert!(said.contains(word), "{said}");
    }
    let said = page.follow("Make", &mut cluster, &[survivor]);
    assert!(said.contains("node 2 is the only voter"), "{said}");
    assert!(said.contains("Empty the directory `__cluster_metadata-0`"), "{said}");
    refused(&cluster, &accept, &["only voter already"]);
    page.follow("Start", &mut cluster, &[survivor]);
    wait_until("the survivor to lead", 60, || {
        let (_, text) = cluster.node(survivor)?.http_get("metrics")?;
        Ok(text
            .lines()
            .any(|line| line == "klamm_controller_active 1")
            .then_some(()))
    })
    .unwrap();

    // Node 3 was a voter before the recovery. With its old disk, it must be refused.
    std::fs::rename(&hidden, &old_disk).unwrap();
    cluster.restart(3).unwrap();
    let node = cluster.node(3).unwrap();
    let status = node.wait_for_exit(60).unwrap();
    assert!(!status.success());
    let log = node.log();
    assert!(
        log.contains("was recovered without node 3") && log.contains("empty"),
        "{log}"
    );

    // Without their old metadata, the other nodes join and become voters.
    page.follow("Move", &mut cluster, &[3]);
    page.follow("Start", &mut cluster, &[1, 3]);
    cluster.wait_for_brokers(3, 60).unwrap();
    wait_for_voters(&cluster, &[1, 2, 3]);
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    history.check(&cluster::read_all(&cluster, TOPIC, 60).unwrap()).unwrap();
    page.follow("Check", &mut cluster, &[survivor]);
    cluster.create_topic(&TopicSpec::new("second", 1, 3)).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new("second", 1)).unwrap();
    load.wait_for_acks(PROGRESS, 60).unwrap();
    // The quorum must keep working without `survivor`, the node from which it was recovered.
    cluster.kill9(survivor).unwrap();
    load.wait_for_acks(PROGRESS, 60).unwrap();
    cluster.restart(survivor).unwrap();
    cluster.wait_for_isr("second", 3, 60).unwrap();
    let history = load.finish().unwrap();
    history
        .check(&cluster::read_all(&cluster, "second", 60).unwrap())
        .unwrap();
}

#[test]
fn stopping_a_second_node_of_three_is_unsafe_and_says_which_partitions() {
    let mut cluster = three_nodes();
    for id in 1..=3 {
        let node = id.to_string();
        wait_until("the node to be safe to stop", 30, || {
            let verdict = cluster.klamm_json(&["cluster", "safe-to-stop", &node])?;
            let (status, text) = cluster.node(id)?.http_get("safe-to-stop")?;
            anyhow::ensure!(verdict["safe"] == true && status == 200, "{verdict} {text}");
            Ok(Some(()))
        })
        .unwrap();
    }
    run(&cluster, &["cluster", "safe-to-stop"]);
    cluster.create_topic(&TopicSpec::new("single", 1, 1)).unwrap();
    let lone = cluster.leader("single", 0).unwrap();
    refused(
        &cluster,
        &["cluster", "safe-to-stop", &lone.to_string()],
        &["single-0", "0 in-sync replicas", "Waiting doesn't help"],
    );
    let accepting = ["cluster", "safe-to-stop", &lone.to_string(), "--accept-downtime"];
    wait_until("the other voters to catch up", 30, || {
        cluster.klamm_json(&accepting).map(Some)
    })
    .unwrap();
    let (status, text) = cluster.node(lone).unwrap().http_get("safe-to-stop").unwrap();
    assert!(
        status == 503 && text.contains("single-0") && !text.contains("majority"),
        "{text}"
    );

    let stopped = (1..=3).find(|id| *id != lone).unwrap();
    let other = (1..=3).find(|id| *id != lone && *id != stopped).unwrap();
    cluster.terminate(stopped).unwrap();
    let output = wait_until("the quorum to notice", 30, || {
        let output = cluster.klamm(&["cluster", "safe-to-stop", &other.to_string(), "--output", "json"])?;
        let verdict: Value = serde_json::from_slice(&output.stdout)?;
        anyhow::ensure!(verdict["quorum"].is_object(), "{verdict}");
        Ok(Some(output))
    })
    .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(verdict["safe"], false);
    assert_eq!(verdict["quorum"]["votersLeft"], 1, "{verdict}");
    let partitions = verdict["partitions"].as_array().unwrap();
    assert_eq!(partitions.len(), usize::try_from(PARTITIONS).unwrap(), "{verdict}");
    for partition in partitions {
        assert!(partition["partition"].as_str().unwrap().starts_with(TOPIC), "{verdict}");
        assert_eq!(partition["inSyncReplicasLeft"], 1);
        assert_eq!(partition["minInsyncReplicas"], 2);
    }
    assert!(!cluster.klamm(&accepting).unwrap().status.success());
    let (status, text) = cluster.node(other).unwrap().http_get("safe-to-stop").unwrap();
    assert_eq!(status, 503, "{text}");
    assert!(
        text.contains(&format!("{TOPIC}-0")) && text.contains("majority"),
        "{text}"
    );
    // A node that is already down is safe to stop.
    wait_until("a yes for the stopped node", 30, || {
        cluster
            .klamm_json(&["cluster", "safe-to-stop", &stopped.to_string()])
            .map(Some)
    })
    .unwrap();
    cluster.restart(stopped).unwrap();
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    wait_until("it to be safe again", 30, || {
        let output = cluster.klamm(&["cluster", "safe-to-stop", &other.to_string()])?;
        anyhow::ensure!(output.status.success(), "{}", said(&output));
        Ok(Some(()))
    })
    .unwrap();
    refused(&cluster, &["cluster", "safe-to-stop", "77"], &["no node 77"]);
}

#[test]
fn a_single_voter_is_ready_at_a_new_address() {
    let mut cluster = Cluster::start(1).unwrap();
    let moved = format!("127.0.0.1:{}", processes::free_ports(1).unwrap()[0]);
    cluster.terminate(1).unwrap();
    let node = cluster.node(1).unwrap();
    let listeners = format!("PLAINTEXT://{},CONTROLLER://{moved}", node.address());
    node.set_property("listeners", &listeners).unwrap();
    node.set_property("controller.quorum.voters", &format!("1@{moved}"))
        .unwrap();
    node.start().unwrap();
    node.wait_until_ready(60).unwrap();
    wait_until("the new address in the quorum", 60, || {
        let quorum = cluster.klamm_json(&["quorum", "describe"])?.to_string();
        anyhow::ensure!(quorum.contains(&moved), "{quorum}");
        Ok(Some(()))
    })
    .unwrap();
}
