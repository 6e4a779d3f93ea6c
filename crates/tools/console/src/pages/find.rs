//! The answers of the palette: topics, groups, nodes and pages by name, the best matches first.

use maud::Markup;

use crate::ui::palette::{self, Found};
use crate::ui::{Icon, Section};
use crate::url::{self, Url};
use crate::visit::Visit;

/// The most entries that the palette shows.
const FOUND_MAX: usize = 12;

/// Where an entry leads. Among equal matches, this is their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    /// The index in [`Section::ALL`].
    Page(usize),
    Topic,
    Group,
    Node(i32),
    InternalTopic,
}

/// How a name matches, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Whole,
    Start,
    StartOfWord,
    Inside,
    /// The name has the letters in their order, with others in between.
    Scattered,
}

/// The answer of `/find?q=`. Without a cluster it still finds the pages.
pub(crate) async fn results(visit: &Visit) -> Markup {
    let snapshot = visit.viewer.sampler.latest().await.ok();
    let nodes = snapshot.iter().flat_map(|snapshot| &snapshot.description().nodes);
    let nodes: Vec<(i32, String)> = nodes
        .map(|node| match &node.address {
            Some(address) => (node.id, format!("Node {} · {address}", node.id)),
            None => (node.id, format!("Node {}", node.id)),
        })
        .collect();
    let pages = Section::ALL.iter().enumerate();
    let mut names: Vec<(Target, &str)> = pages
        .map(|(index, page)| (Target::Page(index), page.entry().0))
        .collect();
    names.extend(nodes.iter().map(|(id, name)| (Target::Node(*id), name.as_str())));
    if let Some(snapshot) = &snapshot {
        for topic in snapshot.topics() {
            let target = if topic.internal {
                Target::InternalTopic
            } else {
                Target::Topic
            };
            names.push((target, &topic.topic));
        }
        if let Some(Ok(groups)) = &snapshot.groups {
            names.extend(
                groups
                    .all
                    .iter()
                    .map(|group| (Target::Group, group.listed.group.as_str())),
            );
        }
    }
    palette::results(&best(names, visit.url.get("q").unwrap_or_default()))
}

fn best(names: Vec<(Target, &str)>, query: &str) -> Vec<Found> {
    let query = query.trim().to_lowercase();
    let ranked = names.into_iter().filter_map(|(target, name)| {
        // A shorter name is closer to the query. Without a query, the names are in alphabetical order.
        let length = if query.is_empty() { 0 } else { name.len() };
        Some((matching(&name.to_lowercase(), &query)?, target, length, name))
    });
    let mut ranked: Vec<_> = ranked.collect();
    if ranked.len() > FOUND_MAX {
        ranked.select_nth_unstable(FOUND_MAX);
        ranked.truncate(FOUND_MAX);
    }
    ranked.sort_unstable();
    // Scattered letters match many names by chance, so they count only if nothing else matches.
    if ranked.first().is_some_and(|first| first.0 != Match::Scattered) {
        ranked.retain(|entry| entry.0 != Match::Scattered);
    }
    ranked
        .into_iter()
        .map(|(_, target, _, name)| found(target, name))
        .collect()
}

fn matching(name: &str, query: &str) -> Option<Match> {
    if name.starts_with(query) {
        return Some(if name == query { Match::Whole } else { Match::Start });
    }
    let inside = name.match_indices(query).map(|(index, _)| {
        let follows_letter = name[..index].ends_with(char::is_alphanumeric);
        if follows_letter {
            Match::Inside
        } else {
            Match::StartOfWord
        }
    });
    inside.min().or_else(|| {
        let mut letters = name.chars();
        let mut wanted = query.chars().filter(|letter| !letter.is_whitespace());
        wanted
            .all(|one| letters.any(|letter| letter == one))
            .then_some(Match::Scattered)
    })
}

fn found(target: Target, name: &str) -> Found {
    let (icon, kind, url) = match target {
        Target::Page(index) => {
            let (_, path, icon) = Section::ALL[index].entry();
            (icon, "Page", Url::parse(path))
        }
        Target::Topic => (Icon::Topics, "Topic", url::topic(name)),
        Target::InternalTopic => (Icon::Topics, "Internal topic", url::topic(name)),
        Target::Group => (Icon::Groups, "Group", url::group(name)),
        Target::Node(id) => (Icon::Nodes, "Node", url::node(id)),
    };
    Found {
        icon,
        name: name.to_owned(),
        kind,
        url,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(names: &[(Target, &str)], query: &str) -> Vec<String> {
        let found = best(names.to_vec(), query);
        found.iter().map(|found| found.url.to_string()).collect()
    }

    #[test]
    fn whole_names_come_before_starts_words_and_the_rest() {
        let names = [
            (Target::Topic, "borders"),
            (Target::Topic, "eu.orders"),
            (Target::Topic, "orders.returned"),
            (Target::Topic, "orders.eu"),
            (Target::Topic, "old.records.reindexers"),
            (Target::Group, "Orders"),
        ];
        let expected = [
            "/group?name=Orders",
            "/topic?name=orders.eu",
            "/topic?name=orders.returned",
            "/topic?name=eu.orders",
            "/topic?name=borders",
        ];
        assert_eq!(urls(&names, " ORDERS "), expected);
        assert_eq!(urls(&names, "old rec"), ["/topic?name=old.records.reindexers"]);
        assert!(urls(&names, "zürich").is_empty());
    }

    #[test]
    fn the_best_twelve_of_many_names_are_kept() {
        let many: Vec<String> = (0..500).rev().map(|number| format!("t{number}")).collect();
        let mut names: Vec<_> = many.iter().map(|name| (Target::Topic, name.as_str())).collect();
        names.extend([(Target::Node(4), "Node 4 · host:9092"), (Target::Page(1), "Topics")]);
        let found = urls(&names, "t4");
        assert_eq!(found.len(), FOUND_MAX);
        assert_eq!(found[..2], ["/topic?name=t4", "/topic?name=t40"]);
        assert_eq!(urls(&names, "")[..2], ["/topics", "/topic?name=t0"]);
        assert_eq!(urls(&names, "node 4"), ["/node?id=4"]);
    }
}
