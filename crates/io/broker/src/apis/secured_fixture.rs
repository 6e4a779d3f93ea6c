//! A single test broker ([`LoneBroker`]) with an authorizer and delegation tokens. A fake network answers its requests
//! to the controller.

use std::sync::Arc;
use std::time::Duration;

use access::{Acl, Operation, PatternType, Permission, Resource, StandardAuthorizer};
use async_trait::async_trait;
use config::security::{Secret, TokenConfig};
use metadata::control::ControlDefaults;
use metadata::proto::{AccessControlEntry, MetadataRecord};
use replicas::testing::{FakeController, NoNetwork, decide};
use replicas::{ControllerClient, MetadataPublisher};
use rpc::proto::{ControlCall, ControlReply};
use rpc::{PeerAddress, PeerIdentity};

use super::fixture::LoneBroker;
use crate::ClientConnection;

/// Handles controller requests against this broker's metadata.
#[derive(Debug)]
struct LocalController(Arc<MetadataPublisher>);

#[async_trait]
impl FakeController for LocalController {
    async fn control(&self, call: ControlCall) -> ControlReply {
        let defaults = ControlDefaults {
            authorizer: Some(authorizer()),
            ..ControlDefaults::default()
        };
        decide(&self.0, &defaults, call).await
    }
}

impl LoneBroker {
    /// A broker with an authorizer. The client is user `ann`, who has no permissions. `root` is a super user.
    pub(crate) async fn secured(topics: &[&str]) -> Self {
        let mut lone = Self::with_topics(topics).await;
        let publisher = Arc::clone(&lone.context().publisher);
        let context = lone.broker.context_mut().unwrap();
        context.controllers = Arc::new(ControllerClient::new(
            Arc::new(NoNetwork(Some(Box::new(LocalController(publisher))))),
            PeerIdentity::new(context.shared.local, None),
            Arc::clone(&context.shared),
            vec![PeerAddress::new("controller", 1)],
            "CONTROLLER".to_owned(),
        ));
        Arc::make_mut(&mut context.config).security.tokens = Some(TokenConfig {
            secret_key: Secret::new("key"),
            max_lifetime: Duration::from_secs(7),
            expiry_time: Duration::from_secs(1),
            expiry_check_interval: Duration::from_secs(1),
        });
        context.authorizer = Some(authorizer());
        lone.log_in("ann");
        lone
    }

    pub(super) fn log_in(&mut self, user: &str) {
        let mut client = ClientConnection::new("PLAINTEXT", ([127, 0, 0, 1], 40_000).into(), 0);
        (client.principal.name, client.may_use_tokens) = (user.to_owned(), true);
        self.client = Arc::new(client);
    }

    pub(super) async fn allow(&self, operation: Operation, resource: Resource<'_>) {
        self.add_acl(Permission::Allow, operation, resource).await;
    }

    /// Adds an ACL for the current user.
    pub(super) async fn add_acl(&self, permission: Permission, operation: Operation, resource: Resource<'_>) {
        let acl = Acl {
            resource_name: resource.name.to_owned(),
            resource_type: resource.resource_type,
            pattern_type: PatternType::Literal,
            principal: format!("User:{}", self.client.principal.name),
            host: "*".to_owned(),
            operation,
            permission,
        };
        self.replay(AccessControlEntry::from(&acl).into()).await;
    }

    pub(crate) async fn replay(&self, record: MetadataRecord) {
        let publisher = &self.context().publisher;
        publisher.publish(publisher.applied(), &[record]).await.unwrap();
    }
}

fn authorizer() -> StandardAuthorizer {
    StandardAuthorizer::new(vec!["root".to_owned()], false)
}
