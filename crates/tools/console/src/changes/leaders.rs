//! Gives each partition's leadership back to its preferred replica.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin::partitions::{Election, ElectionType, elect_leaders};
use admin::topics::PartitionDescription;
use maud::html;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::refused;
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::ui::{self, format};
use crate::visit::Visit;

/// What an election of all preferred replicas would do.
#[derive(Debug, Default, PartialEq, Eq)]
struct Shift {
    /// The number of partitions that each broker would lead in addition.
    gains: BTreeMap<i32, usize>,
    /// The partitions whose preferred replica is out of sync.
    blocked: usize,
}

/// `elect-leaders`.
pub(super) async fn elect(visit: &Visit, _: &Form<'_>) -> Draft {
    Draft::new("Elect the preferred leaders", "Elect", html! {}, plan(visit).await)
}

async fn plan(visit: &Visit) -> Result<Plan, Hold> {
    let viewer = Arc::clone(&visit.viewer);
    let sample = viewer.sampler.latest().await?;
    let Shift { gains, blocked } = Shift::of(sample.topics().iter().flat_map(|topic| &topic.partitions));
    let moving: usize = gains.values().sum();
    let effect = html! {
        @if moving > 0 {
            p { "Moves " (format::plural(moving, "leader")) ". Clients follow at once, and no records are copied." }
            @let gains = gains.iter().map(|(id, gain)| (format!("Broker {id}"), html! { "leads " (gain) " more" }));
            (ui::facts(gains))
        } @else {
            p { "No leader would move." }
        }
        @if blocked > 0 {
            p.muted { "The preferred replica is out of sync in " (format::plural(blocked, "partition")) "." }
        }
    };
    let command = CommandLine::new(&viewer, ["cluster", "elect"]);
    Ok(Plan::new(effect, command, async move {
        let (mut brokers, timeout_ms) = (viewer.brokers().await?, viewer.connection.timeout_ms());
        let elections = elect_leaders(&mut brokers, ElectionType::Preferred, None, timeout_ms).await;
        let (mut moved, mut failures) = (0, Vec::new());
        for (_, election) in elections.map_err(|error| refused(error, "Alter on the cluster"))? {
            match election {
                Election::Elected => moved += 1,
                Election::NotNeeded => {}
                Election::Failed(error) => failures.push(error),
            }
        }
        let notice = format!("Moved {}", format::plural(moved, "leader"));
        let Some(first) = failures.first() else {
            return Ok(Done::here(notice));
        };
        let failed = format::plural(failures.len(), "election");
        Err(Problem::failed(format!("{notice}, but {failed} failed:\n{first:#}")))
    }))
}

impl Shift {
    fn of<'a>(partitions: impl Iterator<Item = &'a PartitionDescription>) -> Self {
        let mut shift = Self::default();
        for partition in partitions {
            match partition
                .replicas
                .first()
                .filter(|first| partition.leader != Some(**first))
            {
                Some(first) if partition.isr.contains(first) && !partition.offline_replicas.contains(first) => {
                    *shift.gains.entry(*first).or_default() += 1;
                }
                Some(_) => shift.blocked += 1,
                None => {}
            }
        }
        shift
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_preferred_replica_in_sync_takes_over() {
        let partitions = [(1, vec![1, 2]), (2, vec![1, 2]), (2, vec![2])].map(|(leader, isr)| PartitionDescription {
            partition: 0,
            leader: Some(leader),
            leader_epoch: 0,
            replicas: vec![1, 2],
            isr,
            elr: None,
            last_known_elr: None,
            offline_replicas: Vec::new(),
        });
        let Shift { gains, blocked } = Shift::of(partitions.iter());
        assert_eq!((gains, blocked), ([(1, 1)].into(), 1));
    }
}
