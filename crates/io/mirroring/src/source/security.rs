//! Asks a source for its ACLs, SCRAM users, groups of users and quotas.

use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, Memberships};
use client::checked;
use metadata::proto::{AccessControlEntry, QuotaEntityPart, UserGroups, UserGroupsCall};
use metadata::{QuotaEntity, QuotaMap, QuotaValue};
use mirror::GroupDenials;
use types::ErrorCode;
use wire::OwnCall as _;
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
/// A page of members counts at least so much, which ends an endless list of empty pages.
const PAGE_BYTES_MIN: usize = 64 << 10;
/// The users, and the entities with quotas, that are compared.
const COMPARED_MAX: usize = 100_000;

/// The inner error is the source's own answer.
type Answer<T> = Result<Result<T, ErrorCode>, Refusal>;

impl Source {
    /// The ACLs, with the DENY of each group for its members that aren't in the group `here`.
    pub(crate) async fn acls(&self, here: &Memberships) -> Answer<BTreeSet<Acl>> {
        let request = DescribeAclsRequest::default()
            .with_resource_type_filter(ANY)
            .with_resource_name_filter(None)
            .with_pattern_type_filter(ANY)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(ANY)
            .with_permission_type(ANY);
        let mut acls = match self.call_optional(&request).await?.and_then(|it| acls_of(&it)) {
            Ok(acls) => acls,
            failed => return Ok(failed),
        };
        if let Some(denials) = GroupDenials::of(&acls, &self.settings.acls) {
            let members = self.members().await?;
            match members.and_then(|members| denials.for_members(&members, here).ok_or(ErrorCode::MessageTooLarge)) {
                Ok(of_members) => acls.extend(of_members),
                Err(code) => return Ok(Err(code)),
            }
        }
        Ok(Ok(acls))
    }

    /// The users with stored groups. Kafka and Klamm 0.5 ignore the call, and have none.
    pub(crate) async fn members(&self) -> Answer<Vec<UserGroups>> {
        let (mut call, mut users, mut bytes) = (UserGroupsCall::default(), Vec::new(), 0);
        while bytes <= ACL_BYTES_MAX {
            let response = self.call_any(&call.request(), i16::MAX).await?;
            let Ok(reply) = UserGroupsCall::reply_in(&response).map(Option::unwrap_or_default) else {
                return Ok(Err(ErrorCode::CorruptMessage));
            };
            if let Err(code) = checked(i16::try_from(reply.error_code).unwrap_or(-1)) {
                return Ok(Err(code));
            }
            let names = reply.users.iter().flat_map(|it| it.groups.iter().chain([&it.user]));
            bytes += PAGE_BYTES_MIN.max(names.map(|name| size_of::<UserGroups>() + name.len()).sum());
            users.extend(reply.users);
            if reply.next_user <= call.first_user {
                return Ok(Ok(users));
            }
            call.first_user = reply.next_user;
        }
        Ok(Err(ErrorCode::MessageTooLarge))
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
