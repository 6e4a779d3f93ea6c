//! The operator's commands: topics, groups, configurations, the cluster, the quorum, producing and consuming, ACLs,
//! users, transactions, quotas, mirrors, schemas, profiles, the health check.
//!
//! Each file holds one command, with its arguments and its output. The requests are in the `admin` crate and use only
//! Kafka's protocol, so all but `audit`, `erase`, `log`, `point`, `top` and `mirror` also work with Apache Kafka. The `klamm` binary defines the list of
//! top-level commands.

mod acl;
mod as_code;
mod audit;
mod cluster;
mod completion;
mod config;
mod consume;
mod erase;
mod group;
mod healthcheck;
mod log;
mod login;
mod mirror;
mod partition_faults;
mod point;
mod policy;
mod produce;
mod profile;
mod question;
mod quorum;
mod quota;
mod record_format;
mod record_time;
mod schemas;
mod top;
mod topic;
mod transaction;
mod user;

pub use acl::AclCommand;
pub use as_code::{ApplyArgs, ExportArgs};
pub use audit::AuditArgs;
pub use cluster::{ClusterCommand, Problem, cluster_problems};
pub use completion::CompletionArgs;
pub use config::ConfigCommand;
pub use consume::{ConsumeArgs, GetArgs};
pub use desired::json_schema as json_schema_of_files;
pub use erase::EraseArgs;
pub use group::GroupCommand;
pub use healthcheck::{HealthcheckArgs, is_ready};
pub use log::LogCommand;
pub use login::{LoginArgs, LogoutArgs};
pub use mirror::MirrorCommand;
pub use point::PointCommand;
pub use policy::PolicyCommand;
pub use produce::ProduceArgs;
pub use profile::ProfileCommand;
pub use quorum::QuorumCommand;
pub use quota::QuotaCommand;
pub use schemas::SchemaCommand;
pub use top::TopArgs;
pub use topic::TopicCommand;
pub use transaction::TransactionCommand;
pub use user::UserCommand;
