//! Stops a node that is configured for the wrong cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::raft::VoterAddress;
use crate::raft::members::bootstrap::{Answer, Answers, Wait};
use crate::raft::node::Node;

impl Node {
    /// Stops this node if it is configured for the wrong cluster. That is assumed if at least half of the configured
    /// voters belong to other clusters. They must also be at least as many as the configured voters of this node's
    /// cluster. So a single voter of another cluster can't stop the nodes of a healthy quorum.
    pub(super) fn refuse_strangers(
        &self,
        listed: &BTreeSet<VoterAddress>,
        answers: &Answers,
        leads: bool,
    ) -> Result<(), Wait> {
        let mut ours = usize::from(listed.is_empty());
        let mut strangers = Vec::new();
        let mut clusters = BTreeMap::new();
        for address in listed {
            match answers.get(address) {
                None | Some(Answer::ThisNode) => ours += 1,
                Some(Answer::Cluster(found)) => {
                    clusters.insert(found.cluster_id.clone(), address);
                    match self.wire.identity.mismatch(&found.cluster_id, !self.is_blank()) {
                        Some(mismatch) => strangers.push(format!("{address}: {mismatch}")),
                        None => ours += 1,
                    }
                }
                Some(Answer::Blank(_) | Answer::Marked(_) | Answer::Silent(_)) => {}
            }
        }
        if let Some(stranger) = strangers.first() {
            let is_outnumbered = strangers.len() >= ours && strangers.len() * 2 >= listed.len();
            // The names may be outdated. A node that leads alone doesn't wait for them, because it takes writes.
            let lag = listed.iter().map(|address| rpc::name_lag(&address.host)).max();
            let mut wait = Wait::from(stranger.clone());
            wait.fatal_after = is_outnumbered.then(|| lag.filter(|_| !leads).unwrap_or_default());
            return Err(wait);
        }
        if clusters.len() > 1 {
            let names: Vec<String> = clusters
                .iter()
                .map(|(cluster, address)| format!("{address} to {cluster}"))
                .collect();
            return Err(format!(
                "the listed controllers belong to different clusters, so this node joins none: {}; give each \
                 cluster addresses of its own",
                names.join(", ")
            )
            .into());
        }
        Ok(())
    }
}
