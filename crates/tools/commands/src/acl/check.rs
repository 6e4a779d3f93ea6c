//! `klamm acl check`: shows whether a user may perform an operation on a resource.

use std::net::IpAddr;

use access::{Action, Operation, PatternType, Resource};
use admin::acls::{Decision, Question, describe_acls, group_name, membership, parse_operation, principal};
use admin::cluster::View;
use admin::printable::printable;
use anyhow::{Result, bail, ensure};
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::Output;

use super::names::{OPTIONS, Resources};

/// `klamm acl check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The user, or Group:NAME for a member of only that group
    user: String,
    /// The operation, such as read or write
    #[arg(value_parser = parse_operation)]
    operation: Operation,
    #[command(flatten)]
    resource: Resources,
    /// The client's IP address [default: an address that matches no host-specific ACL]
    #[arg(long)]
    host: Option<IpAddr>,
    /// A group in the user's OAuth token. Repeat it for each group, or give '' for a token without groups
    #[arg(long, value_name = "GROUP")]
    member_of: Vec<String>,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl CheckArgs {
    pub(super) async fn run(self) -> Result<()> {
        let patterns = self.resource.patterns();
        let [(resource_type, ref name, PatternType::Literal)] = patterns[..] else {
            bail!("name one resource, not a prefix, with {OPTIONS}");
        };
        let action = Action {
            operation: self.operation,
            resource: Resource { resource_type, name },
        };
        let question = Question::new(&self.user, self.host, action)?;
        let mut cluster = self.connection.connect().await?;
        let view = View::ask(&mut cluster).await;
        let acls = describe_acls(&mut cluster, &[question.filter()]).await?;
        let mut membership = membership(&mut cluster, &self.user).await?;
        membership.may_have_token_groups &= self.member_of.is_empty();
        let given = self
            .member_of
            .iter()
            .map(|name| group_name(name).unwrap_or(name).to_owned());
        membership.groups.extend(given);
        let mut answer = question.decide(&acls, &membership);
        answer.check.merge(view.of_named());
        self.output.write(&answer, Decision::render)?;
        ensure!(
            answer.allowed,
            "{} may not {} {} {}",
            printable(&principal(&self.user)),
            self.operation.name(),
            resource_type.name(),
            printable(name)
        );
        Ok(answer.check.into_result()?)
    }
}
