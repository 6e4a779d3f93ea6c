//! Tracks which other brokers are reachable from this one, so that Metadata responses report only leaders that are
//! alive.
//!
//! The controller fences a dead broker within a fraction of a second, but a client may ask for Metadata earlier. A
//! client that is sent to a dead leader loses a second or more. So the Metadata handler waits briefly, or reports no
//! leader. FindCoordinator likewise doesn't return a coordinator that is lost (PEER-1).
//!
//! - PEER-1: a leader counts as *lost* for up to [`LOST_FOR`] after this broker's replication stream (connection) to it
//!   broke or couldn't be opened. Metadata responses report its partitions as leaderless, so clients ask again after
//!   0.1 s. If a response reported the dead leader, librdkafka would ask again only after 1 s.
//!   A leader that had ignored a probe for [`HANGS_AFTER`] isn't lost. Its stream has timed out, so the controller has
//!   had time to fence it. If it still leads, only the link between the two brokers is cut.
//! - PEER-2: a fenced broker stays in the list of brokers for [`LISTED_FOR`]. If it vanished at once, librdkafka (2.10
//!   and newer) would find the new leaders of its partitions 1 s later. A fenced broker that *hangs* (its stream is
//!   open but silent) is removed at once, because its open connections would keep clients waiting. So is one
//!   that has shut down cleanly: its leaderships have moved already, and tools would try to reach it.
//! - PEER-3: before Metadata is answered, every leader with an open stream gets a probe, a message that it must reply
//!   to. The response waits until each leader has replied, is lost, or is fenced.
//!   - A newly connected client waits up to [`SPEAKS_WITHIN`], because librdkafka would wait 10 s for a hanging leader.
//!     Any recent message from the leader counts as a reply. If a leader never replies, later new clients don't wait
//!     for it until it sends something again.
//!   - Other clients wait up to [`SPEAKS_SOON`]. They usually repeat Metadata because a broker has just died. This
//!     broker may not have noticed yet, so only a reply to a new probe proves that a leader is alive.
//! - PEER-4: until a new leader has replaced a lost leader, the Metadata response waits for up to [`REPLACED_WITHIN`].

use std::collections::HashMap;
use std::time::Duration;

use metadata::MetadataImage;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use types::BrokerId;

/// How long Metadata responses omit a leader whose replication stream broke (PEER-1). A dead broker is usually fenced
/// sooner. After this time the leader is reported again, because it may be unreachable only from this broker.
const LOST_FOR: Duration = Duration::from_secs(2);
/// How long a fenced broker stays listed (PEER-2): long enough for each of its clients to request Metadata once.
const LISTED_FOR: Duration = Duration::from_secs(5);
/// A fenced broker counts as hanging if its open replication stream has been silent this long (PEER-2). This must be
/// shorter than the session timeout, because a hanging broker is fenced when its session times out.
const HANGS_AFTER: Duration = Duration::from_secs(1);
/// How long a Metadata request waits for an unreachable leader to be replaced (PEER-4). Fencing usually takes less
/// time, even if the active controller died together with that leader. The wait also delays later responses on the
/// connection.
const REPLACED_WITHIN: Duration = Duration::from_millis(400);

/// For a new client's Metadata request, a message at most this old is enough proof that a leader is alive.
const FRESH: Duration = Duration::from_millis(50);
/// How long a new client's Metadata request waits for proof that the leaders are alive (PEER-3). A hanging broker is
/// fenced within this time, even if the active controller hangs too.
const SPEAKS_WITHIN: Duration = Duration::from_millis(3_500);
/// How long an established client's Metadata request waits for proof that the leaders are alive (PEER-3). Even a busy
/// machine notices a dead leader's closed connection within this time. The wait also delays later responses on the
/// connection.
const SPEAKS_SOON: Duration = Duration::from_millis(100);

/// Whether the client that requests Metadata is new or established. This decides how long the request waits for proof
/// that the leaders are alive (PEER-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    /// The client has just connected.
    New,
    /// The client has been connected for a while.
    Known,
}

/// The reachability of the other brokers.
#[derive(Debug, Default)]
pub struct Peers {
    noticed: Mutex<Noticed>,
    /// Sequence number of the newest liveness probe. When it changes, each replication stream probes its leader.
    asked: watch::Sender<u64>,
    /// Wakes the waiting Metadata requests, so that they check again whether their leaders are alive.
    progress: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct Noticed {
    /// When the last probe was requested.
    asked_at: Option<Instant>,
    /// The brokers whose replication stream broke or couldn't be opened, and until when they count as lost.
    lost: HashMap<BrokerId, Instant>,
    /// Fenced brokers, and since when.
    fenced: HashMap<BrokerId, Instant>,
    /// Brokers with an open replication stream.
    signs: HashMap<BrokerId, Sign>,
}

/// Evidence from the replication streams that another broker is alive.
#[derive(Debug)]
struct Sign {
    /// Number of open replication streams to the broker.
    streams: usize,
    /// When the last message from the broker arrived.
    heard: Instant,
    /// Sequence number of the newest liveness probe that the broker has answered.
    answered: u64,
    /// When the first probe after the broker's last message was requested.
    probed: Option<Instant>,
    /// Whether a Metadata request has timed out waiting for this broker since the broker's last message.
    in_vain: bool,
}

impl Peers {
    /// Records that a replication stream to `broker` broke or couldn't be opened. Repeated calls keep the time of the
    /// first failure.
    pub fn on_lost(&self, broker: BrokerId) {
        let mut noticed = self.noticed.lock();
        let probed = noticed.signs.get(&broker).and_then(|sign| sign.probed);
        let has_hung = probed.is_some_and(|probed| probed.elapsed() >= HANGS_AFTER);
        let lost_for = if has_hung { Duration::ZERO } else { LOST_FOR };
        noticed.lost.entry(broker).or_insert(Instant::now() + lost_for);
        drop(noticed);
        self.note_progress();
    }

    /// Notes that a replication stream to `broker` was closed.
    pub(crate) fn on_closed(&self, broker: BrokerId) {
        let mut noticed = self.noticed.lock();
        if let Some(sign) = noticed.signs.get_mut(&broker) {
            sign.streams = sign.streams.saturating_sub(1);
            if sign.streams == 0 {
                noticed.signs.remove(&broker);
            }
        }
        drop(noticed);
        self.note_progress();
    }

    /// Notes that a message came from `broker`.
    pub(crate) fn on_heard(&self, broker: BrokerId) {
        let mut noticed = self.noticed.lock();
        let Some(sign) = noticed.signs.get_mut(&broker) else {
            return;
        };
        let heard = std::mem::replace(&mut sign.heard, Instant::now());
        sign.in_vain = false;
        sign.probed = None;
        let is_first = noticed.asked_at.is_some_and(|asked| heard < asked);
        drop(noticed);
        // Only a broker's first message after a liveness probe wakes the waiting Metadata requests.
        if is_first {
            self.note_progress();
        }
    }

    /// Notes that `broker` has replied to a liveness probe. Probes are numbered, and `probe` is this one's number.
    pub(crate) fn on_answered(&self, broker: BrokerId, probe: u64) {
        if let Some(sign) = self.noticed.lock().signs.get_mut(&broker) {
            sign.answered = sign.answered.max(probe);
        }
        self.note_progress();
    }

    /// A receiver that changes whenever the replication streams should send a liveness probe to their leaders.
    pub(crate) fn questions(&self) -> watch::Receiver<u64> {
        self.asked.subscribe()
    }

    fn note_probe(&self) {
        let (mut noticed, now) = (self.noticed.lock(), Instant::now());
        noticed.asked_at = Some(now);
        for sign in noticed.signs.values_mut() {
            sign.probed.get_or_insert(now);
        }
    }

    fn note_progress(&self) {
        if self.progress.receiver_count() > 0 {
            self.progress.send_modify(|count| *count += 1);
        }
    }

    /// Waits until each leader for which `concerns` is true has proved to be alive or is unreachable. The wait is at
    /// most 3.5 s for a new client and 0.1 s for others (PEER-3). `since` is the time of the request.
    pub async fn all_heard(&self, asker: Asker, since: Instant, concerns: impl Fn(BrokerId) -> bool) {
        let mut progress = self.progress.subscribe();
        let since = since.checked_sub(FRESH).unwrap_or(since);
        let mut question = None;
        let silent = |question: Option<u64>| {
            let noticed = self.noticed.lock();
            let is_silent = |sign: &Sign| match asker {
                Asker::New => sign.heard < since && !sign.in_vain,
                Asker::Known => question.is_none_or(|question| sign.answered < question),
            };
            let silent = noticed
                .signs
                .iter()
                .filter(|(broker, sign)| is_silent(sign) && !noticed.lost.contains_key(*broker));
            let silent: Vec<BrokerId> = silent.map(|(broker, _)| *broker).collect();
            drop(noticed);
            // `concerns` searches the metadata, which may be slow. So it runs without the lock, which every message
            // from a leader needs.
            silent.into_iter().any(&concerns)
        };
        if !silent(question) {
            return;
        }
        self.note_probe();
        self.asked.send_modify(|count| {
            *count += 1;
            question = Some(*count);
        });
        let within = match asker {
            Asker::New => SPEAKS_WITHIN,
            Asker::Known => SPEAKS_SOON,
        };
        let deadline = Instant::now() + within;
        while silent(question) {
            if !matches!(timeout_at(deadline, progress.changed()).await, Ok(Ok(()))) {
                // The wait has timed out, so the Metadata request is answered although some leaders haven't replied.
                if asker == Asker::New {
                    for sign in self.noticed.lock().signs.values_mut() {
                        sign.in_vain |= sign.heard < since;
                    }
                }
                return;
            }
        }
    }

    /// Waits until no unreachable broker leads a requested partition, for at most 0.4 s (PEER-4).
    pub async fn all_replaced(&self, leads: impl Fn(BrokerId) -> bool) {
        let mut progress = self.progress.subscribe();
        let deadline = Instant::now() + REPLACED_WITHIN;
        let lost = || {
            let noticed = self.noticed.lock();
            let recent = noticed.lost.iter().filter(|(_, until)| Instant::now() < **until);
            let lost: Vec<BrokerId> = recent.map(|(broker, _)| *broker).collect();
            drop(noticed);
            lost.into_iter().any(&leads)
        };
        while lost() && matches!(timeout_at(deadline, progress.changed()).await, Ok(Ok(()))) {}
    }

    /// Notes that a replication stream to `broker` was opened.
    pub fn on_reached(&self, broker: BrokerId) {
        let mut noticed = self.noticed.lock();
        noticed.lost.remove(&broker);
        let now = Instant::now();
        let sign = noticed.signs.entry(broker).or_insert(Sign {
            streams: 0,
            heard: now,
            answered: 0,
            probed: None,
            in_vain: false,
        });
        sign.streams += 1;
        sign.heard = now;
        sign.probed = None;
        sign.in_vain = false;
        drop(noticed);
        self.note_progress();
    }

    /// Records which brokers were fenced between two metadata images.
    pub(crate) fn on_image(&self, older: &MetadataImage, newer: &MetadataImage) {
        let mut guard = self.noticed.lock();
        let noticed = &mut *guard;
        for broker in newer.brokers() {
            let was_listed = older.broker(broker.id).is_some_and(|before| !before.fenced);
            if !broker.fenced {
                noticed.fenced.remove(&broker.id);
            } else if was_listed && !broker.in_controlled_shutdown {
                // A fenced broker counts as hanging only if its open stream has been silent for long. An open stream
                // alone isn't enough: a dead broker's fencing may arrive here before its stream breaks.
                let silent = |sign: &Sign| sign.heard.elapsed() >= HANGS_AFTER;
                let hangs = noticed.signs.get(&broker.id).is_some_and(silent) && !noticed.lost.contains_key(&broker.id);
                if !hangs {
                    noticed.fenced.insert(broker.id, Instant::now());
                }
            }
        }
        noticed.fenced.retain(|id, _| newer.broker(*id).is_some());
        drop(guard);
        self.note_progress();
    }

    /// Whether the replication stream to `broker` has failed recently. If so, Metadata responses must not report that
    /// broker as a leader (PEER-1).
    #[must_use]
    pub fn is_lost(&self, broker: BrokerId) -> bool {
        let noticed = self.noticed.lock();
        noticed.lost.get(&broker).is_some_and(|until| Instant::now() < *until)
    }

    /// Whether a fenced broker is still listed in Metadata (PEER-2).
    #[must_use]
    pub fn is_listed_still(&self, broker: BrokerId) -> bool {
        let noticed = self.noticed.lock();
        noticed
            .fenced
            .get(&broker)
            .is_some_and(|since| since.elapsed() < LISTED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{BrokerChange, MetadataRecord, RegisterBroker};

    use super::*;

    const PEER: BrokerId = BrokerId(2);

    #[tokio::test(start_paused = true)]
    async fn a_lost_leader_is_named_again_when_it_is_reached_or_after_a_while() {
        let peers = Peers::default();
        assert!(!peers.is_lost(PEER));
        peers.on_lost(PEER);
        tokio::time::advance(LOST_FOR / 2).await;
        // Another failed attempt doesn't extend the period for which the peer counts as lost.
        peers.on_lost(PEER);
        assert!(peers.is_lost(PEER));
        tokio::time::advance(LOST_FOR / 2).await;
        assert!(!peers.is_lost(PEER));
        peers.on_reached(PEER);
        peers.on_lost(PEER);
        assert!(peers.is_lost(PEER));
        peers.on_reached(PEER);
        assert!(!peers.is_lost(PEER));
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_client_waits_for_silent_leaders_until_they_speak_are_lost_or_fenced() {
        let peers = Peers::default();
        let everybody = |_: BrokerId| true;
        // Without an open stream there is nothing to wait for.
        peers.all_heard(Asker::New, Instant::now(), everybody).await;
        peers.on_reached(PEER);
        peers.all_heard(Asker::New, Instant::now(), everybody).await;
        assert!(!peers.questions().has_changed().unwrap());

        tokio::time::advance(Duration::from_secs(1)).await;
        peers
            .all_heard(Asker::New, Instant::now(), |broker| broker != PEER)
            .await;
        let mut questions = peers.questions();
        let began = Instant::now();
        let answers = async {
            questions.changed().await.unwrap();
            tokio::time::sleep(Duration::from_millis(700)).await;
            peers.on_heard(PEER);
        };
        tokio::join!(peers.all_heard(Asker::New, began, everybody), answers);
        assert_eq!(began.elapsed(), Duration::from_millis(700));

        tokio::time::advance(Duration::from_secs(1)).await;
        let loses = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            peers.on_lost(PEER);
        };
        let began = Instant::now();
        tokio::join!(peers.all_heard(Asker::New, began, everybody), loses);
        assert_eq!(began.elapsed(), Duration::from_millis(100));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_asks_again_waits_a_moment_for_an_answer_of_each_leader() {
        let peers = Peers::default();
        let everybody = |_: BrokerId| true;
        let ms = Duration::from_millis;
        peers.on_reached(PEER);
        let mut questions = peers.questions();
        let began = Instant::now();
        let loses = async {
            questions.changed().await.unwrap();
            tokio::time::sleep(ms(30)).await;
            peers.on_lost(PEER);
        };
        tokio::join!(peers.all_heard(Asker::Known, began, everybody), loses);
        assert_eq!(began.elapsed(), ms(30));
        peers.on_reached(PEER);
        let began = Instant::now();
        let answers = async {
            questions.changed().await.unwrap();
            let question = *questions.borrow_and_update();
            // Neither an ordinary message nor the reply to an earlier probe ends the wait.
            tokio::time::sleep(ms(1)).await;
            peers.on_heard(PEER);
            peers.on_answered(PEER, question - 1);
            tokio::time::sleep(ms(1)).await;
            peers.on_answered(PEER, question);
        };
        tokio::join!(peers.all_heard(Asker::Known, began, everybody), answers);
        assert_eq!(began.elapsed(), ms(2));
        // A hanging leader delays every request of an established client. Among new clients, only the first waits for
        // the long timeout.
        for (asker, expected) in [
            (Asker::Known, SPEAKS_SOON),
            (Asker::Known, SPEAKS_SOON),
            (Asker::New, SPEAKS_WITHIN),
            (Asker::New, Duration::ZERO),
        ] {
            tokio::time::advance(Duration::from_secs(1)).await;
            let began = Instant::now();
            peers.all_heard(asker, began, everybody).await;
            assert_eq!(began.elapsed(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_answer_waits_a_moment_for_a_lost_leaders_successor() {
        let peers = Peers::default();
        let leads = std::cell::Cell::new(true);
        let asks = || async {
            let began = Instant::now();
            peers.all_replaced(|broker| broker == PEER && leads.get()).await;
            began.elapsed()
        };
        assert_eq!(asks().await, Duration::ZERO);
        peers.on_lost(PEER);
        assert_eq!(asks().await, REPLACED_WITHIN);
        let replaces = async {
            tokio::time::sleep(Duration::from_millis(20)).await;
            leads.set(false);
            peers.on_image(&image(false), &image(true));
        };
        let (waited, ()) = tokio::join!(asks(), replaces);
        assert_eq!(waited, Duration::from_millis(20));
        leads.set(true);
        tokio::time::advance(LOST_FOR).await;
        assert_eq!(asks().await, Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_timeout_new_clients_do_not_wait_for_the_leader_until_it_sends_something() {
        let peers = Peers::default();
        let everybody = |_: BrokerId| true;
        peers.on_reached(PEER);
        tokio::time::advance(Duration::from_secs(1)).await;
        for expected in [SPEAKS_WITHIN, Duration::ZERO] {
            let began = Instant::now();
            peers.all_heard(Asker::New, began, everybody).await;
            assert_eq!(began.elapsed(), expected);
        }
        peers.on_heard(PEER);
        tokio::time::advance(Duration::from_secs(1)).await;
        let began = Instant::now();
        peers.all_heard(Asker::New, began, everybody).await;
        assert_eq!(began.elapsed(), SPEAKS_WITHIN);
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_is_heard_as_long_as_one_of_several_streams_is_open() {
        let peers = Peers::default();
        peers.on_reached(PEER);
        peers.on_reached(PEER);
        peers.on_closed(PEER);
        tokio::time::advance(Duration::from_secs(1)).await;
        let began = Instant::now();
        peers.all_heard(Asker::New, began, |_| true).await;
        assert_eq!(began.elapsed(), SPEAKS_WITHIN);
        peers.on_heard(PEER);
        peers.on_closed(PEER);
        tokio::time::advance(Duration::from_secs(1)).await;
        let began = Instant::now();
        peers.all_heard(Asker::New, began, |_| true).await;
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_behind_a_cut_link_is_still_named_when_its_stream_times_out() {
        for has_replied in [false, true] {
            let peers = Peers::default();
            peers.on_reached(PEER);
            peers.all_heard(Asker::Known, Instant::now(), |_| true).await;
            if has_replied {
                peers.on_heard(PEER);
            }
            tokio::time::advance(HANGS_AFTER).await;
            peers.on_lost(PEER);
            peers.on_closed(PEER);
            peers.on_lost(PEER);
            assert_eq!(peers.is_lost(PEER), has_replied);
        }
    }

    fn image(fenced: bool) -> MetadataImage {
        let mut image = MetadataImage::new();
        let record = RegisterBroker {
            broker_id: PEER.0,
            incarnation_id: vec![1; 16].into(),
            fenced,
            ..RegisterBroker::default()
        };
        image.replay(&MetadataRecord::from(record)).unwrap();
        image
    }

    #[tokio::test(start_paused = true)]
    async fn a_fenced_broker_is_listed_for_a_while() {
        let peers = Peers::default();
        // A broker that is already fenced in the first metadata image isn't listed.
        peers.on_image(&MetadataImage::new(), &image(true));
        assert!(!peers.is_listed_still(PEER));
        peers.on_image(&image(false), &image(true));
        tokio::time::advance(LISTED_FOR / 2).await;
        peers.on_image(&image(true), &image(true));
        assert!(peers.is_listed_still(PEER));
        tokio::time::advance(LISTED_FOR / 2).await;
        assert!(!peers.is_listed_still(PEER));
        peers.on_image(&image(false), &image(true));
        peers.on_image(&image(true), &image(false));
        assert!(!peers.is_listed_still(PEER));
    }

    #[tokio::test(start_paused = true)]
    async fn a_fenced_broker_that_hangs_is_not_listed() {
        let peers = Peers::default();
        peers.on_reached(PEER);
        peers.on_image(&image(false), &image(true));
        assert!(peers.is_listed_still(PEER), "it has just spoken: it is dead");
        peers.on_image(&image(true), &image(false));
        tokio::time::advance(HANGS_AFTER).await;
        peers.on_image(&image(false), &image(true));
        assert!(!peers.is_listed_still(PEER));
        peers.on_lost(PEER);
        peers.on_image(&image(false), &image(true));
        assert!(peers.is_listed_still(PEER), "its stream has broken: it is dead");
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_that_has_shut_down_is_not_listed() {
        let (peers, mut stopped) = (Peers::default(), image(true));
        let change = BrokerChange {
            broker_id: PEER.0,
            broker_epoch: stopped.broker(PEER).unwrap().epoch.0,
            in_controlled_shutdown: Some(true),
            ..BrokerChange::default()
        };
        stopped.replay(&change.into()).unwrap();
        peers.on_image(&image(false), &stopped);
        assert!(!peers.is_listed_still(PEER));
    }
}
