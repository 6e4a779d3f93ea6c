//! `kafka-cluster` (`ClusterTool`).

use std::process::ExitCode;

use admin::brokers::describe_cluster;
use admin::error_advice::accepted;
use anyhow::{Result, bail};
use terminal::output::write_line;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{BrokerId, DescribeClusterResponse, UnregisterBrokerRequest};

use crate::toolkit::columns::{padded, width};
use crate::toolkit::connect::{
    BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, connection_with, old_command_config,
};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};

pub(super) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER.or("b"),
    BOOTSTRAP_CONTROLLER.or("C"),
    COMMAND_CONFIG.or("c"),
    old_command_config("config", "property file"),
    value("id", "broker id", "unregister: the broker.").or("i"),
    flag("include-fenced-brokers", "list-endpoints: include fenced brokers."),
];

pub(super) async fn run(options: &Options) -> Result<ExitCode> {
    if options.has("config") && options.has("command-config") {
        bail!("--config and --command-config cannot be specified together.");
    }
    let [command] = options.words() else {
        return Err(UsageError::of(
            "kafka-cluster takes one of cluster-id, list-endpoints, unregister",
        ));
    };
    match command.as_str() {
        "cluster-id" => {
            let cluster = describe(options, false).await?;
            write_line(&format!("Cluster ID: {}", cluster.cluster_id.as_str()))?;
        }
        "list-endpoints" => {
            let fenced = options.has("include-fenced-brokers");
            let of_controllers = options.has(BOOTSTRAP_CONTROLLER.name);
            if fenced && of_controllers {
                bail!("The option --include-fenced-brokers is only supported with --bootstrap-server option");
            }
            let cluster = describe(options, fenced).await?;
            write_line(&table(&cluster.brokers, of_controllers))?;
        }
        "unregister" => unregister(options).await?,
        other => {
            return Err(UsageError::of(format!(
                "invalid choice: '{other}' (choose from 'cluster-id', 'unregister', 'list-endpoints')"
            )));
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn describe(options: &Options, fenced: bool) -> Result<DescribeClusterResponse> {
    let connection = connection_with(options, &["config"])?;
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

async fn unregister(options: &Options) -> Result<()> {
    let Some(id) = options.number::<i32>("id")? else {
        return Err(UsageError::of("argument --id/-i is required"));
    };
    let mut cluster = connection_with(options, &["config"])?.connect().await?;
    if cluster.version_of::<UnregisterBrokerRequest>().is_none() {
        return write_line("The target cluster does not support the broker unregistration API.");
    }
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(id));
    let response = cluster.call(&request).await?;
    let what = format!("unregistering broker {id}");
    accepted(&what, response.error_code, response.error_message.as_deref())?;
    write_line(&format!("Broker {id} is no longer registered."))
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
