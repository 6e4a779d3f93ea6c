//! A broker's configuration. What is set comes before the defaults.

use std::sync::Arc;
use std::time::Duration;

use admin::configs::{ConfigEntry, ConfigResource, ResourceType, describe_each};
use maud::{Markup, html};

use crate::pages::at_hand::at_hand;
use crate::pages::caveat::caveat;
use crate::problem::Problem;
use crate::sampler::Snapshot;
use crate::ui::{self, Card, Column, Table, format};
use crate::url::Url;
use crate::visit::Visit;

/// How soon a change shows.
const MAX_AGE: Duration = Duration::from_secs(5);

/// The card with the configuration of broker `id`.
pub(super) async fn card(visit: &Visit, snapshot: &Snapshot, id: i32) -> Markup {
    if !snapshot.is_running(id) {
        return Card::default().with(Problem::missing("Only a running broker can report its configuration."));
    }
    let viewer = Arc::clone(&visit.viewer);
    let load = async move {
        let broker = [ConfigResource::new(ResourceType::Broker, id.to_string())];
        match describe_each(&mut *viewer.brokers().await?, &broker).await {
            Ok(described) => Ok(described.concat()),
            Err(error) => Err(Problem::from(error).needing("DescribeConfigs on the cluster")),
        }
    };
    let answer = at_hand(&visit.viewer, &format!("configuration of broker {id}"), MAX_AGE, load).await;
    Card::default().with(html! {
        @match answer {
            None => div.empty { (ui::loading()) },
            Some(Err(problem)) => (problem),
            Some(Ok(entries)) => (table(&visit.url, &entries)),
        }
    })
}

fn table(at: &Url, entries: &[ConfigEntry]) -> Markup {
    let mut rows: Vec<&ConfigEntry> = entries.iter().collect();
    rows.sort_by_key(|entry| entry.is_default());
    let columns = [
        Column::main("Config"),
        Column::main("Value"),
        Column::text("Source").wide(),
    ];
    Table::new(at, "Configs", "").render(columns, &rows, |entry| {
        let (key, value) = (
            format::name(&entry.key),
            format::name(entry.value.as_deref().unwrap_or_default()),
        );
        [
            html! { span.mono title=(key) { (key) } },
            html! {
                @if entry.sensitive { span.muted { "hidden" } }
                @else if value.is_empty() { span.muted { "–" } }
                @else { span.mono title=(value) { (value) } }
                (caveat(entry))
            },
            html! { span.muted[entry.is_default()] title=(entry.source) { (source(entry)) } },
        ]
    })
}

fn source(entry: &ConfigEntry) -> &'static str {
    match entry.source {
        "DYNAMIC_BROKER_CONFIG" => "Set for this broker",
        "DYNAMIC_DEFAULT_BROKER_CONFIG" => "Set for all brokers",
        "STATIC_BROKER_CONFIG" => "Set at the start",
        _ if entry.is_default() => "Default",
        other => other,
    }
}
