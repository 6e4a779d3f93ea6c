//! Quotas of users, clients and IP addresses, with DescribeClientQuotas and AlterClientQuotas.

use std::collections::BTreeMap;

use anyhow::Result;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use wire::messages::describe_client_quotas_request::ComponentData;
use wire::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};

use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::message_fields::str_bytes;

/// The quotas of users and clients.
pub const USER_QUOTAS: [&str; 4] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
];
/// The quotas of IP addresses.
pub const IP_QUOTAS: [&str; 1] = ["connection_creation_rate"];

/// Entities with their quotas. An entity maps each entity type (by its protocol name) to a name, or to `None` for the
/// default.
pub type Quotas = Vec<(BTreeMap<String, Option<String>>, BTreeMap<String, f64>)>;

/// The names of one entity type that a request asks for.
#[derive(Debug, Clone, Copy)]
pub enum NameFilter<'a> {
    /// This name.
    Exact(&'a str),
    /// The default entity.
    Default,
    /// Every name, and the default.
    Any,
}

/// Fetches the quotas of the entities that match all `filters`. `strict` excludes entities that also have another
/// entity type.
pub async fn describe_quotas(
    cluster: &mut Cluster,
    filters: &[(&str, NameFilter<'_>)],
    strict: bool,
) -> Result<Quotas> {
    const EXACT: i8 = 0;
    const DEFAULT: i8 = 1;
    const ANY: i8 = 2;
    let components = filters.iter().map(|(kind, name)| {
        let component = ComponentData::default()
            .with_match(None)
            .with_entity_type(str_bytes(kind));
        match name {
            NameFilter::Exact(name) => component.with_match_type(EXACT).with_match(Some(str_bytes(name))),
            NameFilter::Default => component.with_match_type(DEFAULT),
            NameFilter::Any => component.with_match_type(ANY),
        }
    });
    let request = DescribeClientQuotasRequest::default()
        .with_components(components.collect())
        .with_strict(strict);
    let response = cluster.call(&request).await?;
    let what = "describing quotas";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    let entries = response.entries.unwrap_or_default().into_iter().map(|entry| {
        let entity = entry.entity.into_iter();
        let entity = entity.map(|one| {
            (
                one.entity_type.to_string(),
                one.entity_name.map(|name| name.to_string()),
            )
        });
        let values = entry.values.into_iter().map(|one| (one.key.to_string(), one.value));
        (entity.collect(), values.collect())
    });
    Ok(entries.collect())
}

/// Changes the quotas of one entity. A name of `None` is the default entity, and a value of `None` removes the quota.
pub async fn alter_quotas(
    cluster: &mut Cluster,
    entity: &[(&str, Option<&str>)],
    changes: &[(&str, Option<f64>)],
) -> Result<()> {
    let request = AlterClientQuotasRequest::default().with_entries(vec![quota_entry(entity, changes)]);
    for result in cluster.call(&request).await?.entries {
        accepted("changing quotas", result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

pub(crate) fn quota_entry(entity: &[(&str, Option<&str>)], changes: &[(&str, Option<f64>)]) -> EntryData {
    let entity = entity.iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(str_bytes(kind))
            .with_entity_name(name.map(str_bytes))
    });
    let ops = changes.iter().map(|(key, value)| {
        OpData::default()
            .with_key(str_bytes(key))
            .with_value(value.unwrap_or_default())
            .with_remove(value.is_none())
    });
    EntryData::default()
        .with_entity(entity.collect())
        .with_ops(ops.collect())
}
