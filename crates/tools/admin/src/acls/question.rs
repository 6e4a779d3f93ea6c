//! Whether a user may perform an operation on a resource. Kafka's protocol has no request for this, so the tools fetch
//! the ACLs and run the brokers' authorizer code on them.

use std::net::{IpAddr, Ipv4Addr};

use access::{
    Acl, AclFilter, Acls, Action, Groups, Operation, PatternFilter, Principal, Requester, StandardAuthorizer, Verdict,
    WILDCARD,
};
use anyhow::{Result, ensure};
use serde::{Serialize, Serializer};
use types::{Answer, Check};

use super::of_user::ALLOW_EVERYONE;
use super::requests::check_operation;
use super::text::{group_name, json_of, sentence, user_name};
use super::user_groups::Membership;

const SUPER_USERS: &str = "super.users";

/// Whether a user may perform one operation on one resource.
#[derive(Debug, Clone, Copy)]
pub struct Question<'a> {
    user: &'a str,
    host: Option<IpAddr>,
    action: Action<'a>,
}

/// The answer to a [`Question`].
#[derive(Debug, Serialize)]
pub struct Decision {
    /// Whether the operation is allowed.
    pub allowed: bool,
    /// The deciding ACL, or the reason why none decides.
    pub reason: String,
    /// The deciding ACL.
    #[serde(serialize_with = "as_json")]
    pub acl: Option<Acl>,
    /// Conditions that would change the answer, but that a client can't check, such as being a super user.
    pub unless: Vec<String>,
    /// Yes only if the operation is allowed without a condition.
    #[serde(flatten)]
    pub check: Check,
}

impl<'a> Question<'a> {
    /// Fails unless the action is one valid operation on one resource. Without `host`, no ACL for a host applies.
    pub fn new(user: &'a str, host: Option<IpAddr>, action: Action<'a>) -> Result<Self> {
        ensure!(
            action.resource.name != WILDCARD && action.operation != Operation::All,
            "name one operation and one resource: 'all' and '*' can't be checked"
        );
        check_operation(action.resource.resource_type, action.operation)?;
        // No ACL names the user `*` alone, so it stands for a member without ACLs of its own.
        let user = group_name(user).map_or(user_name(user), |_| WILDCARD);
        Ok(Self { user, host, action })
    }

    /// Selects the ACLs that apply to the resource.
    pub fn filter(&self) -> AclFilter {
        AclFilter {
            resource_type: Some(self.action.resource.resource_type),
            resource_name: Some(self.action.resource.name.to_owned()),
            pattern: PatternFilter::Match,
            ..AclFilter::default()
        }
    }

    /// Decides by those of `acls` that apply to the resource.
    pub fn decide(&self, acls: &[Acl], membership: &Membership) -> Decision {
        let filter = self.filter();
        let acls = Vec::from_iter(acls.iter().filter(|acl| filter.matches(acl)).cloned());
        decide(&acls, self.user, membership, self.host, self.action)
    }
}

impl Decision {
    /// The decision as lines of text.
    pub fn render(&self) -> String {
        let word = match self.check.answer() {
            Answer::Yes => "allowed",
            Answer::Unchecked => "couldn't check",
            Answer::No => "denied",
        };
        let first = format!("{word}: {}", self.reason);
        self.unless.iter().fold(first, |text, fact| text + "\n  unless " + fact)
    }
}

/// Runs the authorizer on the ACLs. It assumes no super users and `allow.everyone.if.no.acl.found=false`, because
/// brokers don't reveal these settings.
fn decide(acls: &[Acl], user: &str, membership: &Membership, host: Option<IpAddr>, action: Action<'_>) -> Decision {
    let authorizer = StandardAuthorizer::new(Vec::new(), false);
    let principal = Principal { name: user.to_owned() };
    let requester = Requester {
        principal: &principal,
        token_groups: &Groups::new(membership.groups.clone(), false),
        host: host.unwrap_or(Ipv4Addr::UNSPECIFIED.into()),
    };
    let is_open = |acl: &Acl| host.is_none() && acl.host != WILDCARD;
    let with_host = |acl: &Acl, host: &str| Acl {
        host: host.to_owned(),
        ..acl.clone()
    };
    // If the client's host is unknown, ACLs for specific hosts must not match, so their host is replaced with the dummy
    // value "elsewhere". These ACLs aren't dropped, because the authorizer treats a resource without any ACL
    // differently.
    let known: Acls = acls
        .iter()
        .map(|acl| with_host(acl, if is_open(acl) { "elsewhere" } else { &acl.host }))
        .collect();
    let verdict = authorizer.decide(&known, requester, action);
    let (reason, deciding) = match verdict {
        Verdict::SuperUser => (format!("the user is in {SUPER_USERS}"), None),
        Verdict::Acl(acl) => (sentence(acl), Some(acl)),
        Verdict::NoMatch => (
            "no ACL of the resource allows this operation to this user".to_owned(),
            None,
        ),
        Verdict::NoAcl { .. } => ("the resource has no ACL".to_owned(), None),
    };
    let (allowed, mut unless) = (verdict.is_allowed(), Vec::new());
    let mut check = Check::default();
    if !allowed {
        check.fail(&reason);
        unless.push(format!("the user is in {SUPER_USERS}, which brokers don't show"));
    }
    if matches!(verdict, Verdict::NoAcl { .. }) {
        unless.push(format!("{ALLOW_EVERYONE}=true, which brokers don't show"));
    }
    for acl in acls {
        let is_unknown = |name: &&str| membership.may_have_token_groups && !requester.token_groups.contains(name);
        let group = acl.group().filter(is_unknown);
        let (fact, option) = match group {
            Some(_) => ("the groups of the user's token", "--member-of"),
            None if is_open(acl) => ("the client's address", "--host"),
            None => continue,
        };
        let groups = membership.groups.iter().cloned().chain(group.map(str::to_owned));
        let token_groups = &Groups::new(groups, false);
        let there: Acls = deciding
            .cloned()
            .into_iter()
            .chain([with_host(acl, if is_open(acl) { WILDCARD } else { &acl.host })])
            .collect();
        if authorizer
            .decide(
                &there,
                Requester {
                    token_groups,
                    ..requester
                },
                action,
            )
            .is_allowed()
            != allowed
        {
            check.miss(fact, format!("give {option}, because of {}", sentence(acl)));
            unless.push(format!("this ACL applies (give {option}): {}", sentence(acl)));
        }
    }
    Decision {
        allowed,
        reason,
        acl: deciding.cloned(),
        unless,
        check,
    }
}

fn as_json<S: Serializer>(acl: &Option<Acl>, serializer: S) -> Result<S::Ok, S::Error> {
    acl.as_ref().map(json_of).serialize(serializer)
}

#[cfg(test)]
mod tests {
    use access::{PatternType, Permission, Resource, ResourceType};

    use super::*;

    fn acl(permission: Permission, host: &str) -> Acl {
        Acl {
            resource_type: ResourceType::Topic,
            resource_name: "or".to_owned(),
            pattern_type: PatternType::Prefixed,
            principal: "User:a".to_owned(),
            host: host.to_owned(),
            operation: Operation::Read,
            permission,
        }
    }

    fn check(acls: &[Acl], host: &str) -> String {
        let action = Action {
            operation: Operation::Read,
            resource: Resource::topic("orders"),
        };
        decide(acls, "a", &Membership::default(), host.parse().ok(), action).render()
    }

    #[test]
    fn an_unknown_fact_is_named_only_if_it_would_change_the_answer() {
        let acls = [
            acl(Permission::Allow, "*"),
            acl(Permission::Allow, "::1"),
            acl(Permission::Deny, "10.0.0.0/8"),
        ];
        let denial = "DENY User:a READ on TOPIC or* from host 10.0.0.0/8";
        assert_eq!(
            check(&acls, ""),
            format!(
                "couldn't check: ALLOW User:a READ on TOPIC or* from host *\n  unless this ACL applies (give --host): {denial}"
            )
        );
        assert_eq!(
            check(&acls, "10.1.2.3"),
            format!("denied: {denial}\n  unless the user is in super.users, which brokers don't show")
        );
        assert!(check(&acls[2..], "").starts_with("denied: no ACL of the resource"));
        assert_eq!(check(&[], "").matches("don't show").count(), 2);
    }
}
