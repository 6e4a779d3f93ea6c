//! Adds new records to the top of a list. `tail` decides which ones.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Isolation, LATEST};
use maud::html;
use tokio::time::{Instant, sleep};

use super::feed::Feed;
use super::read::{Direction, Lane, Leaders, Listing, Reader, Rules};
use super::tail::{Arrivals, TICK_BYTES, Tail, pause_after};
use super::view::{self, END, ROWS, STATUS};
use crate::problem::{Answer, Problem};
use crate::ui::Patch;

/// The rows that a live list keeps.
const ROWS_KEPT: usize = 200;
/// The longest time for the Fetches of one tick.
const READ_TIME: Duration = Duration::from_secs(2);
/// The time from one look at the metadata and at open transactions to the next.
const REVIEW_TIME: Duration = Duration::from_secs(2);

struct Live<'a> {
    feed: &'a Feed,
    leaders: Leaders,
    tail: Tail,
    /// The last stable offsets of this tick.
    stable: BTreeMap<i32, i64>,
    /// The last stable offsets at the last review.
    reviewed: BTreeMap<i32, i64>,
    /// Has the troubles of this tick, and what is held back.
    notes: Listing,
}

/// Follows the topic from the end of `first`. Returns when the topic has been replaced by another of its name.
pub(super) async fn follow(feed: &Feed, leaders: Leaders, first: Listing) -> Answer<()> {
    let topic_id = leaders.topic_id();
    let mut is_empty = first.rows.is_empty();
    let mut live = Live {
        feed,
        leaders,
        tail: Tail::default(),
        stable: BTreeMap::new(),
        reviewed: BTreeMap::new(),
        notes: first,
    };
    let progress = live.notes.progress.iter();
    let ends = progress.map(|lane| (lane.partition, lane.position.saturating_add_unsigned(lane.done)));
    live.tail.ends = ends.collect();
    let mut review_at = Instant::now();
    let mut status = String::new();
    while live.leaders.topic_id() == topic_id {
        let mut listing = live.tick().await?;
        if !listing.rows.is_empty() {
            listing.rows.reverse();
            let rows = view::rows(&feed.wish, &listing.rows);
            feed.send(Patch::prepend(ROWS, rows, ROWS_KEPT)).await;
            if std::mem::take(&mut is_empty) {
                feed.send(Patch::replace(END, html! {})).await;
            }
        }
        let patch = Patch::replace(STATUS, view::live_status(&feed.wish, &live.notes, live.tail.skipped));
        if patch.html != status {
            status.clone_from(&patch.html);
            feed.send(patch).await;
        }
        if Instant::now() >= review_at {
            live.review().await?;
            review_at = Instant::now() + REVIEW_TIME;
        }
        sleep(pause_after(listing.fetched_bytes, listing.scanned_bytes)).await;
    }
    Ok(())
}

impl Live<'_> {
    /// Reads what has arrived, oldest first.
    async fn tick(&mut self) -> Answer<Listing> {
        let wish = &self.feed.wish;
        let partitions = wish.rules.filter.among(self.leaders.partitions());
        let stable = self.leaders.offsets(partitions, LATEST, Isolation::Committed).await;
        (self.stable, self.notes.troubles) = (stable.offsets, stable.troubles);
        let ends = if wish.rules.shows_uncommitted {
            self.high_watermarks().await
        } else {
            self.stable.clone()
        };
        let Arrivals { ranges, rows_max } = self.tail.advance(ends, wish.is_search());
        let mut lanes = Vec::new();
        for (partition, offsets) in ranges {
            lanes.push(Lane::new(
                partition,
                offsets,
                self.stable.get(&partition).copied().unwrap_or(0),
            ));
        }
        let rules = Rules {
            direction: Direction::Forward,
            rows_max,
            ..wish.rules.clone()
        };
        let mut reader = Reader::over(self.leaders.clone(), rules, lanes);
        reader.read(READ_TIME, Instant::now() + READ_TIME, TICK_BYTES).await?;
        let listing = reader.finish();
        self.notes.undecoded = self.notes.undecoded.take().or(listing.undecoded.clone());
        self.notes.unread = self.notes.unread + listing.unread;
        let mut unread = 0;
        for lane in &listing.progress {
            match listing.troubles.get(&lane.partition) {
                // The next leader will have these records.
                Some(reason) => {
                    self.tail.ends.insert(lane.partition, lane.position);
                    self.notes.troubles.insert(lane.partition, reason.clone());
                }
                None => unread += lane.left,
            }
        }
        self.tail.on_read(listing.rows.len(), unread);
        Ok(listing)
    }

    /// Learns of new partitions and leaders, and of transactions that have stayed open since the last review.
    async fn review(&mut self) -> Answer<()> {
        let known = self.leaders.partitions().len();
        if let Err(problem @ (Problem::Missing(_) | Problem::Denied(_))) = self.leaders.refresh().await {
            return Err(problem);
        }
        for added in self.leaders.partitions().into_iter().skip(known) {
            self.tail.ends.entry(added).or_insert(0);
        }
        if self.feed.wish.rules.shows_uncommitted {
            return Ok(());
        }
        let high = self.high_watermarks().await;
        let partitions = high.keys().copied().collect();
        let stable = self
            .leaders
            .offsets(partitions, LATEST, Isolation::Committed)
            .await
            .offsets;
        self.notes
            .held_back
            .retain(|partition, _| self.reviewed.is_empty() && stable.contains_key(partition));
        for (partition, offset) in &stable {
            let end = high.get(partition).copied().unwrap_or(0);
            if self.reviewed.get(partition) == Some(offset) && end > *offset {
                self.notes.held_back.insert(*partition, end.abs_diff(*offset));
            }
        }
        self.reviewed = stable;
        Ok(())
    }

    async fn high_watermarks(&mut self) -> BTreeMap<i32, i64> {
        let partitions = self.stable.keys().copied().collect();
        self.leaders
            .offsets(partitions, LATEST, Isolation::Uncommitted)
            .await
            .offsets
    }
}
