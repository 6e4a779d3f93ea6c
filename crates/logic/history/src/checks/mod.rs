//! The checks of a history (the recorded events of a test run), with one file per guarantee. The module `log` checks
//! ACK-1 to ACK-4, because a single pass over the final log checks all four.

pub(crate) mod ack_4;
pub(crate) mod grp_1;
pub(crate) mod grp_2;
pub(crate) mod live_1;
pub(crate) mod log;
pub(crate) mod order;
pub(crate) mod shr_1;
pub(crate) mod shr_2;
pub(crate) mod shr_3;
pub(crate) mod txn_1;
pub(crate) mod txn_2;
pub(crate) mod txn_3;
pub(crate) mod txn_4;
pub(crate) mod txn_5;
pub(crate) mod txn_6;
pub(crate) mod txn_7;
pub(crate) mod vis_2;
pub(crate) mod vis_3;
pub(crate) mod vis_4;
