//! The resources for which clients wait, each with its node and its heaviest clients.

use maud::{Markup, html};

use crate::pages::clients;
use crate::sampler::Snapshot;
use crate::ui::{Card, Tone};
use crate::url::Url;

pub(super) fn is_overloaded(snapshot: &Snapshot) -> bool {
    snapshot.description().nodes.iter().any(|node| !node.scarce.is_empty())
}

/// The card. There is none while no resource is scarce.
pub(super) fn card(snapshot: &Snapshot) -> Markup {
    if !is_overloaded(snapshot) {
        return html! {};
    }
    Card::new("Overloaded").with(html! {
        ul.problems {
            @for node in &snapshot.description().nodes {
                @for scarce in &node.scarce {
                    li {
                        span.warning { (Tone::Warning.icon()) }
                        div {
                            strong { "Node " (node.id) " " (scarce.statement()) }
                            p { "Heaviest clients: " (scarce.clients()) }
                            a href=(Url::parse(clients::PATH).with("node", node.id)) { "All clients of node " (node.id) }
                        }
                    }
                }
            }
        }
    })
}
