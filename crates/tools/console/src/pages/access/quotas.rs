//! The table of quotas.

use std::collections::BTreeMap;

use admin::quotas::Quotas;
use maud::{Markup, html};

use super::page::no_match;
use crate::command_line::CommandLine;
use crate::ui::{self, Column, Icon, Table, format};
use crate::visit::Visit;

/// The types of entities, by their names in the protocol, with their labels.
const ENTITIES: [(&str, &str); 3] = [("user", "user"), ("client-id", "client id"), ("ip", "address")];

/// One row for each quota of each entity.
pub(super) fn table(visit: &Visit, quotas: &Quotas) -> Markup {
    if quotas.is_empty() {
        let line = CommandLine::new(&visit.viewer, ["quota", "set"]).name("producer_byte_rate=10MB");
        let text = html! {
            p { "Limits for users, client ids and addresses appear here." }
            (ui::command(line.option("--user", "alice")))
        };
        return ui::empty(Icon::Inbox, "No quotas", text);
    }
    let table = Table::new(&visit.url, "Quotas", "entity");
    let mut rows = Vec::new();
    for (entity, values) in quotas {
        rows.extend(
            values
                .iter()
                .map(|(key, value)| (entity_text(entity), key.as_str(), *value)),
        );
    }
    rows.retain(|(entity, key, _)| table.matches(entity) || table.matches(key));
    match table.sort_key() {
        "quota" => table.sort(&mut rows, |(entity, key, _)| (*key, entity.clone())),
        _ => table.sort(&mut rows, |(entity, ..)| entity.clone()),
    }
    if rows.is_empty() {
        return no_match("quota");
    }
    let columns = [
        Column::main("Applies to").by("entity"),
        Column::text("Quota").by("quota").wide(),
        Column::number("Limit per broker"),
    ];
    table.render(columns, &rows, |(entity, key, value)| {
        [
            html! { (entity) code.on-phone.muted { (format::name(key)) } },
            html! { code { (format::name(key)) } },
            html! { span title=(value) { (limit(key, *value)) } },
        ]
    })
}

fn entity_text(entity: &BTreeMap<String, Option<String>>) -> String {
    let parts = ENTITIES.iter().filter_map(|(kind, label)| {
        Some(match entity.get(*kind)? {
            Some(name) => format!("{label} {}", format::name(name)),
            None => format!("every other {label}"),
        })
    });
    Vec::from_iter(parts).join(", with ")
}

fn limit(key: &str, value: f64) -> String {
    match key {
        "producer_byte_rate" | "consumer_byte_rate" => format!("{}/s", format::short_bytes(value)),
        "request_percentage" => format!("{} % of a thread", format::short(value)),
        "controller_mutation_rate" => format!("{} partitions/s", format::short(value)),
        "connection_creation_rate" => format!("{} connections/s", format::short(value)),
        _ => format::short(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_quota_has_its_entity_and_its_unit() {
        let entity = [
            ("user".to_owned(), Some("alice".to_owned())),
            ("client-id".to_owned(), None),
        ];
        let quotas = vec![(entity.into(), [("producer_byte_rate".to_owned(), 12.5e6)].into())];
        let shown = table(&Visit::of("/access?tab=quotas"), &quotas).into_string();
        assert!(shown.contains("user alice, with every other client id"), "{shown}");
        assert!(shown.contains("12.5 MB/s"), "{shown}");
    }
}
