//! Resets a group's offsets, with a preview of each partition.

use std::sync::Arc;

use admin::groups::{Reset, ResetPartition, ResetPlan, ResetTarget};
use admin::words::utc_text;
use maud::{Markup, html};
use terminal::duration::parse_duration;
use terminal::point_in_time::age_in;

use super::subject::subject;
use crate::changes::draft::{Done, Draft, Hold, Plan, PlannedOffset};
use crate::changes::effect::{refused, warning};
use crate::changes::form::Form;
use crate::command_line::CommandLine;
use crate::pages::access::words::capitalized;
use crate::problem::{Answer, Problem};
use crate::ui::form::Field;
use crate::ui::{Column, Table, format, zone};
use crate::url::Url;
use crate::visit::Visit;

/// The preview lists this many partitions. Its sums cover all.
const ROWS_MAX: usize = 50;
const WARNINGS_MAX: usize = 3;
/// The choices. Each that needs a value has a field of the same name, which `groups.css` shows only when it is chosen.
const TARGETS: [(&str, &str); 6] = [
    ("earliest", "Earliest: the oldest record"),
    ("latest", "Latest: after the last record"),
    ("ago", "Some time ago"),
    ("time", "A date and time"),
    ("offset", "An offset"),
    ("shift", "Shift by some records"),
];

/// The dialog for the group in the parameter `group`.
pub(in crate::changes) async fn reset_offsets(visit: &Visit, form: &Form<'_>) -> Draft {
    let name = form.subject("group");
    // If this fails, so does the plan, which says why.
    let found = subject(&visit.viewer, form).await;
    let places = found.iter().flat_map(|found| &found.1);
    let mut topics: Vec<&str> = places.map(|place| place.0.as_str()).collect();
    topics.dedup();
    let fields = fields(form, &topics);
    let title = format!("Reset the offsets of {}", format::name(name));
    Draft::new(title, "Reset", fields, plan(visit, form).await).dangerous()
}

fn fields(form: &Form<'_>, topics: &[&str]) -> Markup {
    let value = |name, label, example, hint| {
        let field = Field::new(name, label).placeholder(example).hint(hint);
        html! { div data-for=(name) { (field.text(form.text(name))) } }
    };
    // The choice must survive an answer that lacks it. Otherwise the next attempt would reset all topics.
    let chosen = Some(form.text("topic")).filter(|topic| !topic.is_empty() && !topics.contains(topic));
    let topics = topics.iter().copied().chain(chosen).map(|topic| (topic, topic));
    let topics: Vec<_> = [("", "All of the group")].into_iter().chain(topics).collect();
    html! {
        div.fields.reset {
            (Field::new("to", "Reset to").select(&TARGETS, form.text_or("to", "earliest")))
            (value("ago", "How long ago", "10m", "With s, m, h or d."))
            div data-for="time" {
                (Field::new("time", "Time").placeholder("2030-01-31 12:00").text(form.text("time")))
                small { "In " (zone::label()) }
            }
            (value("offset", "Offset", "0", "Or the nearest one in the log."))
            (value("shift", "Records", "-100", "A negative number goes back."))
        }
        div.fields {
            (Field::new("topic", "Topic").select(&topics, form.text("topic")))
            (Field::new("partitions", "Partitions").placeholder("All, or as in 0,3").text(form.text("partitions")))
        }
    }
}

async fn plan(visit: &Visit, form: &Form<'_>) -> Result<Plan, Hold> {
    let reset = Reset {
        group: form.subject("group").to_owned(),
        topics: topics(form)?,
        target: target(form)?,
        share: false,
    };
    let shown = format::name(&reset.group).into_owned();
    let mut brokers = visit.viewer.brokers().await?;
    let plan = reset.plan(&mut brokers).await.map_err(|error| match error.into() {
        Problem::Failed(text) => Hold::Invalid(sentence(&text)),
        problem => problem
            .needing(format!("Describe on group {shown} and its topics"))
            .into(),
    })?;
    if plan.partitions.is_empty() {
        return Err(Hold::Incomplete("The group has no offsets to reset.".to_owned()));
    }
    let line = command(CommandLine::new(&visit.viewer, ["group", "reset-offsets"]), &reset);
    let viewer = Arc::clone(&visit.viewer);
    let target = html! {
        @if let ResetTarget::Timestamp(ms) = reset.target {
            p { "To the first record since " (format::exact_time(ms)) " (" (zone::label()) ")." }
        }
    };
    Ok(offsets_plan(target, line, plan, move |mut plan| async move {
        let mut brokers = viewer.brokers().await?;
        let executed = plan.execute(&mut brokers).await;
        executed.map_err(|error| refused(error, format!("Read on group {shown} and its topics")))?;
        let partitions = format::plural(plan.partitions.len(), "partition");
        Ok(Done::here(format!("Reset the offsets of {shown} in {partitions}")))
    }))
}

/// The plan of a reset or an undo. `apply` gets `reset` with the new offsets that the user has seen.
pub(super) fn offsets_plan<F: Future<Output = Answer<Done>> + Send + 'static>(
    target: Markup,
    line: CommandLine,
    mut reset: ResetPlan,
    apply: impl FnOnce(ResetPlan) -> F + Send + 'static,
) -> Plan {
    let (first, more) = reset.warnings.split_at(reset.warnings.len().min(WARNINGS_MAX));
    let effect = html! {
        (target)
        @if reset.is_share { p { "The group forgets its records in flight and their delivery counts." } }
        @for text in first { (warning(format::prose(&sentence(text)))) }
        @if !more.is_empty() { small { "and " (format::plural(more.len(), "more warning")) } }
    };
    let offsets = Vec::from_iter(reset.partitions.iter().map(|it| PlannedOffset {
        planned: it.after,
        possible: if it.after < 0 {
            it.after..=it.after
        } else {
            it.start..=it.end.max(it.after)
        },
    }));
    let before = Vec::from_iter(
        reset
            .partitions
            .iter()
            .map(|it| (it.topic.clone(), it.partition, it.before)),
    );
    let figures = figures(&reset);
    let plan = Plan::at_offsets(effect, line, offsets, move |shown| {
        reset
            .partitions
            .iter_mut()
            .zip(shown)
            .for_each(|(it, shown)| it.after = shown);
        apply(reset)
    });
    plan.with_figures(figures).resting_on(before)
}

/// The values of `--topic`.
fn topics(form: &Form<'_>) -> Result<Vec<String>, Hold> {
    match (form.text("topic"), form.text("partitions")) {
        ("", "") => Ok(Vec::new()),
        ("", _) => Err(Hold::Incomplete("Choose the topic of these partitions.".to_owned())),
        (topic, "") => Ok(vec![topic.to_owned()]),
        (topic, list) => {
            let numbers: Vec<&str> = list.split([',', ' ']).filter(|number| !number.is_empty()).collect();
            if numbers.is_empty() || numbers.iter().any(|number| number.parse::<i32>().is_err()) {
                return Err(Hold::Invalid("Partitions are numbers, as in 0,3.".to_owned()));
            }
            Ok(vec![format!("{topic}:{}", numbers.join(","))])
        }
    }
}

fn target(form: &Form<'_>) -> Result<ResetTarget, Hold> {
    let to = form.text_or("to", "earliest");
    let value = form.text(to);
    let (what, target) = match to {
        "earliest" => return Ok(ResetTarget::Earliest),
        "latest" => return Ok(ResetTarget::Latest),
        "ago" => (
            "how long ago, as in 10m",
            parse_duration(value).ok().map(ResetTarget::Duration),
        ),
        "time" if value.is_empty() => ("a time, as in 15:00 or 2030-01-31 12:00", None),
        // As a timestamp, an age would give another command at each look.
        "time" if let Some(age) = age_in(value) => return Ok(ResetTarget::Duration(age)),
        "time" => {
            let time = zone::parse_start(value, Some(form.text(zone::ZONE)));
            return time
                .map(ResetTarget::Timestamp)
                .map_err(|why| Hold::Invalid(sentence(&why)));
        }
        "offset" => (
            "an offset",
            whole_number(value).filter(|it| *it >= 0).map(ResetTarget::Offset),
        ),
        "shift" => (
            "a number of records, as in -100",
            whole_number(value).map(ResetTarget::Shift),
        ),
        _ => ("where to reset to", None),
    };
    let hold = if value.is_empty() {
        Hold::Incomplete
    } else {
        Hold::Invalid
    };
    target.ok_or_else(|| hold(format!("Enter {what}.")))
}

/// Pages write numbers with commas, so a copied one has them.
fn whole_number(text: &str) -> Option<i64> {
    text.replace(',', "").parse().ok()
}

fn command(line: CommandLine, reset: &Reset) -> CommandLine {
    let line = line.name(&reset.group).options("--topic", &reset.topics);
    let line = line.flag_if("--all-topics", reset.topics.is_empty());
    let line = match reset.target {
        ResetTarget::Earliest => line.flag("--to-earliest"),
        ResetTarget::Latest => line.flag("--to-latest"),
        ResetTarget::Offset(offset) => line.option("--to-offset", offset),
        ResetTarget::Shift(records) => line.option("--shift-by", records),
        ResetTarget::Timestamp(ms) => line.option("--to-timestamp", utc_text(ms)),
        ResetTarget::Duration(ago) => line.option("--by-duration", format!("{}s", ago.as_secs_f64())),
    };
    line.flag("--execute")
}

/// How far the offset moves. `None` if the group has none before or after.
fn shift(partition: &ResetPartition) -> Option<i64> {
    (partition.after >= 0).then_some(partition.after.saturating_sub(partition.before?))
}

fn figures(plan: &ResetPlan) -> Markup {
    let shifts = || plan.partitions.iter().filter_map(shift).map(i128::from);
    let skipped: i128 = shifts().filter(|records| *records > 0).sum();
    let repeated: i128 = -shifts().filter(|records| *records < 0).sum::<i128>();
    let columns = [
        Column::main("Partition"),
        Column::number("Before").wide(),
        Column::number("After"),
        Column::number("Change"),
        Column::number("New lag").wide(),
    ];
    let (shown, more) = plan.partitions.split_at(plan.partitions.len().min(ROWS_MAX));
    let table = Table::new(&Url::parse("/group"), "Offsets before and after", "").render(columns, shown, |it| {
        let after = (it.after >= 0).then_some(it.after);
        let signed = |records: i64| format!("{}{}", if records > 0 { "+" } else { "" }, format::exact(records));
        [
            html! { (format::name(&it.topic)) "-" (it.partition) },
            format::or_dash(it.before.map(format::exact)),
            html! { strong { (format::or_dash(after.map(format::exact))) } },
            format::or_dash(shift(it).map(signed)),
            format::or_dash(after.map(|after| format::count(it.end.saturating_sub(after)))),
        ]
    });
    html! {
        @if repeated > 0 { p { "The group will read " strong { (format::plural(repeated, "record")) } " again." } }
        @if skipped > 0 {
            (warning(html! { "The group will skip " strong { (format::plural(skipped, "record")) } "." }))
        }
        div.reset-table { (table) }
        @if !more.is_empty() { small { "and " (format::plural(more.len(), "more partition")) } }
    }
}

/// A message of the commands, with a capital letter and a full stop.
pub(super) fn sentence(text: &str) -> String {
    capitalized(text.trim_end_matches('.')) + "."
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::Query;

    /// The command line for these posted fields, or why there is none.
    fn line(posted: &str) -> String {
        let (visit, posted) = (Visit::of("/group?group=billing"), Query::parse(posted));
        let form = Form::new(&visit.url, Some(&posted));
        let reset = topics(&form).and_then(|topics| {
            Ok(Reset {
                group: "billing".to_owned(),
                topics,
                target: target(&form)?,
                share: false,
            })
        });
        match reset {
            Ok(reset) => command(CommandLine::new(&visit.viewer, ["group", "reset-offsets"]), &reset).to_string(),
            Err(hold) => format!("{hold:?}"),
        }
    }

    #[tokio::test]
    async fn each_choice_has_its_option_and_takes_only_its_own_field() {
        for (posted, expected) in [
            ("to=earliest&offset=x", "billing --all-topics --to-earliest --execute"),
            ("to=latest&topic=orders", "billing --topic orders --to-latest --execute"),
            (
                "to=ago&ago=10m&topic=orders&partitions=0,+3",
                "--topic orders:0,3 --by-duration 600s",
            ),
            ("to=ago&ago=30+min", "--by-duration 1800s"),
            ("to=time&time=10m", "--by-duration 600s"),
            ("to=time&time=1970-01-02", "1970-01-02T00:00:00Z"),
            (
                "to=time&time=2024-07-01+12:00&zone=Europe/Berlin",
                "2024-07-01T10:00:00Z",
            ),
            ("to=time&time=2024-10-27+02:30&zone=Europe/Berlin", "comes twice"),
            ("to=time&time=2024-07-01&zone=Europe/Berln", "Unknown time zone"),
            ("to=offset&offset=1,200", "--to-offset 1200"),
            ("to=shift&shift=-5", "--shift-by=-5"),
            ("to=shift&offset=5", "Incomplete"),
            ("to=earliest&partitions=1", "Incomplete"),
            ("to=", "Incomplete"),
            ("to=offset&offset=-1", "Invalid"),
            ("to=latest&topic=orders&partitions=,", "Invalid"),
        ] {
            assert!(line(posted).contains(expected), "{posted}: {}", line(posted));
        }
    }

    #[test]
    fn the_preview_sums_skipped_and_repeated_records_apart() {
        let partition = |(partition, before)| ResetPartition {
            topic: "orders".to_owned(),
            partition,
            before,
            after: 100,
            start: 0,
            end: 500,
        };
        let plan = ResetPlan {
            partitions: [(0, Some(130)), (1, Some(99)), (2, None)].map(partition).into(),
            ..ResetPlan::default()
        };
        let shown = figures(&plan).0;
        for piece in [
            "read <strong>30 records",
            "skip <strong>1 record<",
            ">-30<",
            ">+1<",
            "orders-2",
        ] {
            assert!(shown.contains(piece), "no {piece} in {shown}");
        }
    }
}
