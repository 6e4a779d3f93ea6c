//! Shows a draft as a dialog, and applies its plan.

use maud::{Markup, Render, html};

use super::draft::{Done, Draft, Hold};
use super::form::Form;
use super::seen::{self, SEEN};
use super::table;
use crate::audit;
use crate::problem::Problem;
use crate::ui::form::Field;
use crate::ui::{self, Dialog, Tone, format};
use crate::url::{Query, Url};
use crate::visit::Visit;

/// The field in which the user repeats the name of what is deleted.
const CONFIRMATION: &str = "confirmation";
const UNSEEN: &str = "Nothing was changed yet, because you haven't seen this plan. Check it above, and confirm again.";

/// The answer to a POST.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The change is applied. The browser goes to `next`, which shows the notice.
    Done { next: Url, notice: String },
    /// The dialog stays open, with its values and a new preview or an error.
    Again(Markup),
}

/// The dialog that the URL opens.
pub(crate) async fn dialog(visit: &Visit) -> Option<Markup> {
    let form = Form::new(&visit.url, None);
    let draft = table::draft(visit, &form).await?;
    match conclude(visit, &form, draft).await {
        Outcome::Again(dialog) => Some(dialog),
        Outcome::Done { .. } => None,
    }
}

/// Applies the change if `fields` has `apply`, and otherwise previews it.
pub(crate) async fn submit(visit: &Visit, fields: &Query) -> Outcome {
    let form = Form::new(&visit.url, Some(fields));
    match table::draft(visit, &form).await {
        Some(draft) => conclude(visit, &form, draft).await,
        None => Outcome::Done {
            next: visit.url.page(),
            notice: "Nothing was changed: this console doesn't offer that change.".to_owned(),
        },
    }
}

async fn conclude(visit: &Visit, form: &Form<'_>, draft: Draft) -> Outcome {
    let confirmation = draft.confirmation.as_deref().map(format::name);
    let mut error = None;
    let stamp = draft.plan.as_ref().ok().map(seen::stamp);
    let preview = match draft.plan {
        Ok(plan) => {
            if form.is_applied() {
                let lacking = confirmation
                    .as_deref()
                    .filter(|name| name.trim() != form.text(CONFIRMATION));
                let result = match (lacking, seen::confirmed(&plan, form.raw(SEEN))) {
                    (Some(name), _) => Err(Problem::failed(format!("To go on, type the name: {name}"))),
                    (None, None) => Err(Problem::failed(UNSEEN)),
                    (None, Some(offsets)) => {
                        let result = (plan.apply)(offsets).await;
                        let outcome = result.as_ref().map(|done| done.notice.as_str());
                        audit::change(visit, &draft.title, plan.command.as_ref(), outcome);
                        result
                    }
                };
                match result {
                    Ok(Done { next, notice }) => {
                        let next = next.unwrap_or_else(|| visit.url.page());
                        return Outcome::Done { next, notice };
                    }
                    Err(problem) => error = Some(failure(&problem)),
                }
            }
            html! { (plan.effect) (plan.figures) @if let Some(command) = plan.command { (ui::command(command)) } }
        }
        Err(hold) => obstacle(&hold, form.is_applied()),
    };
    let confirmation = html! {
        @if let Some(name) = &confirmation {
            // Typing here renews no preview, so another plan can't slip in while the user looks at this field.
            div data-on-enter {
                (Field::new(CONFIRMATION, &format!("Type {name} to confirm")).required().focused()
                    .text(form.raw(CONFIRMATION)))
            }
        }
    };
    let dialog = Dialog {
        url: &visit.url,
        title: &draft.title,
        fields: draft.fields,
        preview: html! { (draft.context) (preview) input type="hidden" name=(SEEN) value=[stamp]; },
        confirmation,
        error: error.as_deref(),
        verb: &draft.verb,
        is_dangerous: draft.is_dangerous,
    };
    Outcome::Again(dialog.render())
}

/// A request that got no answer may have reached the cluster.
fn failure(problem: &Problem) -> String {
    match problem {
        Problem::Unreachable(text) => {
            format!("The result is unknown. Look at the cluster before you repeat the change.\n{text}")
        }
        other => other.to_string(),
    }
}

/// Stands in the preview, so it goes away when the user corrects the value.
fn obstacle(hold: &Hold, is_applied: bool) -> Markup {
    let text = match hold {
        Hold::Incomplete(text) if !is_applied => return html! { p.muted { (format::prose(text)) } },
        Hold::Incomplete(text) | Hold::Invalid(text) => text.clone(),
        Hold::Problem(problem) => problem.to_string(),
    };
    let note = ui::note(Tone::Bad, html! { p.lines { (format::prose(&text)) } });
    html! { div role=[is_applied.then_some("alert")] { (note) } }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;
    use crate::changes::draft::Plan;
    use crate::command_line::CommandLine;

    /// Whether a deletion of `name` has run, and the dialog if it stays open.
    async fn delete(name: &str, posted: Option<&str>, failure: Option<Problem>) -> (bool, String) {
        let visit = Visit::of("/topics?do=delete&apply=1&confirmation=orders");
        let has_run = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&has_run);
        let plan = Plan::new(html! { "the effect" }, None, async move {
            flag.store(true, Ordering::SeqCst);
            failure.map_or(Ok(Done::here("Deleted")), Err)
        });
        let posted = posted.map(|fields| Query::parse(format!("{fields}&seen={}", seen::stamp(&plan))));
        let draft = Draft::new("Delete", "Delete", html! {}, Ok(plan)).confirmed_by(name);
        let shown = match conclude(&visit, &Form::new(&visit.url, posted.as_ref()), draft).await {
            Outcome::Done { next, notice } => format!("{notice} {next}"),
            Outcome::Again(dialog) => dialog.into_string(),
        };
        (has_run.load(Ordering::SeqCst), shown)
    }

    #[tokio::test]
    async fn only_a_confirmed_post_with_apply_changes_something() {
        for posted in [
            None,
            Some("confirmation=orders"),
            Some("apply=1"),
            Some("apply=1&confirmation=order"),
        ] {
            let (has_run, dialog) = delete("orders", posted, None).await;
            assert!(!has_run && dialog.contains("the effect"), "{posted:?}: {dialog}");
        }
        let done = delete("orders", Some("apply=1&confirmation=orders"), None).await;
        assert_eq!(done, (true, "Deleted /topics".to_owned()));
    }

    #[tokio::test]
    async fn every_change_is_applied_only_after_its_own_preview() {
        let visit = Visit::of("/topics?do=change");
        let post = async |[effect, value, premise]: [&str; 3], posted: &str| {
            let command = CommandLine::new(&visit.viewer, ["topic", "alter"]).name(value);
            let plan = Plan::new(html! { (effect) }, command, async { Ok(Done::here("Changed")) });
            let draft = Draft::new("", "", html! {}, Ok(plan.resting_on(premise)));
            match conclude(&visit, &Form::new(&visit.url, Some(&Query::parse(posted))), draft).await {
                Outcome::Done { .. } => None,
                Outcome::Again(dialog) => Some(dialog.into_string()),
            }
        };
        let shown = ["adds 1", "7d", "id 1"];
        let preview = post(shown, "").await.unwrap();
        let (_, seen) = preview.split_once(r#"name="seen" value=""#).unwrap();
        let applied = format!("apply=1&seen={}", seen.split('"').next().unwrap());
        assert_eq!(post(shown, &applied).await, None);
        for (plan, posted) in [
            (["adds 2", "7d", "id 1"], &*applied),
            (["adds 1", "7", "id 1"], &applied),
            (["adds 1", "7d", "id 2"], &applied),
            (shown, "apply=1&seen="),
            (shown, "apply=1"),
        ] {
            let dialog = post(plan, posted).await.unwrap();
            assert!(dialog.contains("Nothing was changed yet"), "{dialog}");
        }
    }

    #[tokio::test]
    async fn a_name_with_a_line_feed_is_confirmed_as_it_is_shown() {
        assert!(delete("a\nb ", Some("apply=1&confirmation=a%5Cnb"), None).await.0);
    }

    #[tokio::test]
    async fn a_change_without_an_answer_has_an_unknown_result() {
        let lost = Problem::Unreachable("node:1 has closed the connection".to_owned());
        let (_, dialog) = delete("a", Some("apply=1&confirmation=a"), Some(lost)).await;
        assert!(dialog.contains("The result is unknown"), "{dialog}");
    }

    #[tokio::test]
    async fn a_console_without_changes_has_no_dialogs() {
        let mut visit = Visit::of("/topics?do=create-topic");
        assert!(dialog(&visit).await.is_some());
        visit.may_write = false;
        assert!(dialog(&visit).await.is_none());
        let outcome = submit(&visit, &Query::parse("topic=orders&apply=1")).await;
        assert!(matches!(outcome, Outcome::Done { notice, .. } if notice.starts_with("Nothing was changed")));
    }
}
