//! The episodes with a mirror: B follows A, takes over its clients, and returns their new records.

use metadata::proto::mirror_call::Call;
use metadata::proto::{CheckMirror, StartMirror};
use metadata::record::uuid_bytes;
use types::Offset;

use super::course::{Course, MEMBERS};
use crate::features::Feature;
use crate::mirror::{A, B, Operator, Outcome, ensure};
use crate::queues::Conduct;
use crate::transactions::Place;

/// A group without consumers, whose offsets the operator resets.
const PAUSED: &str = "paused";

impl Course<'_, '_> {
    pub(super) fn start_mirror(&mut self) -> Outcome {
        self.sites.recover(B)?;
        self.operator
            .insert(Operator::create(self.sites, A, B)?)
            .start(self.sites)
    }

    /// The mirror follows an undeleted topic by itself, unless it still has records that the source has deleted.
    pub(super) fn follow_successor(&mut self, place: Place) -> Outcome {
        let Some(operator) = self.operator.as_mut().filter(|_| self.home == A) else {
            return Ok(());
        };
        operator.repeat(self.sites, ("LIVE", "the undeleted topic"), |operator, sites| {
            let followed = sites
                .id(B, place)
                .and_then(|id| Some(sites.image(B).mirror_topic(id.topic_id)?.source_topic_id.clone()));
            if followed == sites.id(A, place).map(|id| uuid_bytes(id.topic_id.0)) {
                return Ok(Some(()));
            }
            let start = sites.start(A, Place::Output);
            if place != Place::Table && sites.replicas(B, Place::Output).any(|it| it.log_start < start) {
                operator.call(
                    sites,
                    Call::Start(StartMirror {
                        truncate: true,
                        ..StartMirror::default()
                    }),
                )?;
            }
            Ok(None)
        })
    }

    /// A group is reset past its backlog in a partition where it had no offset. The undo of that is a commit of -1.
    pub(super) fn undo_reset(&mut self) -> Outcome {
        self.calm()?;
        self.sites.count(A, "undone reset");
        let end = self.sites.end(A, Place::Table);
        self.reset(Place::Input, Offset::ZERO)?;
        self.reset(Place::Table, end)?;
        self.check_group(Some(end))?;
        // A source with these records only in its tier looks like one that has lost its disks, and the offset with them.
        if self
            .sites
            .replicas(A, Place::Table)
            .any(|it| it.tiered_end > Offset::ZERO)
        {
            self.sites
                .wait("LIVE", "the group's records leave the disks", |sites| {
                    sites.replicas(A, Place::Table).all(|it| it.log_start >= end)
                })?;
        }
        self.reset(Place::Table, Offset(-1))?;
        self.stir();
        self.note_action(Place::Table, Feature::Undo);
        self.check_group(None)
    }

    fn reset(&mut self, place: Place, offset: Offset) -> Outcome {
        self.sites
            .perform(A, |mut actor| async move { actor.commit(PAUSED, place, offset).await })
    }

    /// MIR-5: once `mirror check --group` says yes without a remark on the group, the standby has the source's offset.
    fn check_group(&mut self, expected: Option<Offset>) -> Outcome {
        let Some(operator) = &mut self.operator else {
            return Ok(());
        };
        let mut check = CheckMirror::default();
        check.groups.push(PAUSED.to_owned());
        let reply = operator.repeat(self.sites, ("LIVE", "the check of a group"), |operator, sites| {
            let Some(reply) = operator.call(sites, Call::Check(check.clone()))? else {
                return Ok(None);
            };
            let mut remarks = reply.findings.iter().filter(|it| it.subject.contains(PAUSED));
            let has_remark = remarks.any(|it| it.text.contains(Place::Table.topic()));
            Ok((reply.is_done && !has_remark).then_some(reply))
        })?;
        let found = self.sites.perform(
            B,
            |mut actor| async move { actor.fetch_offset(PAUSED, Place::Table).await },
        )?;
        ensure(found == Ok(expected), "MIR-5", || {
            format!("the group is at {found:?} instead of {expected:?} after {reply:?}")
        })
    }

    /// A planned stop under faults. The share group moves with its backlog.
    pub(super) fn cut_over(&mut self) -> Outcome {
        self.judge_at_rest(Conduct::Away)?;
        self.stir();
        let Some(operator) = &mut self.operator else {
            return Ok(());
        };
        operator.stop(self.sites, (), 0)?;
        self.home = B;
        self.calm()?;
        let (old, new) = (&self.sites.worlds[A], &self.sites.worlds[B]);
        old.schemas.lock().move_to(&mut new.schemas.lock());
        old.queue.lock().move_to(&mut new.queue.lock());
        if self.has(Feature::Queue) {
            self.world().start_members(MEMBERS);
        }
        Ok(())
    }

    pub(super) fn copy_back(&mut self) -> Outcome {
        self.judge_at_rest(Conduct::Draining)?;
        self.sites.recover(A)?;
        let Some(mut operator) = self.operator.take() else {
            return Ok(());
        };
        operator.copy_back(self.sites)
    }
}
