//! Why moves don't start or end.

use types::BrokerId;

/// What the balancer waits for. `Display` gives the words that follow "waits for".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub(super) enum Wait {
    #[display("the end of the upgrade")]
    Upgrade,
    #[display("the end of the restore")]
    Restore,
    #[display("the end of an operator's reassignments")]
    Operator,
    #[display("under-replicated partitions to catch up")]
    UnderReplication,
    #[display("broker {_0} to report its disks")]
    Report(BrokerId),
    #[display("further new brokers, for {_0} s (klamm.balance.new.broker.delay.ms)")]
    NewBrokers(i64),
    #[display("partitions without a leader to get one")]
    Leader,
    #[display("broker {_0} to return or to be drained")]
    Broker(BrokerId),
    #[display("a full or failed disk of broker {_0}")]
    Disk(BrokerId),
    #[display("broker {_0} to restart with a broker.rack, as other brokers have one")]
    Rack(BrokerId),
    #[display("broker {_0} to stop, so that it can be removed")]
    Stop(BrokerId),
}
