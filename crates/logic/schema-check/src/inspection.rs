//! Judges each record of a batch by the registry's answers.
//!
//! A producer may name any id. So a fault says nothing about a schema outside the expected subject.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Arguments, Debug};
use std::sync::Arc;

use config::topic_schema::{SchemaSettings, SideCheck, SubjectStrategy};
use records::RecordView;
use schema::framing::{Payload, SchemaId};
use schema::{Misfit, Schema};

use crate::named_ids::{Framed, IDS_MAX, Side};

/// The most records that a refusal names.
const FAULTS_MAX: usize = 100;
/// A fault's text is cut here, because names in a schema may have any length.
const CHARACTERS_MAX: usize = 500;

/// A schema that the registry has.
pub trait Registered: Debug + Send + Sync {
    /// Whether it is a version of the subject, and isn't deleted there.
    fn is_version_of(&self, subject: &str) -> bool;

    /// The parsed schema. Another registry may have stored one that doesn't parse.
    fn schema(&self) -> Option<&dyn Schema>;

    /// Checks a record by the schema. `None` without a parsed schema, or while there is no memory for the check.
    fn check(&self, payload: Payload<'_>) -> Option<Result<(), Misfit>>;
}

/// What the registry has under an id, or why that is unknown.
pub type Answer = Result<Option<Arc<dyn Registered>>, String>;

/// Why a record doesn't pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// Neither its prefix nor a header names a schema.
    NoId,
    /// The registry lacks the id.
    UnknownId,
    /// The batch names too many schemas.
    TooManyIds,
    /// The schema isn't a version of the subject.
    WrongSubject,
    /// The bytes don't decode.
    Content,
    /// The record may be good (SCH-5).
    Unchecked,
}

impl Reason {
    /// The label in metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoId => "no_id",
            Self::UnknownId => "unknown_id",
            Self::TooManyIds => "too_many_ids",
            Self::WrongSubject => "wrong_subject",
            Self::Content => "content",
            Self::Unchecked => "unchecked",
        }
    }
}

/// A record that doesn't pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The position in the batch.
    pub index: usize,
    /// The kind of fault.
    pub reason: Reason,
    /// A sentence with the subject and the field.
    pub text: String,
}

/// The check of one batch. It can go on in a later walk.
#[derive(Debug)]
pub struct Inspection {
    settings: SchemaSettings,
    topic: String,
    /// The subjects that are named after the topic, by side.
    subjects: [String; 2],
    answers: BTreeMap<SchemaId, Answer>,
    /// The number of records that are judged.
    pub judged: usize,
    /// The number of records that don't pass, by reason.
    pub counts: BTreeMap<Reason, u64>,
    /// The first records that are wrong. If there is none, the first that is unchecked.
    pub faults: Vec<Fault>,
    /// The ids of the records with [`Reason::WrongSubject`]. A newer answer may have the subject.
    pub strangers: BTreeSet<SchemaId>,
}

impl Inspection {
    /// Begins with an answer for each of [`crate::NamedIds::ids`].
    #[must_use]
    pub fn new(topic: &str, settings: SchemaSettings, answers: BTreeMap<SchemaId, Answer>) -> Self {
        Self {
            settings,
            topic: topic.to_owned(),
            subjects: Side::BOTH.map(|side| side.subject(topic)),
            answers,
            judged: 0,
            counts: BTreeMap::new(),
            faults: Vec::new(),
            strangers: BTreeSet::new(),
        }
    }

    /// Judges the next record.
    pub fn judge(&mut self, record: &RecordView<'_>) {
        for side in Side::BOTH {
            if let Some((check, framed)) = side.read(self.settings, record)
                && let Err((reason, text)) = self.judge_side(side, check, framed)
            {
                if reason == Reason::WrongSubject {
                    self.strangers.extend(framed.map(|(id, _)| id));
                }
                self.note(reason, text, 1);
                break;
            }
        }
        self.judged += 1;
    }

    /// Ends the check of a batch with this many records early.
    pub fn give_up(&mut self, records: usize, why: &str) {
        self.note(
            Reason::Unchecked,
            why.to_owned(),
            records.saturating_sub(self.judged) as u64,
        );
        self.judged = records;
    }

    fn note(&mut self, reason: Reason, text: String, records: u64) {
        *self.counts.entry(reason).or_default() += records;
        if reason != Reason::Unchecked {
            self.faults.pop_if(|fault| fault.reason == Reason::Unchecked);
        }
        if self.has_room(reason) {
            self.faults.push(Fault {
                index: self.judged,
                reason,
                text,
            });
        }
    }

    fn has_room(&self, reason: Reason) -> bool {
        self.faults.len() < if reason == Reason::Unchecked { 1 } else { FAULTS_MAX }
    }

    fn judge_side(&self, side: Side, check: SideCheck, framed: Framed<'_>) -> Result<(), (Reason, String)> {
        let fault = |reason: Reason, text: Arguments<'_>| {
            let text = self
                .has_room(reason)
                .then(|| format!("the {} {:.CHARACTERS_MAX$}", side.name(), text.to_string()));
            (reason, text.unwrap_or_default())
        };
        let of_topic = self.subjects[side as usize].as_str();
        let expected = match check.strategy {
            SubjectStrategy::Topic => of_topic,
            SubjectStrategy::Record => "named after its type",
            SubjectStrategy::TopicRecord => "named after the topic and its type",
        };
        let (id, payload) = framed.ok_or_else(|| {
            fault(
                Reason::NoId,
                format_args!("has no schema id, and needs one of the subject {expected}"),
            )
        })?;
        let outside = |reason: Reason, what: &str| {
            fault(
                reason,
                format_args!("names {what} {id}, which is no version of the subject {expected}"),
            )
        };
        let unchecked = |why: &str| {
            fault(
                Reason::Unchecked,
                format_args!("can't be checked against schema {id}: {why}"),
            )
        };
        let registered = match self.answers.get(&id) {
            Some(Ok(Some(registered))) => registered,
            Some(Ok(None)) => return Err(outside(Reason::UnknownId, "the unknown schema")),
            Some(Err(why)) => return Err(unchecked(why)),
            None => {
                return Err(fault(
                    Reason::TooManyIds,
                    format_args!("exceeds the limit of {IDS_MAX} schemas in a batch"),
                ));
            }
        };
        let unusable = || unchecked("it doesn't parse, or exceeds the memory for schemas (klamm.memory.limit.bytes)");
        let schema = || registered.schema().ok_or_else(unusable);
        let of_record = |prefix: &str| {
            schema().map(|schema| {
                let mut subjects = schema
                    .record_names(payload)
                    .into_iter()
                    .map(|name| format!("{prefix}{name}"));
                subjects
                    .find(|subject| registered.is_version_of(subject))
                    .map(Cow::Owned)
            })
        };
        let subject = match check.strategy {
            SubjectStrategy::Topic => registered.is_version_of(of_topic).then_some(Cow::Borrowed(of_topic)),
            SubjectStrategy::Record => of_record("")?,
            SubjectStrategy::TopicRecord => of_record(&format!("{}-", self.topic))?,
        };
        let subject = subject.ok_or_else(|| outside(Reason::WrongSubject, "schema"))?;
        if check.reads_content
            && let Err(misfit) = registered.check(payload).ok_or_else(unusable)?
        {
            return Err(fault(
                Reason::Content,
                format_args!("doesn't fit schema {id} of the subject {subject}: {misfit}"),
            ));
        }
        Ok(())
    }
}
