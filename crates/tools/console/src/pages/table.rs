//! The table of pages, by their paths.

use super::{
    access, audit, clients, events, group, groups, mirrors, nodes, overview, schemas, topic, topics, transactions,
};
use crate::rights::Rights;
use crate::ui::Page;
use crate::visit::Visit;

/// The page at the visit's path.
pub(crate) async fn page(visit: &Visit) -> Option<Page> {
    let visit = &Visit {
        rights: Rights::of(visit).await.unwrap_or_default(),
        ..visit.clone()
    };
    Some(match visit.url.path() {
        "/" => Box::pin(overview::page(visit)).await,
        events::PATH => Box::pin(events::page(visit)).await,
        "/topics" => Box::pin(topics::page(visit)).await,
        "/topic" => Box::pin(topic::page(visit)).await,
        "/groups" => Box::pin(groups::page(visit)).await,
        "/group" => Box::pin(group::page(visit)).await,
        clients::PATH => Box::pin(clients::page(visit)).await,
        "/schemas" => Box::pin(schemas::page(visit)).await,
        "/schema" => Box::pin(schemas::subject_page(visit)).await,
        "/nodes" => Box::pin(nodes::page(visit)).await,
        "/node" => Box::pin(nodes::node_page(visit)).await,
        "/transactions" => Box::pin(transactions::page(visit)).await,
        "/mirrors" => Box::pin(mirrors::page(visit)).await,
        "/access" => Box::pin(access::page(visit)).await,
        "/audit" => Box::pin(audit::page(visit)).await,
        _ => return None,
    })
}
