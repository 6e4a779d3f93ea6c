//! Writes the file `identity` again if it is gone while the metadata log is still there.
//!
//! With a new directory id the node is no voter, and only a majority of the old voters can admit it. A single voter, or
//! voters that have all lost the file, would wait for ever. Taking the old id back is safe only for the log that has
//! voted with it. So the log must list the id that `meta.properties` has as this node's.

use std::io;

use super::recover::stored_membership;
use crate::raft::QuorumConfig;
use crate::raft::files::identity::Identity;
use crate::raft::files::snapshots::Snapshots;
use crate::raft::log_store::LogStore;
use crate::raft::type_config::has_voter;

/// Returns the identity that belongs to the log.
pub(in crate::raft) fn restore(
    identity: Identity,
    config: &QuorumConfig,
    log: &LogStore,
    snapshots: &Snapshots,
) -> io::Result<Identity> {
    if !identity.is_new {
        return Ok(identity);
    }
    let Some(membership) = stored_membership(log, snapshots)? else {
        return Ok(identity);
    };
    let own = membership.nodes().find(|(id, member)| {
        let is_noted = config.noted_directory_id == Some(member.directory_id);
        is_noted && member.node_id == config.node_id && has_voter(&membership, **id)
    });
    let path = config.directory.join("identity");
    let file = path.display();
    match (own, config.noted_cluster_id.as_ref().or(config.cluster_id.as_ref())) {
        (Some((_, voter)), Some(cluster_id)) => {
            tracing::warn!(%file, directory_id = %voter.directory_id, "restored a lost file of the metadata log");
            identity.of_voter(voter.directory_id, cluster_id)
        }
        _ => {
            tracing::warn!(
                %file,
                hint = "if no majority of the voters runs, put the file back from a backup, or see docs/guide/lost-metadata.md",
                "a file of the metadata log was lost, so this node must join the quorum as a new member"
            );
            Ok(identity)
        }
    }
}
