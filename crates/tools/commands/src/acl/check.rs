//! `klamm acl check`: applies the brokers' own rules to the cluster's ACLs. Kafka's protocol has no request for this.

use std::net::{IpAddr, Ipv4Addr};

use access::{
    Acl, AclFilter, Acls, Action, Operation, PatternFilter, PatternType, Principal, Requester, Resource,
    StandardAuthorizer, Verdict, WILDCARD,
};
use admin::acls::{check_operation, describe_acls, parse_operation};
use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::output::Output;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs_request::DescribeConfigsResource;

use super::names::{OPTIONS, Resources, principal, user_name};
use super::rows::{json_of, sentence};

const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
/// The resource type of a broker in DescribeConfigs.
const BROKER: i8 = 4;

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
    /// The client's IP address [default: one that no ACL names]
    #[arg(long)]
    host: Option<IpAddr>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

/// The authorizer's settings, as far as a broker shows them. Apache Kafka hides both.
#[derive(Debug, Default)]
struct Settings {
    super_users: Option<Vec<String>>,
    allows_without_acl: Option<bool>,
}

#[derive(Debug, Serialize)]
struct Answer {
    allowed: bool,
    reason: String,
    acl: Option<serde_json::Value>,
    /// Unknown facts that would change the answer.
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
            "check one operation on one resource, not all"
        );
        check_operation(resource_type, self.operation)?;
        let filter = AclFilter {
            resource_type: Some(resource_type),
            resource_name: Some(name.clone()),
            pattern: PatternFilter::Match,
            ..AclFilter::default()
        };
        let acls = describe_acls(&mut self.connection.connect().await?, &[filter]).await?;
        let settings = Settings::ask(&self.connection).await.unwrap_or_default();
        let action = Action {
            operation: self.operation,
            resource: Resource { resource_type, name },
        };
        let answer = decide(&acls, &settings, user_name(&self.user), self.host, action);
        self.output.write(&answer, Answer::render)?;
        ensure!(
            answer.allowed,
            "{} may not {} {} {name}",
            principal(&self.user),
            self.operation.name(),
            resource_type.name()
        );
        Ok(())
    }
}

impl Settings {
    async fn ask(connection: &Connection) -> Result<Self> {
        let mut brokers = Brokers::reach(connection).await?;
        let broker = *brokers.ids().first().context("no broker")?;
        let resource = DescribeConfigsResource::default()
            .with_resource_type(BROKER)
            .with_resource_name(broker.to_string().into())
            .with_configuration_keys(Some(vec![SUPER_USERS.into(), ALLOW_EVERYONE.into()]));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let results = brokers.call(broker, &request).await?.results;
        let shown = |key: &str| {
            let mut entries = results.iter().flat_map(|result| &result.configs);
            let entry = entries.find(|entry| entry.name.as_str() == key && !entry.is_sensitive)?;
            Some(entry.value.as_deref().unwrap_or_default().trim())
        };
        let name = |principal: &str| principal.trim().strip_prefix("User:").map(str::to_owned);
        Ok(Self {
            super_users: shown(SUPER_USERS).map(|list| list.split(';').filter_map(name).collect()),
            allows_without_acl: shown(ALLOW_EVERYONE).map(|value| value.eq_ignore_ascii_case("true")),
        })
    }
}

fn decide(acls: &[Acl], settings: &Settings, user: &str, host: Option<IpAddr>, action: Action<'_>) -> Answer {
    let authorizer = StandardAuthorizer::new(
        settings.super_users.clone().unwrap_or_default(),
        settings.allows_without_acl.unwrap_or(false),
    );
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
    // A host name matches no client, but its ACL still counts as one on the resource.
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
        Verdict::NoAcl { is_allowed: false } => ("the resource has no ACL".to_owned(), None),
        Verdict::NoAcl { is_allowed: true } => (format!("the resource has no ACL, and {ALLOW_EVERYONE}=true"), None),
    };
    let (allowed, mut unless) = (verdict.is_allowed(), Vec::new());
    if !allowed && settings.super_users.is_none() {
        unless.push(format!("the user is in {SUPER_USERS}, which the broker doesn't show"));
    }
    if matches!(verdict, Verdict::NoAcl { .. }) && settings.allows_without_acl.is_none() {
        unless.push(format!("{ALLOW_EVERYONE}=true, which the broker doesn't show"));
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

    fn check(acls: &[Acl], settings: &Settings, host: &str) -> String {
        let action = Action {
            operation: Operation::Read,
            resource: Resource::topic("orders"),
        };
        decide(acls, settings, "a", host.parse().ok(), action).render()
    }

    #[test]
    fn an_unknown_fact_is_named_only_if_it_would_change_the_answer() {
        let hidden = Settings::default();
        let shown = Settings {
            super_users: Some(Vec::new()),
            allows_without_acl: Some(true),
        };
        let acls = [
            acl(Permission::Allow, "*"),
            acl(Permission::Allow, "::1"),
            acl(Permission::Deny, "10.0.0.0/8"),
        ];
        let denial = "DENY User:a READ on TOPIC or* from host 10.0.0.0/8";
        assert_eq!(
            check(&acls, &hidden, ""),
            format!(
                "allowed: ALLOW User:a READ on TOPIC or* from host *\n  unless this ACL applies (give --host): {denial}"
            )
        );
        assert_eq!(check(&acls, &shown, "10.1.2.3"), format!("denied: {denial}"));
        assert!(check(&acls[2..], &shown, "").starts_with("denied: no ACL of the resource"));
        assert_eq!(check(&[], &hidden, "").matches("doesn't show").count(), 2);
        assert!(check(&[], &shown, "").starts_with("allowed"));
    }
}
