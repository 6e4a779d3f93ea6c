//! Reads the hits of a list from its first page on, and joins them to a file.

use std::sync::Arc;

use bytes::Bytes;
use http_server::Purpose;
use tokio::time::Instant;

use super::csv;
use super::sheet::{Sheet, room_bytes};
use crate::messages::read::{Counting, Direction, Listing};
use crate::messages::row::Standing;
use crate::messages::wish::{AT, Mistake, SCAN_BYTES, SCAN_TIME, Wish};
use crate::problem::{Answer, Problem};
use crate::visit::Visit;

/// The parameter that asks for the hits as a file: `jsonl` or `csv`.
pub(crate) const FORMAT: &str = "format";
/// The most records of a file.
pub(crate) const ROWS_MAX: usize = 10_000;

/// The file's name and bytes. The name says what the file lacks, because `klamm produce` takes only records as lines.
pub(crate) async fn hits(visit: &Visit) -> Answer<(String, Bytes)> {
    let Some(ending @ ("jsonl" | "csv")) = visit.url.get(FORMAT) else {
        return Err(Problem::missing("The formats are jsonl and csv."));
    };
    let mut wish = Wish::of(&visit.url.without(AT)).map_err(|mistake| match mistake {
        Mistake::Search(text) | Mistake::Start(text) => Problem::missing(text),
        Mistake::NoStart(title, _) => Problem::missing(format!("{title}.")),
    })?;
    let memory = &visit.viewer.share.memory;
    let sheet = Arc::new(Sheet::new(
        &wish.topic,
        ending == "csv",
        Arc::clone(&wish.rules.columns),
        room_bytes(memory),
    ));
    wish.rules.rows_max = ROWS_MAX;
    wish.rules.counting = Counting::Never;
    wish.rules.sheet = Some(Arc::clone(&sheet));
    let _turn = wish.turn(&visit.viewer).await;
    let _rows = memory.reserve(Purpose::Rows, room_bytes(memory)).await?;
    let mut reader = wish.open(wish.leaders(&visit.viewer).await?).await;
    reader.read(SCAN_TIME, Instant::now() + SCAN_TIME, SCAN_BYTES).await?;
    let mut listing = reader.finish();
    // Written again in the opposite order, a key would end with its oldest value.
    if wish.rules.direction == Direction::Backward {
        listing.rows.reverse();
    }
    let (mut name, mut bytes) = (wish.topic.clone(), sheet.head().into_bytes());
    let lines = listing.rows.iter().filter_map(|row| row.line.as_ref());
    // The rest is for the line that says what is missing.
    bytes.reserve_exact(lines.clone().map(Bytes::len).sum::<usize>() + 1024);
    let room = memory.reserve(Purpose::Work, bytes.capacity()).await?;
    for line in lines {
        bytes.extend_from_slice(line);
    }
    if listing.rows.iter().any(|row| row.standing != Standing::Committed) {
        name.push_str("-with-uncommitted");
    }
    let lacks = lacks(&listing, sheet.is_full());
    if !lacks.is_empty() {
        name = format!("{name}-incomplete-{}", lacks.join("-").replace(' ', "-"));
        if ending == "csv" {
            bytes.extend(csv::line([format!("This file is incomplete: {}", lacks.join(", "))]).bytes());
        }
    }
    Ok((format!("{name}.{ending}"), room.attach(Bytes::from(bytes))))
}

/// The reasons for which hits may be missing.
fn lacks(listing: &Listing, is_full: bool) -> Vec<&'static str> {
    let has_more = !is_full && listing.next().is_some();
    let is_unread = !listing.unread.is_empty() || listing.rows.iter().any(|row| row.content.is_err());
    let reasons = [
        (is_full, "size limit"),
        (has_more && listing.rows.len() == ROWS_MAX, "record limit"),
        (has_more && listing.rows.len() < ROWS_MAX, "search limit"),
        (!listing.troubles.is_empty(), "unreadable partitions"),
        (is_unread, "unreadable records"),
        (!listing.held_back.is_empty(), "open transaction"),
        (!listing.unchecked.is_empty(), "late records unchecked"),
    ];
    reasons
        .into_iter()
        .filter_map(|(applies, reason)| applies.then_some(reason))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::read::Progress;

    #[test]
    fn a_file_is_complete_only_if_all_was_read() {
        let mut listing = Listing::default();
        assert!(lacks(&listing, false).is_empty());
        listing.progress.push(Progress {
            partition: 0,
            position: 5,
            done: 5,
            left: 1,
            counted: 0,
        });
        assert_eq!(lacks(&listing, true), ["size limit"]);
        listing.troubles.insert(1, "offline".to_owned());
        assert_eq!(lacks(&listing, false), ["search limit", "unreadable partitions"]);
        listing.unchecked.insert(0, 5);
        assert_eq!(lacks(&listing, false).pop(), Some("late records unchecked"));
    }
}
