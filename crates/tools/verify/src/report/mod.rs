//! `report.html`: a single file without scripts. It shows throughput, latency, faults and unavailable partitions over
//! time.
//!
//! * `page`: the text and the tables. `chart`: curves over time. `gaps`: the times when each partition was unavailable
//!   for writes.
//! * `frame`: the time axis and the faults, which all charts share.

mod chart;
mod frame;
mod gaps;
mod page;

pub(super) use page::{REPORT_FILE, write_report};
