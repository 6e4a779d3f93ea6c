//! Reads the body of a request, within limits.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::StatusCode;
use tokio::time::timeout;

use crate::memory::{FREE_BYTES, HttpMemory, Purpose, Shortage};

/// How long a client may take to send a body.
const BODY_WAIT: Duration = Duration::from_secs(30);

/// Why a request isn't served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The status of the response.
    pub status: StatusCode,
    /// Whole sentences.
    pub text: String,
}

impl From<Shortage> for Refusal {
    fn from(shortage: Shortage) -> Self {
        let status = if shortage.is_lasting() {
            StatusCode::PAYLOAD_TOO_LARGE
        } else {
            StatusCode::TOO_MANY_REQUESTS
        };
        let text = shortage.to_string();
        Self { status, text }
    }
}

/// Reads a whole body of at most `bytes_max` bytes, which keeps its room. A client that only announces one takes none.
///
/// # Errors
/// The body is too large, incomplete or too slow, or finds no memory.
pub async fn read_body(mut body: Body, bytes_max: usize, memory: &HttpMemory) -> Result<Bytes, Refusal> {
    let (mut room, held_bytes, arrived) = (Ok(None), AtomicUsize::new(0), AtomicUsize::new(0));
    let declared = body.size_hint().exact().and_then(|it| usize::try_from(it).ok());
    let size = declared.unwrap_or(memory.bytes_max(Purpose::Request)).min(bytes_max);
    let refusal = |status| Refusal {
        status,
        text: format!("The request's body is incomplete, too slow, or exceeds {bytes_max} bytes."),
    };
    let read = async {
        let mut bytes = Vec::new();
        while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            let frame = frame.map_err(|_| refusal(StatusCode::BAD_REQUEST))?;
            let data = frame.into_data().unwrap_or_default();
            let total = arrived.fetch_add(data.len(), Ordering::Relaxed) + data.len();
            if total > bytes_max {
                return Err(refusal(StatusCode::PAYLOAD_TOO_LARGE));
            } else if total > size {
                room = Err(memory.shortage(Purpose::Request, total));
            } else if total > FREE_BYTES && matches!(room, Ok(None)) {
                room = memory.reserve(Purpose::Request, size).await.map(Some);
                held_bytes.store(if room.is_ok() { size } else { 0 }, Ordering::Relaxed);
                bytes.reserve_exact(held_bytes.load(Ordering::Relaxed).saturating_sub(bytes.len()));
            }
            // A refused body is read to its end, because most clients see no response before that.
            if room.is_ok() {
                bytes.extend_from_slice(&data);
            }
        }
        bytes.shrink_to_fit();
        Ok(match room? {
            Some(room) => room.fit(bytes.into())?,
            None => bytes.into(),
        })
    };
    let too_slow = memory.until_too_slow(|| held_bytes.load(Ordering::Relaxed), &arrived);
    tokio::select! {
        read = read => read,
        _ = timeout(BODY_WAIT, too_slow) => Err(refusal(StatusCode::REQUEST_TIMEOUT)),
    }
}
