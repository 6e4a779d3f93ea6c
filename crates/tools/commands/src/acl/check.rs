//! `klamm acl check`: shows whether a user may perform an operation on a resource. Kafka's protocol has no request for
//! this, so the command fetches the ACLs and runs the brokers' authorizer code on them.

use std::net::{IpAddr, Ipv4Addr};

use access::{
    Acl, AclFilter, Acls, Action, Operation, PatternFilter, PatternType, Principal, Requester, Resource,
    StandardAuthorizer, Verdict, WILDCARD,
};
use admin::acls::{check_operation, describe_acls, parse_operation};
use admin::connection::Connection;
use admin::output::Output;
use admin::printable::printable;
use anyhow::{Result, bail, ensure};
use clap::Args;
use serde::Serialize;

use super::names::{OPTIONS, Resources, principal, user_name};
use super::rows::{json_of, sentence};

const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// `klamm acl check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The user
    user: String,
    /// The operation, such as read or write
    #[arg(value_parser = parse_operation)]
    operation: Operation,
    #[command(flatten)]
    resource: Resources,
    /// The client's IP address [default: an address that matches no host-specific ACL]
    #[arg(long)]
    host: Option<IpAddr>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Answer {
    allowed: bool,
    reason: String,
    acl: Option<serde_json::Value>,
    /// Conditions that would change the answer, but that this command can't check, such as being a super user.
    unless: Vec<String>,
}

impl CheckArgs {
    pub(super) async fn run(self) -> Result<()> {
        let patterns = self.resource.patterns();
        let [(resource_type, ref name, PatternType::Literal)] = patterns[..] else {
            bail!("name one resource, not a prefix, with {OPTIONS}");
        };
        ensure!(
            name != WILDCARD && self.operation != Operation::All,
            "name one operation and one resource: 'all' and '*' can't be checked"
        );
        check_operation(resource_type, self.operation)?;
        let filter = AclFilter {
            resource_type: Some(resource_type),
            resource_name: Some(name.clone()),
            pattern: PatternFilter::Match,
            ..AclFilter::default()
        };
        let acls = describe_acls(&mut self.connection.connect().await?, &[filter]).await?;
        let action = Action {
            operation: self.operation,
            resource: Resource { resource_type, name },
        };
        let answer = decide(&acls, user_name(&self.user), self.host, action);
        self.output.write(&answer, Answer::render)?;
        ensure!(
            answer.allowed,
            "{} may not {} {} {}",
            printable(&principal(&self.user)),
            self.operation.name(),
            resource_type.name(),
            printable(name)
        );
        Ok(())
    }
}

/// Runs the authorizer on the ACLs. It assumes no super users and `allow.everyone.if.no.acl.found=false`, because
/// brokers don't reveal these settings.
fn decide(acls: &[Acl], user: &str, host: Option<IpAddr>, action: Action<'_>) -> Answer {
    let authorizer = StandardAuthorizer::new(Vec::new(), false);
    let principal = Principal { name: user.to_owned() };
    let requester = Requester {
        principal: &principal,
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
    if !allowed {
        unless.push(format!("the user is in {SUPER_USERS}, which brokers don't show"));
    }
    if matches!(verdict, Verdict::NoAcl { .. }) {
        unless.push(format!("{ALLOW_EVERYONE}=true, which brokers don't show"));
    }
    for acl in acls.iter().filter(|acl| is_open(acl)) {
        let there: Acls = deciding
            .cloned()
            .into_iter()
            .chain([with_host(acl, WILDCARD)])
            .collect();
        if authorizer.decide(&there, requester, action).is_allowed() != allowed {
            unless.push(format!("this ACL applies (give --host): {}", sentence(acl)));
        }
    }
    Answer {
        allowed,
        reason,
        acl: deciding.map(json_of),
        unless,
    }
}

impl Answer {
    fn render(&self) -> String {
        let first = format!("{}: {}", if self.allowed { "allowed" } else { "denied" }, self.reason);
        self.unless.iter().fold(first, |text, fact| text + "\n  unless " + fact)
    }
}

#[cfg(test)]
mod tests {
    use access::{Permission, ResourceType};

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
        decide(acls, "a", host.parse().ok(), action).render()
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
                "allowed: ALLOW User:a READ on TOPIC or* from host *\n  unless this ACL applies (give --host): {denial}"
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
