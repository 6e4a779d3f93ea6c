//! The sums that one connection adds to. A request then costs a look-up in a small map of its own, and two additions.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Resource;
use metadata::proto::{AuditKind, AuditRecord, AuditResource, Origin};
use parking_lot::Mutex;

use crate::collector::Collector;
use crate::sums::Tally;

/// A quarter of the memory that the node estimates for a connection. Further names take the collector's lock each time.
const BYTES_MAX: usize = 8 << 10;
/// The memory of an entry beside its name.
const ENTRY_BYTES: usize = 56;

/// What a client does with a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// It gets records of a topic.
    Read,
    /// It sends records to a topic.
    Write,
    /// It takes part in a group, or commits its offsets.
    Group,
    /// It uses a transactional id.
    Transaction,
}

/// The tallies of a connection, for each [`Use`] by name.
#[derive(Debug, Default)]
pub struct ConnectionUses(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    tallies: [BTreeMap<Box<str>, Arc<Tally>>; 4],
    bytes: usize,
}

impl ConnectionUses {
    /// Counts one request. Only the first one for a name needs the client's `origin`.
    #[inline]
    pub fn count(&self, collector: &Collector, usage: Use, name: &str, bytes: usize, origin: impl FnOnce() -> Origin) {
        if !collector.is_on() {
            return;
        }
        let mut state = self.0.lock();
        if let Some(tally) = state.tallies[usage as usize].get(name) {
            return tally.add(bytes as u64);
        }
        let first = || AuditRecord {
            bytes: bytes as u64,
            ..usage.record(name).by(&origin())
        };
        if let Some(tally) = collector.tally(first)
            && state.bytes + ENTRY_BYTES + name.len() <= BYTES_MAX
        {
            state.bytes += ENTRY_BYTES + name.len();
            state.tallies[usage as usize].insert(name.into(), tally);
        }
    }
}

impl Use {
    fn record(self, name: &str) -> AuditRecord {
        let (kind, operation, verb, resource) = match self {
            Self::Read => (AuditKind::Read, "Read", "read", Resource::topic(name)),
            Self::Write => (AuditKind::Write, "Write", "wrote to", Resource::topic(name)),
            Self::Group => (AuditKind::Use, "Read", "used", Resource::group(name)),
            Self::Transaction => (AuditKind::Use, "Write", "used", Resource::transactional_id(name)),
        };
        let resource = AuditResource::from(resource);
        AuditRecord::new(kind, operation, format!("{verb} {} {name}", resource.kind)).on(resource)
    }
}
