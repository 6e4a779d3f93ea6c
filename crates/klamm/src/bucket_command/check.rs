//! `klamm bucket check`: tries each kind of request that a node sends, with two objects that it deletes again. Then
//! checks a restore point.

use std::time::Instant;

use anyhow::{Result, bail, ensure};
use bucket::{Bucket, BucketError, PART_BYTES};
use clap::Args;
use config::BucketConfig;
use futures::TryStreamExt as _;
use serde::Serialize;
use terminal::output::{Output, table};
use types::{Answer, Check, TimestampMs, random_uuid};

use super::advice::advice;
use super::own_node::OwnNode;
use super::point_report::{CheckedPoint, LostObject, PointReport};

/// The folder of the check's own objects.
pub(super) const FOLDER: &str = "check";
/// The table lists at most this many lost objects. JSON has all.
const SHOWN_OBJECTS: usize = 20;
/// The objects repeat this text. Its length doesn't divide a part's size, so swapped parts show.
const TEXT: &[u8] = b"klamm bucket check\n";

/// Which point is checked, and how deeply.
#[derive(Debug, Args)]
pub(crate) struct CheckOptions {
    /// Check a restore point of this generation [default: the one that a restore would take, or else this broker's].
    #[arg(long, value_name = "NAME")]
    pub(super) generation: Option<String>,
    /// Check the last restore point at or before this time: an age as in 10m, 2026-01-31T12:00 (UTC, or add a zone), or
    /// milliseconds since 1970 [default: the latest].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) time: Option<TimestampMs>,
    /// Download every byte of the restore point, and compare it with its checksum.
    #[arg(long)]
    pub(super) read: bool,
    /// Test only the address, credentials and permissions, for a bucket that has no restore point yet.
    #[arg(long, conflicts_with_all = ["generation", "time", "read"])]
    access_only: bool,
}

#[derive(Debug)]
pub(super) struct CheckRequest<'a> {
    pub(super) config: &'a BucketConfig,
    pub(super) options: &'a CheckOptions,
    pub(super) node: &'a OwnNode,
    pub(super) now: TimestampMs,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report<'a> {
    #[serde(skip)]
    config: &'a BucketConfig,
    url: String,
    ok: bool,
    steps: Vec<Step>,
    #[serde(flatten)]
    found: PointReport,
    #[serde(flatten)]
    pub(super) check: Check,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Step {
    name: &'static str,
    ok: bool,
    answer: Answer,
    took_ms: u128,
    detail: String,
    advice: Option<&'static str>,
}

pub(super) async fn check<'a>(bucket: &dyn Bucket, request: &CheckRequest<'a>) -> Report<'a> {
    let config = request.config;
    let mut report = Report {
        config,
        url: config.url.to_string(),
        ok: true,
        steps: Vec::new(),
        found: PointReport::default(),
        check: Check::default(),
    };
    let connect = async { Ok(bucket.folders().await.map(|_| config.url.to_string())?) };
    if !report.step("connect", connect).await {
        return report;
    }
    let [small, large] = [(); 2].map(|()| format!("{FOLDER}/{}", random_uuid(rand::random)));
    if report.step("put", put(bucket, &small, 1)).await {
        report
            .step("multipart", put(bucket, &large, PART_BYTES / TEXT.len() + 1))
            .await;
        report.step("range", range(bucket, &small)).await;
        report.step("list", list(bucket, &small)).await;
        report.step("delete", delete(bucket, &small, &large)).await;
    } else {
        // The write may have worked, and only the read failed.
        let _ = bucket.delete(vec![small]).await;
    }
    if !request.options.access_only {
        report.point_step(bucket, request).await;
    }
    report
}

fn parse_time(text: &str) -> Result<TimestampMs, String> {
    terminal::point_in_time::parse_time(text).map(TimestampMs)
}

async fn put(bucket: &dyn Bucket, name: &str, lines: usize) -> Result<String> {
    let content = TEXT.repeat(lines);
    bucket.put(name, content.clone().into()).await?;
    ensure!(
        bucket.get(name, None).await? == content,
        "the store has changed the object"
    );
    Ok(format!("{} bytes written and read", content.len()))
}

async fn range(bucket: &dyn Bucket, name: &str) -> Result<String> {
    ensure!(
        bucket.get(name, Some(6..12)).await? == TEXT[6..12],
        "the store returns other bytes"
    );
    Ok(String::new())
}

async fn list(bucket: &dyn Bucket, name: &str) -> Result<String> {
    let is_listed = bucket
        .list(FOLDER)
        .try_any(|object| std::future::ready(object.name == name));
    ensure!(
        is_listed.await?,
        "a new object isn't listed: Klamm needs a store with consistent listings"
    );
    Ok(String::new())
}

async fn delete(bucket: &dyn Bucket, small: &str, large: &str) -> Result<String> {
    bucket.delete(vec![small.to_owned(), large.to_owned()]).await?;
    match bucket.get(small, None).await {
        Err(BucketError::Missing(_)) => Ok(match bucket.keeps_version(small).await {
            Some(Ok(true)) => "versions stay until a lifecycle rule expires them: see docs/guide/bucket.md".to_owned(),
            Some(Ok(false)) => "versioning is off, so a lost object can't be put back".to_owned(),
            Some(Err(error)) => format!("couldn't check whether a deleted object can be put back: {error}"),
            None => String::new(),
        }),
        Err(error) => Err(error.into()),
        Ok(_) => bail!("{small} is still there: allow the credentials to delete"),
    }
}

impl Report<'_> {
    async fn step(&mut self, name: &'static str, work: impl Future<Output = Result<String>>) -> bool {
        let began = Instant::now();
        let result = work.await;
        let ok = result.is_ok();
        let advice = result.as_ref().err().and_then(|error| advice(self.config, error));
        let detail = result.unwrap_or_else(|error| format!("{error:#}"));
        if !ok {
            self.check
                .fail(format!("the step '{name}' has failed: {}", advice.unwrap_or(&detail)));
        }
        self.ok &= ok;
        self.steps.push(Step {
            name,
            ok,
            answer: if ok { Answer::Yes } else { Answer::No },
            took_ms: began.elapsed().as_millis(),
            detail,
            advice,
        });
        ok
    }

    async fn point_step(&mut self, bucket: &dyn Bucket, request: &CheckRequest<'_>) {
        let began = Instant::now();
        let mut found = PointReport::of(bucket, request).await;
        let ok = found.check.is_yes();
        self.ok &= ok;
        self.steps.push(Step {
            name: request.options.time.map_or("latest point", |_| "point"),
            ok,
            answer: found.check.answer(),
            took_ms: began.elapsed().as_millis(),
            detail: if ok {
                found.detail.clone()
            } else {
                found.check.to_string()
            },
            advice: found
                .failure
                .take()
                .and_then(|error| advice(self.config, &error.into())),
        });
        self.check.merge(found.check.clone());
        self.found = found;
    }

    /// Prints the report, and fails unless the answer is yes.
    pub(super) fn write(self, output: &Output) -> Result<()> {
        output.write(&self, Self::text)?;
        let unchecked = self.steps.iter().find(|step| step.answer == Answer::Unchecked);
        match unchecked.and_then(|step| step.advice) {
            Some(advice) => bail!("{}; {advice}", self.check),
            None => Ok(self.check.into_result()?),
        }
    }

    pub(super) fn text(&self) -> String {
        let steps = self.steps.iter().map(|step| {
            let result = match step.answer {
                Answer::Yes => "ok",
                Answer::Unchecked => "UNCHECKED",
                Answer::No => "FAILED",
            };
            [
                step.name.to_owned(),
                result.to_owned(),
                format!("{} ms", step.took_ms),
                step.detail.clone(),
            ]
        });
        let mut parts = vec![table(&["STEP", "RESULT", "TIME", "DETAIL"], steps)];
        parts.extend(self.found.point.as_ref().map(CheckedPoint::text));
        if !self.found.lost_objects.is_empty() {
            let lost = self.found.lost_objects.iter().take(SHOWN_OBJECTS).map(LostObject::row);
            parts.push(table(&["OBJECT", "PROBLEM", "PARTITION"], lost));
        }
        parts.join("\n\n")
    }
}
