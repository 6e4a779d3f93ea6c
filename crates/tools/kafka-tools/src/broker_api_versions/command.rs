//! Asks each broker for its API versions, and prints them with the versions that Kafka's client can use.

use std::collections::BTreeMap;
use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::printable::printable;
use anyhow::Result;
use client::ApiRange;
use terminal::output::write_line;

use super::api_names::CLIENT_APIS;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::options::{OptionSpec, Options};

pub(crate) const OPTIONS: &[OptionSpec] = &[BOOTSTRAP_SERVER, COMMAND_CONFIG];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    options.require(&["bootstrap-server"])?;
    print_versions(&connection(options)?).await?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the versions of each broker, or of each controller if the connection is to those.
pub(crate) async fn print_versions(connection: &Connection) -> Result<()> {
    let mut brokers = Brokers::reach(connection).await?;
    let listed = if brokers.are_controllers() {
        Vec::new()
    } else {
        brokers.refresh(Some(&[])).await?.brokers
    };
    let racks: BTreeMap<i32, String> = listed
        .iter()
        .filter_map(|broker| Some((broker.node_id.0, broker.rack.as_ref()?.to_string())))
        .collect();
    for broker in brokers.ids() {
        let rack = printable(racks.get(&broker).map_or("null", String::as_str));
        let address = brokers.address(broker).unwrap_or_default();
        let name = format!("{address} (id: {broker} rack: {rack} isFenced: false)");
        let text = match brokers.ranges(broker).await {
            Ok(ranges) => versions(&ranges),
            Err(error) => format!("ERROR: {error:#}"),
        };
        write_line(&format!("{name} -> {text}"))?;
    }
    Ok(())
}

/// Formats a broker's version range for each API, with the newest version that Kafka's client can use. APIs that the
/// broker lacks are listed, too.
fn versions(ranges: &[ApiRange]) -> String {
    let mut texts: BTreeMap<i16, String> = BTreeMap::new();
    for range in ranges {
        let served = if range.min == range.max {
            range.min.to_string()
        } else {
            format!("{} to {}", range.min, range.max)
        };
        let known = CLIENT_APIS.iter().find(|api| api.key == range.key);
        let text = match known {
            None => format!("UNKNOWN({}): {served}", range.key),
            Some(api) => {
                let usable = if api.max < range.min {
                    "unusable: node too new".to_owned()
                } else if range.max < api.min {
                    "unusable: node too old".to_owned()
                } else {
                    format!("usable: {}", api.max.min(range.max))
                };
                format!("{}({}): {served} [{usable}]", api.name, api.key)
            }
        };
        texts.insert(range.key, text);
    }
    for api in &CLIENT_APIS {
        texts
            .entry(api.key)
            .or_insert_with(|| format!("{}({}): UNSUPPORTED", api.name, api.key));
    }
    let texts: Vec<String> = texts.into_values().collect();
    format!("(\n\t{}\n)", texts.join(",\n\t"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_is_usable_unknown_or_unsupported() {
        let range = |key, min, max| ApiRange { key, min, max };
        let text = versions(&[range(0, 0, 13), range(1, 4, 4), range(999, 0, 1)]);
        assert!(
            text.starts_with("(\n\tProduce(0): 0 to 13 [usable: 13],\n\tFetch(1): 4 [usable: 4],\n\t"),
            "{text}"
        );
        assert!(text.ends_with(",\n\tUNKNOWN(999): 0 to 1\n)"), "{text}");
        assert!(text.contains("ListOffsets(2): UNSUPPORTED"), "{text}");
    }
}
