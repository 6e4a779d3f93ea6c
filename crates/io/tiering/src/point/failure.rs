//! Why a point or a sweep has failed. The texts go to the log and to `klamm cluster describe`.

use bucket::BucketError;
use bucket::catalogue::SealError;
use rpc::PeerRefusal;
use thiserror::Error;
use types::BrokerId;

#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Refused(PeerRefusal),
    #[error("broker {0}: {1}")]
    Broker(BrokerId, String),
    #[error("the other broker doesn't answer")]
    Silent,
    #[error("the brokers didn't answer within the pause of the coordinators")]
    Overrun,
    #[error("a leader or a topic has changed meanwhile")]
    Changed,
    #[error("no controller confirms that the metadata is current")]
    Unconfirmed,
    #[error("{0}; if that bucket is gone for good, delete the tiered records or their topics")]
    TierElsewhere(BucketError),
    #[error("klamm.bucket.copy is off")]
    CopyOff,
    #[error("the uploads took longer than a quarter of klamm.bucket.keep.ms")]
    TooSlow,
    #[error("about {} MiB of older records must be uploaded first", .0.div_ceil(1 << 20))]
    Backlog(u64),
    #[error(
        "the backup of {0} partition(s) may still have records that were compacted or erased, and is being uploaded again"
    )]
    Outdated(u32),
    #[error("the journal {0} isn't in this broker's bucket; klamm.bucket.url must name the same objects on all nodes")]
    Unseen(String),
    #[error("the cluster has lost records, and the bucket keeps them until `klamm bucket accept-loss`")]
    Loss,
    #[error(
        "the bucket keeps records that the cluster has lost; turn klamm.bucket.copy on and run \
         `klamm bucket accept-loss`, or delete the folder {0}/points"
    )]
    LossWithoutCopy(String),
    #[error("no broker makes points now, because a restore, a start or a stop is under way")]
    NoMaker,
    #[error("the point wasn't written in time")]
    TimedOut,
    #[error("{count} partition(s) lack a leader that can upload, or their manifest, for example {example}")]
    Stale { count: usize, example: String },
}
