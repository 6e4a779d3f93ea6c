//! Decides whether the valid batches of one Produce request may be appended, as far as schemas are concerned.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::MemoryShare;
use metadata::schemas::{PROTECTED, SCHEMAS_TOPIC, is_registrys};
use partition::Acks;
use records::{AppendRules, Batch, DECOMPRESSED_BYTES_CEILING, Decoders, RecordView};
use replicas::AppendError;
use schema::framing::SchemaId;
use schema_check::{Answer, Inspection, Reason};
use tokio::time::{Instant, timeout};
use types::{ErrorCode, TopicId};

use super::known::Question;
use crate::apis::records::produce_checks::{Checked, SchemaCheck};
use crate::apis::records::produce_failure::Failure;
use crate::apis::records::produce_outcome::{Taken, Target};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// How long one request waits for the registry in all. Its connection stands still meanwhile.
const REGISTRY_WAIT: Duration = Duration::from_secs(3);
/// The same for topics that only warn, which must not slow their producers down.
const WARNING_WAIT: Duration = Duration::from_millis(250);
/// An answer of this age is good enough for a warning.
const WARNING_AGE: Duration = Duration::from_secs(1);
/// After this time on a thread, a batch queues behind the others.
const TURN: Duration = Duration::from_millis(20);
/// A turn reads the clock once for this many bytes. A record counts at least an eighth of them.
const BYTES_PER_LOOK: usize = 4 << 10;
/// A request gets no further turn at this age. Producers give it up by then.
const INSPECTION_MAX: Duration = Duration::from_secs(30);
/// The error of an unchecked batch. Every producer retries it.
const RETRIABLE: ErrorCode = ErrorCode::NotEnoughReplicas;

/// The schema checks of one request.
pub(in crate::apis::records) struct SchemaGate<'a> {
    pub(in crate::apis::records) broker: &'a BrokerContext,
    pub(in crate::apis::records) client: &'a ClientConnection,
    pub(in crate::apis::records) client_id: &'a str,
    pub(in crate::apis::records) arrived: Instant,
    /// How long the request has waited for the registry.
    pub(in crate::apis::records) waited: Duration,
}

impl SchemaGate<'_> {
    /// Whether the batch passes without a wait.
    #[inline]
    pub(in crate::apis::records) fn is_open(&self, target: &Target, checked: &Checked) -> bool {
        let topic = target.name.topic.as_str();
        !self.is_protected(topic) && checked.schemas.as_ref().is_none_or(|check| self.ids_pass(topic, check))
    }

    /// Returns `None` if the batch may be appended, and otherwise its outcome.
    pub(in crate::apis::records) async fn hold(
        &mut self,
        target: &Target,
        checked: &Checked,
        acks: Acks,
    ) -> Option<Result<Taken, Failure>> {
        let (topic, partition, batch) = (target.name.topic.as_str(), &target.partition, &checked.batch);
        if let Err(failure) = self.protect(topic, batch).await {
            return Some(Err(failure));
        }
        let check = checked.schemas.as_deref()?;
        let inspection = self.judge(topic, batch, check).await?;
        let (first, misfits) = (inspection.faults.first()?, &self.broker.apis.misfits);
        if check.named.settings.only_warns {
            misfits.report(self, target, &inspection, false);
            return None;
        }
        let failure = if first.reason == Reason::Unchecked {
            partition.expect_retry();
            Failure::new(RETRIABLE, &first.text)
        } else {
            Failure {
                error: ErrorCode::InvalidRecord,
                message: format!("record {} of the batch: {}", first.index, first.text),
                records: inspection
                    .faults
                    .iter()
                    .map(|fault| (fault.index, fault.text.clone()))
                    .collect(),
                log_start_offset: partition.read_view().log_start_offset.0,
                gap_in: None,
            }
        };
        Some(match partition.find_duplicate(batch.clone(), acks) {
            Ok(appended) => Ok(Taken::Appended(appended)),
            Err(AppendError::NoDuplicate) => {
                misfits.report(self, target, &inspection, true);
                Err(failure)
            }
            Err(other) => Err(other.into()),
        })
    }

    /// Refuses what [`Self::hold`] would, and reports no misfit.
    pub(in crate::apis::records) async fn dry_run(&mut self, topic: &str, checked: &Checked) -> Result<(), Failure> {
        self.protect(topic, &checked.batch).await?;
        if let Some(check) = checked.schemas.as_deref().filter(|it| !it.named.settings.only_warns)
            && let Some(inspection) = self.judge(topic, &checked.batch, check).await
            && let Some(first) = inspection.faults.first()
        {
            return Err(Failure::new(ErrorCode::InvalidRecord, &first.text));
        }
        Ok(())
    }

    async fn protect(&self, topic: &str, batch: &Batch) -> Result<(), Failure> {
        if self.is_protected(topic) && !self.broker.registry.admits_client(&batch.bytes).await {
            return Err(Failure::new(ErrorCode::PolicyViolation, PROTECTED));
        }
        Ok(())
    }

    /// Inspects the batch, and once more with new answers for the ids that weren't versions of their subject.
    async fn judge(&mut self, topic: &str, batch: &Batch, check: &SchemaCheck) -> Option<Inspection> {
        let inspection = self.inspect(topic, batch, check, &BTreeSet::new()).await?;
        if inspection.strangers.is_empty() {
            return Some(inspection);
        }
        self.inspect(topic, batch, check, &inspection.strangers).await
    }

    #[inline]
    fn is_protected(&self, topic: &str) -> bool {
        topic == SCHEMAS_TOPIC && is_registrys(&self.broker.shared.image.load(), topic)
    }

    fn schemas_topic(&self) -> Option<TopicId> {
        self.broker
            .shared
            .image
            .load()
            .topic(SCHEMAS_TOPIC)
            .map(|topic| topic.id)
    }

    fn is_mirrored(&self) -> bool {
        self.schemas_topic()
            .is_some_and(|id| self.broker.shared.image.load().is_mirrored(id))
    }

    fn ids_pass(&self, topic: &str, check: &SchemaCheck) -> bool {
        check.named.pass(topic, |id, subject| {
            let known = self
                .broker
                .apis
                .schemas
                .trusted(&self.broker.registry, id, self.arrived);
            known.is_some_and(|known| known.is_version_of(subject))
        })
    }

    /// Judges the records, with new answers for the `doubted` ids. `None` if the ids alone let the batch pass.
    async fn inspect(
        &mut self,
        topic: &str,
        batch: &Batch,
        check: &SchemaCheck,
        doubted: &BTreeSet<SchemaId>,
    ) -> Option<Inspection> {
        let (broker, settings) = (self.broker, check.named.settings);
        let (known, mut answers, mut has_failed) = (&broker.apis.schemas, BTreeMap::new(), false);
        known.tidy(
            self.schemas_topic(),
            broker.shared.budgets.limit.bytes_for(MemoryShare::Schemas),
        );
        for id in check.named.ids() {
            let is_doubt = doubted.contains(&id);
            let answer = match known.trusted(&broker.registry, id, self.arrived) {
                Some(trusted) if !is_doubt => Ok(Some(trusted)),
                // One failure decides the batch. So random bytes cost one question, and not one for each record.
                _ if has_failed => Err("another id of the batch has failed".to_owned()),
                _ => self.ask(id, is_doubt, settings.only_warns).await,
            };
            let answer = match answer {
                Err(why) if !is_doubt => known.prolong(id).map(Some).ok_or(why),
                answer => answer,
            };
            has_failed |= !matches!(answer, Ok(Some(_)));
            answers.insert(id, answer);
        }
        if self.ids_pass(topic, check) {
            return None;
        }
        let mut inspection = Inspection::new(topic, settings, answers);
        while inspection.judged < count_of(batch) {
            let (shared, rules) = (batch.clone(), check.rules);
            let decoders = broker.shared.budgets.decoders.clone();
            let turn = move || take_turn(inspection, &shared, rules, &decoders);
            let turned = broker.apis.check_threads.inspect(broker.replicas.pool(), turn).await;
            let is_over = turned.is_none() || self.arrived.elapsed() > INSPECTION_MAX;
            inspection = turned.unwrap_or_else(|| Inspection::new(topic, settings, BTreeMap::new()));
            if is_over && inspection.judged < count_of(batch) {
                inspection.give_up(count_of(batch), "the schema check of the batch hasn't ended in time");
            }
        }
        Some(inspection)
    }

    async fn ask(&mut self, id: SchemaId, is_doubt: bool, only_warns: bool) -> Answer {
        let (broker, began) = (self.broker, Instant::now());
        let known = &broker.apis.schemas;
        let (age, wait) = if only_warns {
            (WARNING_AGE, WARNING_WAIT)
        } else {
            (Duration::ZERO, REGISTRY_WAIT)
        };
        let since = self.arrived.checked_sub(age).unwrap_or(self.arrived);
        let question = Question { id, since, is_doubt };
        let mut answer = known.answered(question);
        if answer.is_none() && self.waited < wait && (!only_warns || known.places.available_permits() > 0) {
            if only_warns && self.schemas_topic().is_none() {
                // The registry would wait for the controller to confirm that.
                return Ok(None);
            }
            let replied = timeout(wait - self.waited, known.ask(&broker.registry, question)).await;
            self.waited += began.elapsed();
            answer = replied.ok().and_then(Result::ok);
        }
        match answer {
            // The source's registry may be ahead of this one.
            Some(Ok(found)) if (found.is_none() || is_doubt) && self.is_mirrored() => {
                Err("the mirror of _schemas hasn't brought it for this subject".to_owned())
            }
            Some(answer) => answer,
            None => Err("the schema registry hasn't answered in time".to_owned()),
        }
    }
}

fn count_of(batch: &Batch) -> usize {
    usize::try_from(batch.header.record_count).unwrap_or(0)
}

/// Judges further records. Each turn decompresses anew, so that a waiting batch holds no more memory than it came with.
fn take_turn(mut inspection: Inspection, batch: &Batch, mut rules: AppendRules, decoders: &Decoders) -> Inspection {
    // That limit is for the producer's codec, and the leader may have compressed the batch since.
    rules.max_decompressed_record_bytes = usize::MAX;
    let (began, mut end, mut bytes) = (Instant::now(), None, BYTES_PER_LOOK);
    let mut visitor = |record: &RecordView<'_>| {
        if record.index != inspection.judged {
            return;
        }
        if bytes >= BYTES_PER_LOOK {
            bytes = 0;
            // A turn judges at least as long as it took to get here. Otherwise the walks would outweigh the check.
            let now = Instant::now();
            if now > *end.get_or_insert(now + TURN.max(now - began)) {
                return;
            }
        }
        bytes +=
            (record.key.unwrap_or_default().len() + record.value.unwrap_or_default().len()).max(BYTES_PER_LOOK / 8);
        inspection.judge(record);
    };
    let walked = decoders.run(&batch.bytes, decoders.most_bytes(), |reserved_bytes| {
        rules.reserved_bytes = reserved_bytes;
        batch.visit_records(&rules, &mut { DECOMPRESSED_BYTES_CEILING }, Some(&mut visitor))
    });
    if let Err(error) = walked {
        inspection.give_up(count_of(batch), &error.to_string());
    }
    inspection
}
