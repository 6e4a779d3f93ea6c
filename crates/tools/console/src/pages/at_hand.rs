//! Answers that a page shows if they are at hand. A slow broker then delays neither the page nor its other parts.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::problem::Answer;
use crate::viewer::Viewer;

/// How long a page waits for a load.
const WAIT: Duration = Duration::from_millis(100);
/// How long an outdated answer stands in for the one that is loading.
const GRACE: Duration = Duration::from_secs(60);
/// How long the viewer keeps the place of an answer.
const KEPT: Duration = Duration::from_secs(600);
/// The pause after a failed load, unless the answer would be outdated sooner.
const RETRY: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Place<T> {
    last: Mutex<Option<(Instant, Answer<Arc<T>>)>>,
    /// The last answer that was no failure.
    good: Mutex<Option<Arc<T>>>,
    /// Held by the one task that loads.
    loading: Arc<tokio::sync::Mutex<()>>,
}

/// The newest answer under `key`. If it is older than `max_age`, `load` runs in the background. `None` while the first
/// answer is on its way. While the cluster is unreachable, the last good answer stays.
pub(crate) async fn at_hand<T: Send + Sync + 'static>(
    viewer: &Viewer,
    key: &str,
    max_age: Duration,
    load: impl Future<Output = Answer<T>> + Send + 'static,
) -> Option<Answer<Arc<T>>> {
    at_hand_within(WAIT, viewer, key, max_age, load).await
}

/// Like [`at_hand`], with another wait for the load.
pub(crate) async fn at_hand_within<T: Send + Sync + 'static>(
    wait: Duration,
    viewer: &Viewer,
    key: &str,
    max_age: Duration,
    load: impl Future<Output = Answer<T>> + Send + 'static,
) -> Option<Answer<Arc<T>>> {
    let empty = Place::<T> {
        last: Mutex::new(None),
        good: Mutex::new(None),
        loading: Arc::default(),
    };
    let place = viewer.recent(key, KEPT, async { Ok(empty) }).await.ok()?;
    if let Some(outage) = viewer.sampler.status().outage {
        return Some(place.good.lock().clone().ok_or(outage.problem));
    }
    let is_fresh = place.last.lock().as_ref().is_some_and(|(at, answer)| {
        let max_age = if answer.is_ok() { max_age } else { max_age.min(RETRY) };
        at.elapsed() < max_age
    });
    if !is_fresh && let Ok(loading) = Arc::clone(&place.loading).try_lock_owned() {
        let place = Arc::clone(&place);
        let task = tokio::spawn(async move {
            let answer = load.await.map(Arc::new);
            if let Ok(good) = &answer {
                *place.good.lock() = Some(Arc::clone(good));
            }
            *place.last.lock() = Some((Instant::now(), answer));
            drop(loading);
        });
        // After the timeout the task goes on, and a later update of the page shows its answer.
        let _ = timeout(wait, task).await;
    }
    let (at, answer) = place.last.lock().clone()?;
    (at.elapsed() < max_age + GRACE).then_some(answer)
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::visit::Visit;

    const AGE: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn a_slow_load_goes_on_while_the_last_answer_stands_in() {
        let viewer = Visit::of("/").viewer;
        let ask = async |number: u8, takes: Duration| {
            let load = async move {
                sleep(takes).await;
                Ok(number)
            };
            at_hand(&viewer, "key", AGE, load).await.map(|answer| *answer.unwrap())
        };
        assert_eq!(ask(1, WAIT * 3).await, None);
        assert_eq!(ask(2, Duration::ZERO).await, None, "only one load runs at a time");
        sleep(WAIT * 3).await;
        assert_eq!(ask(3, Duration::ZERO).await, Some(1));
        sleep(AGE).await;
        assert_eq!(ask(4, WAIT * 3).await, Some(1));
        sleep(AGE + GRACE + WAIT * 3).await;
        assert_eq!(
            ask(5, WAIT * 3).await,
            None,
            "an answer from an earlier visit isn't shown"
        );
        sleep(AGE * 2).await;
        assert_eq!(ask(6, WAIT / 2).await, Some(6));
    }
}
