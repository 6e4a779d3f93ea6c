//! Defaults that differ from Apache Kafka's, with the reason. `docs/reference/differences.md` lists them, too.

/// A key whose default differs from Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DifferentDefault {
    /// The name of the broker configuration whose default differs.
    pub key: &'static str,
    /// Apache Kafka's default.
    pub kafka: &'static str,
    /// Klamm's default.
    pub klamm: &'static str,
    /// Why Klamm's default differs from Kafka's.
    pub reason: &'static str,
}

/// All defaults that differ.
pub const DEFAULTS: &[DifferentDefault] = &[
    DifferentDefault {
        key: "broker.heartbeat.interval.ms",
        kafka: "2000",
        klamm: "250",
        reason: "several heartbeats must fit into the session timeout; Klamm limits the interval to 250 ms and to an eighth of the session timeout",
    },
    DifferentDefault {
        key: "broker.session.timeout.ms",
        kafka: "9000",
        klamm: "2000",
        reason: "partitions of a silent broker get new leaders sooner; heartbeats have separate threads, \
                 so that a busy broker isn't fenced",
    },
    DifferentDefault {
        key: "controller.quorum.auto.join.enable",
        kafka: "false",
        klamm: "true",
        reason: "Klamm has no format step, and a controller with an empty disk becomes a voter without an operator",
    },
    DifferentDefault {
        key: "default.replication.factor",
        kafka: "1",
        klamm: "3",
        reason: "one lost disk takes no records; a smaller cluster uses all its brokers",
    },
    DifferentDefault {
        key: "initial.broker.registration.timeout.ms",
        kafka: "60000",
        klamm: "2147483647",
        reason: "a broker that starts before its controllers waits for them, and logs it",
    },
    DifferentDefault {
        key: "log.flush.interval.messages",
        kafka: "9223372036854775807",
        klamm: "1",
        reason: "a power cut takes no acknowledged record, offset or transaction; the journal makes that cheap",
    },
    DifferentDefault {
        key: "log.flush.offset.checkpoint.interval.ms",
        kafka: "60000",
        klamm: "5000",
        reason: "a start after a crash recovers only the log after the checkpoint, and compaction can start sooner",
    },
    DifferentDefault {
        key: "log.flush.start.offset.checkpoint.interval.ms",
        kafka: "60000",
        klamm: "5000",
        reason: "deleted records don't return after a crash",
    },
    DifferentDefault {
        key: "min.insync.replicas",
        kafka: "1",
        klamm: "2",
        reason: "an acknowledged record is on two disks; a partition with fewer than three replicas needs one",
    },
    DifferentDefault {
        key: "socket.listen.backlog.size",
        kafka: "50",
        klamm: "1024",
        reason: "thousands of clients can reconnect at the same time without a delay of a second",
    },
    DifferentDefault {
        key: "socket.receive.buffer.bytes",
        kafka: "102400",
        klamm: "-1",
        reason: "the buffer follows each connection's traffic within the memory limit; a fixed size slows down connections with a high latency",
    },
    DifferentDefault {
        key: "socket.send.buffer.bytes",
        kafka: "102400",
        klamm: "-1",
        reason: "as for socket.receive.buffer.bytes",
    },
];

/// Keys that Klamm has and Apache Kafka doesn't.
pub const OWN_KEYS: &[&str] = &[
    "cluster.id",
    "klamm.accept.metadata.loss",
    "klamm.audit.enable",
    "klamm.audit.interval.ms",
    "klamm.balance",
    "klamm.balance.bytes.per.second",
    "klamm.balance.dead.broker.ms",
    "klamm.balance.new.broker.delay.ms",
    "klamm.bootstrap.scram",
    "klamm.broker.mode",
    "klamm.broker.remove",
    "klamm.broker.replacement",
    "klamm.broker.replicas.max",
    "klamm.bucket.access.key",
    "klamm.bucket.copy",
    "klamm.bucket.credentials",
    "klamm.bucket.drill.bytes.per.second",
    "klamm.bucket.drill.interval.ms",
    "klamm.bucket.encryption",
    "klamm.bucket.encryption.kms.key.id",
    "klamm.bucket.endpoint",
    "klamm.bucket.keep.ms",
    "klamm.bucket.path.style",
    "klamm.bucket.point.interval.ms",
    "klamm.bucket.region",
    "klamm.bucket.restore",
    "klamm.bucket.restore.brokers",
    "klamm.bucket.seal.key",
    "klamm.bucket.secret.key",
    "klamm.bucket.url",
    "klamm.cluster.mark.file",
    "klamm.cluster.secret",
    "klamm.cluster.secret.required",
    "klamm.console.client.listener",
    "klamm.console.hosts",
    "klamm.console.insecure",
    "klamm.console.listener",
    "klamm.console.oidc.ca.location",
    "klamm.console.oidc.client.id",
    "klamm.console.oidc.client.secret",
    "klamm.console.oidc.issuer",
    "klamm.console.oidc.parameters",
    "klamm.console.oidc.scope",
    "klamm.console.proxies",
    "klamm.console.url",
    "klamm.console.write",
    "klamm.dead.broker.redirect",
    "klamm.empty.log.dirs.enable",
    "klamm.http.listener",
    "klamm.log.scrub.bytes.per.second",
    "klamm.log.scrub.interval.ms",
    "klamm.memory.limit.bytes",
    "klamm.oauth.groups.claim",
    "klamm.oauth.trusted.subjects",
    "klamm.sasl.plain.from.scram",
    "klamm.schema.registry.client.listener",
    "klamm.schema.registry.listener",
    "klamm.slow.round.trip.ms",
    "klamm.suspend.idle.threads.enable",
    "klamm.undo.keep.ms",
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker_keys::broker_key;

    #[test]
    fn the_tables_have_these_defaults() {
        for different in DEFAULTS {
            assert_eq!(
                broker_key(different.key).unwrap().default_text(),
                Some(different.klamm),
                "{}",
                different.key
            );
        }
        assert!(OWN_KEYS.iter().all(|key| broker_key(key).is_some()));
    }
}
