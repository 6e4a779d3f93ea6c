//! Klamm's keys for the balancer, and for taking a broker out of service.

use crate::key::ConfigKey;
use crate::table::keys;
use crate::validator::Validator::{Any, AtLeast, OneOf};

/// The broker keys of this area that DescribeConfigs returns. Keep them sorted by name.
pub(super) const KEYS: &[ConfigKey] = keys! {
    "klamm.balance": String = null, OneOf(&["leaders", "new-brokers", "all"]); ClusterWide Acts;
        "What the controller moves by itself. With leaders, no replica moves. With new-brokers, new brokers are filled. With all, it also balances racks, disks, replicas and bytes, and replaces dead brokers. The default is new-brokers.";
    "klamm.balance.bytes.per.second": Long = "50000000", AtLeast(1); ClusterWide Acts;
        "The most bytes per second that a broker sends, and that it receives, for the balancer's moves.";
    "klamm.balance.dead.broker.ms": Long = "1800000", AtLeast(0); ClusterWide Acts;
        "With klamm.balance=all: how long a broker is dead before its replicas are made again on other brokers.";
    "klamm.balance.new.broker.delay.ms": Long = "120000", AtLeast(0); ClusterWide Acts;
        "How long the balancer waits before it fills a new broker, so that several new brokers fill together.";
    "klamm.broker.mode": String = "normal", OneOf(&["normal", "maintenance", "drain"]); PerBroker Acts;
        "In maintenance, a broker leads only what no other replica can lead. In a drain, its replicas move to other brokers. It is set at run time only, usually by klamm cluster.";
    "klamm.broker.remove": Boolean = "false", Any; PerBroker Acts;
        "Whether a drained broker is unregistered once it is empty and has stopped. It is set at run time only.";
    "klamm.broker.replacement": Int = "-1", AtLeast(-1); PerBroker Acts;
        "The broker that takes this broker's replicas in a drain; -1 means any. It is set at run time only.";
    "klamm.broker.replicas.max": Int = "110000", AtLeast(1); ClusterWide Acts;
        "The most replicas on one broker. A value in a file counts on the controllers, for all brokers.";
};
