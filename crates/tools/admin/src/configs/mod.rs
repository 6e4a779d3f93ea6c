//! Configurations of topics, brokers, groups and client metrics.

mod loss;
mod requests;
mod resource;

pub use loss::{affects_records, inherited, loss};
pub use requests::{
    ConfigChange, ConfigEntry, ConfigOperation, ConfigSynonym, alter_configs, config_resources, describe_each,
    own_caveats,
};
pub use resource::{ConfigResource, ResourceType};
