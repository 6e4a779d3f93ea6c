//! `klamm acl check`: shows whether a user may perform an operation on a resource.

use std::net::IpAddr;

use access::{Action, Operation, PatternType, Resource};
use admin::acls::{Decision, Question, describe_acls, parse_operation, principal};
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
        let mut answer = question.decide(&describe_acls(&mut cluster, &[question.filter()]).await?);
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
