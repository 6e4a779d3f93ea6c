//! Short histories of one record, for the tests of the share group's checks.

use super::{AckOutcome, AckType, Delivery, QueueEvent};
use crate::{Entry, Event, Ledger, Property};

/// A delivery of the record, between two times in milliseconds.
pub(crate) fn held(ms: [u64; 2], delivery_count: u16, ack_type: AckType, outcome: AckOutcome) -> Vec<Entry> {
    let delivery = Delivery {
        member: 0,
        partition: 0,
        offset: 0,
        count: 1,
        delivery_count,
        asked_us: ms[0] * 1_000,
        receipt: None,
    };
    let events = [
        QueueEvent::Acquired(delivery),
        QueueEvent::Acknowledged(delivery, ack_type, outcome),
    ];
    events.map(|event| entry(ms[1], event)).into()
}

pub(crate) fn entry(ms: u64, event: QueueEvent) -> Entry {
    Entry {
        us: ms * 1_000,
        event: Event::Queue(event),
    }
}

/// A ledger with these entries. The delivery limit is 3. Each entry passes through JSON, as in a history file.
pub(crate) fn ledger(entries: &[Vec<Entry>]) -> Ledger {
    let event = Event::Begin {
        run: 1,
        partitions: 1,
        producers: 0,
        groups: 0,
        readers: Vec::new(),
    };
    let begin = [
        Entry { us: 0, event },
        entry(0, QueueEvent::Begin { delivery_limit: 3 }),
    ];
    let mut ledger = Ledger::new();
    for entry in begin.iter().chain(entries.iter().flatten()) {
        let line = serde_json::to_string(entry).unwrap();
        ledger.record(&serde_json::from_str(&line).unwrap()).unwrap();
    }
    ledger
}

/// The ids of the properties that these entries violate.
pub(crate) fn broken(entries: &[Vec<Entry>]) -> String {
    let violations = ledger(entries).check();
    let broken = Property::ALL.into_iter().filter(|it| violations.count(*it) > 0);
    broken.map(Property::id).collect::<Vec<_>>().join(" ")
}
