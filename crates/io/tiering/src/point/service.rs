//! A broker's answers to the calls of one round.

use std::pin::pin;
use std::time::Duration;

use ::tier::points::leaders_checksum;
use ::tier::proto::round_call::Step;
use ::tier::proto::{NextStep, PrepareRound, RoundCall, RoundReply};
use metadata::schemas::has_registry;
use rpc::Link;
use rpc::proto::{PointCall, PointReply};
use tokio::time::timeout;
use types::MetadataOffset;

use super::calls::SILENCE;
use super::failure::Failure;
use super::journal::{Led, write_journal};
use super::maker::LONG_PAUSE_MS;
use crate::Tier;

/// During an upload, a broker reports this often that it still works.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a broker waits for the metadata that the caller has.
const METADATA_WAIT: Duration = Duration::from_secs(1);

pub(super) async fn serve(tier: &Tier, link: Link<PointReply, PointCall>) {
    let mut stream = Served { tier, link };
    let last = stream.answer().await.unwrap_or_else(|failure| RoundReply {
        is_overrun: matches!(failure, Failure::Overrun),
        failure: failure.to_string(),
        ..RoundReply::default()
    });
    if stream.send(&last).await.is_ok() {
        // The caller closes the stream, so that it gets the last reply.
        while stream.receive().await.is_ok() {}
    }
}

struct Served<'a> {
    tier: &'a Tier,
    link: Link<PointReply, PointCall>,
}

impl Served<'_> {
    async fn answer(&mut self) -> Result<RoundReply, Failure> {
        let requests = &self.tier.points.requests;
        match self.receive().await? {
            Step::Prepare(_) | Step::Make(_) | Step::MakeAtStop(_) if !self.tier.config.copy => Err(Failure::CopyOff),
            Step::Prepare(prepare) => self.take_part(prepare).await,
            Step::Suspects(suspects) => {
                for (manifest, name) in suspects.manifests.iter().zip(&suspects.objects) {
                    self.tier.note_damaged(manifest.id(), name);
                }
                for manifest in &suspects.manifests {
                    self.tier.suspect(manifest.id());
                }
                Ok(RoundReply::default())
            }
            Step::Make(request) => self.await_reply(requests.ask(request, true)).await,
            Step::MakeAtStop(request) => self.await_reply(requests.ask(request, false)).await,
            Step::FindHome(_) => Ok(RoundReply {
                sees_home: self.tier.sees_home().await?,
                ..RoundReply::default()
            }),
            _ => Err(Failure::Silent),
        }
    }

    async fn take_part(&mut self, prepare: PrepareRound) -> Result<RoundReply, Failure> {
        let (tier, offset) = (self.tier, MetadataOffset(prepare.metadata_offset));
        let mut applied = tier.publisher.subscribe();
        if timeout(METADATA_WAIT, applied.wait_for(|applied| *applied >= offset))
            .await
            .is_err()
        {
            return Err(Failure::Unconfirmed);
        }
        let mut led = Vec::with_capacity(prepare.partitions.len());
        for asked in prepare.partitions {
            led.extend(Led::find(&tier.replicas, asked));
            tokio::task::coop::consume_budget().await;
        }
        let mut step = self.next_step().await?;
        if matches!(step, Step::Close(_)) {
            self.tier.points.stop.close();
            step = self.next_step().await?;
        }
        let Step::PauseMs(limit) = step else {
            return Err(Failure::Silent);
        };
        let limit = Duration::from_millis(limit.min(LONG_PAUSE_MS).into());
        timeout(limit, self.cut_paused(&mut led))
            .await
            .map_err(|_| Failure::Overrun)??;
        // A partition that this broker has begun to lead meanwhile would be missing from the cut.
        let image = self.tier.image();
        if image.offset() != offset && leaders_checksum(&image) != prepare.leaders {
            return Err(Failure::Changed);
        }
        // All brokers have made their cuts by now (POINT-5). A registry uses no transactions, so it needs no pause.
        if has_registry(&image) {
            led.retain_mut(|led| !led.has_schemas() || led.cut());
        }
        self.await_step(Step::Write(NextStep {})).await?;
        let writing = write_journal(self.tier, prepare.round, led);
        self.await_reply(writing).await
    }

    /// The shards are paused until this future ends or is dropped.
    async fn cut_paused(&mut self, led: &mut Vec<Led>) -> Result<(), Failure> {
        let [transactions, groups, share_state] = &self.tier.points.gates;
        let _closed = [
            transactions.close().await,
            groups.close().await,
            share_state.close().await,
        ];
        let _closed = (!bugs::is_planted(bugs::Bug::PointWithoutPause)).then_some(_closed);
        led.retain_mut(|led| !led.is_shard || led.cut());
        self.await_step(Step::Cut(NextStep {})).await?;
        led.retain_mut(|led| led.is_shard || led.cut());
        self.await_step(Step::Resume(NextStep {})).await
    }

    /// Reports to the caller that the work goes on.
    async fn await_reply(
        &mut self,
        work: impl Future<Output = Result<RoundReply, Failure>>,
    ) -> Result<RoundReply, Failure> {
        let mut writing = pin!(work);
        let report = RoundReply {
            is_writing: true,
            ..RoundReply::default()
        };
        loop {
            match timeout(REPORT_INTERVAL, &mut writing).await {
                Ok(written) => return written,
                Err(_) => self.send(&report).await?,
            }
        }
    }

    async fn await_step(&mut self, expected: Step) -> Result<(), Failure> {
        (self.next_step().await? == expected)
            .then_some(())
            .ok_or(Failure::Silent)
    }

    /// Confirms the last call, and waits for the next.
    async fn next_step(&mut self) -> Result<Step, Failure> {
        let reply = RoundReply {
            is_stopping: self.tier.points.stop.has_begun(),
            ..RoundReply::default()
        };
        self.send(&reply).await?;
        self.receive().await
    }

    async fn send(&mut self, reply: &RoundReply) -> Result<(), Failure> {
        let payload = ::tier::encode(reply);
        let sent = self.link.tx.send_timeout(PointReply { payload }, SILENCE).await;
        sent.map_err(|_| Failure::Silent)
    }

    async fn receive(&mut self) -> Result<Step, Failure> {
        let call = timeout(SILENCE, self.link.rx.recv())
            .await
            .ok()
            .flatten()
            .ok_or(Failure::Silent)?;
        if let Err(refusal) = self.tier.points.identity.check(call.header.as_ref()) {
            return Err(Failure::Refused(refusal));
        }
        let call = ::tier::decode::<RoundCall>(call.payload).ok();
        call.and_then(|call| call.step).ok_or(Failure::Silent)
    }
}
