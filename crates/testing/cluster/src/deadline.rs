//! Waits for a condition with a deadline. Cluster tests have no other way to wait.

use std::time::{Duration, Instant};

use anyhow::bail;

/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(50);

/// The instant at which a wait times out.
#[derive(Debug, Clone, Copy)]
pub struct Deadline(Instant);

impl Deadline {
    /// A deadline `seconds` from now.
    pub fn seconds(seconds: u64) -> Self {
        Self(Instant::now() + Duration::from_secs(seconds))
    }

    /// Whether the deadline has passed.
    pub fn is_over(self) -> bool {
        Instant::now() >= self.0
    }
}

/// Checks `condition` until it returns a value. An error counts as "not yet".
///
/// # Errors
/// The deadline has passed. The message contains the condition and the last error.
pub fn wait_until<T>(
    what: &str,
    seconds: u64,
    mut condition: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let deadline = Deadline::seconds(seconds);
    loop {
        let last = match condition() {
            Ok(Some(value)) => return Ok(value),
            Ok(None) => "not yet".to_owned(),
            Err(error) => format!("{error:#}"),
        };
        if deadline.is_over() {
            bail!("waited {seconds} s for {what}: {last}");
        }
        pause();
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the pause between two checks of a condition with a deadline"
)]
fn pause() {
    std::thread::sleep(PAUSE);
}
