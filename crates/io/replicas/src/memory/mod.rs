//! The memory budgets that all clients of a broker share.

mod budgets;
mod decoder_pool;
mod limit;
mod pool;
mod response_room;

pub use budgets::MemoryBudgets;
pub use limit::MemoryLimit;
pub use pool::{MemoryPool, Pace, Reservation};
pub use response_room::{Part, ResponseRoom};
