//! The administrator, the producers and the consumer group. They fill the ledger, and read a cluster for its judgement.

use std::collections::BTreeMap;

use futures::future::join_all;
use types::{ErrorCode, Offset, TimestampMs};
use wire::messages::CreateAclsRequest;
use wire::messages::create_acls_request::AclCreation;

use super::course::Story;
use super::ledger::{Entry, Ledger, Position, Share, Verdict};
use crate::clients::{GROUP, TOPIC, configuration};
use crate::dialer::Site;
use crate::invariants::Violation;
use crate::mirror::{Actor, COMPACTED, Outcome, Response, TOMBSTONE_EVERY, ensure};
use crate::tiering::TIERED;
use crate::transactions::{Place, Target};

/// The resource type of topics, in configs and in ACLs.
pub(super) const TOPIC_RESOURCE: i8 = 2;
/// Longer than any fault.
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// What a producer does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Write {
    /// One record.
    Plain(Place),
    /// One record with `acks=1`.
    LeaderOnly(Place),
    /// A transaction over all partitions.
    Commit,
    Abort,
}

/// Turns a verdict into a violation. `claim` is what the cluster has said.
pub(super) fn judge(claim: &str, verdict: Verdict) -> Outcome {
    verdict.map_err(|why| Violation::new("TRUE", format!("{claim}, but {why}")))
}

impl Story<'_, '_> {
    pub(super) fn ledger(&mut self) -> &mut Ledger {
        &mut self.sites.worlds[self.home].trusting.ledger
    }

    /// No node's clock has reached this time.
    pub(super) fn stamp(&self) -> TimestampMs {
        self.sites.worlds[self.home].latest_wall_time()
    }

    /// Creates the topics, an ACL and the share group.
    pub(super) fn furnish(&mut self) -> Outcome {
        let tiered: &[_] = if self.plan.is_tiered { &TIERED } else { &[] };
        self.sites.create_topic(self.home, Place::Input, tiered)?;
        self.sites.create_topic(self.home, Place::Table, &COMPACTED)?;
        // 3 stands for LITERAL, READ and ALLOW.
        let acl = AclCreation::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(TOPIC.into())
            .with_resource_pattern_type(3)
            .with_principal("User:shop".into())
            .with_host("*".into())
            .with_operation(3)
            .with_permission_type(3);
        let request = CreateAclsRequest::default().with_creations(vec![acl]);
        self.administer("CreateAcls", |mut actor| async move {
            let target = Target::Leader(Place::Input);
            let sent = actor
                .router
                .ask(target, 3, &request, |it| Some(it.results.first()?.error_code));
            sent.await.map(drop)
        })?;
        self.found_queue()
    }

    /// Runs a request that must succeed.
    pub(super) fn administer<F>(&mut self, what: &str, task: impl FnOnce(Actor) -> F) -> Outcome
    where
        F: Future<Output = Result<(), ErrorCode>> + Send + 'static,
    {
        let outcome = self.sites.perform(self.home, task)?;
        outcome.map_err(|code| Violation::new("FAULT", format!("{what} was refused with {code}")))
    }

    pub(super) fn configure(&mut self, resource_type: i8, name: &'static str, configs: &[(&str, &str)]) -> Outcome {
        let request = configuration(resource_type, name.into(), configs);
        self.administer(&format!("{configs:?}"), |mut actor| async move {
            let target = Target::Leader(Place::Input);
            let sent = actor
                .router
                .ask(target, 1, &request, |it| Some(it.responses.first()?.error_code));
            sent.await.map(drop)
        })
    }

    /// All clients take a turn. Both groups keep a backlog.
    pub(super) fn work(&mut self) -> Outcome {
        self.write(Write::Commit)?;
        self.drain_queue()?;
        self.stir(self.home)?;
        self.commit()?;
        let write = if self.one_in(2) { Write::Abort } else { Write::Commit };
        self.write(write)?;
        self.write(Write::Plain(Place::Input))
    }

    pub(super) fn write(&mut self, write: Write) -> Outcome {
        self.ledger().is_writing = true;
        let written = self.sites.perform(self.home, |mut actor| async move {
            loop {
                // The next producer aborts a transaction that was refused.
                match produce(&mut actor, write).await {
                    Ok(written) => return written,
                    Err(_) => actor.router.client.back_off().await,
                }
            }
        })?;
        self.sites.worlds[self.home].note(format_args!("{write:?} {written:?}"));
        let (acked, share, ledger) = (self.stamp(), Share::Waiting, self.ledger());
        ledger.is_writing = false;
        for (at, value) in written.into_iter().filter(|_| write != Write::Abort) {
            let earlier = ledger.records.insert(at, Entry { value, acked, share });
            ensure(earlier.is_none(), "ACK", || format!("{at:?} had {earlier:?}"))?;
        }
        Ok(())
    }

    /// The consumer group commits all records so far.
    fn commit(&mut self) -> Outcome {
        let ends = [Place::Input, Place::Table].map(|place| (place, self.ledger().end(place)));
        self.sites.perform(self.home, |mut actor| async move {
            for (place, end) in ends {
                actor.commit(GROUP, place, end).await;
            }
        })?;
        self.sites.worlds[self.home].note(format_args!("the group commits {ends:?}"));
        let now = self.stamp();
        for (place, end) in ends {
            self.ledger().commits.entry(place).or_default().push((now, end));
        }
        Ok(())
    }

    /// Reads all partitions to their ends, with `read_committed`.
    pub(super) fn read(&mut self) -> Outcome<BTreeMap<Position, usize>> {
        let site = self.home;
        self.calm(site)?;
        self.sites.journal.lock().unjudged.clear();
        let readers = Place::ALL.map(|place| {
            let start = self.ledger().gaps.get(&place).copied().unwrap_or_default();
            let leader = self.sites.replicas(site, place).find(|it| it.is_leader);
            let end = leader.map_or(Offset::ZERO, |it| it.log_end);
            consume(self.sites.actor(site), place, start, end)
        });
        self.sites.perform(site, |_| join_all(readers))?;
        let mut found = BTreeMap::new();
        for (_, place, response) in self.sites.journal.lock().unjudged.drain(..) {
            if let Response::Read { values, .. } = response {
                found.extend(values.into_iter().map(|(offset, value)| ((place, offset), value)));
            }
        }
        Ok(found)
    }

    /// Compares the consumer group's offsets on a site with its commits before `due`.
    pub(super) fn judge_group(&mut self, site: Site, claim: &str, due: TimestampMs) -> Outcome {
        let found = self.sites.perform(site, |mut actor| async move {
            let mut found = Vec::new();
            for place in Place::ALL {
                // A restore or a truncation may lower the offset, which only the ledger can judge.
                found.push((place, actor.fetch_offset(GROUP, place).await.ok().flatten()));
            }
            found
        })?;
        for (place, offset) in found {
            judge(claim, self.ledger().settle_commit(place, offset, due))?;
        }
        Ok(())
    }

    /// The clients return to a cluster that should have their history before `due`, and go on there.
    pub(super) fn judge_cluster(&mut self, claim: &str, due: TimestampMs) -> Outcome {
        let (site, found) = (self.home, self.read()?);
        judge(claim, self.ledger().settle_records(&found, due))?;
        self.judge_group(site, claim, due)?;
        let has_acl = !self.sites.image(site).acls().is_empty();
        ensure(has_acl, "TRUE", || format!("{claim}, but the ACL is gone"))?;
        self.world(site).judge_points_from_now();
        self.work()
    }
}

async fn produce(actor: &mut Actor, write: Write) -> Result<Vec<(Position, usize)>, ErrorCode> {
    let (id, places) = match write {
        Write::Plain(place) | Write::LeaderOnly(place) => (None, vec![place]),
        Write::Commit | Write::Abort => (Some("writer"), Place::ALL.to_vec()),
    };
    actor.writes_tombstones = true;
    actor.acks = if matches!(write, Write::LeaderOnly(_)) { 1 } else { -1 };
    let (mut producer, mut written) = (actor.init(id, TRANSACTION_TIMEOUT_MS).await?, Vec::new());
    for place in places {
        let first = actor.journal.lock().next_value;
        // A transaction doesn't end with a tombstone, so a log's last record shows how much of the history it has.
        let count = id.map_or(1, |_| 3 + u8::from((first + 2).is_multiple_of(TOMBSTONE_EVERY)));
        let base = actor.send(&mut producer, place, count).await?;
        written.extend((0..count).map(|at| ((place, base.plus(at.into())), first + usize::from(at))));
    }
    if id.is_some() {
        actor.end(&mut producer, write == Write::Commit).await?;
    }
    Ok(written)
}

async fn consume(mut actor: Actor, place: Place, mut from: Offset, end: Offset) {
    while from < end {
        let node = actor.router.client.any_broker();
        match actor.read(node, place, from).await {
            Some(next) if next > from => from = next,
            Some(_) | None => actor.router.client.back_off().await,
        }
    }
}
