use std::cell::Cell;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, sleep_until};

use super::*;

const MB: u64 = 1 << 20;

/// A disk that writes in order, and then needs a time that overlaps with other writes.
struct Disk {
    turns: Arc<RepairTurns>,
    bytes_per_second: u64,
    latency: Duration,
    free_at: Cell<Instant>,
}

impl Disk {
    fn new(megabytes_per_second: u64, latency_ms: u64) -> Self {
        Self {
            turns: Arc::default(),
            bytes_per_second: megabytes_per_second * MB,
            latency: Duration::from_millis(latency_ms),
            free_at: Cell::new(Instant::now()),
        }
    }

    fn time_for(&self, bytes: u64) -> Duration {
        Duration::from_micros(bytes * 1_000_000 / self.bytes_per_second)
    }

    async fn write(&self, bytes: u64) {
        self.free_at
            .set(self.free_at.get().max(Instant::now()) + self.time_for(bytes));
        sleep_until(self.free_at.get() + self.latency).await;
    }

    /// Returns how long the refill takes.
    async fn refill(&self, megabytes: u64) -> Duration {
        let began = Instant::now();
        let pieces = (0..megabytes).map(|_| async {
            let _turn = self.turns.take(MB).await;
            self.write(MB).await;
        });
        futures::stream::iter(pieces).buffer_unordered(512).count().await;
        began.elapsed()
    }

    /// Offers a write every 10 ms, with at most `in_flight` at a time. Never returns.
    async fn produce(&self, bytes: u64, in_flight: usize, longest_wait: &Cell<Duration>) -> Duration {
        let (mut due, mut writes) = (Instant::now(), FuturesUnordered::new());
        loop {
            tokio::select! {
                Some(()) = writes.next() => {}
                () = sleep_until(due), if writes.len() < in_flight => {
                    writes.push(async move {
                        let sent = Instant::now();
                        self.write(bytes).await;
                        self.turns.on_client_served(sent.elapsed());
                        longest_wait.set(longest_wait.get().max(due.elapsed()));
                    });
                    due += Duration::from_millis(10);
                }
            }
        }
    }

    async fn refill_beside_producer(&self, megabytes: u64, bytes: u64, in_flight: usize) -> Outcome {
        let longest_wait = Cell::default();
        let took = tokio::select! {
            took = self.refill(megabytes) => took,
            never = self.produce(bytes, in_flight, &longest_wait) => never,
        };
        let longest_wait = longest_wait.get();
        Outcome { took, longest_wait }
    }
}

#[derive(Debug)]
struct Outcome {
    took: Duration,
    longest_wait: Duration,
}

#[tokio::test(start_paused = true)]
async fn a_refill_without_clients_gets_the_whole_disk_however_slowly_that_responds() {
    for (rate, latency_ms) in [(8, 1), (100, 10), (100, 300), (1_000, 1)] {
        let disk = Disk::new(rate, latency_ms);
        let took = disk.refill(rate * 30).await;
        assert!(took < Duration::from_secs(33), "{rate} MB/s, {latency_ms} ms: {took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_producer_with_five_small_requests_in_flight_keeps_up() {
    let outcome = Disk::new(8, 2).refill_beside_producer(400, 2_000, 5).await;
    assert!(outcome.longest_wait < Duration::from_secs(2), "{outcome:?}");
    assert!(outcome.took < Duration::from_secs(100), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_refill_gets_half_of_the_spare_rate_beside_clients_that_use_half_of_the_disk() {
    for rate in [2, 8, 200] {
        let disk = Disk::new(rate, 2);
        let outcome = disk.refill_beside_producer(rate * 20, rate * MB / 200, 500).await;
        assert!(outcome.longest_wait < Duration::from_secs(2), "{rate}: {outcome:?}");
        assert!(outcome.took < Duration::from_secs(80), "{rate}: {outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_small_producer_hardly_slows_the_refill_of_a_fast_disk() {
    let outcome = Disk::new(500, 1).refill_beside_producer(15_000, 2_000, 5).await;
    assert!(outcome.took < Duration::from_secs(32), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_refill_finishes_beside_clients_that_overload_the_disk() {
    let outcome = Disk::new(8, 2).refill_beside_producer(20, MB, 20).await;
    assert!(outcome.took < Duration::from_secs(80), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_turn_that_hangs_holds_up_the_others_only_once() {
    let disk = Disk::new(8, 1);
    let _hanging = disk.turns.take(MB).await;
    disk.turns.on_client_served(CLIENT_WAIT);
    assert!(disk.refill(80).await < MEMORY + Duration::from_secs(11));
}

#[tokio::test(start_paused = true)]
async fn a_partition_below_its_min_isr_goes_first_and_gets_a_larger_window() {
    let turns = Arc::<RepairTurns>::default();
    let [running, waiting] = [(); 2].map(|()| turns.ask(MB, Urgency::Ordinary));
    let urgent = [(); 4].map(|()| turns.ask(MB, Urgency::BelowMinIsr));
    assert_eq!(urgent.each_ref().map(RepairTurn::has_begun), [true, true, true, false]);
    sleep(Duration::from_secs(1)).await;
    drop(running);
    assert!(urgent[3].has_begun() && !waiting.has_begun() && turns.are_scarce());
}
