//! `start`, and the look ahead that tells whether it will work.

use std::collections::BTreeSet;

use metadata::proto::change_mirror_request::Change;
use metadata::proto::mirror_call::Call;
use metadata::proto::{
    MirrorCut, MirrorCuts, MirrorFinding, MirrorPlan, MirrorReply, MirrorSeverity, NoArguments, StartMirror,
};
use mirror::finding::{blocking, note, waiting, worst};
use mirror::{SourceMetadata, Standing};
use types::ErrorCode;

use super::asked::{Asked, done};
use crate::Mirrors;
use crate::refusal::Refusal;
use crate::source::Source;
use crate::sync::{TopicPlan, compare_access, compare_group_defaults, copy_acls};

pub(super) async fn start(asked: &Asked<'_>, call: StartMirror) -> Result<MirrorReply, Refusal> {
    let (mirrors, mirror) = (asked.mirrors, asked.mirror()?);
    let source = &mirror.setup(mirrors).await?.source;
    if source.is_test_copy() && asked.pattern.is_empty() {
        let message = "the source is a test copy of this cluster: name the topics to bring back with --topics";
        return Err(Refusal::new(ErrorCode::InvalidRequest, message));
    }
    let (mut plan, mut reply) = foresee(asked, source, call.truncate).await?;
    let mut obstacles = Vec::new();
    if call.truncate {
        refuse_circle(mirrors, source, &plan).await?;
        (reply.cuts, obstacles) = gather(asked, Call::FindCuts(NoArguments {})).await;
        if !call.validate_only {
            obstacles.extend(unaccepted(&reply.cuts, &call.cuts));
        }
    }
    // `force` never takes a topic from its producers, or drops a record unasked.
    reply.is_done =
        worst(&obstacles) == MirrorSeverity::Note && (call.force || worst(&reply.findings) < MirrorSeverity::Blocking);
    reply.findings.extend(obstacles);
    if call.validate_only || !reply.is_done {
        return Ok(reply);
    }
    asked.change(Change::Start(asked.pattern.clone())).await?;
    let setup = mirror.setup(mirrors).await?;
    // The ACLs come first, so that a new topic is never without them.
    reply.findings.extend(copy_acls(mirrors, &setup).await?);
    plan.await_cuts(&reply.cuts);
    plan.apply(mirrors, &setup.record, asked.origin.clone()).await?;
    reply.findings.append(&mut plan.findings);
    reply.topics = started(&plan);
    if !reply.cuts.is_empty() {
        let cuts = reply.cuts.clone();
        reply
            .findings
            .extend(gather(asked, Call::Truncate(MirrorCuts { cuts })).await.1);
    }
    Ok(reply)
}

/// A finding for each cut that a leader has just found, and that the operator hasn't accepted.
fn unaccepted(found: &[MirrorCut], accepted: &[MirrorCut]) -> Vec<MirrorFinding> {
    let key = |cut: &MirrorCut| (cut.topic.clone(), cut.partition, cut.offset, cut.log_end_offset);
    let accepted: BTreeSet<_> = accepted.iter().map(key).collect();
    let others =
        found
            .iter()
            .filter(|cut| !accepted.contains(&key(cut)))
            .map(|MirrorCut { topic, partition, .. }| {
                waiting(
                    format!("partition {topic}-{partition}"),
                    "its log has changed meanwhile",
                    "stop its producers here, and run the command again",
                )
            });
    others.collect()
}

/// What a start of the selected topics would do, and what stands in its way. It changes nothing.
pub(super) async fn foresee(
    asked: &Asked<'_>,
    source: &Source,
    adopts: bool,
) -> Result<(TopicPlan, MirrorReply), Refusal> {
    let mut metadata = source.metadata_with_permissions().await?;
    let origins = source.find_origins(&mut metadata, &asked.mirrors.image()).await;
    // Without an adoption, such a topic is refused whatever its origin is.
    if adopts {
        origins?;
    }
    // A test copy also has all topics that were never lost.
    let skips_related = source.is_test_copy() && asked.pattern.is_empty();
    let takes = |name: &str, standing: &Standing| {
        asked.topics.matches(name) && !(skips_related && *standing == Standing::Related)
    };
    let mut plan = TopicPlan::of(asked.mirrors, &asked.name, (source, &metadata), &takes, adopts).await?;
    let mut findings = std::mem::take(&mut plan.findings);
    if !metadata.topics.keys().any(|name| asked.topics.matches(name)) {
        findings.push(note(
            "source",
            "it shows no matching topic",
            "it hides the topics that the mirror's user may not describe",
        ));
    }
    findings.extend(compare_access(asked.mirrors, source).await?);
    findings.extend(compare_group_defaults(asked.mirrors, source).await);
    let sizes = measure(asked, (source, &metadata), &plan, &mut findings).await;
    Ok((
        plan,
        MirrorReply {
            plan: Some(sizes),
            findings,
            ..MirrorReply::default()
        },
    ))
}

async fn measure(
    asked: &Asked<'_>,
    (source, metadata): (&Source, &SourceMetadata),
    plan: &TopicPlan,
    findings: &mut Vec<MirrorFinding>,
) -> MirrorPlan {
    let (sizes, (rooms, silent)) = tokio::join!(source.sizes(metadata), asked.ask_brokers(Call::Room(NoArguments {})));
    let sizes = sizes.unwrap_or_else(|refusal| {
        findings.push(blocking(
            "source",
            refusal,
            "every broker here must reach the advertised address of every broker there",
        ));
        None
    });
    let new = plan
        .topics
        .iter()
        .filter(|(_, standing)| *standing == Standing::New)
        .map(|(topic, _)| topic);
    let sum = |with_replicas: bool| {
        let sizes = sizes.as_ref()?;
        let each = new.clone().map(|topic| {
            let copies = if with_replicas {
                topic.replication_factor.unsigned_abs()
            } else {
                1
            };
            sizes
                .get(&topic.name)
                .map_or(0, |bytes| bytes.saturating_mul(copies.into()))
        });
        Some(each.fold(0, u64::saturating_add))
    };
    let usable_bytes = rooms
        .iter()
        .try_fold(0_u64, |sum, room| Some(sum.saturating_add(room.usable_bytes?)))
        .filter(|_| silent.is_empty());
    if let Some((needed, usable)) = sum(true).zip(usable_bytes).filter(|(needed, usable)| needed > usable) {
        let text = format!(
            "the replicas need {} MB, and {} MB are free",
            needed / 1_000_000,
            usable / 1_000_000
        );
        findings.push(blocking(
            "disks",
            text,
            "add disks or brokers, or choose fewer topics with --topics",
        ));
    }
    // The bytes on the source's disks are only a lower bound then.
    let is_sized = plan.tiered.is_empty() && !source.is_test_copy();
    let advice = "compare its size with the free space yourself";
    for name in &plan.tiered {
        let text = "it is tiered on the source, so its size is unknown, and the room for it isn't checked";
        findings.push(note(format!("topic {name}"), text, advice));
    }
    if new.clone().next().is_some() && (sizes.is_none() || source.is_test_copy() || usable_bytes.is_none()) {
        findings.push(note(
            "disks",
            "the room for the copy isn't checked, because a size is unknown",
            advice,
        ));
    }
    let brokers = asked.mirrors.image().brokers().count();
    if let Some(factor) = new
        .clone()
        .map(|topic| topic.replication_factor)
        .find(|factor| factor.unsigned_abs() as usize > brokers)
    {
        let text = format!("replication factor {factor} needs {factor} brokers, and this cluster has {brokers}");
        findings.push(blocking(
            "brokers",
            text,
            "start more brokers, or lower the mirror's replication.factor",
        ));
    }
    let starting = plan
        .topics
        .iter()
        .filter(|(_, standing)| *standing != Standing::Running);
    MirrorPlan {
        source_cluster_id: metadata.cluster_id.clone(),
        source_brokers: metadata.brokers.len().try_into().unwrap_or(u32::MAX),
        topics: started(plan),
        partitions: starting
            .map(|(topic, _)| topic.source_epochs.len())
            .sum::<usize>()
            .try_into()
            .unwrap_or(u32::MAX),
        bytes: sum(false).filter(|_| is_sized),
        needed_bytes: sum(true).filter(|_| is_sized),
        closed_topics: closed(asked.mirrors, source, plan),
        usable_bytes,
    }
}

/// The free space of this broker.
pub(super) async fn own_room(mirrors: &Mirrors) -> MirrorReply {
    let volumes = mirrors.replicas.volumes().await;
    MirrorReply {
        usable_bytes: volumes
            .iter()
            .map(|volume| volume.disk.free)
            .reduce(u64::saturating_add),
        ..done()
    }
}

/// If both clusters followed each other, neither would take writes, and the newest records would be dropped.
async fn refuse_circle(mirrors: &Mirrors, source: &Source, plan: &TopicPlan) -> Result<(), Refusal> {
    let own = mirrors.image().cluster_id().map(|id| id.0.clone()).unwrap_or_default();
    let mirrored = source.topics_mirrored_from(&own).await?;
    match plan.topics.iter().find(|(topic, _)| mirrored.contains(&topic.name)) {
        Some((topic, _)) => Err(Refusal::new(
            ErrorCode::InvalidRequest,
            format!(
                "the source mirrors topic {} from this cluster: run `klamm mirror stop -b SOURCE:PORT` there first",
                topic.name
            ),
        )),
        None => Ok(()),
    }
}

/// The cuts and findings of all brokers.
async fn gather(asked: &Asked<'_>, call: Call) -> (Vec<MirrorCut>, Vec<MirrorFinding>) {
    let ((replies, mut findings), mut cuts) = (asked.ask_brokers(call).await, Vec::new());
    for reply in replies {
        cuts.extend(reply.cuts);
        findings.extend(reply.findings);
    }
    cuts.sort_by(|left, right| (&left.topic, left.partition).cmp(&(&right.topic, right.partition)));
    (cuts, findings)
}

/// The topics that the start takes from their producers. A source whose epochs have passed this cluster's has taken the
/// topic over (MIR-4), as in each step of a failback.
fn closed(mirrors: &Mirrors, source: &Source, plan: &TopicPlan) -> Vec<String> {
    let image = mirrors.image();
    let closed = plan.topics.iter().filter(|(copied, _)| {
        image.topic(&copied.name).is_some_and(|own| {
            let mut epochs = own.partitions().zip(&copied.source_epochs);
            !image.is_mirrored(own.id)
                && (source.is_test_copy() || epochs.any(|((_, partition), epoch)| partition.leader_epoch.0 >= *epoch))
        })
    });
    closed.map(|(copied, _)| copied.name.clone()).collect()
}

fn started(plan: &TopicPlan) -> Vec<String> {
    let starting = plan
        .topics
        .iter()
        .filter(|(_, standing)| *standing != Standing::Running);
    starting.map(|(topic, _)| topic.name.clone()).collect()
}
