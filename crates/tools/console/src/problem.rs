//! Why a part of a page has no content. The rest of the page is shown anyway.

use admin::error_advice::Refusal;
use admin::schemas::RegistryError;
use client::ClientError;
use maud::{Markup, Render, html};
use types::ErrorCode;

use crate::ui::{self, Icon};

/// What the cluster has answered, or why it hasn't.
pub(crate) type Answer<T> = Result<T, Problem>;

/// A failed request, in words for the user. It renders itself as the content of a card.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Problem {
    /// The user lacks this ACL, for example "Read on topic orders".
    Denied(String),
    /// No broker has answered.
    Unreachable(String),
    /// The topic, group or node doesn't exist. The text is a whole sentence.
    Missing(String),
    /// Any other cause.
    Failed(String),
}

impl Problem {
    /// The user lacks `acl`.
    pub(crate) fn denied(acl: impl Into<String>) -> Self {
        Self::Denied(acl.into())
    }

    /// Something doesn't exist.
    pub(crate) fn missing(text: impl Into<String>) -> Self {
        Self::Missing(text.into())
    }

    /// Any other cause.
    pub(crate) fn failed(text: impl Into<String>) -> Self {
        Self::Failed(text.into())
    }

    /// If the request was denied, names the ACL that it needs. Kafka's error code names only the type of the resource.
    pub(crate) fn needing(self, acl: impl Into<String>) -> Self {
        match self {
            Self::Denied(_) => Self::Denied(acl.into()),
            other => other,
        }
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Denied(acl) => write!(f, "This needs an ACL that allows {acl}."),
            Self::Unreachable(text) | Self::Missing(text) | Self::Failed(text) => f.write_str(text),
        }
    }
}

impl From<http_server::Shortage> for Problem {
    fn from(shortage: http_server::Shortage) -> Self {
        Self::Failed(shortage.to_string())
    }
}

impl From<anyhow::Error> for Problem {
    fn from(error: anyhow::Error) -> Self {
        let text = admin::explain::causes(&error);
        if matches!(
            error.downcast_ref(),
            Some(
                ClientError::Connect { .. }
                    | ClientError::Timeout { .. }
                    | ClientError::Closed { .. }
                    | ClientError::Read { .. }
                    | ClientError::Write { .. }
            )
        ) {
            return Self::Unreachable(text);
        }
        match RegistryError::status_of(&error) {
            Some(403) => return Self::denied("Describe on the subject's topic"),
            _ if RegistryError::is_missing(&error) => return Self::Missing(text),
            _ => {}
        }
        match error
            .downcast_ref::<Refusal>()
            .map(|it| ErrorCode::from_code(it.code()))
        {
            Some(ErrorCode::TopicAuthorizationFailed) => Self::denied("this operation on the topic"),
            Some(ErrorCode::GroupAuthorizationFailed) => Self::denied("this operation on the group"),
            Some(ErrorCode::ClusterAuthorizationFailed) => Self::denied("this operation on the cluster"),
            Some(ErrorCode::TransactionalIdAuthorizationFailed) => Self::denied("Describe on the transactional id"),
            Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::GroupIdNotFound) => Self::Missing(text),
            _ => Self::Failed(text),
        }
    }
}

impl Render for Problem {
    fn render(&self) -> Markup {
        let (icon, title) = match self {
            Self::Denied(_) => (Icon::Lock, "Not allowed"),
            Self::Unreachable(_) => (Icon::Unplug, "The cluster doesn't respond"),
            Self::Missing(_) => (Icon::Search, "Not found"),
            Self::Failed(_) => (Icon::Warning, "The request has failed"),
        };
        ui::empty(
            icon,
            title,
            html! { p.lines { (ui::format::prose(&self.to_string())) } },
        )
    }
}
