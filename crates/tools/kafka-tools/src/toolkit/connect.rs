//! Makes a connection from `--bootstrap-server` or `--bootstrap-controller`, and `--command-config`.

use std::path::Path;
use std::time::Duration;

use admin::advice;
use admin::command_config;
use admin::connection::Connection;
use anyhow::{Context as _, Result};
use config::Properties;
use terminal::output::note;

use super::options::{OptionSpec, Options, UsageError, value};

/// The default request timeout of Kafka's admin client.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The option `--bootstrap-server`, which gives the addresses of brokers.
pub(crate) const BOOTSTRAP_SERVER: OptionSpec = value(
    "bootstrap-server",
    "server to connect to",
    "The brokers to connect to: HOST1:PORT1,HOST2:PORT2.",
);

/// The option `--bootstrap-controller`, which gives the addresses of controllers.
pub(crate) const BOOTSTRAP_CONTROLLER: OptionSpec = value(
    "bootstrap-controller",
    "controller to connect to",
    "The controllers to connect to, instead of brokers: HOST1:PORT1,HOST2:PORT2.",
);

/// The option `--command-config`, which names a file of client properties.
pub(crate) const COMMAND_CONFIG: OptionSpec = value(
    "command-config",
    "property file",
    "A file of client properties. TLS, SASL and request.timeout.ms have an effect. Default: $KLAMM_COMMAND_CONFIG.",
);

/// A deprecated name of `--command-config`.
pub(crate) const fn old_command_config(name: &'static str, described: &'static str) -> OptionSpec {
    value(name, described, "(DEPRECATED) Same as --command-config.")
}

/// The connection for these options.
pub(crate) fn connection(options: &Options) -> Result<Connection> {
    connection_with(options, &[])
}

/// Like `connection`, for a tool that also accepts `old_names` as deprecated names of `--command-config`.
pub(crate) fn connection_with(options: &Options, old_names: &[&str]) -> Result<Connection> {
    let to_controllers = options.has(BOOTSTRAP_CONTROLLER.name);
    if to_controllers && options.has(BOOTSTRAP_SERVER.name) {
        return Err(UsageError::of(
            "Only one of --bootstrap-server or --bootstrap-controller can be specified",
        ));
    }
    let name = if to_controllers {
        BOOTSTRAP_CONTROLLER.name
    } else {
        BOOTSTRAP_SERVER.name
    };
    let bootstrap = options.value(name)?.unwrap_or_default();
    if bootstrap.trim().is_empty() {
        return Err(UsageError::of(format!("Missing required argument \"[{name}]\"")));
    }
    let file = options.value(options.given(old_names).next().unwrap_or(COMMAND_CONFIG.name))?;
    let properties = command_config::read(file.map(Path::new))?;
    let connection = Connection::to(bootstrap.to_owned(), timeout_of(&properties)?).with_security(&properties)?;
    let connection = if to_controllers {
        connection.via_controllers()
    } else {
        connection
    };
    advice::refer_to(&connection);
    Ok(connection)
}

/// Reads the request timeout. Apart from TLS and SASL, it is the only supported property of Kafka's admin client.
fn timeout_of(properties: &Properties) -> Result<Duration> {
    let mut timeout = REQUEST_TIMEOUT;
    // `kafka-metadata-quorum add-controller` takes the whole configuration of a node.
    let is_of_node = properties.get("process.roles").is_some();
    for (key, value) in properties.iter() {
        match key {
            "request.timeout.ms" => {
                let millis = value
                    .trim()
                    .parse()
                    .with_context(|| format!("{key}={value} isn't a number"))?;
                timeout = Duration::from_millis(millis);
            }
            _ if is_of_node || command_config::reads(key) => {}
            _ => note(&format!(
                "warning: {} has no effect in this tool and is ignored",
                config::shown_key(key)
            )),
        }
    }
    Ok(timeout)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeout(text: &str) -> Result<Duration> {
        timeout_of(&Properties::parse(text))
    }

    #[test]
    fn the_timeout_must_be_a_number() {
        assert_eq!(
            timeout("client.id=a\nrequest.timeout.ms=500\n").unwrap(),
            Duration::from_millis(500)
        );
        assert_eq!(timeout("security.protocol=PLAINTEXT").unwrap(), REQUEST_TIMEOUT);
        timeout("request.timeout.ms=soon").unwrap_err();
    }
}
