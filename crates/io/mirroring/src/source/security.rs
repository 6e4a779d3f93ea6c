//! Asks a source for its ACLs, SCRAM users and quotas.

use std::collections::{BTreeMap, BTreeSet};

use access::Acl;
use client::checked;
use metadata::proto::{AccessControlEntry, QuotaEntityPart};
use metadata::{QuotaEntity, QuotaMap, QuotaValue};
use types::ErrorCode;
use wire::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest,
};
use wire::protocol::Request;

use super::Source;
use crate::refusal::Refusal;

/// Kafka's code for a field of a filter that matches every value.
const ANY: i8 = 1;
/// The memory for the source's ACLs. A response names a resource once for all its ACLs, so its size is no limit.
const ACL_BYTES_MAX: usize = 64 << 20;
/// The users, and the entities with quotas, that are compared.
const COMPARED_MAX: usize = 100_000;

/// The inner error is the source's own answer.
type Answer<T> = Result<Result<T, ErrorCode>, Refusal>;

impl Source {
    pub(crate) async fn acls(&self) -> Answer<BTreeSet<Acl>> {
        let request = DescribeAclsRequest::default()
            .with_resource_type_filter(ANY)
            .with_resource_name_filter(None)
            .with_pattern_type_filter(ANY)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(ANY)
            .with_permission_type(ANY);
        Ok(self
            .call_optional(&request)
            .await?
            .and_then(|response| acls_of(&response)))
    }

    pub(crate) async fn scram_users(&self) -> Answer<Vec<String>> {
        // The empty list asks for all users. Kafka 3.9 never answers a null list if it denies the request.
        let request = DescribeUserScramCredentialsRequest::default().with_users(Some(Vec::new()));
        Ok(self.call_optional(&request).await?.and_then(|response| {
            let users = response.results.iter().filter(|user| !user.credential_infos.is_empty());
            checked(response.error_code).map(|()| users.take(COMPARED_MAX).map(|user| user.user.to_string()).collect())
        }))
    }

    pub(crate) async fn quotas(&self) -> Answer<BTreeMap<QuotaEntity, QuotaMap>> {
        let answer = self.call_optional(&DescribeClientQuotasRequest::default()).await?;
        Ok(answer.and_then(|response| {
            let quotas = response
                .entries
                .iter()
                .flatten()
                .take(COMPARED_MAX)
                .filter_map(|entry| {
                    let parts = entry.entity.iter().map(|part| QuotaEntityPart {
                        kind: part.entity_type.to_string(),
                        name: part.entity_name.as_ref().map(ToString::to_string),
                    });
                    let limits = entry
                        .values
                        .iter()
                        .map(|limit| (limit.key.to_string(), QuotaValue::new(limit.value)));
                    Some((QuotaEntity::from_parts(&Vec::from_iter(parts))?, limits.collect()))
                });
            checked(response.error_code).map(|()| quotas.collect())
        }))
    }

    /// Sends a request that a source needn't serve. Kafka with KRaft has SCRAM only since 3.5.
    async fn call_optional<R: Request + Sync>(&self, request: &R) -> Answer<R::Response> {
        match self.call_any(request, i16::MAX).await {
            Err(refusal) if refusal.code == ErrorCode::UnsupportedVersion => Ok(Err(refusal.code)),
            answer => answer.map(Ok),
        }
    }
}

fn acls_of(response: &DescribeAclsResponse) -> Result<BTreeSet<Acl>, ErrorCode> {
    checked(response.error_code)?;
    let (mut acls, mut bytes) = (BTreeSet::new(), 0);
    for resource in &response.resources {
        for acl in &resource.acls {
            bytes += size_of::<Acl>() + resource.resource_name.len() + acl.principal.len() + acl.host.len();
            if bytes > ACL_BYTES_MAX {
                return Err(ErrorCode::MessageTooLarge);
            }
            let entry = AccessControlEntry {
                resource_type: resource.resource_type.into(),
                resource_name: resource.resource_name.to_string(),
                pattern_type: resource.pattern_type.into(),
                principal: acl.principal.to_string(),
                host: acl.host.to_string(),
                operation: acl.operation.into(),
                permission_type: acl.permission_type.into(),
            };
            // No request here is checked against a resource type or an operation that this release doesn't know.
            acls.extend(Acl::try_from(&entry).ok());
        }
    }
    Ok(acls)
}
