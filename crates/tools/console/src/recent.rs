//! A principal's recent answers. Tabs that show the same thing wait for one request.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::problem::Answer;

/// The most answers of one principal. The least recently used one gives way.
const ANSWERS_MAX: usize = 256;
/// A failure is repeated to other callers for at most this long.
const FAILURE_AGE_MAX: Duration = Duration::from_millis(500);

/// The last answer with its time. The lock is held during a load.
type Slot<T> = tokio::sync::Mutex<Option<(Instant, Answer<Arc<T>>)>>;

/// Answers by key and type.
#[derive(Debug, Default)]
pub(crate) struct Recent(Mutex<HashMap<(String, TypeId), Entry>>);

#[derive(Debug)]
struct Entry {
    slot: Arc<dyn Any + Send + Sync>,
    used_at: Instant,
    max_age: Duration,
}

impl Recent {
    /// The answer under `key` if it is younger than `max_age`, or else the result of `load`.
    pub(crate) async fn get<T: Send + Sync + 'static>(
        &self,
        key: &str,
        max_age: Duration,
        load: impl Future<Output = Answer<T>>,
    ) -> Answer<Arc<T>> {
        let slot = self.slot::<T>(key, max_age);
        let mut last = slot.lock().await;
        if let Some((at, answer)) = &*last
            && at.elapsed() < max_age
            && (answer.is_ok() || at.elapsed() < FAILURE_AGE_MAX)
        {
            return answer.clone();
        }
        let answer = load.await.map(Arc::new);
        *last = Some((Instant::now(), answer.clone()));
        answer
    }

    /// Forgets all answers, also those that are still loading.
    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }

    fn slot<T: Send + Sync + 'static>(&self, key: &str, max_age: Duration) -> Arc<Slot<T>> {
        let mut entries = self.0.lock();
        let key = (key.to_owned(), TypeId::of::<T>());
        let known = entries.remove(&key).and_then(|entry| entry.slot.downcast().ok());
        let slot: Arc<Slot<T>> = known.unwrap_or_default();
        entries.retain(|_, entry| entry.used_at.elapsed() <= entry.max_age || Arc::strong_count(&entry.slot) > 1);
        if entries.len() >= ANSWERS_MAX
            && let Some(oldest) = entries.values().map(|entry| entry.used_at).min()
        {
            entries.retain(|_, entry| entry.used_at != oldest);
        }
        let entry = Entry {
            slot: slot.clone(),
            used_at: Instant::now(),
            max_age,
        };
        entries.insert(key, entry);
        slot
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use anyhow::anyhow;
    use futures::FutureExt as _;
    use futures::future::{join_all, pending};
    use tokio::time::{advance, sleep};

    use super::*;

    const AGE: Duration = Duration::from_secs(5);

    #[tokio::test(start_paused = true)]
    async fn callers_share_one_load_until_it_is_old_or_forgotten() {
        let (recent, loads) = (Recent::default(), AtomicU32::new(0));
        let ask = async || {
            let load = async {
                sleep(Duration::from_secs(1)).await;
                Ok(loads.fetch_add(1, Ordering::Relaxed))
            };
            *recent.get("a", AGE, load).await.unwrap()
        };
        assert_eq!(join_all([ask(), ask(), ask()]).await, [0, 0, 0]);
        advance(AGE).await;
        assert_eq!([ask().await, ask().await], [1, 1]);
        recent.clear();
        assert_eq!(ask().await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_cancelled_load_nor_a_failure_stays() {
        let recent = Recent::default();
        assert!(recent.get::<u8>("a", AGE, pending()).now_or_never().is_none());
        let failure = async { Err(anyhow!("no").into()) };
        assert!(recent.get::<u8>("a", AGE, failure).await.is_err());
        assert!(recent.get("a", AGE, async { Ok(1_u8) }).await.is_err());
        advance(FAILURE_AGE_MAX).await;
        assert_eq!(*recent.get("a", AGE, async { Ok(1_u8) }).await.unwrap(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn the_number_of_answers_is_bounded() {
        let recent = Recent::default();
        for key in 0..2 * ANSWERS_MAX {
            advance(Duration::from_millis(1)).await;
            recent.get(&key.to_string(), AGE, async { Ok(key) }).await.unwrap();
        }
        assert_eq!(recent.0.lock().len(), ANSWERS_MAX);
    }
}
