//! Answers the POST of a dialog: its preview, or the change itself.

use std::future::ready;
use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use http_server::{HttpMemory, Purpose, Refusal, Room, read_body};

use super::visitor::Visitor;
use super::{responses, show};
use crate::changes::{self, Outcome};
use crate::command_line::VIEWER;
use crate::shares::Work;
use crate::url::{Query, Url};

/// The largest form. It holds a record of 1 MiB, whose bytes can take three characters each.
const FORM_BYTES_MAX: usize = 4 * 1024 * 1024;

pub(super) async fn change(visitor: Visitor, body: Body) -> Response {
    let site = &visitor.caller.site;
    if !site.settings.may_write {
        let text = "Start the console with --write, or set klamm.console.write=true in the node.";
        return responses::message(StatusCode::FORBIDDEN, "Changes are turned off", text);
    }
    let place = visitor.account.viewer.share.take(Work::Change).await;
    let (form, room) = match read_form(body, &site.settings.memory).await {
        Ok(read) => read,
        Err(refusal) => return responses::message(refusal.status, "Nothing was changed", &refusal.text),
    };
    let visit = visitor.visit();
    // The task goes on when the tab is closed, so that a change of several steps isn't cut in half.
    let task = tokio::spawn(VIEWER.scope(Arc::clone(&visit.viewer), async move {
        let outcome = changes::submit(&visit, &form).await;
        if form.get("apply").is_some() {
            visit.viewer.forget_recent();
            visit.viewer.sampler.refresh();
        }
        drop((place, room));
        outcome
    }));
    match task.await {
        Ok(Outcome::Done { next, notice }) => done(&visitor, &next, notice),
        Ok(Outcome::Again(dialog)) => show::with_overlay(&visitor, ready(Some(dialog))).await,
        Err(_) => {
            let text = "This is a bug in the console. Check whether the change was made before you repeat it.";
            responses::message(StatusCode::INTERNAL_SERVER_ERROR, "The change has failed", text)
        }
    }
}

/// The form, with a room for its fields, the record or schema that they become, and the dialog that shows them again.
async fn read_form(body: Body, memory: &HttpMemory) -> Result<(Query, Room), Refusal> {
    let bytes = read_body(body, FORM_BYTES_MAX, memory).await?;
    let room = memory.reserve(Purpose::Work, 4 * bytes.len()).await?;
    Ok((Query::parse(bytes), room))
}

/// Leads on to `next`. The notice stays in the session, because a link could put any words into a URL.
fn done(visitor: &Visitor, next: &Url, notice: String) -> Response {
    let mut response = responses::redirect(next);
    let session = match &visitor.session {
        Some(session) => Arc::clone(session),
        None => {
            let (id, session) = visitor.caller.site.sessions.open(Arc::clone(&visitor.account));
            response = responses::with_cookie(response, visitor.caller.cookie.set(&id));
            session
        }
    };
    *session.notice.lock() = Some(notice);
    response
}
