//! `From` implementations that wrap each kind of record message in a [`MetadataRecord`].

use crate::proto::metadata_record::Record;
use crate::proto::{self, MetadataRecord};

macro_rules! record_of {
    ($($message:ident),+ $(,)?) => {
        $(impl From<proto::$message> for MetadataRecord {
            fn from(message: proto::$message) -> Self {
                Self { record: Some(Record::$message(message)) }
            }
        })+
    };
}

record_of!(
    ClusterIdentity,
    RegisterBroker,
    UnregisterBroker,
    BrokerChange,
    Topic,
    Partition,
    PartitionChange,
    RemoveTopic,
    Config,
    ProducerIds,
    SchemaIds,
    FeatureLevel,
    ClientQuota,
    Policy,
    RemovePolicy,
    PolicyFullness,
    ClusterLevel,
    AccessControlEntry,
    UserGroups,
    RemoveAccessControlEntry,
    UserScramCredential,
    RemoveUserScramCredential,
    DelegationToken,
    RemoveDelegationToken,
    HistoryMark,
    UserDisconnection,
    DeletedTopic,
    SetTopicAside,
    RescuedTopic,
    Mirror,
    RemoveMirror,
    MirrorTopic,
    MirrorAcl,
    TierMark,
    BucketState,
    BalancerState,
    MoveNote,
    ForgetMoves,
    PinPartition,
    UnpinPartitions,
    ClusterEvent,
    AuditRecord,
    AuditState,
    AuditSource,
    KeptTopic,
    ForgetTopic,
    Erasure,
    ErasureScope,
    ErasureChange,
    TopicLineage,
    ReplacedTopic,
    StoredOutcome,
);
