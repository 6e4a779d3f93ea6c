//! A call that is being answered, and the way to the controller and the other brokers from it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorCall, MirrorFinding, MirrorReply, MirrorTopic, Origin};
use metadata::{BrokerRegistration, TopicImage};
use mirror::Pattern;
use mirror::finding::unchecked;
use rpc::PeerAddress;
use tokio::time::timeout;
use types::{BrokerId, ErrorCode};
use wire::OwnCall;

use super::answer_call;
use crate::Mirrors;
use crate::refusal::{Refusal, carried};
use crate::running::{Running, change_mirror, no_such_mirror};

/// The wait for a broker that answers from its memory.
const QUICK: Duration = Duration::from_secs(2);
/// The wait for a broker that asks the source or its disks.
const SLOW: Duration = Duration::from_secs(20);

/// A topic of a mirror, with its state.
pub(crate) type Selected = (Arc<TopicImage>, Arc<MirrorTopic>);

/// A call that is being answered.
#[derive(Debug, Clone)]
pub(crate) struct Asked<'a> {
    pub(crate) mirrors: &'a Mirrors,
    pub(super) origin: Option<Origin>,
    /// The mirror's name.
    pub(crate) name: String,
    pub(crate) topics: Pattern,
    /// The text of `topics`.
    pub(super) pattern: String,
}

impl<'a> Asked<'a> {
    /// The broker's own call about all topics of a mirror.
    pub(crate) fn about_all(mirrors: &'a Mirrors, name: &str) -> Self {
        Self {
            mirrors,
            origin: None,
            name: name.to_owned(),
            topics: Pattern::default(),
            pattern: String::new(),
        }
    }

    pub(crate) fn mirror(&self) -> Result<Arc<Running>, Refusal> {
        self.mirrors.get(&self.name).ok_or_else(|| no_such_mirror(&self.name))
    }

    /// The mirror's topics that the call is about, ordered by name.
    pub(crate) fn selected(&self) -> Vec<Selected> {
        let image = self.mirrors.image();
        let topics = image
            .topics_of_mirror(&self.name)
            .filter(|(topic, _)| self.topics.matches(topic.name.as_str()));
        let mut topics: Vec<Selected> = topics
            .map(|(topic, state)| (Arc::clone(topic), Arc::clone(state)))
            .collect();
        topics.sort_by(|left, right| left.0.name.cmp(&right.0.name));
        topics
    }

    /// As [`Self::selected`]. A pattern that matches nothing is refused, because it is probably misspelt.
    pub(super) fn some_selected(&self) -> Result<Vec<Selected>, Refusal> {
        let (name, topics) = (&self.mirror()?.name, self.selected());
        if topics.is_empty() && !self.pattern.is_empty() {
            let message =
                format!("no topic of the mirror matches --topics: `klamm mirror describe {name}` shows its topics");
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        Ok(topics)
    }

    /// Changes the current version of the mirror, in the operator's name.
    pub(super) async fn change(&self, change: Change) -> Result<(), Refusal> {
        let record = self.mirror()?.record(self.mirrors)?;
        change_mirror(self.mirrors, &record, change, self.origin.clone())
            .await
            .map(drop)
    }

    /// Sends a call about the same topics to all unfenced brokers. Returns their replies, and a finding for each
    /// broker without one.
    pub(crate) async fn ask_brokers(&self, call: Call) -> (Vec<MirrorReply>, Vec<MirrorFinding>) {
        let image = self.mirrors.image();
        let wait = if matches!(call, Call::Status(_) | Call::Room(_)) {
            QUICK
        } else {
            SLOW
        };
        let call = MirrorCall {
            name: self.name.clone(),
            topics: self.pattern.clone(),
            metadata_offset: image.offset().0,
            call: Some(call),
            receiver: String::new(),
        };
        let peers: Vec<_> = image.brokers().filter(|peer| !peer.fenced).collect();
        let calls: Vec<_> = peers
            .iter()
            .map(|peer| timeout(wait, self.ask_broker(peer, &call)))
            .collect();
        let (mut replies, mut findings) = (Vec::new(), Vec::new());
        for (peer, answer) in peers.iter().zip(join_all(calls).await) {
            match answer {
                Ok(Ok(reply)) => replies.push(reply),
                Ok(Err(refusal)) => findings.push(unchecked(format!("broker {}", peer.id), refusal, "")),
                Err(_) => findings.push(unchecked(
                    format!("broker {}", peer.id),
                    "it hasn't answered in time",
                    "",
                )),
            }
        }
        (replies, findings)
    }

    async fn ask_broker(&self, peer: &BrokerRegistration, call: &MirrorCall) -> Result<MirrorReply, Refusal> {
        let (mirrors, peers) = (self.mirrors, &self.mirrors.peers);
        if peer.id == mirrors.shared.local {
            return answer_call(mirrors, None, call.clone()).await;
        }
        let unable = || Refusal::new(ErrorCode::UnsupportedVersion, "it has no listener for this call");
        let listener = peer
            .listener(&mirrors.config.listeners.inter_broker)
            .ok_or_else(unable)?;
        let address = PeerAddress::new(&listener.host, listener.port).to_string();
        let mut client = peers.take(&address, peers.timeout()).await?;
        let call = MirrorCall {
            receiver: receiver(mirrors, peer.id),
            ..call.clone()
        };
        let response = client.call(&call.request(), SLOW).await?;
        // A refusal drops the connection, because it may come from another broker (NAME-1).
        let reply = carried(&response, usize::MAX)?.ok_or_else(unable)?;
        peers.give_back(client);
        Ok(reply)
    }
}

/// How a call names the broker `id` of this cluster.
pub(super) fn receiver(mirrors: &Mirrors, id: BrokerId) -> String {
    let image = mirrors.shared.image.load();
    format!("{id}@{}", image.cluster_id().map_or("", |cluster| &cluster.0))
}

/// The reply of a call that has succeeded.
pub(super) fn done() -> MirrorReply {
    MirrorReply {
        is_done: true,
        ..MirrorReply::default()
    }
}

pub(super) fn names(topics: &[Selected]) -> Vec<String> {
    topics.iter().map(|(topic, _)| topic.name.to_string()).collect()
}
