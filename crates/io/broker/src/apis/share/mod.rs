//! APIs of a share group's members at the partitions' leaders (KIP-932): acquiring and acknowledging records.

mod member_request;
pub(super) mod share_acknowledge;
pub(super) mod share_fetch;
#[cfg(test)]
mod tests;
