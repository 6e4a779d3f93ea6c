//! The request of StreamsGroupTopologyDescriptionUpdate (key 93, Kafka 4.4).

use kafka_protocol::protocol::StrBytes;

use super::structure::structures;
use super::{GroupId, TopicName};

structures! {
    /// The request that sends the description of a streams group's topology.
    StreamsGroupTopologyDescriptionUpdateRequest {
        group_id with_group_id: GroupId;
        member_id with_member_id: StrBytes;
        topology_epoch with_topology_epoch: i32;
        topology_description with_topology_description: TopologyDescription;
    }

    /// The processors of a topology, for display.
    TopologyDescription {
        subtopologies with_subtopologies: Vec<TopologyDescriptionSubtopology>;
        global_stores with_global_stores: Vec<TopologyDescriptionGlobalStore>;
    }

    /// The nodes of one subtopology.
    TopologyDescriptionSubtopology {
        subtopology_id with_subtopology_id: StrBytes;
        nodes with_nodes: Vec<TopologyDescriptionNode>;
    }

    /// A source (type 1), processor (2) or sink (3).
    TopologyDescriptionNode {
        name with_name: StrBytes;
        node_type with_node_type: i8;
        source_topics with_source_topics: Vec<TopicName>;
        sink_topic with_sink_topic: Option<TopicName>;
        stores with_stores: Vec<StrBytes>;
        successors with_successors: Vec<StrBytes>;
    }

    /// The source and the processor that fill a global store.
    TopologyDescriptionGlobalStore {
        source with_source: TopologyDescriptionNode;
        processor with_processor: TopologyDescriptionNode;
    }
}
