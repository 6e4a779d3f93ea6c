//! Creates a topic, adds partitions to it, and deletes it.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use admin::dry_run;
use admin::error_advice::accepted;
use admin::mirrors::check_no_group_has_moved;
use admin::topics::{Deletion, TopicDescription, check_room, creatable_topic, deletion_warning, describe_one};
use maud::{Markup, html};
use terminal::pair::parse_config;
use wire::messages::CreateTopicsRequest;
use wire::messages::create_topics_response::CreatableTopicResult;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, unless_checked, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::{Answer, Problem};
use crate::ui::form::Field;
use crate::ui::format;
use crate::url::{self, Url};
use crate::viewer::Viewer;
use crate::visit::Visit;

/// The choices for `retention.ms`, with their labels.
const RETENTIONS: [(&str, &str); 6] = [
    ("", "Default"),
    ("1h", "1 hour"),
    ("1d", "1 day"),
    ("7d", "7 days"),
    ("30d", "30 days"),
    ("-1", "Forever"),
];
/// The choices for `cleanup.policy`.
const POLICIES: [(&str, &str); 4] = [
    ("", "Default"),
    ("delete", "Delete old records"),
    ("compact", "Compact by key"),
    ("compact,delete", "Compact and delete"),
];
/// A broker learns of a new topic shortly after the controller. The topic's page opens after at most this many looks.
const LOOKS_MAX: usize = 20;
const LOOK_PAUSE: Duration = Duration::from_millis(50);

/// The topic that the URL names, with its partitions.
pub(super) async fn described(visit: &Visit, form: &Form<'_>) -> Answer<Arc<TopicDescription>> {
    described_by_name(visit, form, form.subject("topic")).await
}

/// Any topic, with its partitions.
pub(super) async fn described_by_name(visit: &Visit, form: &Form<'_>, name: &str) -> Answer<Arc<TopicDescription>> {
    let load = async {
        let described = describe_one(&mut visit.viewer.any_broker().await?, name).await;
        described.map_err(|error| match refused(error, format!("Describe on topic {name}")) {
            Problem::Missing(_) => Problem::missing(format!("There is no topic {name}.")),
            other => other,
        })
    };
    visit
        .viewer
        .recent(&format!("change {name}"), form.max_age(), load)
        .await
}

/// `create-topic`.
pub(super) async fn create(visit: &Visit, form: &Form<'_>) -> Draft {
    let count = |name, label| Field::new(name, label).placeholder("Default").number(form.text(name));
    let fields = html! {
        (Field::new("topic", "Name").required().text(form.text("topic")))
        div.fields { (count("partitions", "Partitions")) (count("replicas", "Replication factor")) }
        div.fields {
            (Field::new("retention.ms", "Retention").select(&RETENTIONS, form.text("retention.ms")))
            (Field::new("cleanup.policy", "Cleanup").select(&POLICIES, form.text("cleanup.policy")))
        }
        (Field::new("configs", "More configs").placeholder("max.message.bytes=2MB")
            .hint("One key=value in each line.").area(form.raw("configs"), 2))
    };
    Draft::new("Create a topic", "Create", fields, plan_creation(visit, form).await)
}

async fn plan_creation(visit: &Visit, form: &Form<'_>) -> Result<Plan, Hold> {
    let name = form.text("topic").to_owned();
    if name.is_empty() {
        return Err(Hold::Incomplete("Enter a name to see what will be created.".to_owned()));
    }
    let partitions: Option<NonZero<u32>> = form.number("partitions", "The number of partitions")?;
    let replicas: Option<NonZero<u8>> = form.number("replicas", "The replication factor")?;
    let partitions = partitions.map(|count| i32::try_from(count.get()).unwrap_or(i32::MAX));
    let replicas = replicas.map(|count| i16::from(count.get()));
    let lines = config_lines(form);
    let configs: Result<Vec<_>, _> = lines.iter().map(|line| parse_config(line)).collect();
    let configs = configs.map_err(|error| Hold::Invalid(format!("A config is wrong: {error}")))?;
    let configs = BTreeMap::from_iter(configs.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    if configs.len() < lines.len() {
        return Err(Hold::Invalid("A config is given twice.".to_owned()));
    }
    let viewer = Arc::clone(&visit.viewer);
    let request = CreateTopicsRequest::default()
        .with_topics(vec![creatable_topic(&name, partitions, replicas, configs)])
        .with_timeout_ms(viewer.connection.timeout_ms());
    let checked = send_creation(&viewer, &name, request.clone().with_validate_only(true)).await?;
    let effect = html! {
        p {
            "Creates " strong { (format::name(&name)) } " with " (format::plural(checked.num_partitions, "partition"))
            " and a replication factor of " (checked.replication_factor) "."
        }
    };
    let command = CommandLine::new(&viewer, ["topic", "create"])
        .name(&name)
        .options("--partitions", partitions)
        .options("--replication-factor", replicas)
        .options("--config", lines);
    Ok(Plan::new(effect, command, async move {
        send_creation(&viewer, &name, request).await?;
        wait_until_listed(&viewer, &name).await;
        Ok(Done::at(url::topic(&name), format!("Created topic {name}")))
    }))
}

/// The chosen and the typed configurations, each as `key=value`.
fn config_lines(form: &Form<'_>) -> Vec<String> {
    let chosen = ["retention.ms", "cleanup.policy"]
        .into_iter()
        .filter(|key| form.is_on(key));
    let chosen = chosen.map(|key| format!("{key}={}", form.text(key)));
    let typed = form.lines("configs").into_iter().map(|line| line.trim().to_owned());
    chosen.chain(typed).collect()
}

async fn send_creation(viewer: &Viewer, name: &str, request: CreateTopicsRequest) -> Answer<CreatableTopicResult> {
    let result = viewer.brokers().await?.call_any(&request).await?.topics.pop();
    let result = result.ok_or_else(|| Problem::failed("The response doesn't name the topic."))?;
    accepted("creating the topic", result.error_code, result.error_message.as_deref())
        .map_err(|error| refused(error, format!("Create on topic {name}")))?;
    Ok(result)
}

async fn wait_until_listed(viewer: &Viewer, name: &str) {
    let Ok(mut brokers) = viewer.brokers().await else {
        return;
    };
    for _ in 0..LOOKS_MAX {
        match brokers.refresh(Some(&[name])).await {
            Ok(metadata) if metadata.topics.iter().all(|topic| topic.partitions.is_empty()) => {}
            Ok(_) | Err(_) => return,
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

/// `add-partitions`.
pub(super) async fn add_partitions(visit: &Visit, form: &Form<'_>) -> Draft {
    let topic = described(visit, form).await;
    let now = topic.as_ref().ok().map(|topic| topic.partitions.len().to_string());
    let field = Field::new("partitions", "Partitions in total").required();
    let fields = field.number(form.text_or("partitions", now.as_deref().unwrap_or_default()));
    let plan = match topic {
        Ok(topic) => plan_growth(visit, form, &topic).await,
        Err(problem) => Err(problem.into()),
    };
    Draft::new(
        format!("Add partitions to {}", form.subject("topic")),
        "Add",
        fields,
        plan,
    )
}

async fn plan_growth(visit: &Visit, form: &Form<'_>, topic: &TopicDescription) -> Result<Plan, Hold> {
    let before = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let count = form.number::<i32>("partitions", "The number of partitions")?;
    let count = count.filter(|count| *count > before).ok_or_else(|| {
        let now = format::plural(before, "partition");
        Hold::Incomplete(format!("The topic has {now}. Enter a higher number."))
    })?;
    let effect = html! {
        p { "Adds " (format::plural(count - before, "partition")) " to the present " (format::exact(before)) "." }
        (warning("Most keys then go to another partition, so their old and new records are no longer in one order. \
                  Partitions can't be removed."))
    };
    let (viewer, name) = (Arc::clone(&visit.viewer), topic.topic.clone());
    let command = CommandLine::new(&viewer, ["topic", "alter"]).name(&name);
    send_growth(&viewer, &name, count, true).await?;
    let plan = Plan::new(effect, command.option("--partitions", count), async move {
        send_growth(&viewer, &name, count, false).await?;
        Ok(Done::here(format!("Topic {name} has {count} partitions")))
    });
    Ok(plan.resting_on(&topic.topic_id))
}

async fn send_growth(viewer: &Viewer, name: &str, count: i32, validate_only: bool) -> Answer<()> {
    let (mut cluster, timeout_ms) = (viewer.any_broker().await?, viewer.connection.timeout_ms());
    let added = admin::topics::add_partitions(&mut cluster, name, count, timeout_ms, validate_only).await;
    added.map_err(|error| refused(error, format!("Alter on topic {name}")))
}

/// `delete-topic`.
pub(super) async fn delete(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("topic");
    let plan = plan_deletion(visit, form).await;
    Draft::new(format!("Delete topic {name}"), "Delete", html! {}, plan).confirmed_by(name)
}

async fn plan_deletion(visit: &Visit, form: &Form<'_>) -> Result<Plan, Hold> {
    let topic = described(visit, form).await?;
    let (viewer, name) = (Arc::clone(&visit.viewer), topic.topic.clone());
    let sample = viewer.sampler.latest().await.ok();
    let records = sample.as_ref().and_then(|sample| sample.records(&name));
    let groups = sample.as_ref().and_then(|sample| sample.groups.as_ref()?.as_ref().ok());
    let readers = groups.and_then(|groups| Some(groups.of_topic(&name)?.groups));
    let deletion = Deletion::plan(&mut viewer.any_broker().await?, &name).await;
    let mut deletion = deletion.map_err(|error| refused(error, format!("Describe on topic {name}")))?;
    let unmoved = check_no_group_has_moved(&viewer.connection, &deletion).await;
    unmoved.map_err(|_| {
        Hold::Invalid("Groups may have moved to this mirrored topic, and would lose their offsets. `klamm topic delete` shows how to keep them.".to_owned())
    })?;
    let mut brokers = viewer.brokers().await?;
    let is_checked = dry_run::topic_deletion(&mut brokers, &name).await;
    let is_checked = is_checked.map_err(|error| refused(error, format!("Delete on topic {name}")))?;
    check_room(&mut brokers, std::slice::from_mut(&mut deletion)).await;
    let effect = html! { (loss(&topic, &deletion)) (unless_checked(is_checked)) };
    // Markers and compacted records also have offsets.
    let figures = html! {
        @if let Some(records) = records {
            p {
                "It has " @if records == 0 { "no records" } @else { "up to " (format::plural(records, "record")) }
                @if let Some(readers @ 1..) = readers { ", and offsets of " (format::plural(readers, "group")) } "."
            }
        }
    };
    let command = CommandLine::new(&viewer, ["topic", "delete"])
        .name(&name)
        .options("--id", deletion.id);
    let plan = Plan::new(effect, command, async move {
        let (mut cluster, timeout_ms) = (viewer.any_broker().await?, viewer.connection.timeout_ms());
        let deleted = deletion.apply(&mut cluster, timeout_ms).await;
        deleted.map_err(|error| refused(error, format!("Delete on topic {name}")))?;
        Ok(Done::at(Url::parse("/topics"), format!("Deleted topic {name}")))
    });
    Ok(plan.with_figures(figures))
}

fn loss(topic: &TopicDescription, deletion: &Deletion) -> Markup {
    html! {
        (warning(html! {
            "Deletes " (format::plural(topic.partitions.len(), "partition")) " with all records and groups' offsets."
            @if deletion.keep_ms == 0 { " This can't be undone." }
        }))
        @if let Some(text) = deletion.room_warning() { (warning(text)) } @else if deletion.keep_ms > 0 {
            p {
                "It can be undeleted for " (format::duration(deletion.keep_ms)) ", unless a disk needs the space. "
                "To erase its records now, run the command with " code { "--purge" } "."
            }
        }
        @if let Some(internal) = deletion_warning(&topic.topic) { (warning(internal.trim_start_matches("warning: "))) }
    }
}
