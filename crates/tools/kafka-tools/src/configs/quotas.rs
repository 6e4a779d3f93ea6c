//! Quotas of clients, users and IP addresses, with DescribeClientQuotas and AlterClientQuotas.

use std::collections::BTreeMap;

use admin::connection::{Cluster, Connection};
use admin::printable::printable;
use admin::quotas::{IP_QUOTAS, NameFilter, Quotas, USER_QUOTAS, alter_quotas, describe_quotas};
use anyhow::{Result, bail};
use terminal::output::write_line;
use wire::messages::DescribeUserScramCredentialsRequest;

use super::entities::{Entities, EntityType};
use super::scram;

/// The type's name in the protocol.
fn wire_name(kind: EntityType) -> &'static str {
    match kind {
        EntityType::Users => "user",
        EntityType::Clients => "client-id",
        _ => "ip",
    }
}

pub(super) async fn describe(entities: &Entities, connection: &Connection) -> Result<()> {
    if entities.names.len() > entities.types.len() {
        bail!("More entity names specified than entity types");
    }
    let mut cluster = connection.connect().await?;
    for (entity, values) in quotas(&mut cluster, entities).await? {
        let named = ["user", "client-id", "ip"].iter().filter_map(|kind| {
            let name = entity.get(*kind)?;
            let kind = if *kind == "user" { "user-principal" } else { kind };
            Some(match name {
                Some(name) => format!("{kind} '{}'", printable(name)),
                None => format!("the default {kind}"),
            })
        });
        let values = values
            .iter()
            .map(|(key, value)| format!("{key}={}", java_double(*value)));
        write_line(&format!(
            "Quota configs for {} are {}",
            named.collect::<Vec<_>>().join(", "),
            values.collect::<Vec<_>>().join(", ")
        ))?;
    }
    let of_users = entities.types == [EntityType::Users] && !entities.names.iter().any(String::is_empty);
    // A cluster that doesn't support DescribeUserScramCredentials has no SCRAM credentials to show.
    if of_users && cluster.version_of::<DescribeUserScramCredentialsRequest>().is_some() {
        scram::describe(&mut cluster, entities.name()).await?;
    }
    Ok(())
}

/// Fetches the quotas of `entities`. The filter is strict, so it excludes entities that also have another entity type.
async fn quotas(cluster: &mut Cluster, entities: &Entities) -> Result<Quotas> {
    let filters = entities.types.iter().enumerate().map(|(at, kind)| {
        let name = match entities.names.get(at).map(String::as_str) {
            Some("") => NameFilter::Default,
            Some(name) => NameFilter::Exact(name),
            None => NameFilter::Any,
        };
        (wire_name(*kind), name)
    });
    describe_quotas(cluster, &filters.collect::<Vec<_>>(), true).await
}

pub(super) async fn alter(
    entities: &Entities,
    added: &BTreeMap<String, String>,
    deleted: &[String],
    force: bool,
    connection: &Connection,
) -> Result<()> {
    if entities.types == [EntityType::Users] && added.keys().chain(deleted).any(|key| scram::is_mechanism(key)) {
        return scram::alter(entities.name().unwrap_or_default(), added, deleted, force, connection).await;
    }
    check(entities, added, deleted)?;
    let mut cluster = connection.connect().await?;
    let held = quotas(&mut cluster, entities).await?;
    let held = held.first().map(|(_, values)| values);
    let missing: Vec<&str> = deleted
        .iter()
        .filter(|key| held.is_none_or(|held| !held.contains_key(*key)))
        .map(String::as_str)
        .collect();
    if !missing.is_empty() {
        bail!("Invalid config(s): {}", missing.join(","));
    }
    let mut ops = Vec::new();
    for (key, value) in added {
        let Ok(number) = value.parse::<f64>() else {
            bail!("Cannot parse quota configuration value for {key}: {value}");
        };
        ops.push((key.as_str(), Some(number)));
    }
    ops.extend(deleted.iter().map(|key| (key.as_str(), None)));
    let entity = entities.types.iter().zip(&entities.names).map(|(kind, name)| {
        let name = Some(name.as_str()).filter(|name| !name.is_empty());
        (wire_name(*kind), name)
    });
    alter_quotas(&mut cluster, &entity.collect::<Vec<_>>(), &ops).await
}

/// Fails if an added or deleted configuration key isn't valid for the entity type.
fn check(entities: &Entities, added: &BTreeMap<String, String>, deleted: &[String]) -> Result<()> {
    let kind = entities.first();
    let keys = added.keys().chain(deleted).map(String::as_str);
    let (known, what): (&[&str], &str) = if kind == EntityType::Ips {
        (&IP_QUOTAS, "connection quota")
    } else {
        (&USER_QUOTAS, "quota")
    };
    let unknown: Vec<&str> = keys.filter(|key| !known.contains(key)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let name = kind.name();
    if kind == EntityType::Users && entities.types.len() == 1 {
        bail!(
            "Only quota and SCRAM credential configs can be added for '{name}' using --bootstrap-server. Unexpected config names: {unknown:?}"
        );
    }
    bail!(
        "Only {what} configs can be added for '{name}' using --bootstrap-server. Unexpected config names: {}",
        unknown.join(",")
    )
}

/// Formats a number like a Java double: always with a decimal point, and with an exponent from ten million on.
fn java_double(value: f64) -> String {
    let magnitude = value.abs();
    if value == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{value:?}");
    }
    let text = format!("{value:e}");
    match text.split_once('e') {
        Some((mantissa, exponent)) if mantissa.contains('.') => format!("{mantissa}E{exponent}"),
        Some((mantissa, exponent)) => format!("{mantissa}.0E{exponent}"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_java_prints_them() {
        assert_eq!(
            [1024.0, 0.0, 1e7, 1.5e10, 0.5].map(java_double),
            ["1024.0", "0.0", "1.0E7", "1.5E10", "0.5"]
        );
    }

    #[test]
    fn an_entity_accepts_only_quotas_of_its_type() {
        let refused = |kind, key: &str| {
            let entities = Entities {
                types: vec![kind],
                names: vec!["x".to_owned()],
            };
            check(&entities, &BTreeMap::from([(key.to_owned(), "1".to_owned())]), &[]).is_err()
        };
        assert!(!refused(EntityType::Users, "producer_byte_rate"));
        assert!(!refused(EntityType::Ips, "connection_creation_rate"));
        assert!(refused(EntityType::Ips, "producer_byte_rate"));
        assert!(refused(EntityType::Clients, "SCRAM-SHA-256"));
        assert!(refused(EntityType::Users, "SCRAM-SHA-256"));
    }
}
