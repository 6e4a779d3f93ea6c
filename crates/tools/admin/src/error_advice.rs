//! Kafka's error codes, with advice for the user.

use std::fmt;

use anyhow::Error;
use types::ErrorCode;

use crate::command_line::Target;
use crate::printable::printable;

/// The advice that is added to the error message if no broker responds.
pub const CONNECT_ADVICE: &str =
    "start a cluster with `klamm dev`, or name one with --bootstrap-server or KLAMM_BOOTSTRAP";

/// An error from a response, with the operation that failed.
#[derive(Debug, Clone)]
pub struct Refusal {
    what: String,
    code: i16,
    message: Option<String>,
    is_from_source: bool,
}

impl Refusal {
    /// Kafka's error code.
    pub fn code(&self) -> i16 {
        self.code
    }

    /// The error message from the broker, if any.
    pub fn message(&self) -> Option<&str> {
        self.message.as_deref()
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let error = ErrorCode::from_code(self.code);
        write!(f, "{} failed with ", self.what)?;
        if error == ErrorCode::UnknownServerError && self.code != error.code() {
            write!(f, "error {}", self.code)?;
        } else {
            write!(f, "{}", error.name())?;
        }
        let mut text = String::from_iter(self.message.iter().map(|message| format!(": {message}")));
        text.extend(advice(error).map(|advice| format!("\n{advice}")));
        if self.is_from_source {
            text = Target::at("SOURCE:PORT").complete(&text);
        }
        f.write_str(&text)
    }
}

impl std::error::Error for Refusal {}

/// Converts a response's error code to an error, or returns `None` for code 0. `what` describes the operation, and
/// `message` is the broker's error message.
pub fn refusal(what: &str, code: i16, message: Option<&str>) -> Option<Error> {
    if ErrorCode::from_code(code).is_none() {
        return None;
    }
    // A broker's message may have several lines. It may also repeat a name from `what`, whose line feeds aren't its own.
    let has_odd_name = printable(what) != what;
    let shown = |text| if has_odd_name { printable(text) } else { text.into() }.into_owned();
    Some(Error::new(Refusal {
        what: printable(what).into_owned(),
        code,
        message: message.filter(|text| !text.is_empty()).map(shown),
        is_from_source: false,
    }))
}

/// Returns `Ok` for error code 0, and otherwise the error that [`refusal`] builds.
pub fn accepted(what: &str, code: i16, message: Option<&str>) -> Result<(), Error> {
    refusal(what, code, message).map_or(Ok(()), Err)
}

/// Marks an error of a mirror's source, so that the commands in it don't get the caller's cluster.
pub(crate) fn from_source(mut error: Error) -> Error {
    if let Some(refusal) = error.downcast_mut::<Refusal>() {
        refusal.is_from_source = true;
    }
    error
}

/// Whether the error is a [`refusal`] with this error code.
pub fn is_refused_with(error: &Error, code: ErrorCode) -> bool {
    let refusal = error.downcast_ref::<Refusal>();
    refusal.is_some_and(|refusal| refusal.code == code.code())
}

fn advice(error: ErrorCode) -> Option<&'static str> {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "only some errors have a remedy of their own"
    )]
    let text = match error {
        ErrorCode::UnknownTopicOrPartition => "list the topics with `klamm topic list`",
        ErrorCode::TopicAlreadyExists => "choose another name, or add --if-not-exists to accept the existing topic",
        ErrorCode::InvalidReplicationFactor => {
            "there can't be more replicas than live brokers: see `klamm cluster describe`, or lower --replication-factor"
        }
        ErrorCode::InvalidPartitions => {
            "partitions can only be added: see `klamm topic describe` for the current number"
        }
        ErrorCode::InvalidConfig => {
            "see docs/reference/configuration.md in Klamm's manual for the valid names and values"
        }
        ErrorCode::InvalidTopicException => {
            "names have 1 to 249 letters, digits, dots, underscores and dashes, and aren't . or .."
        }
        ErrorCode::RequestTimedOut => {
            "the operation may still have succeeded: check before you retry, or raise --timeout"
        }
        ErrorCode::CoordinatorNotAvailable | ErrorCode::BrokerNotAvailable => {
            "a broker or controller that the request needs is down or still starting: retry, \
             and see `klamm cluster describe` if the error persists"
        }
        ErrorCode::NotController => {
            "the broker reaches no active controller: retry, because an election takes about a second. \
             If the error persists, `klamm cluster describe` asks all brokers and shows the next step"
        }
        ErrorCode::GroupSubscribedToTopic => "a member still subscribes to this topic: stop it first",
        ErrorCode::TopicDeletionDisabled => "the brokers run with delete.topic.enable=false",
        ErrorCode::TopicAuthorizationFailed => {
            "the cluster's ACLs don't allow this operation for this user: an administrator can find the reason with \
             `klamm acl check USER OPERATION --topic TOPIC --command-config ADMIN-FILE`"
        }
        ErrorCode::GroupAuthorizationFailed => {
            "the cluster's ACLs don't allow this operation for this user: an administrator can find the reason with \
             `klamm acl check USER OPERATION --group GROUP --command-config ADMIN-FILE`"
        }
        ErrorCode::TransactionalIdAuthorizationFailed => {
            "the cluster's ACLs don't allow this operation for this user: an administrator can find the reason with \
             `klamm acl check USER OPERATION --transactional-id ID --command-config ADMIN-FILE`"
        }
        ErrorCode::ClusterAuthorizationFailed => {
            "the cluster's ACLs don't allow this operation for this user: an administrator can find the reason with \
             `klamm acl check USER OPERATION --cluster --command-config ADMIN-FILE`"
        }
        ErrorCode::SecurityDisabled => "without authorizer.class.name on the nodes, every client may do everything",
        ErrorCode::NoReassignmentInProgress => "list the current reassignments with `klamm cluster reassign --list`",
        ErrorCode::PreferredLeaderNotAvailable => {
            "the preferred replica isn't in sync or not alive: see `klamm topic describe`"
        }
        ErrorCode::ReassignmentInProgress => "wait for the reassignment to finish, then try again",
        ErrorCode::PolicyViolation => "a policy of the cluster forbids it",
        ErrorCode::ThrottlingQuotaExceeded => "the quota controller_mutation_rate is exceeded: try again in a moment",
        _ => return None,
    };
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_code_and_the_remedy() {
        let text = refusal("creating topic a", 36, Some("Topic 'a' already exists."))
            .unwrap()
            .to_string();
        assert!(text.starts_with("creating topic a failed with TOPIC_ALREADY_EXISTS: Topic 'a' already exists."));
        assert!(text.contains("--if-not-exists"));
        assert!(refusal("x", 0, None).is_none());
        assert!(refusal("x", 999, None).unwrap().to_string().contains("error 999"));
        let odd = refusal("deleting group a\nb", 69, Some("Group a\nb not found.")).unwrap();
        assert_eq!(odd.to_string().lines().count(), 1);
    }
}
