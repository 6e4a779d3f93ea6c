//! Writes one record, and then shows it.

use std::sync::Arc;

use admin::key_places::Partitioner;
use maud::html;
use records::{Compression, NewRecord, RecordHeader};
use terminal::pair::parse_pair;
use types::TimestampMs;

use super::delivery::Delivery;
use super::draft::{Draft, Hold, Plan};
use super::effect::warning;
use super::encoding::{Encoding, KEY, Presence, VALUE};
use super::form::Form;
use super::topics::described;
use crate::command_line::CommandLine;
use crate::sampler::now_ms;
use crate::ui::form::{Field, checkbox};
use crate::ui::format;
use crate::visit::Visit;

/// A longer value gets no command line, because nobody would read it.
const COMMAND_VALUE_BYTES_MAX: usize = 2_048;

/// The record in the form. An empty key is no key, and a tombstone has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Entered {
    key: Option<String>,
    value: Option<String>,
    headers: Vec<(String, String)>,
    partition: Option<i32>,
}

/// `produce`.
pub(super) async fn produce(visit: &Visit, form: &Form<'_>) -> Draft {
    let (key, value) = tokio::join!(
        Encoding::of(&visit.viewer, form, KEY),
        Encoding::of(&visit.viewer, form, VALUE)
    );
    let (expected, rows) = if value.is_plain() {
        ("Text or JSON", 6)
    } else {
        ("JSON", 8)
    };
    let fields = html! {
        div.fields {
            (Field::new("key", "Key").placeholder("None").text(form.raw("key")))
            (Field::new("partition", "Partition").placeholder("By the key").number(form.text("partition")))
        }
        div.unless-tombstone {
            (Field::new("value", "Value").placeholder(expected).area(form.raw("value"), rows))
            div.if-empty { (checkbox("empty", "Write an empty value", form.is_on("empty"))) }
        }
        (checkbox("tombstone", "Tombstone: a record without a value", form.is_on("tombstone")))
        (Field::new("headers", "Headers").placeholder("source=web").hint("One name=value in each line.")
            .area(form.raw("headers"), 2))
        @if value.presence != Presence::NoRegistry {
            details.options open[key.is_customized() || value.is_customized()] {
                summary { "Schema options" }
                (key.fields()) (value.fields())
                p.muted { "SUBJECT@VERSION chooses an earlier version." }
            }
        }
    };
    let schemas = html! { (key.description()) @if !form.is_on("tombstone") { (value.description()) } };
    let plan = plan(visit, form, &key, &value).await;
    Draft::new(format!("Produce to {}", form.subject("topic")), "Produce", fields, plan).with_context(schemas)
}

async fn plan(visit: &Visit, form: &Form<'_>, key: &Encoding<'_>, value: &Encoding<'_>) -> Result<Plan, Hold> {
    let (viewer, topic) = (Arc::clone(&visit.viewer), described(visit, form).await?);
    let mut entered = Entered::of(form)?;
    let record = entered.clone().into_record(key, value).await?;
    let delivery = Delivery::plan(
        &viewer,
        form,
        &topic,
        record.clone(),
        Compression::None,
        entered.partition,
    )
    .await?;
    // The command places a record as Java's client does, except for a tombstone in a compacted topic.
    if let (Some(key), None) = (&record.key, entered.partition) {
        let by_command = Partitioner::Murmur2.partition(key, topic.partitions.len());
        entered.partition = delivery
            .partitions
            .first()
            .copied()
            .filter(|chosen| Some(*chosen) != by_command);
    }
    let is_broken_json = entered.value.as_deref().is_some_and(|value| {
        value.trim_start().starts_with('{') && serde_json::from_str::<serde::de::IgnoredAny>(value).is_err()
    });
    let used = Vec::from_iter(
        [record.key.and(Some(key)), record.value.and(Some(value))]
            .into_iter()
            .flatten(),
    );
    let doubt = used.iter().find_map(|part| part.doubt());
    let doubt = doubt.map(|why| format!("The topic's schema couldn't be looked up, so plain text is written.\n{why}"));
    let effect = html! {
        (delivery.effect)
        @if is_broken_json && value.is_plain() { (warning("The value isn't valid JSON. It is written anyway.")) }
        @for part in &used { (part.warnings()) }
        @if let Some(doubt) = &doubt { (warning(html! { p.lines { (format::prose(doubt)) } })) }
    };
    let line = CommandLine::new(&viewer, ["produce"]).name(&topic.topic);
    let line = used.iter().fold(line, |line, part| part.options(line));
    if !value.is_plain() {
        // The layout of JSON doesn't matter to a schema, and its strings have no line feeds.
        entered.value = entered.value.map(|json| json.lines().map(str::trim).collect());
    }
    // `--partition` takes only one.
    let command = entered.command(line).filter(|_| delivery.partitions.len() == 1);
    Ok(delivery.into_plan(viewer, effect, command))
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
        // Enter in the key's field sends the form. In a compacted topic, that would replace the key's value.
        if entered.value.as_deref() == Some("") && !form.is_on("empty") {
            return Err(Hold::Incomplete(
                "Enter a value, or choose an empty value or a tombstone.".to_owned(),
            ));
        }
        Ok(entered)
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

    async fn into_record(self, key: &Encoding<'_>, value: &Encoding<'_>) -> Result<NewRecord, Hold> {
        let (key, value) = (key.encode(self.key).await?, value.encode(self.value).await?);
        let headers = self.headers.into_iter().map(|(key, value)| RecordHeader {
            key: key.into(),
            value: Some(value.into()),
        });
        Ok(NewRecord {
            timestamp: TimestampMs(now_ms()),
            key,
            value,
            headers: headers.collect(),
        })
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
        assert_eq!(entered("key=&value=&empty=1").unwrap().value, Some(String::new()));
        assert_eq!(entered("key=k&value=x&tombstone=1").unwrap().value, None);
        for wrong in [
            "tombstone=1",
            "key=k&value=",
            "value=v&headers=h",
            "value=v&partition=x",
        ] {
            entered(wrong).unwrap_err();
        }
    }
}
