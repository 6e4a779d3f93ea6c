//! The memory budgets that all clients of a broker share.

mod budgets;
mod limit;
mod pool;

pub use budgets::MemoryBudgets;
pub use limit::MemoryLimit;
pub use pool::{MemoryPool, Pace, Reservation};
