//! A benchmark of the controller with a million partitions of three replicas on 30 brokers. The brokers send heartbeats
//! and receive all metadata, but don't apply it. Like a node, the controller has one worker thread.

use std::time::Instant;

use metadata::proto::RebalanceLeadersRequest;
use metadata::proto::control_request::Request;
use types::BrokerId;

use super::fixture::Lone;

fn resident_mb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let kib = status.split_once("VmRSS:").unwrap().1.split_whitespace().next();
    kib.unwrap().parse::<u64>().unwrap() * 1_024 / 1_000_000
}

async fn measure<T>(what: &str, work: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let result = work.await;
    println!("{what}: {:.1?}, then {} MB resident", began.elapsed(), resident_mb());
    result
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "a benchmark"]
async fn a_million_partitions() {
    let lone = Lone::start().await;
    let controller = &lone.controller;
    let mut gaps = measure("register 30 brokers", lone.start_brokers(30)).await;
    let create = async {
        for number in 0..1_000 {
            lone.create(&format!("topic-{number}"), 1_000, 3).await;
        }
    };
    measure("create 1,000 topics", create).await;
    assert_eq!(controller.image().partition_count(), 1_000_000);
    measure("first digest", controller.image_check.digest(&controller.image())).await;
    measure("create one more topic", lone.create("more", 1, 3)).await;
    measure("next digest", controller.image_check.digest(&controller.image())).await;
    measure("fence a broker", lone.fence(7)).await;
    assert_eq!(controller.image().partitions_led_by(BrokerId(7)).count(), 0);
    let scan = Request::RebalanceLeaders(RebalanceLeadersRequest { max_moves: 1_000 });
    measure("look for preferred leaders", lone.ask(scan)).await;
    let mut session = lone.register(31).await;
    let (image, _) = measure("send and replay a snapshot", session.snapshot()).await;
    assert_eq!(image.partition_count(), 1_000_001);
    let longest = std::iter::from_fn(|| gaps.try_recv().ok()).max().unwrap();
    println!("longest time between two replies, with a heartbeat every 250 ms: {longest:.1?}");
}
