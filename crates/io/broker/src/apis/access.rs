//! Checks which operations the client of a request may perform, by the ACL rules that `apis/table` lists for the
//! request's API.
//!
//! ACCESS-1: a request that needs a permission on the cluster resource is checked before its handler runs. Every other
//! handler asks [`RequestAccess`] for each topic, group or transactional id, and only then checks whether the resource
//! exists. So a refusal doesn't reveal whether the resource exists.
//! ACCESS-2: with an authorizer, an operation that the table doesn't list for the API is refused.
//! ACCESS-3: each check reads the current metadata image. So deleting an ACL also affects the later checks of a request
//! that is already waiting.

use std::sync::Arc;

use access::{Acls, Action, Groups, Operation, Requester, Resource, ResourceType, Rule, StandardAuthorizer, Verdict};
use auditing::Use;
use metadata::proto::{AuditRecord, ConfigResourceType};
use types::ErrorCode;

use super::audit_log::{AuditEntry, AuditLog, Purpose};
use super::controller_call::ApiError;
use super::table::{api_name, rules};
use crate::clients::ClientConnection;
use crate::context::NodeContext;

/// The value of the authorized operations field if the request didn't ask for it.
pub(crate) const OPERATIONS_NOT_REQUESTED: i32 = i32::MIN;

/// Checks the permissions of the client that sent one request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestAccess<'a> {
    node: &'a NodeContext,
    client: &'a ClientConnection,
    api_key: i16,
}

impl<'a> RequestAccess<'a> {
    pub(crate) fn new(node: &'a NodeContext, client: &'a ClientConnection, api_key: i16) -> Self {
        Self { node, client, api_key }
    }

    /// Checks an operation on a resource that the request names. A refusal is written to the audit log.
    ///
    /// # Errors
    /// The client may not perform the operation. The error code depends on the resource's type.
    pub(crate) fn check(&self, operation: Operation, resource: Resource<'_>) -> Result<(), ErrorCode> {
        if self.permits(Action { operation, resource }, Purpose::Named) {
            // Topics are counted where their records flow.
            let usage = match (operation, resource.resource_type) {
                (Operation::Read, ResourceType::Group) => Use::Group,
                (Operation::Write, ResourceType::TransactionalId) => Use::Transaction,
                _ => return Ok(()),
            };
            self.client
                .count_use(&self.node.security.audit, usage, resource.name, 0);
            Ok(())
        } else {
            Err(denial_code(resource.resource_type))
        }
    }

    /// Whether the response may list a resource that the request didn't name. A `false` here isn't logged or counted as
    /// a refusal.
    pub(crate) fn may_see(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.permits(Action { operation, resource }, Purpose::Filter)
    }

    /// Whether the client may perform the operation on at least one resource of the type.
    pub(crate) fn permits_any(&self, operation: Operation, resource_type: ResourceType) -> bool {
        let Some(authorizer) = &self.node.authorizer else {
            return true;
        };
        let Some(rule) = self.rule(operation, resource_type) else {
            return false;
        };
        let image = self.node.shared.image.load();
        let groups = self.token_groups(image.acls());
        let requester = self.client.requester(groups.as_deref());
        authorizer.authorize_any(image.acls(), requester, operation, resource_type)
            || on_cluster(rule).is_some_and(|action| {
                self.record(
                    requester,
                    action,
                    authorizer.decide(image.acls(), requester, action),
                    Purpose::Named,
                )
            })
    }

    /// Checks an operation on a resource's configuration. Brokers and client metrics need the permission on the
    /// cluster.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub(crate) fn check_config(&self, operation: Operation, resource_type: i32, name: &str) -> Result<(), ApiError> {
        let resource = match ConfigResourceType::try_from(resource_type) {
            Ok(ConfigResourceType::Topic) => Resource::topic(name),
            Ok(ConfigResourceType::Group) => Resource::group(name),
            _ => Resource::CLUSTER,
        };
        let checked = self.check(operation, resource);
        checked.map_err(|_| denied(resource.resource_type))
    }

    /// The operations that the client may perform on a resource, as a bit field (KIP-430).
    pub(crate) fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        let operations = resource.resource_type.operations().iter().copied();
        let Some(authorizer) = &self.node.authorizer else {
            return operations.map(Operation::bit).sum();
        };
        let image = self.node.shared.image.load();
        let groups = self.token_groups(image.acls());
        let requester = self.client.requester(groups.as_deref());
        operations
            .filter(|&operation| {
                authorizer
                    .decide(image.acls(), requester, Action { operation, resource })
                    .is_allowed()
            })
            .map(Operation::bit)
            .sum()
    }

    /// The client's authorized operations on the cluster. Returns 0 if the client may not describe the cluster, as in
    /// Kafka.
    pub(crate) fn authorized_cluster_operations(&self) -> i32 {
        let operations = self.authorized_operations(Resource::CLUSTER);
        let may_describe = operations & Operation::Describe.bit() != 0;
        if may_describe { operations } else { 0 }
    }

    #[inline]
    fn permits(&self, action: Action<'_>, purpose: Purpose) -> bool {
        let authorizer = self.node.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| self.decide(authorizer, action, purpose))
    }

    fn decide(&self, authorizer: &StandardAuthorizer, action: Action<'_>, purpose: Purpose) -> bool {
        let Some(rule) = self.rule(action.operation, action.resource.resource_type) else {
            return false;
        };
        let image = self.node.shared.image.load();
        let acls = image.acls();
        // A permission on the cluster stands in for this API only, and other APIs share the remembered answers.
        let remembers = acls.names_groups()
            && rule.or_on_cluster.is_none()
            && matches!(purpose, Purpose::Named)
            && !AuditLog::shows_allowed();
        if remembers && self.client.groups.was_allowed(acls, action) {
            return true;
        }
        let groups = self.token_groups(acls);
        let requester = self.client.requester(groups.as_deref());
        let decide = |action| (action, authorizer.decide(acls, requester, action));
        let by_cluster = on_cluster(rule).map(decide).filter(|(_, verdict)| verdict.is_allowed());
        let (action, verdict) = by_cluster.unwrap_or_else(|| decide(action));
        if remembers && verdict.is_allowed() {
            self.client.groups.note_allowed(acls, action);
        }
        self.record(requester, action, verdict, purpose)
    }

    /// The groups of the client's token, unless no ACL could match them.
    fn token_groups(&self, acls: &Acls) -> Option<Arc<Groups>> {
        acls.names_groups().then(|| self.client.groups.of_token())
    }

    /// Passes the authorizer's verdict to the audit log. Returns whether the verdict allows the action.
    fn record(&self, requester: Requester<'_>, action: Action<'_>, verdict: Verdict<'_>, purpose: Purpose) -> bool {
        let entry = AuditEntry {
            requester,
            api_key: self.api_key,
            action,
            verdict,
        };
        self.node.audit_log.record(self.node, &entry, purpose);
        if matches!(purpose, Purpose::Named) && !verdict.is_allowed() {
            let denial = || AuditRecord::of_denial(api_name(self.api_key), action).by(&self.client.origin());
            self.node.security.audit.count(denial);
        }
        verdict.is_allowed()
    }

    fn rule(&self, operation: Operation, resource_type: ResourceType) -> Option<&'static Rule> {
        let mut rules = rules(self.api_key).iter();
        rules.find(|rule| rule.operation == operation && rule.resource_type == resource_type)
    }
}

fn on_cluster<'a>(rule: &Rule) -> Option<Action<'a>> {
    Some(Action {
        operation: rule.or_on_cluster?,
        resource: Resource::CLUSTER,
    })
}

/// The error for a client that may not perform an operation on a resource of this type, in Kafka's words.
pub(crate) fn denied(resource_type: ResourceType) -> ApiError {
    ApiError::new(
        denial_code(resource_type),
        format!("{resource_type} authorization failed."),
    )
}

/// The code for a client that may not perform an operation on a resource of this type.
fn denial_code(resource_type: ResourceType) -> ErrorCode {
    match resource_type {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::DelegationToken | ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
    }
}
