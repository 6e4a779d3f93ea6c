//! `kafka-broker-api-versions` (`BrokerApiVersionsCommand`).

mod api_names;
mod command;

pub(super) use command::{OPTIONS, print_versions, run};
