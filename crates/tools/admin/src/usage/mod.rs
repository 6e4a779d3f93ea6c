//! What clients use of the brokers, the resources that are scarce, and the quota that would help.

mod quota_advice;
mod report;
mod row;
mod scarcity;

pub use quota_advice::QuotaAdvice;
pub use report::{NO_USAGE, UsageReport};
pub use row::{By, LOAD_RULE, Names, Order, Row};
pub use scarcity::Scarcity;
