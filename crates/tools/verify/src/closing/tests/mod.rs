//! Real librdkafka consumers that close against a broker that swallows some responses.

mod members;
pub(crate) mod mock_run;
