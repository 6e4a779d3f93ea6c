//! Decides which of the source's ACLs are copied, and finds those that would lock clients out after the move.

mod changes;
mod fences;
mod leftovers;
mod local;
mod members;
mod narrowing;
mod overlaps;
#[cfg(test)]
mod tests;

pub use changes::AclChanges;
pub use local::LocalAcls;
pub use members::GroupDenials;
pub use narrowing::SourceGroups;
