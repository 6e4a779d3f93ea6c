//! The broker's settings of streams groups, in the form that a shard takes.

use config::ServerConfig;
use coordinator::streams::StreamsConfig;
use metadata::MetadataImage;

use super::milliseconds;

/// The settings that apply without a heartbeat. Each heartbeat carries the others.
pub(super) fn streams_config(server: &ServerConfig) -> StreamsConfig {
    let defaults = MetadataImage::default().streams_group_settings("", &server.streams);
    StreamsConfig {
        max_size: server.streams.max_size as usize,
        session_timeout_ms: milliseconds(defaults.session_timeout),
    }
}
