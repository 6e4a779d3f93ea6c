//! Gives repairs the disk time that clients leave. A repair is a refill, a reassignment, a move between directories, a restore or
//! the scrub. It takes a *turn* for each piece of its work, and keeps the turn until the piece is read or durable.
//!
//! A disk serves its queue in order, so a client's sync waits for every piece that has begun. No priority inside the broker can
//! change that. What helps is to begin few pieces. The duration of the turns shows how many, without knowing the disk's speed.
//!
//! - TURN-1: the running turns have a *window* of bytes. It grows while a turn takes little longer than one that ran alone, and
//!   shrinks otherwise. So the disk stays busy, and its queue short. A disk that is only slow to respond gets a large window.
//! - TURN-2: after a client has waited long for its sync, the running turns end, and repairs rest for a third of the time since that wait began.
//!   A short queue isn't enough for a producer with a few small requests in flight. It catches up during the rest.
//! - TURN-3: repairs finish. At least one turn runs between two rests, and a turn that hangs stops counting.
//! - TURN-4: a partition below its min ISR goes first, and has a window that no load of clients shrinks.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

const WINDOW_BYTES_MIN: u64 = 256 << 10;
/// The smallest window of TURN-4.
const URGENT_WINDOW_BYTES: u64 = 4 << 20;
/// A smaller piece counts as this many bytes, because it may need a sync of its own.
const TURN_BYTES_MIN: u64 = 16 << 10;
/// How long a turn may wait behind others.
const QUEUE_TIME: Duration = Duration::from_millis(200);
/// The same after a client has waited long.
const SHARED_QUEUE_TIME: Duration = Duration::from_millis(50);
/// If a single turn takes longer, the disk is taken to be overloaded, and not just slow to respond.
const ALONE_MAX: Duration = Duration::from_millis(400);
/// The long wait of TURN-2.
const CLIENT_WAIT: Duration = Duration::from_millis(100);
const REST_MAX: Duration = Duration::from_millis(500);
/// After this time a turn hangs (TURN-3), and what was seen of the disk and its clients is outdated.
const MEMORY: Duration = Duration::from_secs(5);

/// How much clients depend on a repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// The partition takes no writes until the repair ends.
    BelowMinIsr,
    Ordinary,
}

/// The turns of one log directory.
#[derive(Debug, Default)]
pub(crate) struct RepairTurns {
    schedule: Mutex<Schedule>,
    changed: Notify,
}

/// A repair's place in the queue of a log directory, and then its turn. Dropping it ends both.
#[derive(Debug)]
#[must_use]
pub struct RepairTurn {
    turns: Arc<RepairTurns>,
    ticket: Ticket,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ticket {
    urgency: Urgency,
    number: u64,
}

#[derive(Debug)]
struct Running {
    bytes: u64,
    since: Instant,
}

#[derive(Debug, Default)]
struct Schedule {
    tickets: u64,
    /// The bytes of each waiting turn.
    waiting: BTreeMap<Ticket, u64>,
    /// By the ticket's number.
    running: BTreeMap<u64, Running>,
    running_bytes: u64,
    /// The window, beyond its minimum.
    extra_bytes: u64,
    /// Whether turns have overlapped since none ran.
    has_overlapped: bool,
    /// How long a turn takes that waits for no other.
    alone: Duration,
    /// Since when turns have run without a break, or since when a client has waited for them.
    busy_since: Option<Instant>,
    last_end: Option<Instant>,
    /// When a turn was last held back.
    last_delay: Option<Instant>,
    last_client_wait: Option<Instant>,
    owes_rest: bool,
    rest_until: Option<Instant>,
}

fn is_recent(time: Option<Instant>, now: Instant) -> bool {
    time.is_some_and(|time| now < time + MEMORY)
}

impl Schedule {
    fn window_bytes(&self) -> u64 {
        WINDOW_BYTES_MIN + self.extra_bytes
    }

    /// Begins the turns that may begin. Returns whether there were any.
    fn advance(&mut self, now: Instant) -> bool {
        while let Some((&number, oldest)) = self.running.first_key_value()
            && now >= oldest.since + MEMORY
        {
            self.end(number, now);
        }
        if self.running.is_empty() && !is_recent(self.last_end, now) {
            self.extra_bytes = 0;
        }
        self.rest_until = self.rest_until.filter(|until| now < *until);
        let before = self.waiting.len();
        while let Some((&ticket, &bytes)) = self.waiting.first_key_value() {
            let window_bytes = match ticket.urgency {
                Urgency::BelowMinIsr => self.window_bytes().max(URGENT_WINDOW_BYTES),
                Urgency::Ordinary => self.window_bytes(),
            };
            if self.owes_rest || self.rest_until.is_some() || self.running_bytes >= window_bytes {
                self.last_delay = Some(now);
                break;
            }
            self.waiting.remove(&ticket);
            self.has_overlapped = !self.running.is_empty();
            self.busy_since.get_or_insert(now);
            self.running_bytes += bytes;
            self.running.insert(ticket.number, Running { bytes, since: now });
        }
        self.waiting.len() < before
    }

    /// When [`Self::advance`] may begin a turn although none has ended.
    fn next_deadline(&self, now: Instant) -> Instant {
        let oldest = self.running.values().next().map_or(now, |oldest| oldest.since);
        self.rest_until.unwrap_or(oldest + MEMORY)
    }

    fn end(&mut self, number: u64, now: Instant) {
        let Some(Running { bytes, since }) = self.running.remove(&number) else {
            return;
        };
        self.adapt_window(bytes, now - since, now);
        self.running_bytes -= bytes;
        self.last_end = Some(now);
        if let Some(busy_since) = self.busy_since.take_if(|_| self.running.is_empty())
            && std::mem::take(&mut self.owes_rest)
        {
            self.rest_until = Some(now + ((now - busy_since) / 3).min(REST_MAX));
        }
    }

    /// The turns of one window together scale it by the ratio of the wanted duration to theirs, and at most double it (TURN-1).
    fn adapt_window(&mut self, bytes: u64, took: Duration, now: Instant) {
        self.alone = took.min(if self.has_overlapped { self.alone } else { ALONE_MAX });
        let queue_time = match is_recent(self.last_client_wait, now) {
            true => SHARED_QUEUE_TIME,
            false => QUEUE_TIME,
        };
        let wanted = self.alone + self.alone / 4 + queue_time;
        let scaled = u128::from(bytes) * wanted.as_micros() / took.as_micros().max(1);
        let scaled = u64::try_from(scaled).unwrap_or(u64::MAX).min(2 * bytes);
        // A window that is mostly unused says nothing about a larger one.
        if scaled < bytes || self.running_bytes >= self.window_bytes() / 2 {
            self.extra_bytes = (self.extra_bytes + scaled).saturating_sub(bytes);
        }
    }
}

impl RepairTurns {
    /// Queues a piece of this size.
    pub(crate) fn ask(self: &Arc<Self>, bytes: u64, urgency: Urgency) -> RepairTurn {
        let mut schedule = self.schedule.lock();
        schedule.tickets += 1;
        let number = schedule.tickets;
        let (turns, ticket) = (Arc::clone(self), Ticket { urgency, number });
        schedule.waiting.insert(ticket, bytes.max(TURN_BYTES_MIN));
        self.advance(&mut schedule);
        RepairTurn { turns, ticket }
    }

    /// Waits for the turn of a piece of this size.
    pub(crate) async fn take(self: &Arc<Self>, bytes: u64) -> RepairTurn {
        let turn = self.ask(bytes, Urgency::Ordinary);
        turn.begun().await;
        turn
    }

    /// The largest piece for a repair that takes one turn at a time.
    pub(crate) fn window_bytes(&self) -> u64 {
        self.schedule.lock().window_bytes()
    }

    /// Whether repairs have lately had to wait for their turns.
    pub(crate) fn are_scarce(&self) -> bool {
        is_recent(self.schedule.lock().last_delay, Instant::now())
    }

    /// Notes how long a client has waited for a sync (TURN-2).
    pub(crate) fn on_client_served(&self, waited: Duration) {
        if waited >= CLIENT_WAIT {
            let (mut schedule, now) = (self.schedule.lock(), Instant::now());
            schedule.last_client_wait = Some(now);
            if !schedule.owes_rest && !schedule.running.is_empty() {
                schedule.owes_rest = true;
                schedule.busy_since = schedule.busy_since.max(now.checked_sub(waited));
            }
        }
    }

    fn advance(&self, schedule: &mut Schedule) {
        let rested_until = schedule.rest_until;
        if schedule.advance(Instant::now()) || schedule.rest_until != rested_until {
            self.changed.notify_waiters();
        }
    }
}

impl RepairTurn {
    pub(crate) fn has_begun(&self) -> bool {
        !self.turns.schedule.lock().waiting.contains_key(&self.ticket)
    }

    /// Waits until the turn begins. It keeps its place if the wait is cancelled.
    pub(crate) async fn begun(&self) {
        loop {
            let changed = pin!(self.turns.changed.notified());
            let deadline = {
                let mut schedule = self.turns.schedule.lock();
                self.turns.advance(&mut schedule);
                if !schedule.waiting.contains_key(&self.ticket) {
                    return;
                }
                schedule.next_deadline(Instant::now())
            };
            let _ = timeout_at(deadline, changed).await;
        }
    }
}

impl Drop for RepairTurn {
    fn drop(&mut self) {
        let (mut schedule, now) = (self.turns.schedule.lock(), Instant::now());
        schedule.waiting.remove(&self.ticket);
        schedule.end(self.ticket.number, now);
        // A rest that begins here gives the waiting turns an earlier deadline.
        if schedule.advance(now) || schedule.rest_until.is_some() {
            self.turns.changed.notify_waiters();
        }
    }
}

#[cfg(test)]
#[path = "repair_turns_tests.rs"]
mod tests;
