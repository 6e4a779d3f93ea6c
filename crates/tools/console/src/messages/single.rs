//! One record, named by `record=PARTITION-OFFSET`: its side panel, and its download.

use bytes::Bytes;
use maud::{Markup, html};

use super::export::{FORMAT, hits};
use super::framing::{Format, guess};
use super::read::{Stored, on_scanner, read_record};
use super::readable::Readable;
use super::show_as::ShowAs;
use super::view;
use crate::problem::{Answer, Problem};
use crate::shares::{Place, Work};
use crate::ui;
use crate::url::RECORD;
use crate::visit::Visit;

/// The bytes of a download, which keep its place until they are sent.
struct Download {
    bytes: Bytes,
    _place: Place,
}

impl AsRef<[u8]> for Download {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The side panel, if the URL names a record of a topic.
pub(crate) async fn panel(visit: &Visit) -> Option<Markup> {
    visit.url.get(RECORD).filter(|_| visit.url.path() == "/topic")?;
    let shown = async {
        let share = &visit.viewer.share;
        let _place = share.take(Work::Panel).await;
        let (visit, stored) = (visit.clone(), stored(visit).await?);
        let decoder = visit.viewer.decoder().await?;
        on_scanner(share, 0, move |_room| {
            let readable = Readable::shown(stored.record.clone(), Some(&decoder), ShowAs::of(&visit.url));
            view::record_panel(&visit, &stored, &readable)
        })
        .await
    };
    let failed = |problem| ui::panel(&visit.url, "Record", html! {}, problem);
    Some(shown.await.unwrap_or_else(failed))
}

/// The file name and the bytes of a record's value, of its key with `part=key`, or of a header with `header=INDEX`.
/// With `format`, the file has the hits of a list.
pub(crate) async fn download(visit: &Visit) -> Answer<(String, Bytes)> {
    let place = visit.viewer.share.take(Work::Download).await;
    if visit.url.get(FORMAT).is_some() {
        let (name, bytes) = Box::pin(hits(visit)).await?;
        return Ok((name, Bytes::from_owner(Download { bytes, _place: place })));
    }
    let stored = stored(visit).await?;
    let record = &stored.record;
    let (part, bytes) = match (visit.url.get("header"), visit.url.get("part")) {
        (Some(index), _) => {
            let header = index.parse().ok().and_then(|index| record.headers.iter().nth(index));
            let header = header.ok_or_else(|| Problem::missing("The record has no such header."))?;
            (format!("header-{index}"), header.value)
        }
        (None, Some("key")) => ("key".to_owned(), record.key.clone()),
        (None, _) => ("value".to_owned(), record.value.clone()),
    };
    let bytes = bytes.ok_or_else(|| Problem::missing(format!("The record's {part} is null.")))?;
    let ending = match guess(&bytes) {
        (None, Format::Json, _) => "json",
        (None, Format::Text, _) => "txt",
        _ => "bin",
    };
    // The topic exists, so its name has only letters, digits, dots, underscores and dashes.
    let topic = visit.url.get("name").unwrap_or_default();
    let name = format!("{topic}-{}-{}-{part}.{ending}", stored.partition, record.offset.0);
    let bytes = stored.room.attach(bytes);
    Ok((name, Bytes::from_owner(Download { bytes, _place: place })))
}

/// The record at `PARTITION-OFFSET`, for a dialog.
pub(crate) async fn record_at(visit: &Visit, topic: &str, place: &str) -> Answer<Stored> {
    let (partition, offset) = place_in(place).ok_or_else(|| Problem::missing("The link names no record."))?;
    let _place = visit.viewer.share.take(Work::Panel).await;
    read_record(&visit.viewer, topic, partition, offset).await
}

async fn stored(visit: &Visit) -> Answer<Stored> {
    let place = visit.url.get(RECORD).and_then(place_in);
    let (topic, (partition, offset)) = visit.url.get("name").zip(place).ok_or_else(|| {
        Problem::missing("A link to a record needs its topic, partition and offset, as in `name=orders&record=0-1200`.")
    })?;
    read_record(&visit.viewer, topic, partition, offset).await
}

fn place_in(text: &str) -> Option<(i32, i64)> {
    let (partition, offset) = text.split_once('-')?;
    Some((
        partition.parse().ok()?,
        offset.parse().ok().filter(|offset| *offset >= 0)?,
    ))
}
