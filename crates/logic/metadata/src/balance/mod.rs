//! Where replicas belong. [`Placer`] ranks the brokers for a new replica, and [`plan`] moves the existing ones.
//!
//! Neither reads the metadata image, so the operator's commands use them with Apache Kafka, too. `settings`, `cordon`
//! and `slot` connect them to the image.

mod bytes;
mod cordon;
mod counts;
mod disks;
mod draft;
mod drains;
mod layout;
mod load;
mod placer;
mod planner;
mod racks;
pub mod settings;
mod slot;
#[cfg(test)]
mod tests;
mod volumes;

pub use cordon::{cordons, log_dir_features};
pub use layout::{BrokerSlot, Disk, Goals, Layout, Leaving, Move, MoveReason, PartitionSlot, Plan, Stuck, StuckCause};
pub use load::{Count, Spread};
pub use placer::{Placer, scatter};
pub use planner::plan;
pub use volumes::{Arrival, Volume, Volumes};
