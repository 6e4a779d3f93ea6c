//! Compares the source's topics and configs with this cluster's, and has the controller copy them.

use std::collections::{BTreeMap, BTreeSet};

use metadata::MetadataImage;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::{CopiedTopic, CopyTopics, Mirror, MirrorCut, MirrorFinding, Origin};
use metadata::schemas::{OWNED_KEY, SCHEMAS_TOPIC, has_registry};
use mirror::finding::{blocking, note, unchecked};
use mirror::{Pattern, SourceMetadata, SourceTopic, Standing, config_changes, settle_schema_keys};
use types::{ErrorCode, TopicName};

use super::schemas::{needs_schemas, store_need};
use super::successors::{check_successors, followed_predecessor};
use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::{Setup, change_mirror};
use crate::source::Source;

/// A request to the controller is full with this many partitions. A larger one would delay its other work.
const PARTITIONS_AT_ONCE: usize = 1_000;
const EXCLUDE: &str = "the mirror's setting topics.exclude leaves it out";

/// What a mirror must change in this cluster's topics.
#[derive(Debug, Default)]
pub(crate) struct TopicPlan {
    pub(crate) topics: Vec<(CopiedTopic, Standing)>,
    pub(crate) findings: Vec<MirrorFinding>,
    /// The new topics that may have records outside the source's disks.
    pub(crate) tiered: BTreeSet<String>,
    pub(super) adopts: bool,
    needs_schemas: bool,
}

/// Copies the running topics that match `topics`, and the new ones that the mirror's rules take.
pub(crate) async fn copy_topics(
    mirrors: &Mirrors,
    setup: &Setup,
    metadata: &SourceMetadata,
    topics: &Pattern,
) -> Result<Vec<MirrorFinding>, Refusal> {
    let takes = |name: &str, standing: &Standing| {
        topics.matches(name)
            && *standing != Standing::Stopped
            && (*standing == Standing::Running || setup.rules.takes(name))
    };
    let mut plan = TopicPlan::of(mirrors, &setup.record.name, (&setup.source, metadata), &takes, false).await?;
    plan.apply(mirrors, &setup.record, None).await?;
    Ok(plan.findings)
}

impl TopicPlan {
    /// Plans for the topics that `takes` selects. With `adopts`, related topics that take writes become mirrored.
    pub(crate) async fn of(
        mirrors: &Mirrors,
        mirror: &str,
        (source, metadata): (&Source, &SourceMetadata),
        takes: &(dyn Fn(&str, &Standing) -> bool + Sync),
        adopts: bool,
    ) -> Result<Self, Refusal> {
        let (image, settings) = (mirrors.image(), &source.settings);
        let (mut plan, mut chosen) = (
            Self {
                adopts,
                needs_schemas: needs_schemas(source, metadata),
                ..Self::default()
            },
            BTreeMap::new(),
        );
        for (name, topic) in &metadata.topics {
            let standing = topic
                .as_ref()
                .map_or(Standing::New, |topic| Standing::of(&image, mirror, name, topic));
            let is_allowed =
                standing == Standing::Running || (settings.takes_topic(name) && standing != Standing::Idle);
            match topic {
                _ if !is_allowed || !takes(name, &standing) => {}
                Ok(topic) => match obstacle(
                    mirror,
                    name,
                    image.topic(name).map(|own| own.id),
                    topic,
                    &standing,
                    adopts,
                ) {
                    Some(finding) => plan.findings.push(finding),
                    None => _ = chosen.insert(name.as_str(), (topic, standing)),
                },
                Err(code) => plan.findings.push(refused(name, *code)),
            }
        }
        let (defaults, names) = (mirrors.replicas.configs(&image), Vec::from_iter(chosen.keys().copied()));
        let mut left_out: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let schemas = image
            .topic(SCHEMAS_TOPIC)
            .and_then(|topic| image.mirror_topic(topic.id));
        let has_schemas = has_registry(&image) && (chosen.contains_key(SCHEMAS_TOPIC) || schemas.is_some());
        let described = source.configs(&names, |name, mut configs| {
            let Some((topic, standing)) = chosen.remove(name) else {
                return;
            };
            let tiering = configs
                .as_ref()
                .ok()
                .and_then(|configs| configs.get("remote.storage.enable"));
            if standing == Standing::New && tiering.is_some_and(|config| config.value.eq_ignore_ascii_case("true")) {
                plan.tiered.insert(name.to_owned());
            }
            let checks = configs
                .as_mut()
                .map(|configs| settle_schema_keys(configs, has_schemas))
                .unwrap_or_default();
            let own = image.topic_config(&TopicName::new(name));
            let factor = settings
                .replication_factor
                .map_or_else(|| replication_factor(mirrors, &image, topic), i64::from);
            let first = image.topic(name).and_then(|own| own.partitions.front());
            let replicas = first.map_or(factor.try_into().unwrap_or(1), |it| it.replication_factor());
            let changes = match configs
                .map(|configs| config_changes(configs, own, replicas, &defaults, &settings.topic_properties))
            {
                Ok(Ok(changes)) => changes,
                Ok(Err(key)) => {
                    let hint = "topic.properties.exclude gives the topic this cluster's default";
                    return plan.findings.push(blocking(
                        format!("topic {name}"),
                        format!("the source gives no valid {key}"),
                        hint,
                    ));
                }
                Err(code) => return plan.findings.push(refused(name, code)),
            };
            for text in changes.left_out.into_iter().chain(checks) {
                left_out.entry(text).or_default().push(name.to_owned());
            }
            let has_grown = image
                .topic(name)
                .is_none_or(|own| own.partitions.len() < topic.partitions.len());
            let is_new = standing != Standing::Running || followed_predecessor(&image, name, topic).is_some();
            if is_new || has_grown || !changes.set.is_empty() || !changes.removed.is_empty() {
                let copied = CopiedTopic {
                    name: name.to_owned(),
                    source_topic_id: topic.id.clone(),
                    origin_id: topic.origin_id.clone(),
                    predecessors: topic.ancestry.predecessors.clone(),
                    source_epochs: topic.partitions.iter().map(|(_, epoch)| epoch.0).collect(),
                    replication_factor: factor.try_into().unwrap_or(1),
                    is_default_factor: settings.replication_factor.is_none(),
                    configs: changes.set,
                    removed_configs: changes.removed,
                    diverged: Vec::new(),
                };
                plan.topics.push((copied, standing));
            }
        });
        described.await?;
        check_successors(mirrors, mirror, (source, metadata), &mut plan).await;
        plan.findings.extend(
            left_out
                .iter()
                .filter_map(|(text, topics)| match topics.split_first()? {
                    (first, []) => Some(note(format!("topic {first}"), text, "")),
                    (first, more) => Some(note(format!("topic {first} and {} more", more.len()), text, "")),
                }),
        );
        Ok(plan)
    }

    /// Lets the partitions with a cut begin as diverged. A leader can't always see that itself, and would follow the
    /// source before the cut reaches it.
    pub(crate) fn await_cuts(&mut self, cuts: &[MirrorCut]) {
        let mut partitions: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for cut in cuts {
            partitions.entry(&cut.topic).or_default().push(cut.partition);
        }
        for (topic, _) in &mut self.topics {
            topic
                .diverged
                .extend(partitions.remove(topic.name.as_str()).unwrap_or_default());
        }
    }

    /// Has the controller make the changes. A topic that it refuses leaves the plan, and becomes a finding.
    pub(crate) async fn apply(
        &mut self,
        mirrors: &Mirrors,
        mirror: &Mirror,
        origin: Option<Origin>,
    ) -> Result<(), Refusal> {
        store_need(mirrors, mirror, self.needs_schemas).await?;
        let (mut refused, mut left) = (BTreeMap::new(), self.topics.iter());
        while left.len() > 0 {
            let (mut topics, mut partitions) = (Vec::new(), 0);
            while partitions < PARTITIONS_AT_ONCE
                && let Some((topic, _)) = left.next()
            {
                partitions += topic.source_epochs.len();
                topics.push(topic.clone());
            }
            let change = Change::CopyTopics(CopyTopics {
                topics,
                adopts: self.adopts,
            });
            let answers = change_mirror(mirrors, mirror, change, origin.clone()).await?;
            refused.extend(answers.into_iter().map(|topic| (topic.name, topic.reason)));
        }
        self.topics.retain(|(topic, _)| !refused.contains_key(&topic.name));
        self.findings.extend(
            refused
                .iter()
                .map(|(name, reason)| blocking(format!("topic {name}"), reason, EXCLUDE)),
        );
        Ok(())
    }
}

/// Why a selected topic isn't copied.
fn obstacle(
    mirror: &str,
    name: &str,
    own: Option<types::TopicId>,
    topic: &SourceTopic,
    standing: &Standing,
    adopts: bool,
) -> Option<MirrorFinding> {
    let (subject, follow) = (
        format!("topic {name}"),
        format!(
            "`klamm mirror start {mirror} --truncate --topics '{}'` closes it to producers, and drops what the source lacks",
            name.replace('.', "\\.")
        ),
    );
    Some(match standing {
        _ if TopicName::new(name).validate().is_err() => blocking(subject, "its name is invalid", EXCLUDE),
        Standing::Stopped if !adopts => note(subject, "it was stopped, and takes writes here", follow),
        Standing::Related if !adopts => blocking(subject, "it takes writes here", follow),
        Standing::Unrelated if name == SCHEMAS_TOPIC => blocking(
            subject,
            "this cluster's registry has stored schemas or settings of its own, and can't merge the source's",
            format!(
                "if no record here needs them, set {OWNED_KEY}=false on the topic, and delete it. Otherwise {EXCLUDE}"
            ),
        ),
        Standing::Unrelated => blocking(
            subject,
            "another topic of this name exists here. A client may have created it",
            format!("{} frees the name, and {EXCLUDE}", mirror::finding::deletion(name, own)),
        ),
        Standing::OfMirror(other) => blocking(subject, format!("mirror {other} copies a topic of this name"), EXCLUDE),
        _ if topic.is_read_denied => refused(name, ErrorCode::TopicAuthorizationFailed),
        Standing::New | Standing::Running | Standing::Idle | Standing::Stopped | Standing::Related => return None,
    })
}

fn refused(name: &str, code: ErrorCode) -> MirrorFinding {
    let subject = format!("topic {name}");
    if code == ErrorCode::TopicAuthorizationFailed {
        blocking(
            subject,
            "the mirror's user lacks a permission",
            "give it Read and DescribeConfigs on the topic, on the source",
        )
    } else {
        unchecked(subject, format!("the source answers {}", code.name()), "")
    }
}

/// This cluster's default. A topic gets no fewer replicas than on the source, if there are brokers for them.
fn replication_factor(mirrors: &Mirrors, image: &MetadataImage, topic: &SourceTopic) -> i64 {
    let (defaults, brokers) = (mirrors.replicas.defaults(), image.brokers().count());
    let configured = defaults.get("default.replication.factor");
    let default = configured.and_then(|factor| factor.trim().parse().ok());
    let default = default.unwrap_or(config::USUAL_REPLICAS.min(brokers));
    default
        .max(topic.replication_factor.min(brokers))
        .try_into()
        .unwrap_or(1)
}
