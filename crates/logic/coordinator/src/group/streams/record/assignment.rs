//! The values that hold a member's target assignment and its current assignment.

use bytes::Bytes;

use super::fields::{end, list, put_list, value};
use crate::encoding::{Reader, RecordError, Writer};
use crate::group::record::MemberState;
use crate::group::streams::{HeldTasks, Role, Task, Tasks, by_subtopology};

const EPOCHS_TAG: u32 = 0;

/// `StreamsGroupCurrentMemberAssignmentValue`: a member's current assignment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CurrentTasks {
    /// The member epoch. It is 0 before the first assignment, and -2 while a static member has left temporarily.
    pub epoch: i32,
    /// The member's previous epoch.
    pub previous_epoch: i32,
    /// The state of the reconciliation.
    pub state: MemberState,
    /// The tasks that the member may run.
    pub assigned: HeldTasks,
    /// The tasks that the member must revoke. It may still run them.
    pub pending_revocation: HeldTasks,
}

impl CurrentTasks {
    /// Decodes the record's value. If an active task has no stored assignment epoch, the member epoch is used.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let reader = &mut value(bytes)?;
        let epoch = reader.i32()?;
        let current = Self {
            epoch,
            previous_epoch: reader.i32()?,
            state: MemberState::from_code(reader.i8()?),
            assigned: held(reader, epoch)?,
            pending_revocation: held(reader, epoch)?,
        };
        end(reader)?;
        Ok(current)
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .i32(self.epoch)
            .i32(self.previous_epoch)
            .i8(self.state.code());
        let writer = put_held(writer, &self.assigned);
        put_held(writer, &self.pending_revocation).tags(&[]).finish()
    }

    /// The tasks that the member may be running.
    pub(crate) fn held(&self) -> impl Iterator<Item = &Task> {
        self.assigned.keys().chain(self.pending_revocation.keys())
    }
}

/// Reads a `StreamsGroupTargetAssignmentMemberValue`.
///
/// # Errors
/// The value has an unknown version, or is malformed.
pub fn decode_target_tasks(bytes: &[u8]) -> Result<Tasks, RecordError> {
    let reader = &mut value(bytes)?;
    let target = held(reader, 0)?.into_keys().collect();
    end(reader)?;
    Ok(target)
}

/// Writes a `StreamsGroupTargetAssignmentMemberValue`.
#[must_use]
pub fn encode_target_tasks(target: &Tasks) -> Bytes {
    let writer = Role::ALL.into_iter().fold(Writer::flexible(0), |writer, role| {
        put_list(writer, by_subtopology(target, role), |writer, (id, partitions)| {
            put_list(writer.string(id), partitions, Writer::i32).tags(&[])
        })
    });
    writer.tags(&[]).finish()
}

/// Reads one list of tasks for each role.
fn held(reader: &mut Reader<'_>, member_epoch: i32) -> Result<HeldTasks, RecordError> {
    let mut held = HeldTasks::new();
    for role in Role::ALL {
        for _ in 0..reader.count(1)? {
            let subtopology = reader.string()?;
            let partitions: Vec<i32> = list(reader, Reader::i32)?;
            let mut epochs = Ok(Vec::new());
            reader.tags(|tag, field| {
                if tag == EPOCHS_TAG && role == Role::Active {
                    let count = field.nullable_count(size_of::<i32>());
                    epochs = count.and_then(|count| (0..count.unwrap_or(0)).map(|_| field.i32()).collect());
                }
            })?;
            let otherwise = if role == Role::Active { member_epoch } else { 0 };
            let epochs = epochs?.into_iter().chain(std::iter::repeat(otherwise));
            held.extend(Task::list(role, subtopology, partitions).zip(epochs));
        }
    }
    Ok(held)
}

fn put_held(writer: Writer, held: &HeldTasks) -> Writer {
    // Active tasks sort first, in the order in which they are written.
    let mut epochs = held.values().copied();
    Role::ALL.into_iter().fold(writer, |writer, role| {
        put_list(writer, by_subtopology(held.keys(), role), |writer, (id, partitions)| {
            let tag = (role == Role::Active).then(|| {
                let epochs = epochs.by_ref().take(partitions.len());
                (EPOCHS_TAG, put_list(Writer::structure(), epochs, Writer::i32).finish())
            });
            put_list(writer.string(id), partitions, Writer::i32).tags(tag.as_slice())
        })
    })
}
