//! Gives each partition's leadership back to its preferred replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use admin::dry_run::preferred_elections;
use admin::groups::TopicPartition;
use admin::partitions::{Election, ElectionType, elect_leaders};
use admin::topics::TopicDescription;
use maud::html;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, unless_checked};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::ui::{self, format};
use crate::visit::Visit;

/// What an election of all preferred replicas would do.
#[derive(Debug, Default, PartialEq, Eq)]
struct Shift {
    /// The partitions that would get a new leader.
    places: Vec<TopicPartition>,
    /// How many partitions each broker would lead more, or fewer.
    gains: BTreeMap<i32, isize>,
    /// The partitions whose preferred replica can't take over.
    blocked: usize,
}

/// `elect-leaders`.
pub(super) async fn elect(visit: &Visit, _: &Form<'_>) -> Draft {
    Draft::new("Elect the preferred leaders", "Elect", html! {}, plan(visit).await)
}

async fn plan(visit: &Visit) -> Result<Plan, Hold> {
    let viewer = Arc::clone(&visit.viewer);
    let sample = viewer.sampler.latest().await?;
    let electable = preferred_elections(&mut *viewer.brokers().await?).await;
    let electable = electable.map_err(|error| refused(error, "Alter on the cluster"))?;
    let electable = electable.map(BTreeSet::from_iter);
    let Shift { places, gains, blocked } = Shift::of(sample.topics(), electable.as_ref());
    let blocked = (blocked > 0).then(|| {
        format!(
            " The preferred replica can't take over in {}.",
            format::plural(blocked, "partition")
        )
    });
    if places.is_empty() {
        return Err(Hold::Incomplete(format!(
            "No leader would move.{}",
            blocked.unwrap_or_default()
        )));
    }
    let effect = html! {
        p {
            "Moves " (format::plural(places.len(), "leader")) ". Clients follow at once, and no records are copied."
            (blocked.unwrap_or_default())
        }
        (ui::facts(gains.iter().filter(|(_, gain)| **gain != 0).map(|(id, gain)| {
            (format!("Broker {id}"), html! { "leads " (gain.abs()) @if *gain > 0 { " more" } @else { " fewer" } })
        })))
        (unless_checked(electable.is_some()))
    };
    let premise = places.clone();
    let command = CommandLine::new(&viewer, ["cluster", "elect"]);
    let plan = Plan::new(effect, command, async move {
        let (mut brokers, timeout_ms) = (viewer.brokers().await?, viewer.connection.timeout_ms());
        let elections = elect_leaders(&mut brokers, ElectionType::Preferred, Some(&places), timeout_ms).await;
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
    });
    Ok(plan.resting_on(premise))
}

impl Shift {
    /// `electable` is the cluster's answer. Without one, every preferred replica in the ISR counts.
    fn of(topics: &[TopicDescription], electable: Option<&BTreeSet<TopicPartition>>) -> Self {
        let mut shift = Self::default();
        for (topic, partition) in topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)))
        {
            let Some(first) = partition
                .replicas
                .first()
                .filter(|first| partition.leader != Some(**first))
            else {
                continue;
            };
            let place = (topic.topic.clone(), partition.partition);
            let is_in_sync = partition.isr.contains(first) && !partition.offline_replicas.contains(first);
            if electable.map_or(is_in_sync, |all| all.contains(&place)) {
                *shift.gains.entry(*first).or_default() += 1;
                if let Some(old) = partition.leader {
                    *shift.gains.entry(old).or_default() -= 1;
                }
                shift.places.push(place);
            } else {
                shift.blocked += 1;
            }
        }
        shift
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::topic;

    #[test]
    fn only_a_preferred_replica_that_the_cluster_would_elect_takes_over() {
        let topics = [topic(
            "t",
            &[(1, &[1, 2], &[1, 2]), (2, &[1, 2], &[1, 2]), (2, &[1, 2], &[2])],
        )];
        let Shift { places, gains, blocked } = Shift::of(&topics, None);
        assert_eq!(
            (places, gains, blocked),
            (vec![("t".to_owned(), 1)], [(1, 1), (2, -1)].into(), 1)
        );
        assert_eq!(Shift::of(&topics, Some(&BTreeSet::new())).blocked, 2);
    }
}
