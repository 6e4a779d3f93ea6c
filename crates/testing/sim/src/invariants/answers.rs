//! Checks that no request hangs (REPLY-1). The module `entrance` records the requests and their deadlines.

use std::collections::BTreeMap;

use super::Violation;
use crate::fabric::NodeId;
use crate::node::Node;

pub(super) fn check(running: &BTreeMap<NodeId, &Node>) -> Result<(), Violation> {
    for (node, running) in running {
        let entrance = running.parts.lock().entrance.clone();
        if let Some(late) = entrance.and_then(|entrance| running.scope.inside(|| entrance.overdue())) {
            return Err(Violation::new("REPLY-1", format!("node {node}: {late}")));
        }
    }
    Ok(())
}
