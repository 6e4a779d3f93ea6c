//! A change as its dialog describes it: the fields, the effect, the command, and the request that hasn't been sent.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::ops::RangeInclusive;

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
    /// Begins the preview, with or without a plan. The script renews only the preview, so a field that depends on the
    /// plan stands here.
    pub(super) context: Markup,
    pub(super) is_dangerous: bool,
    pub(super) confirmation: Option<String>,
    pub(super) plan: Result<Plan, Hold>,
}

/// A change that is ready to be applied.
pub(super) struct Plan {
    /// What will happen. If it differs from the preview's, the user is asked again.
    pub(super) effect: Markup,
    /// Follows the effect, with what moves while records arrive, such as their number.
    pub(super) figures: Markup,
    pub(super) command: Option<CommandLine>,
    /// A hash of what else must be as in the preview.
    pub(super) premise: u64,
    pub(super) offsets: Vec<PlannedOffset>,
    /// It gets the `offsets` of the preview.
    pub(super) apply: Box<dyn FnOnce(Vec<i64>) -> BoxFuture<'static, Answer<Done>> + Send>,
}

/// An offset that a change sets, or deletes up to.
pub(super) struct PlannedOffset {
    pub(super) planned: i64,
    /// An earlier preview's offset must be in this range.
    pub(super) possible: RangeInclusive<i64>,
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
        Self::at_offsets(effect, command, Vec::new(), |_| apply)
    }

    /// A plan whose `apply` gets the offsets that the user has seen, in the order of `offsets`.
    pub(super) fn at_offsets<F: Future<Output = Answer<Done>> + Send + 'static>(
        effect: Markup,
        command: impl Into<Option<CommandLine>>,
        offsets: Vec<PlannedOffset>,
        apply: impl FnOnce(Vec<i64>) -> F + Send + 'static,
    ) -> Self {
        Self {
            effect,
            figures: Markup::default(),
            command: command.into(),
            premise: 0,
            offsets,
            apply: Box::new(|offsets| Box::pin(apply(offsets))),
        }
    }

    /// Sets the figures.
    pub(super) fn with_figures(self, figures: Markup) -> Self {
        Self { figures, ..self }
    }

    /// Names what the change depends on, and what neither the effect nor the command spells out.
    pub(super) fn resting_on(self, premise: impl Hash) -> Self {
        let premise = BuildHasherDefault::<DefaultHasher>::default().hash_one(premise);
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
