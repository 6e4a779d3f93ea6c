//! A member whose directory is a copy takes no part in Raft until all other voters have answered it (RAFT-11).
//!
//! The copy may lack entries that the member has acknowledged, and only one other voter may have them. With a voter that
//! lags, the member would otherwise form a majority without these entries. Once all have answered, the member votes only
//! for a log that is as long as the longest of theirs.
//!
//! If all voters are copies, the cluster may be a clone, whose active controller must begin a new generation in the bucket. Each
//! copy keeps that doubt, also across restarts, until it has done so itself, or until a voter without the doubt has answered it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use types::BrokerId;

use crate::raft::codec::{log_id_from, membership_from};
use crate::raft::files::origin::Origin;
use crate::raft::node::Node;
use crate::raft::proto;
use crate::raft::proto::raft_request::Call;
use crate::raft::proto::raft_response::Reply;
use crate::raft::runtime::run_blocking;
use crate::raft::type_config::{LogId, Member, Membership, has_voter};
use crate::raft::{TransportError, VoterAddress};

/// What an operator can do while a copy waits.
pub(crate) const COPY_REMEDY: &str = "Start the other voters. If one is lost for good, start this node once with \
    klamm.accept.metadata.loss=true.";

/// The file `origin` is renewed this often while the log grows.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(30);

/// The answers of the other voters.
struct Survey {
    /// The end of the longest log, and the members in that log.
    longest: Option<LogId>,
    membership: Membership,
    answered: BTreeSet<BrokerId>,
}

impl Survey {
    /// The voters besides the node `own`.
    fn others(&self, own: BrokerId) -> impl Iterator<Item = &Member> {
        let voters = self.membership.nodes();
        let voters = voters.filter(|(id, _)| has_voter(&self.membership, **id));
        voters.map(|(_, voter)| voter).filter(move |voter| voter.node_id != own)
    }

    /// Whether the answer is from a voter of a cluster that has its own generation.
    fn disproves_clone(&self, answer: &proto::IdentifyResponse) -> bool {
        let is_voter = |member: &proto::Member| has_voter(&self.membership, member.raft_id);
        !answer.blank && !answer.may_be_clone && answer.member.as_ref().is_some_and(is_voter)
    }

    fn add(&mut self, answer: proto::IdentifyResponse) {
        self.answered
            .extend(answer.member.map(|member| BrokerId(member.node_id)));
        let end = answer.last_log_id.map(log_id_from);
        if end > self.longest {
            self.longest = end;
            // The voters may have changed since the copy was made.
            let membership = answer.membership.and_then(|found| membership_from(found).ok());
            if let Some(membership) = membership.filter(|found| found.voter_ids().next().is_some()) {
                self.membership = membership;
            }
        }
    }
}

/// Lets a copy take part once the other voters have answered. Then renews the file `origin` while the log grows, so that a
/// backup of the running node differs from the directory when it is written over it.
pub(crate) async fn run(node: Arc<Node>, origin: Origin) {
    let work = async {
        if node.is_unconfirmed_copy.load(Ordering::Acquire) {
            node.confirm().await;
            run_blocking(|| origin.claim())?;
        }
        if node.may_be_clone.load(Ordering::Acquire) {
            node.wait_for_own_generation().await;
            run_blocking(|| origin.remove_clone_mark())?;
        }
        let mut claimed_at = node.log.last_log_id();
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            let end = node.log.last_log_id();
            if std::mem::replace(&mut claimed_at, end) != end {
                run_blocking(|| origin.claim())?;
            }
        }
    };
    let ended: Option<std::io::Result<()>> = node.unless_stopped(work).await;
    if let Some(Err(error)) = ended {
        node.report_fatal(format!("metadata log: {error}"));
    }
}

impl Node {
    /// Whether this member may stand for election. It may not if its log may lack entries that it has acknowledged.
    pub(crate) fn may_stand(&self) -> bool {
        !self.is_unconfirmed_copy.load(Ordering::Acquire) && self.wire.owed().is_none()
    }

    /// The configured addresses of other controllers.
    pub(crate) fn listed_others(&self) -> impl Iterator<Item = &VoterAddress> {
        self.config.voters.iter().filter(|address| !self.is_own(address))
    }

    /// Asks the other voters, and lets the member take part. Returns when it has caught up. Until then the directory must
    /// stay marked as a copy, because a restart forgets the answers.
    async fn confirm(&self) {
        let longest = self.survey().await;
        self.log.promises().owe_log(longest);
        self.is_unconfirmed_copy.store(false, Ordering::Release);
        tracing::info!("all voters have answered, the copied metadata log takes part in the quorum");
        while self.wire.owed().is_some() {
            tokio::time::sleep(self.config.heartbeat).await;
        }
    }

    /// Asks until all other voters have answered. Returns the end of the longest log. Each round asks all of them and the
    /// configured addresses, because voters may move, join or be removed.
    async fn survey(&self) -> Option<LogId> {
        let mut survey = self.new_survey().await;
        let mut warn_at = Some(Instant::now() + self.link_timeout());
        loop {
            self.ask_all(&mut survey).await;
            let others = survey.others(self.node_id());
            let silent = others.filter(|voter| !survey.answered.contains(&voter.node_id));
            let silent: Vec<String> = silent.map(ToString::to_string).collect();
            if silent.is_empty() {
                return survey.longest;
            }
            if warn_at.take_if(|at| *at <= Instant::now()).is_some() {
                tracing::warn!(
                    directory = %self.config.directory.display(),
                    unresponsive_voters = silent.join(", "),
                    effect = "this node neither votes nor copies metadata until all voters have answered",
                    hint = COPY_REMEDY,
                    "the metadata log directory is a copy, and may lack records"
                );
            }
            tokio::time::sleep(self.config.heartbeat).await;
        }
    }

    /// Returns when this node has begun a new generation, or a voter has shown that none is needed.
    async fn wait_for_own_generation(&self) {
        while self.may_be_clone.load(Ordering::Acquire) {
            self.ask_all(&mut self.new_survey().await).await;
            tokio::time::sleep(self.config.heartbeat).await;
        }
    }

    async fn new_survey(&self) -> Survey {
        Survey {
            longest: self.log.last_log_id(),
            membership: self.stored_membership().await,
            answered: BTreeSet::new(),
        }
    }

    /// Asks the other voters and the configured addresses once.
    async fn ask_all(&self, survey: &mut Survey) {
        let listed = self.listed_others().map(|address| (address.clone(), 0));
        let voters = survey.others(self.node_id());
        let voters = voters.map(|voter| (self.wire.address_of(voter), voter.raft_id()));
        let asked: BTreeMap<VoterAddress, u64> = listed.chain(voters).collect();
        let answers = futures::future::join_all(asked.iter().map(|(address, to)| self.ask(address, *to))).await;
        for answer in answers.into_iter().flatten() {
            if survey.disproves_clone(&answer) {
                self.may_be_clone.store(false, Ordering::Release);
            }
            survey.add(answer);
        }
    }

    /// The members in this node's log. openraft's metrics don't have them right after the start.
    async fn stored_membership(&self) -> Membership {
        let read = self
            .raft
            .with_raft_state(|state| state.membership_state.effective().membership().clone());
        match read.await {
            Ok(membership) => membership,
            // Raft has stopped, and so does the node.
            Err(_) => std::future::pending().await,
        }
    }

    /// Asks the controller at `address` for the end of its log. `to` is its Raft id, or 0. A voter with an emptied directory
    /// answers, too.
    async fn ask(&self, address: &VoterAddress, to: u64) -> Option<proto::IdentifyResponse> {
        let ask = |to: u64| {
            let question = Call::Identify(proto::IdentifyRequest {});
            self.wire.call(address, to, question, self.link_timeout())
        };
        // Only the answer of a known voter can name a vote that this node has lost. But the voter may have a new id.
        let reply = match ask(to).await {
            Err(TransportError::Refused(_)) if to != 0 => ask(0).await,
            reply => reply,
        };
        let Ok(Reply::Identify(answer)) = reply else {
            return None;
        };
        let own = self.wire.identity.cluster_id();
        (answer.blank || own.is_some_and(|own| own.0 == answer.cluster_id)).then_some(answer)
    }
}
