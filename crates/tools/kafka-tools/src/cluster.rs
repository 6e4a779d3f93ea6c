//! `kafka-cluster` (`ClusterTool`).

use std::process::ExitCode;

use admin::brokers::describe_cluster;
use admin::connection::Connection;
use admin::error_advice::accepted;
use admin::quorum::describe_quorum;
use anyhow::{Result, bail};
use terminal::output::note;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{BrokerId, DescribeClusterResponse, UnregisterBrokerRequest, UnregisterControllerRequest};

use crate::broker_api_versions::print_versions;
use crate::toolkit::columns::{padded, width};
use crate::toolkit::connect::{
    BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, connection_with, old_command_config,
};
use crate::toolkit::options::{OptionSpec, Options, Subcommand, UsageError, flag, subcommand, value};
use crate::toolkit::report::write_line;

pub(super) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER.or("b"),
    BOOTSTRAP_CONTROLLER.or("C"),
    COMMAND_CONFIG.or("c"),
    old_command_config("config", "property file"),
    value("id", "node id", "unregister, unregister-controller: the node.").or("i"),
    flag("include-fenced-brokers", "list-endpoints: include fenced brokers."),
];

#[derive(Clone, Copy)]
enum Command {
    ClusterId,
    ListEndpoints,
    ApiVersions,
    Unregister,
    UnregisterController,
}

const COMMANDS: [Subcommand<Command>; 5] = [
    subcommand(Command::ClusterId, "cluster-id", &[]),
    subcommand(Command::ListEndpoints, "list-endpoints", &["include-fenced-brokers"]),
    subcommand(Command::ApiVersions, "api-versions", &[]),
    subcommand(Command::Unregister, "unregister", &["id"]),
    subcommand(Command::UnregisterController, "unregister-controller", &["id"]),
];

pub(super) async fn run(options: &Options) -> Result<ExitCode> {
    if options.has("config") && options.has("command-config") {
        bail!("--config and --command-config cannot be specified together.");
    }
    let command = options.subcommand(&COMMANDS)?;
    let connection = &connection_with(options, &["config"])?;
    let id = options.number::<i32>("id")?;
    let id = id.ok_or_else(|| UsageError::of("argument --id/-i is required"));
    write_line(&match command {
        Command::ClusterId => format!("Cluster ID: {}", describe(connection, false).await?.cluster_id.as_str()),
        Command::ListEndpoints => {
            let (fenced, of_controllers) = (options.has("include-fenced-brokers"), connection.is_to_controllers());
            if fenced && of_controllers {
                bail!("The option --include-fenced-brokers is only supported with --bootstrap-server option");
            }
            table(&describe(connection, fenced).await?.brokers, of_controllers)
        }
        Command::ApiVersions => return print_versions(connection).await.map(|()| ExitCode::SUCCESS),
        Command::Unregister => {
            let id = id?;
            let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(id));
            let response = connection.call(&request).await?;
            let what = format!("unregistering broker {id}");
            accepted(&what, response.error_code, response.error_message.as_deref())?;
            format!("Broker {id} is no longer registered.")
        }
        Command::UnregisterController => {
            let id = id?;
            let quorum = describe_quorum(&mut connection.connect().await?).await;
            unregister_controller(connection, id).await?;
            if quorum.is_ok_and(|it| {
                !it.replicas
                    .iter()
                    .any(|known| known.node == id && known.address.is_some())
            }) {
                note(&format!(
                    "Nothing has changed, because the metadata quorum had no controller {id}."
                ));
            }
            format!("Controller {id} is no longer registered.")
        }
    })?;
    Ok(ExitCode::SUCCESS)
}

async fn describe(connection: &Connection, fenced: bool) -> Result<DescribeClusterResponse> {
    let mut response = describe_cluster(&mut connection.connect().await?, fenced).await?;
    response.brokers.sort_by_key(|broker| broker.broker_id.0);
    Ok(response)
}

fn table(brokers: &[DescribeClusterBroker], of_controllers: bool) -> String {
    const STATE_COLUMN: usize = 4;
    let longest = |texts: Vec<&str>, without: usize| if texts.is_empty() { without } else { width(0, texts) };
    let hosts = longest(brokers.iter().map(|broker| broker.host.as_str()).collect(), 100);
    let racks = longest(brokers.iter().filter_map(|broker| broker.rack.as_deref()).collect(), 10);
    let widths = [10, hosts, 10, racks, 10, 15];
    let line = |cells: [&str; 6]| {
        let mut columns = Vec::from_iter(cells.into_iter().zip(widths));
        if of_controllers {
            columns.remove(STATE_COLUMN);
        }
        padded(columns)
    };
    let mut lines = vec![line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])];
    for broker in brokers {
        lines.push(line([
            &broker.broker_id.0.to_string(),
            &broker.host,
            &broker.port.to_string(),
            broker.rack.as_deref().unwrap_or("null"),
            if broker.is_fenced { "fenced" } else { "unfenced" },
            if of_controllers { "controller" } else { "broker" },
        ]));
    }
    lines.join("\n")
}

pub(super) async fn unregister_controller(connection: &Connection, id: i32) -> Result<()> {
    let request = UnregisterControllerRequest::default().with_controller_id(id);
    let response = connection.call(&request).await?;
    let what = format!("unregistering controller {id}");
    accepted(&what, response.error_code, response.error_message.as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::protocol::StrBytes;

    #[test]
    fn the_columns_are_as_wide_as_the_hosts_and_racks() {
        let broker = DescribeClusterBroker::default()
            .with_broker_id(BrokerId(1))
            .with_host(StrBytes::from_static_str("kafka-1"))
            .with_port(9092)
            .with_rack(Some(StrBytes::from_static_str("r1")));
        assert_eq!(
            table(&[broker], false),
            "ID         HOST    PORT       RACK STATE      ENDPOINT_TYPE  \
             \n1          kafka-1 9092       r1 unfenced   broker         "
        );
    }
}
