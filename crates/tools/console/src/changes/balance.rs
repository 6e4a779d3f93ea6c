//! Cordon, maintenance, drain, resume and balance. The preview is the controller's plan.

use std::sync::Arc;

use admin::balance::{BalanceStatus, Job, describe_request, status_in};
use admin::cluster::LeftBehind;
use admin::topics::last_kept_logs;
use maud::{Markup, Render as _, html};
use wire::messages::DescribeClusterRequest;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::pages::access::words::capitalized;
use crate::pages::nodes::{causes, work};
use crate::problem::Answer;
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::viewer::Viewer;
use crate::visit::Visit;

/// `balance` and `cancel-balance`.
pub(super) async fn of_cluster(visit: &Visit, form: &Form<'_>, job: Job) -> Draft {
    Draft::new(job.title(), verb(job), html! {}, plan(visit, form, job).await)
}

/// `cordon`, `maintenance` and `resume`, with the parameter `broker`.
pub(super) async fn of_broker(visit: &Visit, form: &Form<'_>, job: fn(i32) -> Job) -> Option<Draft> {
    let broker = form.subject("broker").parse().ok()?;
    Some(of_cluster(visit, form, job(broker)).await)
}

/// `drain`, with the parameter `broker`. With a chosen target, it is `klamm cluster replace`.
pub(super) async fn drain(visit: &Visit, form: &Form<'_>) -> Option<Draft> {
    let broker: i32 = form.subject("broker").parse().ok()?;
    let remove = form.is_on("remove");
    let job = |replacement| Job::Drain {
        broker,
        replacement,
        remove,
    };
    let plan = match form.number("target", "The target") {
        Ok(target) => plan(visit, form, job(target)).await,
        Err(hold) => Err(hold),
    };
    let sample = visit.viewer.sampler.latest().await;
    let others = sample
        .iter()
        .flat_map(|sample| sample.brokers())
        .filter(|other| other.id != broker);
    let others = Vec::from_iter(others.map(|it| (it.id.to_string(), format!("Broker {}, which replaces it", it.id))));
    let mut targets = vec![("", "All other brokers")];
    targets.extend(others.iter().map(|(id, label)| (id.as_str(), label.as_str())));
    let fields = html! {
        (Field::new("target", "Move the replicas to").select(&targets, form.text("target")))
        (checkbox("remove", &format!("Unregister broker {broker} once it is empty and has stopped"), remove))
    };
    Some(Draft::new(job(None).title(), verb(job(None)), fields, plan))
}

async fn plan(visit: &Visit, form: &Form<'_>, job: Job) -> Result<Plan, Hold> {
    let viewer = Arc::clone(&visit.viewer);
    let load = async {
        let now = call(&viewer, describe_request(), "Describe").await?;
        Ok(call(&viewer, job.plan_request(false), "Describe")
            .await?
            .starting_from(&now))
    };
    let plan = viewer.recent(&format!("plan of {job:?}"), form.max_age(), load).await?;
    if let Some(obstacle) = job.obstacle(&plan) {
        return Err(Hold::Invalid(capitalized(&obstacle)));
    }
    if let Job::Drain {
        broker, remove: true, ..
    } = job
        && let Some(obstacle) = LeftBehind::of(broker, &viewer.sampler.latest().await?.description().nodes).obstacle()
    {
        return Err(Hold::Invalid(capitalized(&obstacle)));
    }
    let last_kept = match job {
        Job::Drain { broker, .. } => last_kept_logs(&mut *viewer.brokers().await?, &[broker])
            .await
            .remove(&broker),
        _ => None,
    };
    let shown = html! {
        (effect(job, &plan))
        @if let Some(kept) = last_kept { (warning(format::prose(&capitalized(&kept)))) }
    };
    let apply = async move {
        call(&viewer, job.request(), "Alter").await?;
        Ok(Done::here(notice(job)))
    };
    // The outcome of the other jobs moves with each running move.
    let places_replicas = matches!(job, Job::Drain { .. } | Job::Balance);
    let brokers = plan.brokers.iter();
    let premise = Vec::from_iter(brokers.map(|it| (it.id, it.is_alive, places_replicas.then_some(it.replicas_after))));
    let shown = Plan::new(shown, command(&visit.viewer, job), apply);
    Ok(shown.with_figures(figures(job, &plan)).resting_on(premise))
}

async fn call(viewer: &Viewer, request: DescribeClusterRequest, operation: &str) -> Answer<BalanceStatus> {
    let response = viewer.brokers().await?.call_any(&request).await?;
    status_in(&response).map_err(|error| refused(error, format!("{operation} on the cluster")))
}

fn effect(job: Job, plan: &BalanceStatus) -> Markup {
    html! {
        p { (job.effect()) }
        @if matches!(job, Job::Maintenance(_)) { p.muted { "Stop it only when its page says that this is safe." } }
        @if matches!(job, Job::Drain { remove: true, .. }) {
            p.muted { "Stop it only when it is empty, and the overview shows no log aside on it." }
        }
        @if let Some(text) = job.warning(plan) { (warning(format::prose(&text))) }
    }
}

fn figures(job: Job, plan: &BalanceStatus) -> Markup {
    html! {
        (loads(plan))
        @if plan.moves_total() > 0 {
            p { (work(plan)) }
        } @else if job == Job::Balance {
            p { "No move is needed." }
        }
        (causes(plan))
    }
}

/// Each broker's load before and after the moves. It has no pages, because a link would close the dialog.
fn loads(plan: &BalanceStatus) -> Markup {
    let change = |[now, after]: [String; 2]| {
        if now == after {
            now.render()
        } else {
            html! { span.muted { (now) " → " } strong { (after) } }
        }
    };
    html! {
        table.plan aria-label="The brokers before and after" {
            thead { tr { th { "Broker" } th { "Replicas" } th { "Leaders" } th.wide { "Stored" } } }
            tbody {
                @for broker in &plan.brokers {
                    tr {
                        td { (broker.id) @if !broker.is_alive { " (down)" } }
                        td { (change([broker.replicas, broker.replicas_after].map(format::exact))) }
                        td { (change([broker.leaders, broker.leaders_after].map(format::exact))) }
                        td.wide { (change([broker.bytes, broker.bytes_after].map(|it| format::short_bytes(it as f64)))) }
                    }
                }
            }
        }
    }
}

fn command(viewer: &Viewer, job: Job) -> CommandLine {
    let line = |name| CommandLine::new(viewer, ["cluster", name]);
    match job {
        Job::Cordon(id) => line("cordon").name(id),
        Job::Maintenance(id) => line("maintenance").name(id),
        Job::Drain {
            broker,
            replacement,
            remove,
        } => match replacement {
            Some(new) => line("replace").name(broker).name(new).flag_if("--remove", remove),
            None => line("drain").name(broker).flag_if("--remove", remove),
        },
        Job::Resume(id) => line("resume").name(id),
        Job::Balance => line("balance"),
        Job::Cancel => line("balance").flag("--cancel"),
    }
}

fn verb(job: Job) -> &'static str {
    match job {
        Job::Cordon(_) => "Cordon",
        Job::Maintenance(_) => "Start maintenance",
        Job::Drain { .. } => "Drain",
        Job::Resume(_) => "Resume",
        Job::Balance => "Balance",
        Job::Cancel => "Stop the moves",
    }
}

fn notice(job: Job) -> String {
    match job {
        Job::Cordon(id) => format!("Cordoned broker {id}"),
        Job::Maintenance(id) => format!("Broker {id} is in maintenance"),
        Job::Drain { broker, .. } => format!("Started the drain of broker {broker}"),
        Job::Resume(id) => format!("Resumed broker {id}"),
        Job::Balance => "Started the balance".to_owned(),
        Job::Cancel => "Cancelled the balance".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use admin::balance::BrokerBalance;

    use super::*;

    #[tokio::test]
    async fn a_preview_has_the_plan_and_the_command() {
        let job = Job::Drain {
            broker: 4,
            replacement: Some(5),
            remove: true,
        };
        let plan = BalanceStatus {
            brokers: vec![BrokerBalance {
                id: 4,
                replicas: 1_200,
                ..BrokerBalance::default()
            }],
            planned_total: 1_200,
            bytes_left: 9_000_000_000,
            seconds_left: 180,
            ..BalanceStatus::default()
        };
        let shown = effect(job, &plan).0 + &figures(job, &plan).0;
        for text in [
            "to broker 5",
            "unregistered",
            "4 (down)",
            "1,200 → ",
            "1,200 moves",
            "9 GB",
            "3 min",
        ] {
            assert!(shown.contains(text), "{text}: {shown}");
        }
        let line = command(&Visit::of("/").viewer, job).to_string();
        assert!(line.starts_with("klamm cluster replace 4 5 --remove -b "), "{line}");
    }
}
