//! The page `/topic?name=N&tab=T`.

use maud::{Markup, html};

use super::{absent, configs, head, partitions, traffic};
use crate::messages;
use crate::pages::topics::Summary;
use crate::pages::{access, groups, schemas};
use crate::ui::{self, Icon, Page, Section, Tone, format};
use crate::url;
use crate::visit::Visit;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tab {
    Messages,
    Partitions,
    Groups,
    Schemas,
    Configs,
    Acls,
}

/// Each tab with its value in the URL and its label.
const TABS: [(Tab, Option<&str>, &str); 6] = [
    (Tab::Messages, None, "Messages"),
    (Tab::Partitions, Some("partitions"), "Partitions"),
    (Tab::Groups, Some("groups"), "Groups"),
    (Tab::Schemas, Some("schemas"), "Schemas"),
    (Tab::Configs, Some("configs"), "Configs"),
    (Tab::Acls, Some("acls"), "ACLs"),
];

/// A topic with one of its tabs.
pub(crate) async fn page(visit: &Visit) -> Page {
    let name = visit.url.get("name").unwrap_or_default();
    let page = Page::new(Section::Topics, if name.is_empty() { "Topic" } else { name });
    let snapshot = match absent::snapshot_with(visit, name).await {
        Ok(snapshot) => snapshot,
        Err(problem) => return absent::page(page, visit, name, Some(&problem)),
    };
    let Some(topic) = snapshot.topic(name) else {
        return absent::page(page, visit, name, None);
    };
    let open = TABS.iter().find(|(_, value, _)| *value == visit.url.get("tab"));
    let open = open.map_or(Tab::Messages, |(tab, ..)| *tab);
    let summary = Summary::of(&snapshot, topic);
    let mut page = page.actions(actions(visit, &summary));
    let gathered = async { tokio::join!(configs::load(visit, name), traffic::load(visit, &snapshot, Some(topic))) };
    let ((entries, traffic), content) = tokio::join!(gathered, async {
        match open {
            Tab::Messages => Some(messages::tab(visit, &mut page).await),
            Tab::Partitions => Some(page.live("topic-partitions", partitions::tab(visit, &snapshot, topic))),
            Tab::Groups => {
                let card = groups::of_topic(visit, name).await;
                Some(page.live("topic-groups", card))
            }
            Tab::Schemas => {
                let cards = Box::pin(schemas::tab(visit, name)).await;
                Some(page.live("topic-schemas", cards))
            }
            Tab::Acls => {
                let cards = access::of_topic(visit, name).await;
                Some(page.live("topic-acls", cards))
            }
            Tab::Configs => None,
        }
    });
    let content = content.unwrap_or_else(|| configs::tab(visit, &mut page, name, entries.as_ref()));
    let figures = head::figures(&summary, snapshot.stored(name), entries.as_ref());
    let body = html! {
        (absent::place(&mut page, name))
        div.topic-head {
            (page.live("topic-figures", figures))
            (page.live("topic-traffic", head::chart(&summary, &traffic)))
        }
        (page.live("topic-tabs", tabs(&summary, open)))
        (content)
    };
    let badges = html! {
        (summary.health.badge())
        @if topic.internal { (ui::badge(Tone::Plain, "Internal")) }
        (head::survival(topic, entries.as_ref()))
    };
    page.beside_title(badges).body(body)
}

/// Brokers write the internal topics themselves, so those get no actions.
fn actions(visit: &Visit, topic: &Summary<'_>) -> Markup {
    let subject = [("topic", topic.name)];
    html! {
        @if !topic.is_internal {
            (ui::action(visit, "produce", &subject, Icon::Send, "Produce"))
            (ui::action(visit, "add-partitions", &subject, Icon::Plus, "Add partitions"))
            (ui::action_icon(visit, "empty-topic", &subject, Icon::Eraser, "Empty topic"))
            (ui::action_icon(visit, "delete-topic", &subject, Icon::Trash, "Delete topic"))
        }
    }
}

fn tabs(topic: &Summary<'_>, open: Tab) -> Markup {
    let page = url::topic(topic.name);
    ui::tabs(TABS.map(|(tab, value, label)| {
        let count = match tab {
            Tab::Partitions => Some(topic.partitions),
            Tab::Groups => topic.readers.map(|readers| readers.groups),
            Tab::Messages | Tab::Schemas | Tab::Configs | Tab::Acls => None,
        };
        let label = html! { (label) @if let Some(count) = count { " " span.tab-count { (format::exact(count)) } } };
        (
            label,
            value.map_or_else(|| page.clone(), |value| page.with("tab", value)),
            tab == open,
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_topics_of_users_have_actions_and_only_with_changes_turned_on() {
        let mut visit = Visit::of("/topic?name=orders");
        let mut topic = Summary {
            name: "orders",
            ..Summary::default()
        };
        assert!(actions(&visit, &topic).0.contains("do=delete-topic&amp;topic=orders"));
        topic.is_internal = true;
        assert_eq!(actions(&visit, &topic).0, "");
        (topic.is_internal, visit.may_write) = (false, false);
        assert_eq!(actions(&visit, &topic).0, "");
    }
}
