//! Refuses a broker that has seen metadata which this quorum lacks (promise KEEP).
//!
//! A quorum loses committed metadata through emptied or restored disks, or through `klamm quorum recover`. Its topics,
//! retention times, ISRs and leader epochs may then be older than the broker's logs, so the broker must not act on them.

use metadata::MetadataImage;
use rpc::proto::controller_to_broker::Message as ToBroker;
use rpc::proto::{SessionHello, SessionRefused};
use types::{BrokerId, ErrorCode};

use crate::service::Controller;

impl Controller {
    /// Checks that the committed metadata continues what the broker has seen. The error is the answer for the broker.
    pub(crate) async fn check_seen(&self, broker: BrokerId, hello: &SessionHello) -> Result<(), ToBroker> {
        if loss(&self.image(), broker, hello).is_none() {
            return Ok(());
        }
        // A deposed controller may lack the newest records, and its refusal would stop a healthy broker.
        if self.quorum.read_barrier().await.is_err() {
            return Err(ToBroker::NotActive(self.not_active()));
        }
        let Some(reason) = loss(&self.image(), broker, hello) else {
            return Ok(());
        };
        tracing::warn!(
            %broker,
            reason,
            effect = "the broker doesn't serve its logs",
            hint = "see 'Lost metadata' in docs/guide/lost-metadata.md",
            "a broker has seen metadata that the quorum has lost"
        );
        Err(ToBroker::Refused(SessionRefused {
            error_code: ErrorCode::OffsetOutOfRange.code().into(),
            message: reason,
        }))
    }
}

/// Describes the evidence for a loss.
fn loss(image: &MetadataImage, broker: BrokerId, hello: &SessionHello) -> Option<String> {
    let end = image.offset().0;
    if let Some(seen) = hello.seen.iter().find(|seen| !image.continues(**seen)) {
        let ours = if seen.offset > end {
            format!("ends at offset {end}")
        } else {
            "has other records below this offset".to_owned()
        };
        let offset = seen.offset;
        return Some(format!(
            "broker {broker} has seen the metadata up to offset {offset}, but the controller's metadata {ours}"
        ));
    }
    let previous = hello.register.as_ref()?.previous_broker_epoch?;
    let registered = image.broker(broker)?.epoch.0;
    (previous > registered && !hello.seen.is_empty()).then(|| {
        format!(
            "broker {broker} was registered with epoch {previous}, but the controller only knows epoch {registered}"
        )
    })
}
