//! The controller's decisions about brokers: registration, fencing, shutdown, and failed or full log directories.

pub(crate) mod broker_reachability;
pub(crate) mod controlled_shutdown;
pub(crate) mod directories_offline;
pub(crate) mod fence_broker;
pub(crate) mod register_broker;
pub(crate) mod replicas_damaged;
pub(crate) mod replicas_full;
pub(crate) mod service;
pub(crate) mod unfence_broker;
pub(crate) mod unregister_broker;
