use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{DuplexStream, duplex};
use tokio::time::{Instant, timeout};
use types::ErrorCode;
use wire::messages::api_versions_response::ApiVersion;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{
    ApiVersionsResponse, DescribeClusterResponse, FindCoordinatorResponse, MetadataRequest, MetadataResponse,
};
use wire::{ApiKey, CUT_OFF_TAG, FrameReader, decode_header, encode_response, write_frame};

use super::any_broker::ASK_NEXT_AFTER;
use super::*;
use crate::{Call, Client, ClientError, Connector, Dialer, Dialing, Reply, str_bytes};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Brokers that behave as their addresses say. A `frozen` one answers nothing, and a `mute` one only ApiVersions.
#[derive(Debug, Default)]
struct Network {
    dialled: Mutex<Vec<String>>,
}

impl Dialer for Network {
    fn dial<'a>(&'a self, _: &'a Connector, address: &'a str, client_id: &'a str, wait: Duration) -> Dialing<'a> {
        self.dialled.lock().push(address.to_owned());
        let (near, far) = duplex(4096);
        if !address.starts_with("dead") {
            tokio::spawn(serve(far, address.to_owned()));
        }
        Box::pin(Client::over(Box::new(near), address, client_id, wait))
    }
}

async fn serve(mut stream: DuplexStream, address: String) {
    let mut reader = FrameReader::new(4096);
    while let Ok(Some(mut frame)) = reader.next(&mut stream).await {
        let header = decode_header(&mut frame).unwrap();
        let (key, version, id) = (header.api_key, header.api_version, header.correlation_id);
        let frame = match ApiKey::try_from(key).unwrap() {
            _ if address == "frozen" => continue,
            ApiKey::ApiVersions => {
                let apis = [
                    (ApiKey::Metadata, 8),
                    (ApiKey::FindCoordinator, 3),
                    (ApiKey::DescribeCluster, 1),
                ];
                let apis = apis.map(|(api, max)| ApiVersion::default().with_api_key(api as i16).with_max_version(max));
                let mut response = ApiVersionsResponse::default().with_api_keys(apis.into());
                if address == "cut-off" {
                    response.unknown_tagged_fields.insert(CUT_OFF_TAG, vec![1].into());
                }
                encode_response(key, version, id, &response)
            }
            _ if address == "mute" => continue,
            ApiKey::FindCoordinator => {
                let response = FindCoordinatorResponse::default().with_node_id(7.into());
                encode_response(key, version, id, &response.with_host(str_bytes("::1")).with_port(1))
            }
            ApiKey::DescribeCluster => {
                let response = DescribeClusterResponse::default()
                    .with_cluster_id(str_bytes(if address == "foreign" { "other" } else { "own" }))
                    .with_brokers(vec![DescribeClusterBroker::default().with_host(str_bytes("listed"))]);
                encode_response(key, version, id, &response)
            }
            _ => encode_response(key, version, id, &MetadataResponse::default()),
        };
        write_frame(&mut stream, frame.unwrap()).await.ok();
    }
}

fn cluster(bootstrap: &[&str], brokers: &[&str]) -> (Router, Arc<Network>) {
    let network = Arc::new(Network::default());
    let bootstrap = bootstrap.iter().map(ToString::to_string).collect();
    let router = Router::new(
        Arc::clone(&network) as _,
        Connector::default(),
        "test",
        bootstrap,
        TIMEOUT,
    );
    router.set_brokers((0..).zip(brokers.iter().map(ToString::to_string)).collect());
    (router, network)
}

async fn send(router: &Router, address: &str) -> Result<Reply, ClientError> {
    let request = MetadataRequest::default();
    router.send(address, Call::new(&request, i16::MAX), TIMEOUT).await
}

async fn ask(router: &Router) -> Result<Reply, Vec<ClientError>> {
    router.ask_any(Call::new(&MetadataRequest::default(), i16::MAX)).await
}

#[tokio::test(start_paused = true)]
async fn brokers_are_asked_in_turn_and_before_the_bootstrap_servers() {
    let (router, network) = cluster(&["dead-a", "dead-z"], &["dead-a", "dead-b", "dead-c", "dead-d"]);
    for order in ["bcdaz", "cdaz"] {
        assert_eq!(ask(&router).await.unwrap_err().len(), order.len());
        assert_eq!(network.dialled.lock().split_off(0).concat().replace("dead-", ""), order);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_broker_does_not_hide_the_next() {
    let ((router, _), began) = (cluster(&["mute", "next"], &[]), Instant::now());
    assert_eq!(&*ask(&router).await.unwrap().address, "next");
    assert!((ASK_NEXT_AFTER..ASK_NEXT_AFTER * 2).contains(&began.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn fallbacks_are_dialled_only_if_the_bootstrap_servers_are_slow() {
    for (server, rank) in [("good", 0), ("frozen", 1)] {
        let ((router, network), fallbacks) = (cluster(&[server], &[]), [server, "other"].map(String::from));
        assert_eq!(router.bootstrap(&fallbacks, TIMEOUT).next().await.unwrap().rank, rank);
        assert_eq!(network.dialled.lock().len(), rank + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cut_off_broker_is_the_last_choice() {
    for brokers in [["cut-off", "frozen", "good"], ["frozen", "dead", "cut-off"]] {
        let ((router, _), began) = (cluster(&[], &brokers), Instant::now());
        assert_eq!(router.any_broker().await.unwrap(), Some(2));
        assert_eq!(
            router.open_any(0, TIMEOUT).await.unwrap().unwrap().address(),
            brokers[2]
        );
        assert!(began.elapsed() < TIMEOUT);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cut_off_broker_is_left_only_for_its_own_cluster() {
    let (router, _) = cluster(&["cut-off", "foreign"], &[]);
    let mut client = router.open("cut-off", TIMEOUT).await.unwrap();
    router.leave_if_cut_off(&mut client, TIMEOUT).await;
    assert_eq!(client.address(), "listed:0");
}

#[tokio::test(start_paused = true)]
async fn a_change_is_not_repeated_and_a_dropped_call_closes_its_connection() {
    let (router, network) = cluster(&[], &["mute", "good"]);
    assert_eq!(router.any_broker().await.unwrap(), Some(0));
    timeout(TIMEOUT / 2, send(&router, "mute")).await.unwrap_err();
    assert!(matches!(send(&router, "mute").await, Err(ClientError::Timeout { .. })));
    assert_eq!(*network.dialled.lock(), ["mute", "mute"]);
}

#[tokio::test(start_paused = true)]
async fn the_coordinator_that_an_old_broker_names_becomes_known() {
    let (router, _) = cluster(&[], &[]);
    router.coordinator("good", KeyType::Group, "g").await.unwrap();
    assert_eq!(router.address(7).unwrap(), "[::1]:1");
}

#[derive(Debug)]
struct NotForeign;

impl Proof for NotForeign {
    fn check<'a>(&'a self, client: &'a mut Client) -> BoxFuture<'a, Result<(), ClientError>> {
        let (code, message) = (ErrorCode::InconsistentClusterId, String::new());
        let proven = (client.address() != "foreign").then_some(());
        Box::pin(async move { proven.ok_or(ClientError::Barred { code, message }) })
    }
}

#[tokio::test(start_paused = true)]
async fn a_source_proves_itself_and_gets_no_find_coordinator() {
    let router = cluster(&["foreign", "good"], &[]).0.for_source(Arc::new(NotForeign));
    assert_eq!(&*ask(&router).await.unwrap().address, "good");
    let found = router.coordinator("good", KeyType::Group, "g").await;
    assert!(matches!(found, Err(ClientError::Barred { .. })));
}
