//! `stop`, `pause` and `resume`.

use std::time::Duration;

use metadata::proto::change_mirror_request::Change;
use metadata::proto::{
    MirrorFinding, MirrorReply, MirrorSeverity, MirrorState, SetMirrorState, StopMirror, StopTopics, StoppedTopic,
};
use mirror::Demand;
use mirror::finding::{note, waiting, worst};
use tokio::time::{Instant, sleep};
use types::ErrorCode;

use super::asked::{Asked, Selected, done, names};
use super::check::{Comparison, POLL, compare};
use super::describe::{name_of, statuses, without_leader};
use crate::refusal::Refusal;
use crate::running::{Running, change_mirror};
use crate::sync::find_leftovers;

/// How long a forced stop waits for the leaders' lists of what they have aborted.
const ABORTS_WAIT: Duration = Duration::from_secs(3);

/// Sets the state of the selected topics that aren't stopped.
pub(super) async fn set_state(asked: &Asked<'_>, state: MirrorState) -> Result<MirrorReply, Refusal> {
    let mut topics = asked.some_selected()?;
    // The controller gets them all, because this broker's states may be outdated.
    let topic_ids = topics.iter().map(|(_, topic)| topic.topic_id.clone()).collect();
    asked
        .change(Change::SetState(SetMirrorState {
            topic_ids,
            state: state.into(),
        }))
        .await?;
    topics.retain(|(_, topic)| !topic.is_stopped() && topic.state() != state);
    Ok(MirrorReply {
        topics: names(&topics),
        ..done()
    })
}

/// One attempt at a planned stop (MIR-7).
pub(super) async fn attempt(asked: &Asked<'_>, call: StopMirror) -> Result<MirrorReply, Refusal> {
    let (mirror, topics) = (asked.mirror()?, asked.some_selected()?);
    let has = |state: MirrorState| topics.iter().any(|(_, topic)| topic.state() == state);
    // A topic that the mirror has taken since the last attempt joins the stop. One that was resumed ends it.
    let is_resumed = |(topic, state): &Selected| {
        matches!(state.state(), MirrorState::Mirroring | MirrorState::Paused)
            && mirror.stopping.lock().contains(&topic.id)
    };
    if has(MirrorState::Mirroring) || has(MirrorState::Paused) {
        if !call.is_first && (!has(MirrorState::Stopping) || topics.iter().any(is_resumed)) {
            return Err(Refusal::new(
                ErrorCode::InvalidRequest,
                "the topics were resumed or paused during the stop",
            ));
        }
        refuse_leftovers(asked, &mirror).await?;
        set_state(asked, MirrorState::Stopping).await?;
    }
    mirror.stopping.lock().extend(topics.iter().map(|(topic, _)| topic.id));
    let findings = match stop_if_complete(asked, &mirror, call.quiet_ms).await {
        Err(refusal) if refusal.is_passing() => vec![mirror.finding_of(&refusal)],
        findings => findings?,
    };
    let is_done = worst(&findings) == MirrorSeverity::Note;
    Ok(MirrorReply {
        is_done,
        findings,
        topics: names(&asked.selected()),
        ..MirrorReply::default()
    })
}

/// Once the stop has begun, an ACL that the source lacks may be a fence there. So a revoked one must be found before.
async fn refuse_leftovers(asked: &Asked<'_>, mirror: &Running) -> Result<(), Refusal> {
    let setup = mirror.setup(asked.mirrors).await?;
    let findings = find_leftovers(asked.mirrors, &setup, &asked.topics).await?;
    match findings
        .iter()
        .find(|finding| finding.severity() > MirrorSeverity::Note)
    {
        Some(MirrorFinding { subject, text, .. }) => Err(Refusal::new(
            ErrorCode::InvalidRequest,
            format!(
                "{subject}: {text}. `klamm mirror check {}` has the next step",
                asked.name
            ),
        )),
        None => Ok(()),
    }
}

async fn stop_if_complete(asked: &Asked<'_>, mirror: &Running, quiet_ms: u32) -> Result<Vec<MirrorFinding>, Refusal> {
    let (setup, began) = (mirror.setup(asked.mirrors).await?, asked.mirrors.now());
    let is_over = setup.record.rules.is_empty() && asked.selected().iter().all(|(_, topic)| topic.is_stopped());
    let Comparison {
        topics,
        source,
        commits,
        mut findings,
    } = if is_over {
        Comparison::default()
    } else {
        compare(asked, &setup, Demand::Final).await?
    };
    for (topic, state) in asked.selected() {
        if state.is_stopped() && state.stop_offsets.is_empty() {
            let hint = format!("`klamm mirror check {}` shows what only the source has", asked.name);
            findings.push(note(
                format!("topic {}", topic.name),
                "it was stopped by force before, so records may be missing",
                hint,
            ));
        }
    }
    let (mut stopped, mut fingerprints) = (Vec::new(), Vec::new());
    for (topic, state) in &topics {
        let ends = topic
            .partitions()
            .filter_map(|(index, _)| source.get(&name_of(topic.name.as_str(), index.0)));
        let stop_offsets: Vec<i64> = ends.map(|offsets| offsets.end.0).collect();
        if stop_offsets.len() == topic.partitions.len() {
            let sum = stop_offsets
                .iter()
                .fold(0, |sum: u64, end| sum.wrapping_add_signed(*end));
            fingerprints.push((
                format!("topic {}", topic.name),
                sum,
                "the source still gets records",
                "stop its producers there",
            ));
        }
        stopped.push(StoppedTopic {
            topic_id: state.topic_id.clone(),
            stop_offsets,
        });
    }
    if let Some((first, _)) = topics.first() {
        let subject = format!(
            "groups of {}{}",
            first.name,
            if topics.len() > 1 { " and others" } else { "" }
        );
        fingerprints.push((
            subject,
            commits,
            "the source still gets commits",
            "stop the consumers there",
        ));
    }
    let seen = began..asked.mirrors.now();
    for (subject, fingerprint, text, hint) in fingerprints {
        let has_changed = mirror.quiet.lock().note(&subject, fingerprint, quiet_ms, &seen);
        findings.extend(has_changed.map(|has_changed| match has_changed {
            true => waiting(subject, text, hint),
            false => waiting(
                "source",
                format!("it must stay quiet for {:?}", Duration::from_millis(quiet_ms.into())),
                "",
            ),
        }));
    }
    if worst(&findings) == MirrorSeverity::Note {
        let change = Change::Stop(StopTopics {
            pattern: asked.pattern.clone(),
            topics: stopped,
            force: false,
        });
        change_mirror(asked.mirrors, &setup.record, change, asked.origin.clone()).await?;
        // The mirror may have taken a new topic between the check and the stop.
        if asked.selected().iter().any(|(_, topic)| !topic.is_stopped()) {
            let late = set_state(asked, MirrorState::Stopping).await?.topics;
            findings.push(waiting(format!("topic {}", late.join(", ")), "it is new", ""));
        }
    }
    Ok(findings)
}

/// Stops without the source (MIR-8).
pub(super) async fn force(asked: &Asked<'_>) -> Result<MirrorReply, Refusal> {
    let mut topics = asked.some_selected()?;
    loop {
        let stopped = topics.iter().map(|(_, topic)| StoppedTopic {
            topic_id: topic.topic_id.clone(),
            stop_offsets: Vec::new(),
        });
        let change = StopTopics {
            pattern: asked.pattern.clone(),
            topics: stopped.collect(),
            force: true,
        };
        asked.change(Change::Stop(change)).await?;
        // The mirror may have taken a new topic just before the stop, but takes none after it.
        topics = asked.selected();
        if topics.iter().all(|(_, topic)| topic.is_stopped()) {
            break;
        }
    }
    let deadline = Instant::now() + ABORTS_WAIT;
    loop {
        let findings = aborted(asked, &topics).await;
        if worst(&findings) == MirrorSeverity::Note || Instant::now() >= deadline {
            return Ok(MirrorReply {
                findings,
                topics: names(&topics),
                ..done()
            });
        }
        sleep(POLL).await;
    }
}

async fn aborted(asked: &Asked<'_>, topics: &[Selected]) -> Vec<MirrorFinding> {
    let (statuses, mut findings) = (statuses(asked).await.partitions, Vec::new());
    for name in topics.iter().flat_map(|(topic, _)| {
        topic
            .partitions()
            .map(|(index, _)| name_of(topic.name.as_str(), index.0))
    }) {
        let (Some(status), subject) = (statuses.get(&name), format!("partition {name}")) else {
            findings.push(without_leader(&name));
            continue;
        };
        if status.open_transactions > 0 {
            findings.push(waiting(
                &subject,
                "its open transactions are aborted when it takes writes",
                "",
            ));
        }
        for aborted in &status.aborted {
            let text = format!(
                "aborted the transaction of producer {} from offset {}",
                aborted.producer_id, aborted.first_offset
            );
            findings.push(note(&subject, text, "other partitions may have it as committed"));
        }
    }
    findings
}
