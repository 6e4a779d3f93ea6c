//! Writes a copy of a stored record. Its bytes never pass through the browser, so they stay exactly as they are.

use std::sync::Arc;

use maud::html;
use records::{Compression, NewRecord, Record};
use schema::framing::{VALUE_HEADER, split};
use types::{TimestampMs, TopicName};

use super::acls::suggestions;
use super::delivery::Delivery;
use super::draft::{Draft, Hold, Plan};
use super::effect::warning;
use super::encoding::{Presence, unreadable};
use super::form::Form;
use super::topics::described_by_name;
use crate::messages::{Standing, record_at};
use crate::sampler::now_ms;
use crate::ui::form::Field;
use crate::ui::format;
use crate::visit::Visit;

/// The most headers of a copy. Decoded headers take far more memory than stored ones.
const HEADERS_MAX: usize = 10_000;
/// The headers in which Spring, Kafka Connect and share groups name the topic of a dead letter.
const ORIGIN_HEADERS: [&str; 3] = [
    "kafka_dlt-original-topic",
    "__connect.errors.topic",
    "__dlq.errors.topic",
];

/// `send-again`. The parameters `topic` and `source` name the record.
pub(super) async fn send_again(visit: &Visit, form: &Form<'_>) -> Draft {
    let target = form.text_or("target", form.subject("topic"));
    let plan = plan(visit, form, target).await;
    let sample = visit.viewer.sampler.latest().await.ok();
    let topics = sample.iter().flat_map(|sample| sample.topics());
    let fields = html! {
        div.fields {
            (Field::new("target", "To topic").required().suggests("known-topics").text(target))
            (Field::new("partition", "Partition").placeholder("Automatic").number(form.text("partition")))
        }
        (suggestions("known-topics", topics.filter(|topic| !topic.internal).map(|topic| &topic.topic)))
    };
    let title = format!(
        "Send record {} of {} again",
        form.subject("source"),
        form.subject("topic")
    );
    Draft::new(title, "Send", fields, plan)
}

async fn plan(visit: &Visit, form: &Form<'_>, target: &str) -> Result<Plan, Hold> {
    if target.is_empty() {
        return Err(Hold::Incomplete("Enter a topic.".to_owned()));
    }
    let topic = described_by_name(visit, form, target).await?;
    let stored = record_at(visit, form.subject("topic"), form.subject("source")).await?;
    let copy = copy_of(&stored.record)?;
    let (header_count, origin) = (copy.headers.len(), origin_of(&copy).filter(|origin| origin != target));
    let own = (target == form.subject("topic")).then_some(stored.partition);
    let partition = form.number("partition", "The partition")?.or(own);
    let subject = format!("{target}-value");
    let is_plain = copy.value.as_ref().is_some_and(|value| split(value, None).is_none())
        && copy.headers.iter().all(|header| header.key != VALUE_HEADER.as_bytes());
    let presence = if is_plain {
        Presence::of(&visit.viewer, form, &subject).await
    } else {
        Presence::Absent
    };
    // A large record may fit the topic's limit only when it is compressed.
    let compression = stored.batch.compression().unwrap_or(Compression::None);
    let delivery = Delivery::plan(&visit.viewer, form, &topic, copy, compression, partition).await?;
    let effect = html! {
        (delivery.effect)
        p {
            "The copy in " (target) " has the same bytes and " (format::plural(header_count, "header"))
            ". It gets the present time, and in a compacted topic it becomes the key's newest record."
        }
        @if let Some(origin) = origin { p.muted { "A header says that this is a dead letter from " code { (format::name(&origin)) } "." } }
        @if let Presence::Present { .. } = presence { (unreadable(&subject)) }
        @if let Presence::Unknown(why) = &presence {
            (warning(format::prose(&format!("The topic's schema couldn't be looked up, and the copy has none. {why}"))))
        }
        @if stored.standing == Standing::Aborted {
            (warning("The record's transaction was aborted. All consumers will get the copy."))
        } @else if stored.standing == Standing::Undecided {
            (warning("The record's transaction isn't known to be committed. All consumers will get the copy."))
        }
    };
    Ok(delivery.into_plan(Arc::clone(&visit.viewer), effect, None))
}

/// The copy has the present time, because retention could delete one with the old time at once.
fn copy_of(record: &Record) -> Result<NewRecord, Hold> {
    if record.headers.iter().nth(HEADERS_MAX).is_some() {
        return Err(Hold::Invalid(format!(
            "The console can't send a record with more than {HEADERS_MAX} headers."
        )));
    }
    Ok(NewRecord {
        timestamp: TimestampMs(now_ms()),
        key: record.key.clone(),
        value: record.value.clone(),
        headers: record.headers.iter().collect(),
    })
}

fn origin_of(record: &NewRecord) -> Option<String> {
    let header = record
        .headers
        .iter()
        .find(|header| ORIGIN_HEADERS.iter().any(|name| header.key == name.as_bytes()))?;
    let name = str::from_utf8(header.value.as_deref()?).ok()?;
    TopicName::new(name).validate().is_ok().then(|| name.to_owned())
}
