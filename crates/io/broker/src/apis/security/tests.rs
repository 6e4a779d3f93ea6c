//! The APIs of ACLs, users and tokens, from the request to the controller's decision and back.

use access::{Operation, Resource, ResourceType};
use sasl::Secret;
use sasl::scram::{ScramCredential, ScramMechanism, token_hmac};
use wire::messages::*;

use crate::apis::exchange::text;
use crate::apis::fixture::LoneBroker;

#[tokio::test]
async fn acls_are_created_described_and_deleted_in_every_version() {
    let mut lone = LoneBroker::secured(&[]).await;
    lone.log_in("root");
    for version in 1..=3 {
        let acls = [
            ("a", 4, 3),
            ("a", 4, 4),
            ("ab", 3, 3),
            ("b", 3, 3),
            ("", 3, 3),
            ("a", 2, 3),
            ("a", 3, 1),
        ]
        .map(|(name, pattern, operation)| {
            create_acls_request::AclCreation::default()
                .with_resource_type(2)
                .with_resource_name(text(name))
                .with_resource_pattern_type(pattern)
                .with_principal(text("User:ann"))
                .with_host(text("*"))
                .with_operation(operation)
                .with_permission_type(3)
        });
        let created = lone
            .ask(version, &CreateAclsRequest::default().with_creations(acls.to_vec()))
            .await;
        assert!(
            created
                .results
                .iter()
                .map(|result| result.error_code)
                .eq([0, 0, 0, 0, 42, 42, 42])
        );

        let matching = DescribeAclsRequest::default()
            .with_resource_type_filter(2)
            .with_resource_name_filter(Some(text("ab")))
            .with_pattern_type_filter(2)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(1)
            .with_permission_type(1);
        let found = lone.ask(version, &matching).await.resources;
        assert!(
            found
                .iter()
                .map(|found| (found.resource_name.as_str(), found.pattern_type, found.acls.len()))
                .eq([("a", 4, 2), ("ab", 3, 1)])
        );

        let filters = [3, 99].map(|operation| {
            delete_acls_request::DeleteAclsFilter::default()
                .with_resource_type_filter(1)
                .with_resource_name_filter(None)
                .with_pattern_type_filter(1)
                .with_principal_filter(Some(text("User:ann")))
                .with_host_filter(None)
                .with_operation(operation)
                .with_permission_type(1)
        });
        let deleted = lone
            .ask(version, &DeleteAclsRequest::default().with_filters(filters.to_vec()))
            .await;
        assert!(
            deleted
                .filter_results
                .iter()
                .map(|result| (result.error_code, result.matching_acls.len()))
                .eq([(0, 3), (42, 0)])
        );
        assert_eq!(lone.context().shared.image.load().acls().len(), 1);
    }
}

fn upsert(salted_password: &'static str) -> AlterUserScramCredentialsRequest {
    let user = alter_user_scram_credentials_request::ScramCredentialUpsertion::default()
        .with_name(text("ann"))
        .with_mechanism(2)
        .with_iterations(5_000)
        .with_salt("salt".into())
        .with_salted_password(salted_password.into());
    AlterUserScramCredentialsRequest::default().with_upsertions(vec![user])
}

#[tokio::test]
async fn a_user_is_stored_with_derived_keys_and_described() {
    let mut lone = LoneBroker::secured(&[]).await;
    lone.log_in("root");
    assert_eq!(lone.ask(0, &upsert("salted")).await.results[0].error_code, 0);
    assert_eq!(lone.ask(0, &upsert("")).await.results[0].error_code, 93);
    let keys = ScramCredential::from_salted_password(ScramMechanism::Sha512, b"salted", b"salt", 5_000);
    assert_eq!(
        lone.context()
            .shared
            .image
            .load()
            .scram_credential("ann", ScramMechanism::Sha512),
        Some(&keys)
    );

    let request = DescribeUserScramCredentialsRequest::default();
    let shown = &lone.ask(0, &request).await.results[0].credential_infos[0];
    assert_eq!((shown.mechanism, shown.iterations), (2, 5_000));
    let users = ["ann", "bob", "ann"]
        .map(|name| describe_user_scram_credentials_request::UserName::default().with_name(text(name)));
    let named = lone.ask(0, &request.with_users(Some(users.to_vec()))).await;
    assert!(named.results.iter().map(|result| result.error_code).eq([92, 91]));
}

#[tokio::test]
async fn a_broker_without_security_says_what_is_missing() {
    let mut lone = LoneBroker::with_topics(&[]).await;
    assert_eq!(lone.ask(1, &SaslHandshakeRequest::default()).await.error_code, 34);
    assert_eq!(lone.ask(2, &SaslAuthenticateRequest::default()).await.error_code, 34);
    assert_eq!(lone.ask(3, &DescribeAclsRequest::default()).await.error_code, 54);
    for code in [64, 61] {
        assert_eq!(
            lone.ask(3, &CreateDelegationTokenRequest::default()).await.error_code,
            code
        );
        assert_eq!(
            lone.ask(2, &RenewDelegationTokenRequest::default()).await.error_code,
            code
        );
        assert_eq!(
            lone.ask(2, &ExpireDelegationTokenRequest::default()).await.error_code,
            code
        );
        assert_eq!(
            lone.ask(3, &DescribeDelegationTokenRequest::default()).await.error_code,
            code
        );
        lone.log_in("ann");
    }
}

#[tokio::test]
async fn a_token_is_managed_by_its_owner_in_every_version() {
    let mut lone = LoneBroker::secured(&[]).await;
    for (version, renewal) in [(1, 1), (2, 2), (3, 2)] {
        let token = lone
            .ask(
                version,
                &CreateDelegationTokenRequest::default().with_max_lifetime_ms(i64::MAX),
            )
            .await;
        assert_eq!((token.expiry_timestamp_ms, token.max_timestamp_ms), (1_000, 7_000));
        assert_eq!(token.hmac, token_hmac(&Secret::new("key"), &token.token_id));
        let all = DescribeDelegationTokenRequest::default().with_owners(None);
        let renew = RenewDelegationTokenRequest::default()
            .with_hmac(token.hmac.clone())
            .with_renew_period_ms(500);
        let expire = ExpireDelegationTokenRequest::default()
            .with_hmac(token.hmac.clone())
            .with_expiry_time_period_ms(-1);

        lone.log_in("eve");
        assert_eq!(lone.ask(version, &all).await.tokens, []);
        assert_eq!(lone.ask(renewal, &expire).await.error_code, 63);
        lone.log_in("ann");
        assert_eq!(lone.ask(version, &all).await.tokens[0].hmac, token.hmac);
        assert_eq!(
            lone.ask(renewal, &RenewDelegationTokenRequest::default())
                .await
                .error_code,
            62
        );
        assert_eq!(lone.ask(renewal, &renew).await.expiry_timestamp_ms, 500);
        assert_eq!(lone.ask(renewal, &expire).await.error_code, 0);
        assert_eq!(lone.ask(renewal, &renew).await.error_code, 62);
    }
}

#[tokio::test]
async fn the_tokens_of_another_user_need_an_acl() {
    let mut lone = LoneBroker::secured(&[]).await;
    let for_bob = |kind| {
        CreateDelegationTokenRequest::default()
            .with_owner_principal_type(Some(text(kind)))
            .with_owner_principal_name(Some(text("bob")))
    };
    let bob = Resource {
        resource_type: ResourceType::User,
        name: "User:bob",
    };
    lone.allow(Operation::CreateTokens, bob).await;
    let id = lone.ask(3, &for_bob("User")).await.token_id;
    let token = Resource {
        resource_type: ResourceType::DelegationToken,
        name: &id,
    };
    for (user, operation, resource) in [
        ("eve", Operation::DescribeTokens, bob),
        ("joe", Operation::Describe, token),
    ] {
        lone.log_in(user);
        lone.allow(operation, resource).await;
        for (owner, count) in [("bob", 1), ("ann", 1), ("eve", 0)] {
            let owner = describe_delegation_token_request::DescribeDelegationTokenOwner::default()
                .with_principal_type(text("User"))
                .with_principal_name(text(owner));
            let request = DescribeDelegationTokenRequest::default().with_owners(Some(vec![owner]));
            assert_eq!(lone.ask(3, &request).await.tokens.len(), count);
        }
    }
    lone.log_in("root");
    assert_eq!(lone.ask(3, &for_bob("Group")).await.error_code, 67);
}

#[tokio::test]
async fn a_remembered_permission_ends_with_its_group_its_token_or_a_new_denial() {
    use access::{Acl, Groups, Operation, PatternType, Permission, Resource, ResourceType};
    use metadata::proto::{AccessControlEntry, UserGroups};

    let lone = LoneBroker::secured(&[]).await;
    let acl = |group: &str, permission| {
        AccessControlEntry::from(&Acl {
            resource_name: "t".to_owned(),
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            principal: format!("Group:{group}"),
            host: "*".to_owned(),
            operation: Operation::Write,
            permission,
        })
    };
    let store = |groups: &[&str]| {
        let (user, groups) = ("ann".to_owned(), groups.iter().map(|it| (*it).to_owned()).collect());
        lone.replay(UserGroups { user, groups }.into())
    };
    let log_in = |group: &str| lone.client.groups.set(Groups::new([group.to_owned()], false).into());
    let may = |api: wire::ApiKey, operation| {
        let access = crate::apis::access::RequestAccess::new(lone.context(), &lone.client, api as i16);
        access.check(operation, Resource::topic("t")).is_ok()
    };
    let may_write = || may(wire::ApiKey::Produce, Operation::Write);
    lone.replay(acl("a", Permission::Allow).into()).await;
    assert!(!may_write());
    store(&["a"]).await;
    assert!(may_write() && may_write() && !may(wire::ApiKey::Fetch, Operation::Read));
    store(&[]).await;
    assert!(!may_write());
    log_in("a");
    assert!(may_write());
    log_in("b");
    assert!(!may_write());
    log_in("a");
    assert!(may_write());
    lone.replay(acl("a", Permission::Deny).into()).await;
    assert!(!may_write());
}
