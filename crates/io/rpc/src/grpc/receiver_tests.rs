//! A port whose new connections go to another server stands for a name that moves.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use types::BrokerId;

use crate::proto::{ChangeVotersCall, ControlCall, Lane, QuorumStatusCall, RaftCall, RaftReply};
use crate::{
    CallRefused, ConnectionLimits, GrpcNetwork, GrpcServer, Limits, Network, NetworkError, PeerAddress, RaftService,
    Services,
};

const DEADLINE: Duration = Duration::from_secs(60);

/// Answers with its name.
#[derive(Debug)]
struct Named(&'static str);

#[async_trait]
impl RaftService for Named {
    async fn call(&self, _: RaftCall) -> Result<RaftReply, CallRefused> {
        Ok(RaftReply { payload: self.0.into() })
    }
}

fn server(node: i32, raft: Option<&'static str>) -> GrpcServer {
    GrpcServer::start(Services {
        node: Some(BrokerId(node)),
        raft: raft.map(|name| Arc::new(Named(name)) as _),
        ..Services::default()
    })
}

/// The address of node 1, and the server that gets its new connections.
async fn name_leading_to(first: GrpcServer) -> (PeerAddress, Arc<Mutex<GrpcServer>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = PeerAddress::new("127.0.0.1", listener.local_addr().unwrap().port());
    let current = Arc::new(Mutex::new(first));
    let serving = Arc::clone(&current);
    tokio::spawn(async move {
        let limits = ConnectionLimits::new(Limits {
            max: 100,
            max_per_address: 100,
            ..Limits::default()
        });
        while let Ok((connection, peer)) = listener.accept().await {
            let (server, slot) = (serving.lock().clone(), limits.open("A", peer.ip()).unwrap());
            server.serve(tls::Stream::plain(connection), slot, None).await;
        }
    });
    (address.of(BrokerId(1)), current)
}

async fn who_answers(network: &GrpcNetwork, to: &PeerAddress) -> Result<bytes::Bytes, NetworkError> {
    Ok(network.raft(to, RaftCall::default(), DEADLINE).await?.payload)
}

#[tokio::test]
async fn every_kind_of_call_leaves_the_wrong_node() {
    let (network, (to, current)) = (GrpcNetwork::default(), name_leading_to(server(2, None)).await);
    for node in [2, 3] {
        *current.lock() = server(node, Some("wrong"));
        let errors = [
            who_answers(&network, &to).await.err(),
            network.control(&to, ControlCall::default(), DEADLINE).await.err(),
            network
                .quorum_status(&to, QuorumStatusCall::default(), DEADLINE)
                .await
                .err(),
            network
                .change_voters(&to, ChangeVotersCall::default(), DEADLINE)
                .await
                .err(),
            network.session(&to, DEADLINE).await.err(),
            network.replication(&to, Lane::Tail, 0, DEADLINE).await.err(),
            network.transactions(&to, DEADLINE).await.err(),
            network.shares(&to, DEADLINE).await.err(),
            network.points(&to, DEADLINE).await.err(),
        ];
        for error in errors {
            let expected = format!("{to} is unreachable: the address leads to node {node}, not to node 1");
            assert_eq!(error.unwrap().to_string(), expected);
        }
    }
    *current.lock() = server(1, Some("right"));
    assert_eq!(who_answers(&network, &to).await.unwrap(), "right");
}

#[tokio::test]
async fn a_call_for_any_node_leaves_one_without_the_role() {
    let (network, (to, current)) = (GrpcNetwork::default(), name_leading_to(server(2, None)).await);
    let to = to.of(None);
    assert!(matches!(
        who_answers(&network, &to).await,
        Err(NetworkError::Refused { .. })
    ));
    *current.lock() = server(3, Some("controller"));
    assert_eq!(who_answers(&network, &to).await.unwrap(), "controller");
}

#[tokio::test]
async fn a_connection_that_answers_is_kept_until_the_caller_doubts_it() {
    let (network, (to, current)) = (
        GrpcNetwork::default(),
        name_leading_to(server(1, Some("foreign"))).await,
    );
    assert_eq!(who_answers(&network, &to).await.unwrap(), "foreign");
    *current.lock() = server(1, Some("ours"));
    assert_eq!(who_answers(&network, &to).await.unwrap(), "foreign");
    network.resolve_again(&to);
    assert_eq!(who_answers(&network, &to).await.unwrap(), "ours");
}
