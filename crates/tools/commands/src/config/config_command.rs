//! The commands of `klamm config`, and the arguments that name a resource.

use admin::configs::{ConfigResource, ResourceType};
use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use terminal::choices::Choice as _;
use tokio::runtime::Runtime;

use super::alter::AlterArgs;
use super::describe::DescribeArgs;

/// Commands for configurations.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show settings and where their values come from.
    Describe(DescribeArgs),
    /// Change and delete settings while the cluster runs.
    Alter(AlterArgs),
}

impl ConfigCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::Describe(args) => runtime.block_on(args.run()),
            Self::Alter(args) => runtime.block_on(args.run()),
        }
    }
}

/// The resource whose configurations are shown or changed.
#[derive(Debug, Args)]
pub(super) struct Subject {
    /// The type of resource
    #[arg(value_parser = ResourceType::parser(), value_name = "TYPE")]
    pub(super) kind: ResourceType,
    /// The name of the topic or group, or the id of the broker
    #[arg(conflicts_with = "default")]
    pub(super) name: Option<String>,
    /// The defaults of all brokers
    #[arg(long)]
    pub(super) default: bool,
}

impl Subject {
    /// The resource that the command line selects. `None` if neither a name nor `--default` is given.
    pub(super) fn resource(&self) -> Result<Option<ConfigResource>> {
        match (self.kind, &self.name, self.default) {
            (ResourceType::Broker, None, true) => Ok(Some(ConfigResource::new(self.kind, ""))),
            (kind, _, true) => bail!("a {} has no default; --default is only for brokers", kind.name()),
            (kind, Some(name), _) if kind.is_of_node() && name.parse::<i32>().is_err() => {
                bail!("a broker is named by its id, not {name:?}; see `klamm cluster describe`")
            }
            (kind, Some(name), false) if !name.is_empty() => Ok(Some(ConfigResource::new(kind, name.clone()))),
            (kind, Some(_), false) => bail!("the name of the {} is empty", kind.name()),
            (_, None, false) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(kind: ResourceType, name: Option<&str>, default: bool) -> Result<Option<ConfigResource>> {
        let name = name.map(str::to_owned);
        Subject { kind, name, default }.resource()
    }

    #[test]
    fn only_brokers_have_defaults_and_numeric_names() {
        let all = resource(ResourceType::Broker, None, true).unwrap().unwrap();
        assert_eq!((all.name(), all.broker()), ("", None));
        let one = resource(ResourceType::Broker, Some("3"), false).unwrap().unwrap();
        assert_eq!(one.broker(), Some(3));
        let topic = resource(ResourceType::Topic, Some("3"), false).unwrap().unwrap();
        assert_eq!(topic.broker(), None);
        assert_eq!(resource(ResourceType::Group, None, false).unwrap(), None);
        resource(ResourceType::Topic, None, true).unwrap_err();
        resource(ResourceType::Broker, Some("b1"), false).unwrap_err();
        resource(ResourceType::Topic, Some(""), false).unwrap_err();
    }
}
