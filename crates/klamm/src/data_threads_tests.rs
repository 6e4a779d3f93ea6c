use std::sync::atomic::AtomicU64;
use std::sync::mpsc;

use tokio::runtime::Runtime;

use super::*;

const LONG: Duration = Duration::from_secs(60);

/// Feeds up to 200 measurements to `policy`. Returns its first decision to suspend or resume workers, with the number
/// of the measurement that caused it.
fn first_change(
    policy: &mut Policy,
    active: usize,
    occupied: usize,
    cores: impl Fn(u32) -> f64,
) -> Option<(u32, Change)> {
    (1..=200).find_map(|number| {
        let sample = Sample {
            elapsed: INTERVAL,
            cpu: INTERVAL.mul_f64(cores(number)),
            active,
            occupied,
        };
        let change = policy.decide(sample);
        (change != Change::None).then_some((number, change))
    })
}

#[test]
fn workers_are_resumed_when_the_active_ones_are_busy() {
    let mut policy = Policy::default();
    let resumed = |count| Some((OVERLOADED_SAMPLES, Change::Resume(count)));
    assert_eq!(first_change(&mut policy, 1, 0, |_| 0.8), resumed(1));
    assert_eq!(first_change(&mut policy, 8, 0, |_| 6.5), resumed(8));
    let peaks = |number: u32| if number.is_multiple_of(3) { 0.3 } else { 0.9 };
    assert_eq!(first_change(&mut policy, 1, 0, peaks), None);
}

#[test]
fn occupied_workers_do_not_count_as_available() {
    let mut policy = Policy::default();
    let resumed = |count| Some((OVERLOADED_SAMPLES, Change::Resume(count)));
    assert_eq!(first_change(&mut policy, 1, 1, |_| 0.0), resumed(1));
    assert_eq!(first_change(&mut policy, 2, 1, |_| 0.9), resumed(2));
    assert_eq!(first_change(&mut policy, 2, 1, |_| 0.0), None);
}

#[test]
fn a_worker_is_suspended_after_a_second_of_low_load() {
    let mut policy = Policy::default();
    let samples = (LOW_LOAD_TIME.as_millis() / INTERVAL.as_millis()) as u32;
    let suspended = Some((samples, Change::Suspend));
    assert_eq!(first_change(&mut policy, 2, 0, |_| 0.3), suspended);
    assert_eq!(first_change(&mut policy, 3, 1, |_| 0.3), suspended);
    assert_eq!(first_change(&mut policy, 2, 0, |_| 0.5), None);
    assert_eq!(first_change(&mut policy, 1, 0, |_| 0.0), None);
}

fn runtime() -> Runtime {
    builder(4).build().unwrap()
}

fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = Instant::now() + LONG;
    while !is_so() {
        assert!(Instant::now() < deadline, "{what}");
        thread::park_timeout(Duration::from_millis(1));
    }
}

#[test]
fn all_tasks_continue_while_workers_are_suspended() {
    let runtime = runtime();
    let rounds: Arc<[AtomicU64]> = (0..64).map(|_| AtomicU64::new(0)).collect();
    for task in 0..rounds.len() {
        let rounds = Arc::clone(&rounds);
        runtime.spawn(async move {
            // The tasks mostly sleep, so that the load is low even on a slow machine. Workers are suspended only under
            // low load.
            let mut timer = tokio::time::interval(Duration::from_millis(50));
            loop {
                timer.tick().await;
                // tokio may queue a yielding task where only its current worker can run it. Such a task must continue
                // after that worker is suspended.
                tokio::task::yield_now().await;
                tokio::task::yield_now().await;
                rounds[task].fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    let workers = start(runtime.handle()).unwrap();
    for _ in 0..5 {
        wait_until("one worker is active", || workers.active() == 1);
        let before: Vec<u64> = rounds.iter().map(|rounds| rounds.load(Ordering::Relaxed)).collect();
        wait_until("all tasks continue", || {
            let now = rounds.iter().map(|rounds| rounds.load(Ordering::Relaxed));
            now.zip(&before).all(|(now, before)| now > before + 3)
        });
        workers.resume(3);
    }
    runtime.shutdown_background();
}

#[test]
fn a_worker_is_resumed_when_the_active_ones_are_blocked() {
    let runtime = runtime();
    let workers = start(runtime.handle()).unwrap();
    wait_until("one worker is active", || workers.active() == 1);
    let (release, blocked) = mpsc::channel::<()>();
    let blocked = Arc::new(Mutex::new(blocked));
    for _ in 0..3 {
        let blocked = Arc::clone(&blocked);
        runtime.spawn(async move { blocked.lock().recv().is_ok() });
        let (answer, answered) = mpsc::channel();
        runtime.spawn(async move { answer.send(()) });
        answered.recv_timeout(LONG).unwrap();
    }
    drop(release);
    wait_until("one worker is active again", || workers.active() == 1);
    runtime.shutdown_background();
}

#[test]
fn a_thread_that_has_handed_over_its_tasks_is_no_worker() {
    let runtime = runtime();
    let task = runtime.spawn(async { [is_worker(), tokio::task::block_in_place(is_worker)] });
    assert_eq!(runtime.block_on(task).unwrap(), [true, false]);
}
