//! Finds the nodes that the others can't reach, or that are slow (promise REACH).
//!
//! A *path* leads from a node to one port of another node. Every node probes some paths once in each [`ROUND`]
//! (`path`), and sends its report to the voters. The voters pass the reports on to each other, so a voter with a closed
//! port gets them too (`survey`). From all reports follow the brokers that must not lead (`marks`), a better place for
//! the active controller (`succession`), and the causes for the operator (`troubles`).
//!
//! - PATH-1: only the paths that the cluster needs are probed. A node that is only a controller probes no broker.
//! - PATH-2: a fault counts only between two nodes that are alive. Sessions and elections deal with dead nodes.
//! - PATH-3: a node gives up a role only if another one is known to do better. A fault of all paths changes nothing.
//! - PATH-4: roles don't flap. A verdict must last before it takes effect, and each relapse delays the return.
//! - PATH-5: load is no fault (promise LOAD). What a node's own traffic explains (`link_watch`) doesn't count, nor what a
//!   busy CPU explains (`lateness`) while other brokers are about as busy. The load would follow the roles.
//!
//! All times are durations since any fixed moment of the caller's monotonic clock.

mod lateness;
mod link_watch;
mod marks;
mod path;
mod succession;
mod survey;
#[cfg(test)]
mod tests;
mod troubles;

pub use lateness::{Lateness, TICK, slack};
pub use link_watch::{LinkSample, LinkWatch};
pub use marks::{BrokerState, Marks};
pub use path::{
    Connection, Outcome, PADDING_MAX, Path, PathFault, PathState, PathWatch, Plan, Port, ROUND, neighbours,
};
pub use succession::Succession;
pub use survey::{FRESH, Load, Report, Settings, Survey, View};
pub use troubles::Trouble;
