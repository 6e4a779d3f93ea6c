//! Finds the source's leader of each partition, and keeps one link to each of these leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::control::has_epoch_margin;
use mirror::{Problem, SourceMetadata};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use types::{Backoff, TopicName};

use super::led::Led;
use super::link::{Assignment, Link, Member};
use crate::Mirrors;
use crate::running::{Running, UNUSABLE_PAUSE};
use crate::source::Source;

/// The first and the longest pause between two Metadata requests. It doubles for as long as the doubts last.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(1));
/// The responses of all links together. A source at 80 ms needs 8 MB in flight for 100 MB/s.
const IN_FLIGHT_BYTES: usize = 12 << 20;
/// For this long after a topic's start, the source's brokers needn't all know it.
const NEW_TOPIC_MS: u64 = 2_000;

/// The running links by address. Dropping one ends it.
type Links = BTreeMap<String, (watch::Sender<Assignment>, JoinSet<()>)>;
/// The last answer of a source.
type Known = Option<(Arc<Source>, Arc<SourceMetadata>)>;

/// A source that hangs must not delay a new leader, a pause or a stop. So the links follow its last answer.
pub(super) async fn route(mirrors: &Arc<Mirrors>, mirror: &Arc<Running>) {
    let (answers, known) = watch::channel(None);
    tokio::join!(keep_links(mirrors, mirror, known), refresh(mirrors, mirror, answers));
}

async fn keep_links(mirrors: &Arc<Mirrors>, mirror: &Arc<Running>, mut known: watch::Receiver<Known>) {
    let (mut images, mut links, mut linked) = (mirrors.images.subscribe(), Links::new(), None);
    loop {
        let answer = known.borrow_and_update().clone();
        if let Some((source, metadata)) = answer {
            if linked
                .replace(Arc::clone(&source))
                .is_some_and(|linked| !Arc::ptr_eq(&linked, &source))
            {
                links.clear();
            }
            assign(mirrors, mirror, (&source, &metadata), &mut links);
            let has_new = running_topics(mirrors, mirror)
                .iter()
                .any(|topic| !metadata.topics.contains_key(topic.as_str()));
            if has_new
                || mirror
                    .setup(mirrors)
                    .await
                    .is_ok_and(|setup| !Arc::ptr_eq(&setup.source, &source))
            {
                mirror.fetching.doubts.notify_one();
            }
        }
        tokio::select! {
            biased;
            _ = images.changed() => {}
            _ = known.changed() => {}
        }
    }
}

/// Asks for all running topics, also those that other brokers lead. So a new leader knows its source at once.
async fn refresh(mirrors: &Mirrors, mirror: &Running, answers: watch::Sender<Known>) {
    let mut backoff = BACKOFF;
    loop {
        let (topics, mut interval) = (running_topics(mirrors, mirror), UNUSABLE_PAUSE);
        let asked = async {
            let source = Arc::clone(&mirror.setup(mirrors).await?.source);
            let metadata = if topics.is_empty() {
                SourceMetadata::default()
            } else {
                source.metadata(Some(&topics)).await?
            };
            interval = source.settings.refresh_interval;
            answers.send_replace(Some((source, Arc::new(metadata))));
            Ok(Vec::new())
        };
        mirror.report(
            "routes",
            asked.await.inspect_err(|_| mirror.fetching.doubts.notify_one()),
        );
        sleep(backoff.next_pause()).await;
        let waits_since = Instant::now();
        let has_doubts = timeout(interval, mirror.fetching.doubts.notified()).await.is_ok();
        if !has_doubts || waits_since.elapsed() >= backoff.longest() {
            backoff.reset();
        }
    }
}

fn running_topics(mirrors: &Mirrors, mirror: &Running) -> Vec<TopicName> {
    let image = mirrors.image();
    let running = image
        .topics_of_mirror(&mirror.name)
        .filter(|(_, state)| state.is_running());
    running.map(|(topic, _)| topic.name.clone()).collect()
}

fn assign(
    mirrors: &Arc<Mirrors>,
    mirror: &Arc<Running>,
    (source, metadata): (&Arc<Source>, &SourceMetadata),
    links: &mut Links,
) {
    let (image, now) = (mirrors.image(), mirrors.now());
    let mut members: BTreeMap<String, Vec<Member>> = BTreeMap::new();
    for led in mirror.led(mirrors) {
        let is_running = image
            .mirror_topic(led.partition.id().topic_id)
            .is_some_and(|topic| topic.is_running());
        let is_known = is_running && metadata.topics.contains_key(led.name.topic.as_str());
        let leader = is_known.then(|| led.leader_in(metadata));
        led.set_leader(leader.clone().and_then(Result::ok));
        match leader {
            Some(Ok(leader)) if has_epoch_margin(led.epoch, leader.epoch) => {
                members.entry(leader.address).or_default().push(Member {
                    led,
                    source_epoch: leader.epoch,
                });
            }
            Some(Ok(_)) => mirror.fetching.renewals.notify_one(),
            Some(Err(Problem::Deleted | Problem::Recreated))
                if mirrors.shared.clock.now().0.abs_diff(led.topic.started_ms) < NEW_TOPIC_MS =>
            {
                led.on_problem(mirror, Problem::NoLeader, now);
            }
            Some(Err(problem)) => led.on_problem(mirror, problem, now),
            None => {}
        }
    }
    links.retain(|address, _| members.contains_key(address));
    let of_all = mirrors.shared.budgets.limit.bytes_for(config::MemoryShare::Mirrors);
    let of_mirror = of_all / mirrors.shared.image.load().mirrors().count().max(1);
    let response_bytes = of_mirror.min(IN_FLIGHT_BYTES) / members.len().max(1);
    for (address, members) in members {
        let (assignments, _) = links.entry(address).or_insert_with_key(|address| {
            let ((assignments, assigned), mut task) = (watch::channel(Assignment::default()), JoinSet::new());
            task.spawn(Link::new(mirrors, mirror, source, address, assigned).run());
            (assignments, task)
        });
        let assignment = Assignment {
            members,
            response_bytes,
        };
        if *assignments.borrow() != assignment {
            assignments.send_replace(assignment);
        }
    }
}

/// The topics of these partitions.
pub(super) fn topics_of<'a>(partitions: impl IntoIterator<Item = &'a Arc<Led>>) -> Vec<TopicName> {
    let topics: BTreeSet<&TopicName> = partitions.into_iter().map(|led| &led.name.topic).collect();
    topics.into_iter().cloned().collect()
}
