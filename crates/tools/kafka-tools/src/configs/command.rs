//! The options of `kafka-configs`, and the choice of its action.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use super::entities::Entities;
use super::{quotas, resources};
use crate::toolkit::report::write_line;
use anyhow::{Result, bail};

use crate::toolkit::connect::{BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::exception_of;
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};
use admin::controllers::USE_A_BROKER;
use admin::error_advice::Refusal;
use admin::printable::printable;
use admin::text_files::read_properties;
use terminal::output::note;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    BOOTSTRAP_CONTROLLER,
    COMMAND_CONFIG,
    flag("alter", "Alter the configurations of an entity."),
    flag("describe", "Describe the configurations of an entity."),
    flag("all", "Describe all configurations, defaults included."),
    value(
        "entity-type",
        "type",
        "topics, clients, users, brokers, broker-loggers, ips, client-metrics or groups.",
    ),
    value("entity-name", "name", "The name of the entity."),
    flag("entity-default", "The defaults of clients, users, brokers or ips."),
    value("add-config", "k1=v1,k2=[v1,v2]", "Configurations to set."),
    value("add-config-file", "file", "A file of configurations to set."),
    value("delete-config", "k1,k2", "Configurations to delete."),
    flag("force", "Delete a SCRAM credential even if a node logs in with it."),
    value("topic", "topic", "The topic's name."),
    value("client", "client", "The client's id."),
    flag("client-defaults", "The defaults of all clients."),
    value("user", "user", "The user's principal."),
    flag("user-defaults", "The defaults of all users."),
    value("broker", "broker", "The broker's id."),
    flag("broker-defaults", "The defaults of all brokers."),
    value(
        "broker-logger",
        "broker",
        "The id of the node whose log levels are meant.",
    ),
    flag("ip-defaults", "The defaults of all IP addresses."),
    value("ip", "ip", "The IP address."),
    value("group", "group", "The group's id."),
    value("client-metrics", "name", "The name of the client metrics resource."),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let entities = check(options)?;
    match execute(options, &entities).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is::<Refusal>() => {
            // The values of `--add-config` are hidden, because they can contain passwords.
            let line = options
                .values("add-config")
                .fold(options.line(), |line, added| line.replace(added, "[hidden]"));
            note(&format!(
                "Error while executing config command with args '{}'\n{}",
                line,
                exception_of(&error)
            ));
            Ok(ExitCode::FAILURE)
        }
        Err(error) => Err(error),
    }
}

fn check(options: &Options) -> Result<Entities> {
    if options.given(&["alter", "describe"]).count() != 1 {
        return Err(UsageError::of(
            "Command must include exactly one action: --describe, --alter",
        ));
    }
    options.forbid("describe", &["add-config", "delete-config"])?;
    let entities = Entities::of(options)?;
    if options.has("alter") {
        if options.has("add-config") && options.has("add-config-file") {
            bail!("Only one of --add-config or --add-config-file must be specified");
        }
        if !options.has_any(&["add-config", "add-config-file", "delete-config"]) {
            bail!("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter");
        }
    }
    Ok(entities)
}

async fn execute(options: &Options, entities: &Entities) -> Result<()> {
    let connection = connection(options)?;
    let kind = entities.first();
    if connection.is_to_controllers() && kind.resource_type().is_none() {
        bail!(
            "--bootstrap-controller doesn't work for {}; {USE_A_BROKER}",
            kind.name()
        );
    }
    if options.has("describe") {
        return match kind.resource_type() {
            Some(resource_type) => resources::describe(resource_type, entities, options.has("all"), &connection).await,
            None => quotas::describe(entities, &connection).await,
        };
    }
    if entities.types.len() != entities.names.len() {
        bail!("An entity name must be specified for every entity type");
    }
    let added = added(options)?;
    let deleted: Vec<String> = options
        .values("delete-config")
        .flat_map(|keys| keys.split(','))
        .map(|key| key.trim().to_owned())
        .collect();
    let name = entities.name().unwrap_or_default();
    match kind.resource_type() {
        Some(resource_type) => resources::alter(resource_type, name, &added, &deleted, &connection).await?,
        None => quotas::alter(entities, &added, &deleted, options.has("force"), &connection).await?,
    }
    write_line(&match printable(name).as_ref() {
        "" => format!("Completed updating default config for {} in the cluster.", kind.name()),
        name => format!("Completed updating config for {} {name}.", kind.singular()),
    })
}

/// The configurations to set, from the command line and the file.
fn added(options: &Options) -> Result<BTreeMap<String, String>> {
    let mut added = BTreeMap::new();
    if let Some(file) = options.value("add-config-file")? {
        let properties = read_properties(Path::new(file))?;
        added.extend(properties.iter().map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
    if let Some(text) = options.value("add-config")? {
        added.extend(parse_assignments(text)?);
    }
    let is_known = |letter: char| letter.is_ascii_alphanumeric() || "$._-".contains(letter);
    if let Some(key) = added.keys().find(|key| !key.chars().all(is_known)) {
        bail!("Invalid character found for config key: {key}");
    }
    Ok(added)
}

/// Parses `k1=v1,k2=[v1,v2]`. Commas and equals signs within brackets belong to the value.
fn parse_assignments(text: &str) -> Result<BTreeMap<String, String>> {
    let mut parts = vec![String::new()];
    let mut brackets = 0_u32;
    for letter in text.chars() {
        match letter {
            '[' => brackets += 1,
            ']' => brackets = brackets.saturating_sub(1),
            ',' if brackets == 0 => parts.push(String::new()),
            other => {
                if let Some(part) = parts.last_mut() {
                    // An equals sign within brackets must not split the value, so replace it with a placeholder. The
                    // sign is restored below.
                    part.push(if other == '=' && brackets > 0 {
                        WITHIN_BRACKETS
                    } else {
                        other
                    });
                }
            }
        }
    }
    // Like Java's split, drop empty parts at the end.
    while parts.len() > 1 && parts.last().is_some_and(String::is_empty) {
        parts.pop();
    }
    let mut assignments = BTreeMap::new();
    for part in &parts {
        let mut halves = part.split('=').map(str::trim);
        let (Some(key), Some(value), None) = (halves.next(), halves.next(), halves.next()) else {
            bail!(
                "requirement failed: Invalid entity config: all configs to be added must be in the format \
                 \"key=val\" or  \"key=[val1,val2]\" to group values which contain commas."
            );
        };
        assignments.insert(key.to_owned(), value.replace(WITHIN_BRACKETS, "="));
    }
    Ok(assignments)
}

/// The placeholder for an equals sign within brackets during parsing. No configuration contains this character.
const WITHIN_BRACKETS: char = '\u{0}';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_be_empty_or_have_commas_in_brackets() {
        let read = parse_assignments("a=1, b = [x,y] ,c=,d=[password=p,iterations=8]").unwrap();
        let value = |key: &str| read.get(key).map(String::as_str);
        assert_eq!(value("a"), Some("1"));
        assert_eq!(value("b"), Some("x,y"));
        assert_eq!(value("c"), Some(""));
        assert_eq!(value("d"), Some("password=p,iterations=8"));
        assert_eq!(parse_assignments("a=1,").unwrap().len(), 1);
        for bad in ["a", "a=1,b", "a=1=2"] {
            parse_assignments(bad).unwrap_err();
        }
    }

    fn refused(line: &str) -> String {
        let line = format!("--bootstrap-server a:1 {line}");
        let options = Options::parse(OPTIONS, line.split_whitespace().map(str::to_owned).collect()).unwrap();
        check(&options).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn an_action_an_entity_and_a_change_are_required() {
        assert_eq!(refused("--describe --topic t"), "");
        assert_eq!(refused("--alter --topic t --add-config a=b"), "");
        assert!(refused("--topic t").starts_with("Command must include exactly one action"));
        assert!(refused("--alter --topic t").starts_with("At least one of --add-config"));
        assert!(refused("--describe --topic t --add-config a=b").contains("can't be used"));
        assert!(refused("--alter --topic t --add-config a=b --add-config-file f").starts_with("Only one of"));
    }
}
