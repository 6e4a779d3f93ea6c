//! The code that the tools share.
//!
//! * `options`, `principals`, `topic_filter`: the command line and the formats of its values.
//! * `connect`, `client_properties`, `share_member`: the connection to a cluster, for admin requests and for clients.
//! * `columns`, `csv`, `kafka_words`, `report`: tables, CSV and error messages, as Kafka's tools print them.

pub(super) mod client_properties;
pub(super) mod columns;
pub(super) mod connect;
pub(super) mod csv;
pub(super) mod kafka_words;
pub(super) mod options;
pub(super) mod principals;
pub(super) mod report;
pub(super) mod share_member;
pub(super) mod topic_filter;
