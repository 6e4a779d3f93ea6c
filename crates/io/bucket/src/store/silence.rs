//! Ends a request when its bytes stop moving. A limit on its whole time would end every request on a slow link.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const SILENCE: Duration = Duration::from_secs(30);
/// Bytes that the socket has taken may still wait in buffers. They get time at this rate, up to a limit.
const BUFFERED_BYTES_PER_SECOND: usize = 16 << 10;
const BUFFERED_SECONDS_MAX: usize = 60;
/// The unit in which an upload shows progress.
const STEP_BYTES: usize = 64 << 10;

/// A request's body, which signals each step that the socket takes.
pub(super) fn in_steps(chunks: Vec<Bytes>, progress: watch::Sender<()>) -> impl Stream<Item = io::Result<Bytes>> {
    let steps = chunks.into_iter().flat_map(|mut rest| {
        std::iter::from_fn(move || {
            let size = rest.len().min(STEP_BYTES);
            (size > 0).then(|| rest.split_to(size))
        })
    });
    stream::iter(steps).map(move |step| {
        progress.send_replace(());
        Ok(step)
    })
}

/// Returns when a request with a body of this size has made no progress for too long.
pub(super) async fn stalled(body_bytes: usize, mut progress: watch::Receiver<()>) -> io::Error {
    let buffered = (body_bytes / BUFFERED_BYTES_PER_SECOND).min(BUFFERED_SECONDS_MAX);
    let limit = SILENCE + Duration::from_secs(buffered as u64);
    loop {
        tokio::select! {
            Ok(()) = progress.changed() => {}
            () = sleep(limit) => return silent_for(limit),
        }
    }
}

/// A response's body, which fails when its next bytes don't come.
pub(super) fn unless_silent(
    body: impl Stream<Item = io::Result<Bytes>> + Unpin,
) -> impl Stream<Item = io::Result<Bytes>> {
    stream::unfold(body, |mut body| async move {
        let next = timeout(SILENCE, body.next()).await;
        Some((next.unwrap_or_else(|_| Some(Err(silent_for(SILENCE))))?, body))
    })
}

fn silent_for(time: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {time:?} of silence"))
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    const PAUSE: Duration = Duration::from_secs(20);

    #[tokio::test(start_paused = true)]
    async fn a_slow_upload_times_out_only_after_its_last_step() {
        let ((progress, seen), began) = (watch::channel(()), Instant::now());
        let size = 21 * STEP_BYTES;
        let sending = in_steps(vec![vec![0; size].into()], progress).for_each(|_| sleep(PAUSE));
        let (_, ()) = tokio::join!(stalled(size, seen), sending);
        assert_eq!(began.elapsed().as_secs(), 20 * 20 + 90);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_download_times_out_only_after_its_last_bytes() {
        let slow = stream::iter(0..10).then(|_| sleep(PAUSE)).map(|()| Ok(Bytes::new()));
        let body = unless_silent(slow.chain(stream::pending()).boxed());
        let read: Vec<_> = body.take(11).collect().await;
        assert_eq!(read.iter().position(Result::is_err), Some(10));
    }
}
