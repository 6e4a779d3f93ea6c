//! The balancer on the active controller. Its rules are in `metadata::control`.

mod calls;
mod memory;
mod task;

pub(crate) use calls::refusal;
pub(crate) use memory::BalancerMemory;
pub use memory::BalancerTotals;
