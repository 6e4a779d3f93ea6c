//! The memory budgets that all clients of a broker share.

mod budgets;
mod decoder_pool;
mod pool;
mod response_room;

pub use budgets::MemoryBudgets;
pub use pool::{MemoryPool, Pace, Reservation};
pub use response_room::{Part, ResponseRoom};
