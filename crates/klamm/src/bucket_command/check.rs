//! `klamm bucket check`: tries each kind of request that a node sends, with two objects that it deletes again.

use std::time::Instant;

use admin::output::{Output, table};
use anyhow::{Result, bail, ensure};
use bucket::{Bucket, BucketError, PART_BYTES};
use config::BucketConfig;
use futures::TryStreamExt as _;
use serde::Serialize;
use types::random_uuid;

use super::advice::advice;
use super::latest_point::{LostObject, check_latest_point};

/// The folder of the check's own objects.
const FOLDER: &str = "check";
/// The table lists at most this many lost objects. JSON has all.
const SHOWN_OBJECTS: usize = 20;
/// The objects repeat this text. Its length doesn't divide a part's size, so swapped parts show.
const TEXT: &[u8] = b"klamm bucket check\n";

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report<'a> {
    #[serde(skip)]
    config: &'a BucketConfig,
    url: String,
    ok: bool,
    steps: Vec<Step>,
    lost_objects: Vec<LostObject>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Step {
    name: &'static str,
    ok: bool,
    took_ms: u128,
    detail: String,
    advice: Option<&'static str>,
}

pub(super) async fn check<'a>(bucket: &dyn Bucket, config: &'a BucketConfig, generation: Option<&str>) -> Report<'a> {
    let mut report = Report {
        config,
        url: config.url.to_string(),
        ok: true,
        steps: Vec::new(),
        lost_objects: Vec::new(),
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
    let mut lost = Vec::new();
    report
        .step(
            "latest point",
            check_latest_point(bucket, config, generation, &mut lost),
        )
        .await;
    report.lost_objects = lost;
    report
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
        Err(BucketError::Missing(_)) => Ok(String::new()),
        Err(error) => Err(error.into()),
        Ok(_) => bail!("{small} is still there: allow the keys to delete"),
    }
}

impl Report<'_> {
    async fn step(&mut self, name: &'static str, work: impl Future<Output = Result<String>>) -> bool {
        let began = Instant::now();
        let result = work.await;
        let ok = result.is_ok();
        self.ok &= ok;
        self.steps.push(Step {
            name,
            ok,
            took_ms: began.elapsed().as_millis(),
            advice: result.as_ref().err().and_then(|error| advice(self.config, error)),
            detail: result.unwrap_or_else(|error| format!("{error:#}")),
        });
        ok
    }

    /// Prints the report, and fails if a step has failed.
    pub(super) fn write(&self, output: &Output) -> Result<()> {
        output.write(self, Self::text)?;
        match self.steps.iter().find(|step| !step.ok) {
            Some(step) => bail!(
                "the step '{}' has failed: {}",
                step.name,
                step.advice.unwrap_or(&step.detail)
            ),
            None => Ok(()),
        }
    }

    fn text(&self) -> String {
        let steps = self.steps.iter().map(|step| {
            let result = if step.ok { "ok" } else { "FAILED" };
            [
                step.name.to_owned(),
                result.to_owned(),
                format!("{} ms", step.took_ms),
                step.detail.clone(),
            ]
        });
        let steps = table(&["STEP", "RESULT", "TIME", "DETAIL"], steps);
        if self.lost_objects.is_empty() {
            return steps;
        }
        let lost = self.lost_objects.iter().take(SHOWN_OBJECTS).map(LostObject::row);
        format!("{steps}\n\n{}", table(&["OBJECT", "PROBLEM", "PARTITION"], lost))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bucket::catalogue::PointName;
    use tier::proto::{Journal, Point};

    use super::*;

    fn config(directory: &Path) -> BucketConfig {
        let properties = [("klamm.bucket.url", format!("file://{}", directory.display()))];
        BucketConfig::from_properties(&properties.into_iter().collect())
            .0
            .unwrap()
            .unwrap()
    }

    #[tokio::test]
    async fn a_check_advises_on_a_missing_directory_and_leaves_no_object() {
        let directory = tempfile::tempdir().unwrap();
        let config = config(&directory.path().join("bucket"));
        let bucket = bucket::open(&config, Vec::new()).unwrap();
        let report = check(&*bucket, &config, None).await;
        assert!(!report.ok && report.steps[0].advice.unwrap().contains("create or mount"));
        std::fs::create_dir(directory.path().join("bucket")).unwrap();
        let report = check(&*bucket, &config, None).await;
        assert!(report.ok && report.steps.len() == 7, "{report:?}");
        assert_eq!(bucket.list("").try_next().await, Ok(None));
        assert!(!check(&*bucket, &config, Some("unknown")).await.ok);
    }

    #[tokio::test]
    async fn missing_and_cut_objects_of_the_latest_point_are_named() {
        let directory = tempfile::tempdir().unwrap();
        let config = config(directory.path());
        let bucket = bucket::open(&config, Vec::new()).unwrap();
        let mut point = Point {
            snapshot: "g/snapshots/gone".into(),
            is_complete: true,
            ..Point::default()
        };
        for (name, size_bytes) in [("g/journals/whole", 3), ("g/journals/cut", 4)] {
            bucket.put(name, "abc".into()).await.unwrap();
            point.journals.push(Journal {
                name: name.into(),
                size_bytes,
                ..Journal::default()
            });
        }
        bucket
            .put(&PointName::format(&point, "g/points/a"), tier::encode(&point))
            .await
            .unwrap();
        let report = check(&*bucket, &config, None).await;
        let lost: Vec<_> = report
            .lost_objects
            .iter()
            .map(|lost| lost.row()[..2].join(" "))
            .collect();
        assert_eq!(
            lost,
            ["g/journals/cut 3 bytes instead of 4", "g/snapshots/gone missing"]
        );
        assert!(!report.ok);
    }
}
