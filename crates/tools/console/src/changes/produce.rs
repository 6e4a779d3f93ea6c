//! Writes one record, and then shows it.

use std::sync::Arc;

use admin::one_record::{Written, partition_of_key, write_record};
use admin::pair::parse_pair;
use admin::topics::TopicDescription;
use bytes::Bytes;
use maud::html;
use rand::seq::IteratorRandom as _;
use records::{NewRecord, RecordHeader};
use types::TimestampMs;

use super::draft::{Done, Draft, Hold, Plan};
use super::effect::{refused, warning};
use super::form::Form;
use super::topics::described;
use crate::command_line::CommandLine;
use crate::problem::Problem;
use crate::sampler::now_ms;
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::url::{self, RECORD};
use crate::visit::Visit;

/// A longer value gets no command line, because nobody would read it.
const COMMAND_VALUE_BYTES_MAX: usize = 2_048;

/// The record in the form. An empty key is no key, and a tombstone has no value.
#[derive(Debug, PartialEq, Eq)]
struct Entered {
    key: Option<String>,
    value: Option<String>,
    headers: Vec<(String, String)>,
    partition: Option<i32>,
}

/// `produce`.
pub(super) async fn produce(visit: &Visit, form: &Form<'_>) -> Draft {
    let fields = html! {
        div.fields {
            (Field::new("key", "Key").placeholder("None").text(form.raw("key")))
            (Field::new("partition", "Partition").placeholder("By the key").number(form.text("partition")))
        }
        div.unless-tombstone { (Field::new("value", "Value").area(form.raw("value"), 6)) }
        (checkbox("tombstone", "Tombstone: a record without a value", form.is_on("tombstone")))
        (Field::new("headers", "Headers").placeholder("source=web").hint("One name=value in each line.")
            .area(form.raw("headers"), 2))
    };
    let topic = described(visit, form).await.map_err(Hold::from);
    let plan = topic.and_then(|topic| plan(visit, &topic, Entered::of(form)?));
    Draft::new(format!("Produce to {}", form.subject("topic")), "Produce", fields, plan)
}

fn plan(visit: &Visit, topic: &TopicDescription, entered: Entered) -> Result<Plan, Hold> {
    let partition = entered.partition_in(topic)?;
    let is_broken_json = entered.value.as_deref().is_some_and(|value| {
        value.trim_start().starts_with('{') && serde_json::from_str::<serde::de::IgnoredAny>(value).is_err()
    });
    let effect = html! {
        p {
            @match &entered.value {
                Some(value) => { "Writes a value of " (format::plural(value.len(), "byte")) }
                None => { "Writes a tombstone" }
            }
            @match (entered.partition, &entered.key) {
                (Some(_), _) => { " to partition " (partition) "." }
                (None, Some(_)) => { " to partition " (partition) ", which the key chooses." }
                (None, None) => { " without a key to a random partition." }
            }
            @if entered.value.is_none() { " In a compacted topic, it deletes the key's earlier records." }
        }
        @if is_broken_json { (warning("The value isn't valid JSON. It is written anyway.")) }
    };
    let (viewer, place) = (Arc::clone(&visit.viewer), (topic.topic.clone(), partition));
    let command = entered.command(CommandLine::new(&viewer, ["produce"]).name(&place.0));
    Ok(Plan::new(effect, command, async move {
        let (mut brokers, timeout_ms) = (viewer.brokers().await?, viewer.connection.timeout_ms());
        let written = write_record(&mut brokers, &place, entered.into_record(), timeout_ms).await;
        let written = written.map_err(|error| match refused(error, format!("Write on topic {}", place.0)) {
            Problem::Unreachable(text) => Problem::failed(format!("The record wasn't sent.\n{text}")),
            problem => problem,
        });
        match written? {
            Written::At(offset) => Ok(Done::at(
                url::topic(&place.0).with(RECORD, format!("{partition}-{offset}")),
                format!("Wrote offset {offset} of partition {partition}"),
            )),
            Written::Unknown(error) => Err(Problem::failed(format!(
                "It is unknown whether the record was written. Look into partition {partition} before you send it \
                 again.\n{error:#}"
            ))),
        }
    }))
}

impl Entered {
    fn of(form: &Form<'_>) -> Result<Self, Hold> {
        let headers: Result<_, _> = form.lines("headers").into_iter().map(parse_pair).collect();
        let entered = Self {
            key: form.is_on("key").then(|| form.raw("key").to_owned()),
            value: (!form.is_on("tombstone")).then(|| form.raw("value").replace("\r\n", "\n")),
            headers: headers.map_err(|_| Hold::Invalid("Write each header as name=value.".to_owned()))?,
            partition: form.number("partition", "The partition")?,
        };
        if entered.key.is_none() && entered.value.is_none() {
            return Err(Hold::Incomplete("A tombstone needs a key.".to_owned()));
        }
        Ok(entered)
    }

    /// Chooses as `klamm produce` does. A record without a key avoids partitions without a leader.
    fn partition_in(&self, topic: &TopicDescription) -> Result<i32, Hold> {
        let all = || topic.partitions.iter();
        let chosen = match (self.partition, &self.key) {
            (Some(given), _) => Some(given),
            (None, Some(key)) => partition_of_key(key.as_bytes(), topic.partitions.len()),
            (None, None) => {
                let led = all().filter(|one| one.leader.is_some()).choose(&mut rand::rng());
                led.map(|one| one.partition)
            }
        };
        let chosen = chosen.ok_or_else(|| Hold::Invalid("No partition has a leader.".to_owned()))?;
        match all().find(|one| one.partition == chosen) {
            Some(found) if found.leader.is_some() => Ok(chosen),
            Some(_) => Err(Hold::Invalid(format!("Partition {chosen} has no leader."))),
            None => Err(Hold::Invalid(format!("The topic has no partition {chosen}."))),
        }
    }

    fn command(&self, line: CommandLine) -> Option<CommandLine> {
        let line = match &self.value {
            Some(value) if value.len() > COMMAND_VALUE_BYTES_MAX => return None,
            Some(value) => line.name(value),
            None => line.flag("--tombstone"),
        };
        let headers = self.headers.iter().map(|(name, value)| format!("{name}={value}"));
        let line = line.options("--fixed-key", &self.key).options("--header", headers);
        Some(line.options("--partition", self.partition))
    }

    fn into_record(self) -> NewRecord {
        let headers = self.headers.into_iter().map(|(key, value)| RecordHeader {
            key: key.into(),
            value: Some(value.into()),
        });
        NewRecord {
            timestamp: TimestampMs(now_ms()),
            key: self.key.map(Bytes::from),
            value: self.value.map(Bytes::from),
            headers: headers.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::{Query, Url};

    fn entered(fields: &str) -> Result<Entered, Hold> {
        Entered::of(&Form::new(&Url::parse("/topic"), Some(&Query::parse(fields))))
    }

    #[test]
    fn the_record_is_what_the_user_has_typed() {
        let expected = Entered {
            key: Some(" k".to_owned()),
            value: Some("a\nb ".to_owned()),
            headers: vec![("h".to_owned(), "1=2".to_owned()), ("h".to_owned(), String::new())],
            partition: None,
        };
        let fields = "key=+k&value=a%0D%0Ab+&headers=h%3D1%3D2%0D%0A%0D%0Ah%3D&partition=";
        assert_eq!(entered(fields).unwrap(), expected);
        assert_eq!(entered("key=&value=").unwrap().into_record().value, Some(Bytes::new()));
        assert_eq!(entered("key=k&value=x&tombstone=1").unwrap().value, None);
        for wrong in ["tombstone=1", "headers=h", "partition=x"] {
            entered(wrong).unwrap_err();
        }
    }
}
