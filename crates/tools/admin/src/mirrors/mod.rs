//! Mirrors of other clusters: Klamm's own calls, their answers for people and programs, and the planned stop.
//!
//! `compare` and `copy_back` connect to both clusters themselves, with `side` and `log_reader`.

mod client;
mod compare;
mod copied_topics;
mod copy_back;
mod deletion;
mod description;
mod findings;
mod log_reader;
mod login;
mod old_producers;
mod settings;
mod side;
mod stop;
mod words;

pub use client::{MirrorClient, MirrorError, is_passing, reply_in, request_for};
pub use compare::{Compared, compare_records};
pub use copied_topics::mirrors_by_topic;
pub use copy_back::{CopiedBack, Further, ReturnedTopic, ReturningGroups, copy_back};
pub use deletion::check_no_group_has_moved;
pub use description::{MirrorStatus, PartitionStatus, State, TopicStatus, Totals, describe_mirrors};
pub use findings::{Finding, FoldedFinding, Severity, check_of, findings_of, fold};
pub use login::portable_security;
pub use metadata::proto::mirror_call::Call;
pub use metadata::proto::{
    CheckMirror, ConfigureMirror, MirrorReply, MirrorSetting, NoArguments, StartMirror, StopMirror,
};
pub use mirror::finding::Meaning;
pub use old_producers::shared_producer_ids;
pub use settings::GivenSettings;
pub use side::Sides;
pub use stop::{StopOutcome, StopTimes, force_stop, planned_stop};
pub use words::{bytes_text, counted, seconds_text, some_names};
