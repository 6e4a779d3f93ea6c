//! The balancer's decisions. The planner (`crate::balance`) says where replicas belong, and this module says when they move.
//!
//! Planning reads every partition, so it runs apart from the controller's writer: `situation` → `outlook` → `round`.
//! The writer then checks each part of the resulting `step` against the newest image.
//!
//! - BALANCER-1: a move starts or is cancelled only at the partition epoch that the balancer has seen.
//! - BALANCER-2: a cancellation drops an in-sync replica only if `min.insync.replicas` others remain.
//! - BALANCER-3: the balancer never changes an operator's reassignment. No optional move changes a pinned partition.
//! - BALANCER-4: all unfinished work is in the image. A new controller loses only the load reports and the durations.

mod actions;
mod cancel;
mod loads;
mod outlook;
mod pins;
mod round;
mod situation;
mod slots;
mod status;
mod step;
mod wait;

pub use actions::preview_balance;
pub(super) use actions::{balance, founding_record, new_broker_record};
pub use loads::{Loads, report_load};
pub(super) use pins::{pin_created, pin_reassigned};
pub use round::BalancerRound;
pub use situation::Situation;
pub use slots::{LARGE_MOVES_MAX, SMALL_MOVE_BYTES, SMALL_MOVES_MAX};
pub(super) use step::balancer_step;
