//! Topics and partitions by name and by id.

use std::borrow::Borrow;
use std::sync::Arc;

use thiserror::Error;

use crate::TopicId;

/// The number of a partition in its topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, derive_more::Display)]
pub struct PartitionIndex(pub i32);

/// The name of a topic. It is cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct TopicName(Arc<str>);

/// The reason why Kafka's rules reject a topic name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TopicNameError {
    /// An empty name.
    #[error("topic name is invalid: the empty string is not allowed")]
    Empty,
    /// `.` or `..`, which the file system reserves.
    #[error("topic name is invalid: '.' or '..' is not allowed")]
    Dots,
    /// More than 249 bytes. The partition's directory is named `<topic>-<partition>`, and file systems allow 255 bytes.
    #[error("topic name is invalid: the length of '{0}' is longer than the max allowed length 249")]
    TooLong(String),
    /// A character outside `[a-zA-Z0-9._-]`.
    #[error("topic name '{0}' is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'")]
    IllegalCharacter(String),
}

impl TopicName {
    /// Accepts any text; [`TopicName::validate`] checks it against Kafka's rules.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self(Arc::from(name))
    }

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Checks Kafka's rules: 1 to 249 characters of `[a-zA-Z0-9._-]`, neither `.` nor `..`.
    ///
    /// # Errors
    /// The first rule that the name breaks.
    pub fn validate(&self) -> Result<(), TopicNameError> {
        let name = self.as_str();
        if name.is_empty() {
            return Err(TopicNameError::Empty);
        }
        if name == "." || name == ".." {
            return Err(TopicNameError::Dots);
        }
        if name.len() > 249 {
            return Err(TopicNameError::TooLong(name.to_owned()));
        }
        if !name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
        {
            return Err(TopicNameError::IllegalCharacter(name.to_owned()));
        }
        Ok(())
    }

    /// Whether two names differ only in `.` and `_`. They would have the same metric names, so Kafka refuses the second
    /// topic.
    #[must_use]
    pub fn collides_with(&self, other: &Self) -> bool {
        self != other
            && self.0.len() == other.0.len()
            && self
                .0
                .bytes()
                .zip(other.0.bytes())
                .all(|(left, right)| left == right || (matches!(left, b'.' | b'_') && matches!(right, b'.' | b'_')))
    }
}

impl Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl From<&str> for TopicName {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}

/// A partition by the name of its topic, as in older versions of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display("{topic}-{partition}")]
pub struct TopicPartition {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
}

/// A partition by the id of its topic, as in messages between nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display("{topic_id}-{partition}")]
pub struct TopicIdPartition {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_kafkas_rules() {
        assert_eq!(TopicName::new("a.b_c-9").validate(), Ok(()));
        assert_eq!(TopicName::new("").validate(), Err(TopicNameError::Empty));
        assert_eq!(TopicName::new("..").validate(), Err(TopicNameError::Dots));
        assert!(matches!(
            TopicName::new("a b").validate(),
            Err(TopicNameError::IllegalCharacter(_))
        ));
        assert!(matches!(
            TopicName::new(&"x".repeat(250)).validate(),
            Err(TopicNameError::TooLong(_))
        ));
    }

    #[test]
    fn dot_and_underscore_collide() {
        assert!(TopicName::new("a.b").collides_with(&TopicName::new("a_b")));
        assert!(!TopicName::new("a.b").collides_with(&TopicName::new("a.b")));
        assert!(!TopicName::new("a.b").collides_with(&TopicName::new("a-b")));
    }
}
