//! The groups of a connection's token, and what its client was last allowed to read and write.
//!
//! A decision by groups compares the client's groups with those of the resource's ACLs. Producers and consumers ask for
//! the same few resources in every request, so their connections remember the answers. Any change of an ACL, a stored
//! group or the token discards them (ACCESS-3).

use std::collections::HashMap;
use std::sync::Arc;

use access::{Acls, AclsVersion, Action, Groups, Operation};
use parking_lot::Mutex;

/// A quarter of the memory that the node estimates for a connection. Further resources are decided each time.
const BYTES_MAX: usize = 8 << 10;
/// The memory of an answer beside its name.
const ENTRY_BYTES: usize = 56;

#[derive(Debug, Default)]
pub(crate) struct ClientGroups(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    of_token: Arc<Groups>,
    /// The ACLs that have decided `allowed`.
    version: AclsVersion,
    /// The [`bit`]s of the allowed actions, by the resource's name.
    allowed: HashMap<Box<str>, u32>,
    bytes: usize,
}

impl ClientGroups {
    pub(crate) fn of_token(&self) -> Arc<Groups> {
        Arc::clone(&self.0.lock().of_token)
    }

    /// Takes the groups of a login. No request of the connection may be running (CONN-8).
    pub(crate) fn set(&self, of_token: Arc<Groups>) {
        *self.0.lock() = State {
            of_token,
            ..State::default()
        };
    }

    /// Whether exactly these ACLs have allowed the action before.
    pub(crate) fn was_allowed(&self, acls: &Acls, action: Action<'_>) -> bool {
        bit(action).is_some_and(|bit| {
            let state = self.0.lock();
            state.version == *acls.version()
                && state
                    .allowed
                    .get(action.resource.name)
                    .is_some_and(|bits| bits & bit != 0)
        })
    }

    pub(crate) fn note_allowed(&self, acls: &Acls, action: Action<'_>) {
        let (Some(bit), name) = (bit(action), action.resource.name) else {
            return;
        };
        let mut state = self.0.lock();
        if state.version != *acls.version() {
            (state.version, state.allowed, state.bytes) = (acls.version().clone(), HashMap::new(), 0);
        }
        if let Some(bits) = state.allowed.get_mut(name) {
            *bits |= bit;
        } else if state.bytes + ENTRY_BYTES + name.len() <= BYTES_MAX {
            state.bytes += ENTRY_BYTES + name.len();
            state.allowed.insert(name.into(), bit);
        }
    }
}

/// One bit for each type of resource, for Read and for Write. Other operations aren't remembered.
fn bit(Action { operation, resource }: Action<'_>) -> Option<u32> {
    matches!(operation, Operation::Read | Operation::Write)
        .then(|| 1 << (2 * resource.resource_type as u32 + u32::from(operation == Operation::Write)))
}
