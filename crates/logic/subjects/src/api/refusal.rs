//! The API's errors. Clients match on the codes, and some on the start of a message, so both are Confluent's.

use crate::limits::SUBJECT_BYTES_MAX;

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("The request's body isn't JSON: {0}")]
    NotJson(serde_json::Error),
    #[error("User is denied operation: this needs {0}")]
    Denied(String),
    #[error("HTTP 404 Not Found")]
    UnknownPath,
    #[error("Subject '{0}' not found.")]
    UnknownSubject(String),
    #[error("Version {0} not found.")]
    UnknownVersion(i32),
    #[error("Schema not found")]
    UnknownSchema,
    #[error("Schema {0} not found")]
    UnknownId(schema::framing::SchemaId),
    #[error("Subject '{0}' was soft deleted.Set permanent=true to delete permanently")]
    SubjectSoftDeleted(String),
    #[error("Subject '{0}' was not deleted first before being permanently deleted")]
    SubjectNotSoftDeleted(String),
    #[error("Subject '{0}' Version {1} was soft deleted. Set permanent=true to delete permanently")]
    VersionSoftDeleted(String, i32),
    #[error("Subject '{0}' Version {1} was not deleted first before being permanently deleted")]
    VersionNotSoftDeleted(String, i32),
    #[error("Subject '{0}' does not have subject-level compatibility configured")]
    NoConfig(String),
    #[error("Subject '{0}' does not have subject-level mode configured")]
    NoMode(String),
    #[error("HTTP 405 Method Not Allowed")]
    WrongMethod,
    #[error("Schema being registered is incompatible with an earlier schema for subject \"{0}\", details: {1}")]
    Incompatible(String, String),
    #[error("{what} would exceed the limit of {limit} bytes; {advice}")]
    TooLarge {
        what: &'static str,
        limit: usize,
        advice: &'static str,
    },
    #[error("Invalid request: {0}")]
    InvalidRequest(String),
    #[error("Klamm's registry doesn't support {0}")]
    Unsupported(&'static str),
    #[error("Empty schema")]
    EmptySchema,
    #[error("Invalid schema: {0}")]
    InvalidSchema(String),
    #[error(
        "The specified version '{0}' is not a valid version id. \
         Allowed values are between [1, 2^31-1] and the string \"latest\""
    )]
    InvalidVersion(String),
    #[error(
        "Invalid compatibility level. Valid values are none, backward, forward, full, \
         backward_transitive, forward_transitive, and full_transitive"
    )]
    InvalidLevel,
    #[error("Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT")]
    InvalidMode,
    #[error("{0}")]
    NotPermitted(String),
    #[error("One or more references exist to the schema {{magic=1,keytype=SCHEMA,subject={0},version={1}}}.")]
    Referenced(String, i32),
    #[error("A soft-deleted schema refers to version {1} of subject '{0}'. Delete that schema permanently first.")]
    ReferencedByDeleted(String, i32),
    #[error("Invalid subject. A name has 1 to {SUBJECT_BYTES_MAX} bytes of UTF-8, and no control characters")]
    InvalidSubject,
    #[error(transparent)]
    Store(#[from] crate::Unreadable),
    #[error(
        "The request has reached its time limit. If this happens again, delete old versions of the subject, \
         or choose a compatibility level that isn't transitive"
    )]
    Overdue,
    #[error("The registry has no memory for the request")]
    NoMemory,
}

impl Refusal {
    pub(super) fn code(&self) -> u32 {
        match self {
            Self::NotJson(_) => 400,
            Self::Denied(_) => 40301,
            Self::UnknownPath => 404,
            Self::UnknownSubject(_) => 40401,
            Self::UnknownVersion(_) => 40402,
            Self::UnknownSchema | Self::UnknownId(_) => 40403,
            Self::SubjectSoftDeleted(_) => 40404,
            Self::SubjectNotSoftDeleted(_) => 40405,
            Self::VersionSoftDeleted(..) => 40406,
            Self::VersionNotSoftDeleted(..) => 40407,
            Self::NoConfig(_) => 40408,
            Self::NoMode(_) => 40409,
            Self::WrongMethod => 405,
            Self::Incompatible(..) => 409,
            Self::TooLarge { .. } => 413,
            Self::InvalidRequest(_) | Self::Unsupported(_) => 422,
            Self::EmptySchema | Self::InvalidSchema(_) => 42201,
            Self::InvalidVersion(_) => 42202,
            Self::InvalidLevel => 42203,
            Self::InvalidMode => 42204,
            Self::NotPermitted(_) => 42205,
            Self::Referenced(..) | Self::ReferencedByDeleted(..) => 42206,
            Self::InvalidSubject => 42208,
            Self::Store(_) => 50001,
            Self::Overdue => 50002,
            Self::NoMemory => 429,
        }
    }
}

impl From<schema::InvalidSchema> for Refusal {
    fn from(error: schema::InvalidSchema) -> Self {
        Self::InvalidSchema(error.0)
    }
}
