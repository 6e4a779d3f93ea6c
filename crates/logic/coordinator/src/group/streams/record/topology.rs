//! The value that holds a group's topology.

use bytes::Bytes;
use types::TopicName;

use super::fields::{end, list, pair, put_list, put_pair, text, value};
use crate::encoding::{Reader, RecordError, Writer};
use crate::group::streams::{CopartitionGroup, InternalTopic, Subtopology, Topology};

impl Topology {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let reader = &mut value(bytes)?;
        let topology = Self {
            epoch: reader.i32()?,
            subtopologies: list(reader, subtopology)?,
        };
        end(reader)?;
        Ok(topology)
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0).i32(self.epoch);
        put_list(writer, &self.subtopologies, put_subtopology)
            .tags(&[])
            .finish()
    }
}

fn subtopology(reader: &mut Reader<'_>) -> Result<Subtopology, RecordError> {
    let subtopology = Subtopology {
        id: text(reader)?,
        source_topics: list(reader, name)?,
        source_topic_patterns: list(reader, text)?,
        changelog_topics: list(reader, internal_topic)?,
        repartition_sink_topics: list(reader, name)?,
        repartition_source_topics: list(reader, internal_topic)?,
        copartition_groups: list(reader, copartition_group)?,
    };
    end(reader)?;
    Ok(subtopology)
}

fn put_subtopology(writer: Writer, subtopology: &Subtopology) -> Writer {
    let mut writer = writer.string(&subtopology.id);
    writer = put_list(writer, &subtopology.source_topics, put_name);
    let patterns = subtopology.source_topic_patterns.iter().map(String::as_str);
    writer = put_list(writer, patterns, Writer::string);
    writer = put_list(writer, &subtopology.changelog_topics, put_internal_topic);
    writer = put_list(writer, &subtopology.repartition_sink_topics, put_name);
    writer = put_list(writer, &subtopology.repartition_source_topics, put_internal_topic);
    put_list(writer, &subtopology.copartition_groups, put_copartition_group).tags(&[])
}

fn name(reader: &mut Reader<'_>) -> Result<TopicName, RecordError> {
    reader.string().map(TopicName::new)
}

fn put_name(writer: Writer, name: &TopicName) -> Writer {
    writer.string(name.as_str())
}

fn internal_topic(reader: &mut Reader<'_>) -> Result<InternalTopic, RecordError> {
    let topic = InternalTopic {
        name: name(reader)?,
        partitions: reader.i32()?,
        replication_factor: reader.i16()?,
        configs: list(reader, pair)?,
    };
    end(reader)?;
    Ok(topic)
}

fn put_internal_topic(writer: Writer, topic: &InternalTopic) -> Writer {
    let writer = put_name(writer, &topic.name).i32(topic.partitions);
    let configs = topic.configs.iter().map(|(key, value)| (key, value));
    put_list(writer.i16(topic.replication_factor), configs, put_pair).tags(&[])
}

fn copartition_group(reader: &mut Reader<'_>) -> Result<CopartitionGroup, RecordError> {
    let group = CopartitionGroup {
        source_topics: list(reader, Reader::i16)?,
        source_topic_patterns: list(reader, Reader::i16)?,
        repartition_source_topics: list(reader, Reader::i16)?,
    };
    end(reader)?;
    Ok(group)
}

fn put_copartition_group(writer: Writer, group: &CopartitionGroup) -> Writer {
    let lists = [
        &group.source_topics,
        &group.source_topic_patterns,
        &group.repartition_source_topics,
    ];
    let put = |writer, positions: &Vec<i16>| put_list(writer, positions.iter().copied(), Writer::i16);
    lists.into_iter().fold(writer, put).tags(&[])
}
