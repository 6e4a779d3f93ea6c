//! The audit trail in the controller's decisions.

use access::{AUDIT_TOPIC, StandardAuthorizer};
use types::{ErrorCode, MetadataOffset, TimestampMs};

use super::cluster::{Cluster, code};
use crate::audit::{OUTBOX_RECORDS_MAX, reporting_feature, topic_item};
use crate::control::requests::{REQUESTS, request_name};
use crate::control::{ControlContext, ControlDefaults, MutationAccount, Sender, Unmetered, decide_batch, sender};
use crate::image::MetadataImage;
use crate::levels::Level;
use crate::proto::control_request::Request;
use crate::proto::*;
use crate::record::uuid_bytes;

fn from_ann(request: Request) -> ControlRequest {
    let origin = Origin {
        user: "ann".to_owned(),
        host: "10.0.0.1".to_owned(),
        client_id: "tool".to_owned(),
        token_groups: None,
    };
    ControlRequest {
        origin: Some(origin),
        ..request.into()
    }
}

/// The tests of all decisions call this. If a client may send the request, its change must have a record that describes it.
pub(super) fn assert_recorded(image: &MetadataImage, request: &ControlRequest, given: &ControlContext<'_>) {
    let Some(request) = request.request.as_ref().filter(|it| sender(it) == Sender::Client) else {
        return;
    };
    let defaults = ControlDefaults {
        authorizer: Some(StandardAuthorizer::new(vec!["ann".to_owned()], false)),
        keeps_audit: true,
        ..given.defaults.clone()
    };
    let mut drawn = 0x5eed_u64;
    let mut context = ControlContext {
        now: given.now,
        defaults: &defaults,
        disks: given.disks,
        replica_limits: given.replica_limits,
        random: &mut || {
            drawn = drawn.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(1);
            drawn
        },
        config_rules: given.config_rules,
        mutations: &mut Unmetered,
        account: MutationAccount::default(),
    };
    let batch = decide_batch(image, &[from_ann(request.clone())], &mut context);
    if image.level() >= Level::AUDIT && !batch.records.is_empty() && image.audit().takes_sums() {
        let mut added = batch.image_after.audit().after(image.audit().state().last);
        let record = added.find(|it| it.principal == "User:ann" && it.operation == request_name(request));
        let record = record.unwrap_or_else(|| panic!("{request:?} has no audit record"));
        // A mirror's own steps share their request with those of the operator.
        let is_described =
            !record.text.starts_with("changed the metadata") || matches!(request, Request::ChangeMirror(_));
        assert!(is_described, "no event describes {:?}", batch.records);
    }
}

#[test]
fn the_manual_lists_each_request_that_a_client_may_send() {
    let page = std::fs::read_to_string("../../../docs/reference/audit.md").unwrap();
    for (name, _) in REQUESTS.iter().filter(|(_, sender)| *sender == Sender::Client) {
        assert!(page.contains(&format!("`{name}`")), "audit.md lacks {name}");
    }
}

fn start(cluster: &mut Cluster, id: i32, reports: bool) {
    let mut request = cluster.registration(id);
    request.features.extend(reports.then(reporting_feature));
    assert_eq!(cluster.request(Request::RegisterBroker(request)).error_code, 0);
    cluster.unfence(id);
}

/// One broker and the topic, which has all records so far.
fn audited() -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.now = TimestampMs(10);
    start(&mut cluster, 1, true);
    assert_eq!(cluster.create(topic_item(1)).error_code, 0);
    let texts = take(&mut cluster);
    assert_eq!(
        texts,
        ["began the audit trail", "created topic __klamm_audit with 1 partition"]
    );
    cluster.now = TimestampMs(20);
    cluster
}

/// Does the work of the topic's leader.
fn take(cluster: &mut Cluster) -> Vec<String> {
    let texts = cluster.image.audit().after(0).map(|it| it.text.clone()).collect();
    let written = cluster.image.audit().state().last;
    cluster.request(Request::AuditWritten(AuditWrittenRequest { written }));
    texts
}

fn report(cluster: &Cluster, report: u64, is_closed: bool) -> Request {
    let source = AuditSource {
        node_id: 1,
        run: cluster.epoch(1),
        report,
        complete_ms: 15,
        is_closed,
    };
    Request::ReportAudit(ReportAuditRequest {
        source: Some(source),
        records: vec![AuditRecord::new(AuditKind::Read, "Read", "read topic t")],
    })
}

fn creation(names: impl Iterator<Item = String>) -> ControlRequest {
    let topics = names.map(|name| CreateTopicItem {
        name,
        partitions: 1,
        replication_factor: 1,
        ..CreateTopicItem::default()
    });
    from_ann(Request::CreateTopics(CreateTopicsRequest {
        topics: topics.collect(),
        validate_only: false,
    }))
}

#[test]
fn each_change_of_a_large_request_has_its_record_with_the_client() {
    let mut cluster = audited();
    cluster.request_all(&[creation((0..150).map(|index| format!("t{index}")))]);
    let records = Vec::from_iter(cluster.image.audit().after(0));
    assert_eq!(records.len(), 150);
    let AuditRecord {
        principal,
        host,
        client_id,
        operation,
        resources,
        ..
    } = records[0];
    assert_eq!(
        [principal, host, client_id, operation],
        ["User:ann", "10.0.0.1", "tool", "CreateTopics"]
    );
    assert_eq!(*resources, [AuditResource::new("topic", "t0")]);
}

#[test]
fn a_report_counts_once_and_only_a_last_report_prevents_a_gap() {
    let mut cluster = audited();
    let first = report(&cluster, 1, false);
    cluster.request(first.clone());
    cluster.request(first);
    assert_eq!(take(&mut cluster), ["read topic t"]);
    cluster.fence(1);
    assert_eq!(cluster.image.audit_status().silent.len(), 1);
    let late = report(&cluster, 2, true);
    start(&mut cluster, 1, true);
    let gap = cluster.image.audit().after(0).next().unwrap();
    assert_eq!((gap.kind(), gap.start_ms, gap.time_ms), (AuditKind::Gap, 15, 20));
    take(&mut cluster);
    cluster.request(late);
    assert!(!cluster.image.audit().source(types::BrokerId(1)).unwrap().is_closed);
    cluster.request(report(&cluster, 1, true));
    start(&mut cluster, 1, true);
    assert_eq!(take(&mut cluster), ["read topic t"; 2]);
}

fn with_full_outbox() -> Cluster {
    let mut cluster = audited();
    for sequence in (3..).take(OUTBOX_RECORDS_MAX) {
        let record = AuditRecord {
            sequence,
            ..AuditRecord::default()
        };
        cluster.image.replay(&record.into()).unwrap();
    }
    cluster
}

#[test]
fn a_full_outbox_still_says_who_has_removed_the_topic() {
    let mut cluster = with_full_outbox();
    let topic_id = uuid_bytes(cluster.image.topic(AUDIT_TOPIC).unwrap().id.0);
    cluster.request_all(&[from_ann(Request::PurgeTopic(PurgeTopicRequest { topic_id }))]);
    let last = take(&mut cluster).pop().unwrap();
    assert_eq!(last, "User:ann removed __klamm_audit with all earlier records");
}

#[test]
fn a_full_outbox_refuses_no_change_and_leaves_a_gap() {
    let mut cluster = with_full_outbox();
    assert!(!cluster.image.audit().takes_sums());
    cluster.request_all(&[creation(["a", "b"].into_iter().map(str::to_owned))]);
    assert!(cluster.image.topic("b").is_some());
    assert_eq!(take(&mut cluster).len(), OUTBOX_RECORDS_MAX);
    assert!(take(&mut cluster).concat().starts_with("2 records are missing"));
    assert_eq!(take(&mut cluster), [""; 0]);
}

#[test]
fn turning_the_trail_off_and_removing_its_topic_are_recorded() {
    let mut cluster = audited();
    start(&mut cluster, 2, false);
    assert_eq!(take(&mut cluster), ["broker 2 runs without the audit trail"]);
    let topic_id = uuid_bytes(cluster.image.topic(AUDIT_TOPIC).unwrap().id.0);
    cluster.request_all(&[from_ann(Request::PurgeTopic(PurgeTopicRequest { topic_id }))]);
    let last = take(&mut cluster).pop().unwrap();
    assert_eq!(last, "User:ann removed __klamm_audit with all earlier records");
    start(&mut cluster, 1, false);
    assert_eq!(take(&mut cluster)[0], "the audit trail was turned off");
    cluster.topic("t", &[1]);
    assert_eq!(take(&mut cluster), [""; 0]);
    assert_eq!(
        code(cluster.create(topic_item(1)).error_code),
        ErrorCode::InvalidTopicException
    );
}

#[test]
fn no_rescue_replaces_the_topic() {
    let (mut cluster, name) = (audited(), AUDIT_TOPIC.to_owned());
    let rescue = RescueTopicRequest {
        name: name.clone(),
        replace: true,
        ..RescueTopicRequest::default()
    };
    for request in [
        Request::RescueTopic(rescue),
        Request::SetTopicAside(SetTopicAsideRequest { name }),
    ] {
        assert_eq!(code(cluster.request(request).error_code), ErrorCode::PolicyViolation);
    }
}

#[test]
fn by_default_only_their_age_removes_records() {
    let mut cluster = audited();
    cluster.set_config(
        ConfigResourceType::Topic,
        AUDIT_TOPIC,
        "retention.bytes",
        Some("67108864"),
    );
    cluster.set_config(ConfigResourceType::Topic, AUDIT_TOPIC, "retention.bytes", None);
    for image in [&audited().image, &cluster.image] {
        let limit = image.topic_config(&AUDIT_TOPIC.into()).get("retention.bytes");
        assert_eq!(limit.map(String::as_str), Some("-1"));
    }
}

#[test]
fn no_setting_lets_the_topic_forget_the_last_day() {
    for (key, value, is_allowed) in [
        ("retention.ms", Some("86399999"), false),
        ("retention.bytes", Some("1000"), false),
        ("cleanup.policy", Some("compact"), false),
        ("max.message.bytes", Some("1"), false),
        ("retention.ms", Some("-1"), true),
        ("retention.ms", None, true),
    ] {
        let mut cluster = audited();
        let error = cluster.set_config(ConfigResourceType::Topic, AUDIT_TOPIC, key, value);
        assert_eq!(error.is_none(), is_allowed, "{key}={value:?}");
        assert!(cluster.image.topic_config(&AUDIT_TOPIC.into()).contains_key(key));
    }
}

#[test]
fn a_cluster_of_the_previous_level_keeps_no_trail() {
    let mut cluster = Cluster::at(Level::OLDEST, 1);
    cluster.defaults.keeps_audit = true;
    start(&mut cluster, 1, true);
    cluster.topic("t", &[1]);
    assert_eq!(cluster.image.audit().state(), AuditState::default());
}

#[test]
fn a_restore_keeps_the_waiting_records_and_continues_with_a_gap() {
    let mut lost = audited();
    lost.request(report(&lost, 1, false));
    let records = crate::control::events::restored_trail(&lost.image, "p", TimestampMs(30));
    let twice = records.iter().chain(&records).cloned();
    let restored = MetadataImage::from_snapshot(MetadataOffset(0), twice).unwrap();
    let waiting = restored.audit().after(0);
    let waiting = Vec::from_iter(waiting.map(|it| (it.sequence, it.kind(), it.start_ms)));
    assert_eq!(waiting, [(3, AuditKind::Read, 0), (1_000_004, AuditKind::Gap, 15)]);
}
