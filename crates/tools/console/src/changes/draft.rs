//! A change as its dialog describes it: the fields, the effect, the command, and the request that hasn't been sent.

use futures::future::BoxFuture;
use maud::Markup;

use crate::command_line::CommandLine;
use crate::problem::{Answer, Problem};
use crate::url::Url;

/// A dialog with the values that the user has entered so far.
pub(super) struct Draft {
    pub(super) title: String,
    pub(super) verb: String,
    pub(super) fields: Markup,
    /// Begins the preview, with or without a plan.
    pub(super) context: Markup,
    pub(super) is_dangerous: bool,
    pub(super) confirmation: Option<String>,
    pub(super) plan: Result<Plan, Hold>,
}

/// A change that is ready to be applied.
pub(super) struct Plan {
    pub(super) effect: Markup,
    pub(super) command: Option<CommandLine>,
    pub(super) apply: BoxFuture<'static, Answer<Done>>,
    /// What the user must have seen before the change is applied, beside the command.
    pub(super) premise: Option<String>,
}

/// Why a draft has no plan.
#[derive(Debug)]
pub(super) enum Hold {
    /// A value is still missing, or there is nothing to do. This is no error.
    Incomplete(String),
    /// A value is wrong, or the change would be refused.
    Invalid(String),
    /// The cluster didn't answer the questions of the preview.
    Problem(Problem),
}

/// An applied change.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) next: Option<Url>,
    pub(super) notice: String,
}

impl Draft {
    /// A dialog whose button says `verb`.
    pub(super) fn new(
        title: impl Into<String>,
        verb: impl Into<String>,
        fields: Markup,
        plan: Result<Plan, Hold>,
    ) -> Self {
        Self {
            title: title.into(),
            verb: verb.into(),
            fields,
            context: Markup::default(),
            is_dangerous: false,
            confirmation: None,
            plan,
        }
    }

    /// Sets what the preview shows even while the change can't be applied.
    pub(super) fn with_context(self, context: Markup) -> Self {
        Self { context, ..self }
    }

    /// Marks a change that destroys something.
    pub(super) fn dangerous(self) -> Self {
        Self {
            is_dangerous: true,
            ..self
        }
    }

    /// Marks a change that destroys something, and applies it only if the user types `name`.
    pub(super) fn confirmed_by(self, name: impl Into<String>) -> Self {
        Self {
            confirmation: Some(name.into()),
            ..self.dangerous()
        }
    }
}

impl Plan {
    /// `apply` must hold all requests that change something. It is awaited only when the user applies the change.
    pub(super) fn new(
        effect: Markup,
        command: impl Into<Option<CommandLine>>,
        apply: impl Future<Output = Answer<Done>> + Send + 'static,
    ) -> Self {
        Self {
            effect,
            command: command.into(),
            apply: Box::pin(apply),
            premise: None,
        }
    }

    /// With a premise, the change is applied only if the dialog has shown this command with this premise (CHANGE-2).
    pub(super) fn resting_on(self, premise: Option<String>) -> Self {
        Self { premise, ..self }
    }
}

impl Done {
    /// Leads to the page `next`.
    pub(super) fn at(next: Url, notice: impl Into<String>) -> Self {
        Self {
            next: Some(next),
            notice: notice.into(),
        }
    }

    /// Leads back to the page below the dialog.
    pub(super) fn here(notice: impl Into<String>) -> Self {
        Self {
            next: None,
            notice: notice.into(),
        }
    }
}

impl From<Problem> for Hold {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<anyhow::Error> for Hold {
    fn from(error: anyhow::Error) -> Self {
        Self::Problem(error.into())
    }
}
