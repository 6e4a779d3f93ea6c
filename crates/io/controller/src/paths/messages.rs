//! The reports about paths, as they travel between nodes.

use std::time::Duration;

use metadata::proto::{Finding, FindingKind};
use reach::{Load, Path, PathFault, PathState, Port, Report, Trouble};
use rpc::proto::{self, PathReport, ProbedPath};
use types::{BrokerEpoch, BrokerId};

use crate::session::millis;

/// The message for a report that was made `age` ago.
#[must_use]
pub fn report_message(report: &Report, age: Duration) -> PathReport {
    PathReport {
        node_id: report.from.0,
        broker_epoch: report.broker_epoch.0,
        age_ms: millis(age),
        paths: report.paths.iter().map(path_message).collect(),
        cpu_delay_ms: millis(report.load.cpu_delay),
        is_link_full: report.load.is_link_full,
    }
}

fn path_message(path: &Path) -> ProbedPath {
    let mut message = ProbedPath {
        node_id: path.to.0,
        broker_epoch: match path.port {
            Port::Controller => None,
            Port::Broker(epoch) => Some(epoch.0),
        },
        ..ProbedPath::default()
    };
    match path.state {
        PathState::Open(round_trip) => message.round_trip_ms = millis(round_trip),
        PathState::Broken(fault, rounds) => {
            message.failed_rounds = rounds;
            message.set_fault(match fault {
                PathFault::NoConnection => proto::PathFault::NoConnection,
                PathFault::LargePackets => proto::PathFault::LargePackets,
                PathFault::NoName => proto::PathFault::NoName,
                PathFault::NoAnswer => proto::PathFault::NoAnswer,
            });
        }
    }
    message
}

pub(super) fn report_of(message: &PathReport) -> Report {
    Report {
        from: BrokerId(message.node_id),
        broker_epoch: BrokerEpoch(message.broker_epoch),
        paths: message.paths.iter().map(path_of).collect(),
        load: Load {
            cpu_delay: Duration::from_millis(message.cpu_delay_ms.into()),
            is_link_full: message.is_link_full,
        },
    }
}

fn path_of(message: &ProbedPath) -> Path {
    let broken = |fault| PathState::Broken(fault, message.failed_rounds);
    Path {
        to: BrokerId(message.node_id),
        port: message
            .broker_epoch
            .map(BrokerEpoch)
            .map_or(Port::Controller, Port::Broker),
        state: match proto::PathFault::try_from(message.fault) {
            Ok(proto::PathFault::None) => PathState::Open(Duration::from_millis(message.round_trip_ms.into())),
            Ok(proto::PathFault::NoConnection) => broken(PathFault::NoConnection),
            Ok(proto::PathFault::LargePackets) => broken(PathFault::LargePackets),
            Ok(proto::PathFault::NoName) => broken(PathFault::NoName),
            Ok(proto::PathFault::NoAnswer) | Err(_) => broken(PathFault::NoAnswer),
        },
    }
}

pub(super) fn finding_of(trouble: &Trouble) -> Finding {
    let kind = if trouble.is_slow {
        FindingKind::NodeSlow
    } else {
        FindingKind::PathBroken
    };
    Finding {
        kind: kind.into(),
        path: trouble.subject.clone(),
        reason: trouble.problem.clone(),
        ..Finding::default()
    }
}
