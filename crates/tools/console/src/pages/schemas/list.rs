//! The page `/schemas`.

use std::sync::Arc;
use std::time::Duration;

use admin::schemas::{NoRegistry, Summary};
use maud::{Markup, Render as _, html};

use crate::command_line::CommandLine;
use crate::pages::at_hand::at_hand;
use crate::ui::{self, Card, Column, Icon, Page, Section, Table, form, format};
use crate::url;
use crate::visit::Visit;

/// How soon a change shows. The registry's answer has the text of each subject's latest version.
const MAX_AGE: Duration = Duration::from_secs(10);
/// The formats, by their names in the API and for people.
pub(crate) const TYPES: [(&str, &str); 3] = [("AVRO", "Avro"), ("PROTOBUF", "Protobuf"), ("JSON", "JSON Schema")];

/// The subjects that the user may read.
pub(crate) async fn page(visit: &Visit) -> Page {
    let viewer = Arc::clone(&visit.viewer);
    let load = async move {
        match viewer.registry.subjects(false).await {
            Err(error) if error.is::<NoRegistry>() => Ok(None),
            subjects => Ok(Some(subjects?)),
        }
    };
    let subjects = at_hand(&visit.viewer, "subjects", MAX_AGE, load).await;
    let has_registry = matches!(&subjects, Some(Ok(all)) if all.is_some());
    let content = match subjects {
        None => html! { div.empty { (ui::loading()) } },
        Some(Err(problem)) => problem.render(),
        Some(Ok(subjects)) => match &*subjects {
            None => no_registry(),
            Some(all) if all.is_empty() => no_subjects(visit, None),
            Some(all) => subjects_table(visit, all),
        },
    };
    let mut page = Page::new(Section::Schemas, "Schemas");
    let body = html! {
        (form::filter(&visit.url, &["sort"], form::search(&visit.url, "Search subjects")))
        (page.live("subjects", Card::default().with(content)))
    };
    page.actions(html! { @if has_registry { (register_button(visit, &[])) } })
        .body(body)
}

fn register_button(visit: &Visit, parameters: &[(&str, &str)]) -> Markup {
    ui::action(visit, "register-schema", parameters, Icon::Plus, "Register schema")
}

pub(super) fn no_registry() -> Markup {
    let text = "Set `klamm.schema.registry.listener` on Klamm's brokers, or name any registry with \
                `klamm console --registry URL`. Records in Avro and Protobuf then show as JSON.";
    ui::empty(
        Icon::Schemas,
        "No schema registry",
        html! { p { (format::prose(text)) } },
    )
}

pub(super) fn no_subjects(visit: &Visit, topic: Option<&str>) -> Markup {
    let subject = format!("{}-value", topic.unwrap_or("orders"));
    let register = CommandLine::new(&visit.viewer, ["schema", "register"]);
    let text = html! {
        p { "A subject appears here when a serializer or a command registers its first schema." }
        (ui::command(register.name(&subject).name("schema.avsc")))
        @if topic.is_some() { (register_button(visit, &[("to", &subject)])) }
    };
    ui::empty(Icon::Schemas, "No subjects", text)
}

/// The name of a format, as people write it.
pub(super) fn type_name(schema_type: &str) -> Markup {
    let known = TYPES.iter().find(|(name, _)| *name == schema_type);
    format::name(known.map_or(schema_type, |(_, label)| label)).render()
}

pub(super) fn subjects_table(visit: &Visit, all: &[Summary]) -> Markup {
    let table = Table::new(&visit.url, "Subjects", "name");
    let mut rows: Vec<&Summary> = all.iter().filter(|one| table.matches(&one.subject)).collect();
    if rows.is_empty() {
        return ui::empty(Icon::Search, "No subject matches", html! {});
    }
    match table.sort_key() {
        "version" => table.sort(&mut rows, |one| one.version),
        "id" => table.sort(&mut rows, |one| one.id),
        _ => table.sort(&mut rows, |one| one.subject.clone()),
    }
    let columns = [
        Column::main("Subject").by("name"),
        Column::text("Type"),
        Column::number("Version").by("version"),
        Column::number("Schema id").by("id").wide(),
    ];
    table.render(columns, &rows, |one| {
        [
            html! { a.row-link href=(url::subject(&one.subject)) { (format::name(&one.subject)) } },
            format::or_dash(one.schema_type.as_deref().map(type_name)),
            format::or_dash(one.version),
            format::or_dash(one.id),
        ]
    })
}
