//! Requests to a controller's listener. `access_tests` has those of clients without permissions.

use metadata::MetadataImage;
use metadata::proto::Config;
use rpc::proto::{ControllerListener, QuorumReplica, QuorumStatusReply};
use types::ErrorCode;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
};
use wire::protocol::{Decodable, Encodable, Message, Request};

use super::*;
use crate::apis::AuditLog;
use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, answer};
use crate::context::{QuorumMember, Role};

/// Node 3 leads. Only node 4 has a second listener, and node 2 is a broker.
#[derive(Debug)]
struct Member(Arc<MetadataImage>);

impl QuorumMember for Member {
    fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.0)
    }

    fn status(&self) -> QuorumStatusReply {
        let member = |node_id, port, listeners| QuorumReplica {
            node_id,
            host: "host".to_owned(),
            port,
            listeners,
            ..QuorumReplica::default()
        };
        let listener = |name: &str, port| ControllerListener {
            name: name.to_owned(),
            host: "host".to_owned(),
            port,
        };
        let two = vec![listener("CONTROLLER", 40), listener("NEW", 41)];
        QuorumStatusReply {
            leader_id: 3,
            voters: vec![member(1, 10, Vec::new()), member(3, 30, Vec::new())],
            observers: vec![member(4, 40, two), member(2, 0, Vec::new())],
            ..QuorumStatusReply::default()
        }
    }
}

/// A controller with the broker's id, metadata and authorizer.
fn controller(lone: &LoneBroker) -> Arc<NodeContext> {
    let broker = lone.context();
    Arc::new(NodeContext {
        config: Arc::clone(&broker.config),
        shared: Arc::clone(&broker.shared),
        metrics: Arc::default(),
        authorizer: broker.authorizer.clone(),
        controllers: Arc::clone(&broker.controllers),
        security: Arc::clone(&broker.security),
        role: Role::Controller(Arc::new(Member(broker.shared.image.load_full()))),
        applied: broker.applied.clone(),
        pool: broker.pool.clone(),
        audit_log: AuditLog::default(),
    })
}

pub(super) async fn ask_controller<T: Request + Encodable>(lone: &LoneBroker, version: i16, request: &T) -> T::Response
where
    T::Response: Decodable + Message,
{
    let handling = dispatch_on_controller(&controller(lone), lone.incoming(version, request));
    answer::<T>(version, handling.await)
}

#[tokio::test]
async fn exactly_the_advertised_apis_are_served_and_a_malformed_body_closes_the_connection() {
    let lone = LoneBroker::with_topics(&[]).await;
    let listed = ask_controller(&lone, 0, &ApiVersionsRequest::default()).await.api_keys;
    let listed: Vec<i16> = listed.iter().map(|api| api.api_key).collect();
    assert_eq!(
        listed,
        [17, 18, 29, 30, 31, 32, 33, 36, 44, 45, 46, 55, 57, 60, 64, 80, 81, 94]
    );
    for api in served() {
        let mut request = lone.incoming(0, &ApiVersionsRequest::default());
        (request.header.api_key, request.header.api_version) = (api.key, api.max);
        request.body = vec![0xfe_u8; 64].into();
        let Err(ApiFault::Decode(error)) = dispatch_on_controller(&controller(&lone), request).await else {
            panic!("{} was answered", api_name(api.key));
        };
        let is_unknown = error == DecodeError::UnknownApi { api_key: api.key };
        assert_eq!(is_unknown, !listed.contains(&api.key), "{error}");
    }
}

#[tokio::test]
async fn a_client_with_alter_gets_the_controllers_of_its_listener() {
    let mut lone = LoneBroker::secured(&[]).await;
    lone.through("CONTROLLER");
    let request = DescribeClusterRequest::default().with_endpoint_type(2);
    lone.allow(Operation::Describe, Resource::CLUSTER).await;
    let refused = ask_controller(&lone, 2, &request).await;
    assert_eq!(refused.error_code, ErrorCode::ClusterAuthorizationFailed.code());
    assert!(refused.brokers.is_empty() && refused.cluster_id.is_empty());

    lone.allow(Operation::Alter, Resource::CLUSTER).await;
    for (listener, active, ports) in [("CONTROLLER", 3, vec![10, 30, 40]), ("NEW", -1, vec![41])] {
        lone.through(listener);
        let response = ask_controller(&lone, 2, &request).await;
        let shown: Vec<i32> = response.brokers.iter().map(|shown| shown.port).collect();
        assert_eq!(
            (response.endpoint_type, response.controller_id.0, shown),
            (2, active, ports)
        );
    }
    for (version, error) in [(0, ErrorCode::InvalidRequest), (1, ErrorCode::MismatchedEndpointType)] {
        let response = ask_controller(&lone, version, &DescribeClusterRequest::default()).await;
        assert_eq!(response.error_code, error.code());
    }
}

#[tokio::test]
async fn log_levels_need_alter_configs_on_a_broker_and_cluster_action_on_a_controller() {
    let loggers = AlterConfigsResource::default()
        .with_resource_type(8)
        .with_resource_name(text("1"));
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![loggers])
        .with_validate_only(true);
    let denied = ErrorCode::ClusterAuthorizationFailed.code();
    for (operation, expected) in [
        (Operation::Alter, [denied, denied]),
        (Operation::AlterConfigs, [0, denied]),
        (Operation::ClusterAction, [denied, 0]),
    ] {
        let lone = LoneBroker::secured(&[]).await;
        lone.allow(operation, Resource::CLUSTER).await;
        let answers = [lone.ask(1, &request).await, ask_controller(&lone, 1, &request).await];
        assert_eq!(answers.map(|it| it.responses[0].error_code), expected, "{operation:?}");
    }
}

#[tokio::test]
async fn the_settings_of_another_node_change_but_its_stores_can_only_be_deleted() {
    let mut lone = LoneBroker::secured(&[]).await;
    lone.log_in("root");
    let store = "listener.name.a.ssl.keystore.location";
    let stored = Config {
        resource_type: 4,
        resource_name: "2".to_owned(),
        key: store.to_owned(),
        value: Some("/store".to_owned()),
    };
    lone.replay(stored.into()).await;
    for (id, key, value, error) in [
        ("2", "listener.name.a.ssl.key.password", None, ErrorCode::InvalidRequest),
        ("2", "log.retention.ms", Some("5000"), ErrorCode::None),
        ("77", "log.retention.ms", Some("5000"), ErrorCode::BrokerIdNotRegistered),
        ("2", store, Some("/absent"), ErrorCode::InvalidRequest),
        ("2", store, None, ErrorCode::None),
    ] {
        let config = AlterableConfig::default()
            .with_name(text(key))
            .with_config_operation(i8::from(value.is_none()))
            .with_value(value.map(text));
        let resource = AlterConfigsResource::default()
            .with_resource_type(4)
            .with_resource_name(text(id))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = ask_controller(&lone, 1, &request).await;
        assert_eq!(response.responses[0].error_code, error.code(), "{response:?}");
    }
}

#[tokio::test]
async fn the_keys_of_one_request_are_limited() {
    let lone = LoneBroker::with_topics(&[]).await;
    let resource = DescribeConfigsResource::default()
        .with_resource_type(4)
        .with_resource_name(text("1"))
        .with_configuration_keys(Some(vec![text("node.id")]));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource; 1_000]);
    let results = ask_controller(&lone, 4, &request).await.results;
    assert_eq!(results[0].configs[0].value.as_deref(), Some("1"));
    assert_eq!(results[999].error_code, ErrorCode::InvalidRequest.code());
}
