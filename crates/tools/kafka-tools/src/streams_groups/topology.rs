//! `kafka-streams-groups --describe --topology` (KIP-1331). Only a Kafka with a plugin stores such descriptions.

use admin::brokers::Brokers;
use admin::groups::describe_streams_topology;
use admin::printable::printable;
use anyhow::{Result, anyhow};
use terminal::output::write_line;
use wire::messages::streams_group_describe_response::{TopologyDescription, TopologyDescriptionNode};

use crate::group_tools::failure::{ensure_complete, print_error, wrapped};

const NOT_STORED: i8 = 1;
const SOURCE: i8 = 1;
const PROCESSOR: i8 = 2;
const SINK: i8 = 3;

pub(super) async fn describe(names: &[String], brokers: &mut Brokers) -> Result<()> {
    let mut is_complete = true;
    for name in names {
        let group = describe_streams_topology(brokers, name).await.map_err(wrapped)?;
        let name = printable(name);
        is_complete &= group.topology_description.is_some();
        match &group.topology_description {
            Some(topology) => write_line(&text(topology)?)?,
            None if group.topology_description_status == NOT_STORED => {
                print_error(&format!(
                    "No topology description is stored for streams group '{name}'."
                ))?;
            }
            None => print_error(&format!(
                "The broker failed to fetch the topology description for streams group '{name}'. See the broker logs for details."
            ))?,
        }
    }
    ensure_complete(is_complete)
}

/// The form of `Topology.describe()` in Kafka Streams.
fn text(topology: &TopologyDescription) -> Result<String> {
    let mut text = "Topologies:\n".to_owned();
    for part in &topology.subtopologies {
        text += &section(&printable(&part.subtopology_id), &Vec::from_iter(&part.nodes))?;
    }
    for (id, store) in (topology.subtopologies.len()..).zip(&topology.global_stores) {
        let title = format!("{id} for global store (will not generate tasks)");
        text += &section(&title, &[&store.source, &store.processor])?;
    }
    Ok(text)
}

fn section(title: &str, nodes: &[&TopologyDescriptionNode]) -> Result<String> {
    let mut text = format!("   Sub-topology: {title}\n");
    for node in nodes {
        let next = sorted(node.successors.iter().map(|name| name.as_str()), "none");
        let before = nodes.iter().filter(|other| other.successors.contains(&node.name));
        let before = sorted(before.map(|other| other.name.as_str()), "none");
        let topics = sorted(node.source_topics.iter().map(|name| name.as_str()), "");
        let stores = sorted(node.stores.iter().map(|name| name.as_str()), "");
        let sink = sorted(node.sink_topic.iter().map(|name| name.as_str()), "null");
        let name = printable(&node.name);
        text += &match node.node_type {
            SOURCE => format!("    Source: {name} (topics: [{topics}])\n      --> {next}\n"),
            PROCESSOR => format!("    Processor: {name} (stores: [{stores}])\n      --> {next}\n      <-- {before}\n"),
            SINK => format!("    Sink: {name} (topic: {sink})\n      <-- {before}\n"),
            other => return Err(anyhow!("the topology's node {name} has the unknown type {other}")),
        };
    }
    Ok(text + "\n")
}

fn sorted<'a>(names: impl Iterator<Item = &'a str>, without: &str) -> String {
    let mut names: Vec<_> = names.map(printable).collect();
    names.sort_unstable();
    if names.is_empty() {
        without.to_owned()
    } else {
        names.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use admin::message_fields::{str_bytes, topic_name};
    use wire::messages::streams_group_describe_response::TopologyDescriptionSubtopology;

    use super::*;

    #[test]
    fn a_node_is_shown_with_its_neighbours() {
        let node = |kind, name, next: &[&str]| {
            TopologyDescriptionNode::default()
                .with_node_type(kind)
                .with_name(str_bytes(name))
                .with_successors(next.iter().map(|name| str_bytes(name)).collect())
        };
        let part = TopologyDescriptionSubtopology::default()
            .with_subtopology_id(str_bytes("0"))
            .with_nodes(vec![
                node(SOURCE, "in", &["out", "count"]).with_source_topics(vec![topic_name("t")]),
                node(PROCESSOR, "count", &[]).with_stores(vec![str_bytes("s")]),
                node(SINK, "out", &[]),
            ]);
        assert_eq!(
            text(&TopologyDescription::default().with_subtopologies(vec![part])).unwrap(),
            "Topologies:\n   Sub-topology: 0\n    Source: in (topics: [t])\n      --> count, out\n    \
             Processor: count (stores: [s])\n      --> none\n      <-- in\n    Sink: out (topic: null)\n      <-- in\n\n"
        );
    }
}
