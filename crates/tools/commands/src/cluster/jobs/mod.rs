//! `klamm cluster cordon`, `maintenance`, `drain`, `replace`, `balance` and `resume`. The controller does the work.
//!
//! * `arguments`: the commands. `run`: plan, question, start and result. `wait`: the progress, until a job is done.
//! * `text`: plans and results in words. `cordon_key`: `cordon` and `resume` without a balancer.

mod arguments;
mod cordon_key;
mod run;
mod text;
mod wait;

pub(super) use arguments::{BalanceArgs, BrokerArgs, DrainArgs, MaintenanceArgs, ReplaceArgs};
pub(super) use text::status_lines;
