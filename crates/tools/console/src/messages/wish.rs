//! The list that a URL asks for.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use super::bookmark::Bookmark;
use super::columns::Column;
use super::read::{Counting, Leaders, Listing, Reader, Rules, Start};
use super::search::Filter;
use super::show_as::ShowAs;
use crate::problem::{Answer, Problem};
use crate::shares::{Place, Work};
use crate::ui::zone::{self, ZONE};
use crate::url::Url;
use crate::viewer::Viewer;

/// The parameter with the search.
pub(super) const SEARCH: &str = "q";
/// The parameter with the kind of start: `oldest`, `offset` or `time`. Without it, the newest records come first.
pub(super) const FROM: &str = "from";
/// The parameter with the offset or the time.
pub(super) const START: &str = "start";
/// The parameter with the end time.
pub(super) const UNTIL: &str = "until";
/// The parameter that reads each partition to its end, however far that is after the end time.
pub(super) const LATE: &str = "late";
/// The parameter with the fields that get a column.
pub(super) const COLUMNS: &str = "columns";
/// The parameter with the bookmark of a later page.
pub(super) const AT: &str = "at";
/// The parameter that turns live on.
pub(super) const LIVE: &str = "live";
/// The parameter that adds the records of aborted and open transactions.
pub(super) const ALL: &str = "all";
/// The parameter with which a browser without script waits for the whole search.
pub(super) const WAIT: &str = "wait";

/// The timestamps of a list without a start time and an end time.
pub(super) const ALL_TIMES: RangeInclusive<i64> = i64::MIN..=i64::MAX;
/// The rows of a page.
const PAGE_ROWS: usize = 50;
/// A scan stops after this time, so that a search that nobody watches doesn't load the cluster.
pub(super) const SCAN_TIME: Duration = Duration::from_secs(10);
/// A scan stops after this many bytes, fetched or decompressed.
pub(super) const SCAN_BYTES: u64 = 1 << 30;

/// Why a URL names no list, in sentences for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Mistake {
    Search(String),
    Start(String),
    /// The user has yet to enter an offset or a time. This has a title and a hint.
    NoStart(&'static str, &'static str),
}

/// A valid request for a list.
#[derive(Debug, Clone)]
pub(super) struct Wish {
    /// The page, without an overlay.
    pub(super) url: Url,
    pub(super) topic: String,
    pub(super) rules: Rules,
    pub(super) start: Start,
    pub(super) origin: Bookmark,
    pub(super) is_live: bool,
}

impl Wish {
    /// Reads the URL.
    pub(super) fn of(url: &Url) -> Result<Self, Mistake> {
        let mut start = start_of(url)?;
        let origin = url.get(AT).unwrap_or_default().parse::<Bookmark>();
        let origin = origin.map_err(|()| Mistake::Start("The position in this link is damaged.".to_owned()))?;
        let filter = Filter::parse(url.get(SEARCH).unwrap_or_default()).map_err(Mistake::Search)?;
        let until = url.get(UNTIL).map(|text| time_of(url, text, "The end")).transpose()?;
        let since = if let Start::Time(time) = start { time } else { i64::MIN };
        let times = origin.times.clone().unwrap_or(since..=until.unwrap_or(i64::MAX));
        if times.is_empty() {
            return Err(Mistake::Start("The end is before the start.".to_owned()));
        }
        if let Start::Time(time) = &mut start {
            *time = *times.start();
        }
        let is_counted = is_search(&filter, &times) && origin.total.is_none() && !is_live(url);
        let rules = Rules {
            direction: start.direction(),
            counting: if is_counted {
                Counting::AfterPage
            } else {
                Counting::Never
            },
            filter: Arc::new(filter),
            times,
            shows_uncommitted: url.get(ALL).is_some(),
            rows_max: PAGE_ROWS,
            decoder: None,
            show_as: ShowAs::of(url),
            columns: Column::parse_all(url.get(COLUMNS).unwrap_or_default())
                .map_err(Mistake::Start)?
                .into(),
            sheet: None,
        };
        Ok(Self {
            url: url.page().without(WAIT),
            topic: url.get("name").unwrap_or_default().to_owned(),
            origin,
            is_live: is_live(url),
            rules,
            start,
        })
    }

    /// Whether the list has terms or a whole time range. It then has a total.
    pub(super) fn is_search(&self) -> bool {
        is_search(&self.rules.filter, &self.rules.times)
    }

    /// The end time.
    pub(super) fn until(&self) -> Option<i64> {
        Some(*self.rules.times.end()).filter(|end| *end < i64::MAX)
    }

    /// The hits that are known on all pages together. A list that has grown since its first page has more than it counted.
    pub(super) fn hits(&self, listing: &Listing) -> u64 {
        let found = self.origin.hits_before + listing.hits() + listing.counted();
        let counted = self.origin.total.filter(|_| listing.has_offsets_left());
        found.max(counted.unwrap_or(0))
    }

    /// Whether [`Wish::hits`] has all hits that the list's pages will show.
    pub(super) fn has_total(&self, listing: &Listing) -> bool {
        let is_counted = self.origin.total.is_some() || !listing.has_offsets_left();
        is_counted && !listing.progress.is_empty() && listing.troubles.is_empty() && listing.uncounted_batches == 0
    }

    /// The link to the page after `listing`.
    pub(super) fn next(&self, listing: &Listing) -> Option<Url> {
        let bookmark = Bookmark {
            cursor: listing.next()?,
            hits_before: self.origin.hits_before + listing.hits(),
            total: self.has_total(listing).then(|| self.hits(listing)),
            times: Some(self.rules.times.clone()).filter(|times| *times != ALL_TIMES),
        };
        Some(self.url.with(AT, bookmark))
    }

    /// Waits until a search may run. Other lists needn't wait.
    pub(super) async fn turn(&self, viewer: &Viewer) -> Option<Place> {
        if self.is_search() {
            Some(viewer.share.take(Work::Search).await)
        } else {
            None
        }
    }

    /// Finds the topic's leaders, and checks that it has the partitions that the search names.
    pub(super) async fn leaders(&self, viewer: &Arc<Viewer>) -> Answer<Leaders> {
        let leaders = Leaders::find(viewer, &self.topic).await?;
        let known = leaders.partitions();
        match self.rules.filter.partitions.iter().find(|named| !known.contains(named)) {
            Some(unknown) => Err(Problem::missing(format!(
                "The topic has no partition {unknown}. Its last one is {}.",
                known.last().unwrap_or(&0)
            ))),
            None => Ok(leaders),
        }
    }

    /// Finds the offsets at which the list starts.
    pub(super) async fn open(&self, leaders: Leaders) -> Reader {
        let until = self.until().filter(|_| self.url.get(LATE).is_none());
        Reader::open(
            leaders,
            self.rules.clone(),
            self.start,
            until,
            self.origin.cursor.clone(),
        )
        .await
    }
}

fn is_search(filter: &Filter, times: &RangeInclusive<i64>) -> bool {
    filter.is_search() || (*times.start() > i64::MIN && *times.end() < i64::MAX)
}

/// Whether new records are added as they arrive. Only the first page of the newest records can be live.
pub(super) fn is_live(url: &Url) -> bool {
    url.get(LIVE).is_some() && [FROM, UNTIL, AT].iter().all(|key| url.get(key).is_none())
}

fn time_of(url: &Url, text: &str, subject: &str) -> Result<i64, Mistake> {
    zone::parse(text.trim(), url.get(ZONE)).map_err(|why| Mistake::Start(format!("{subject} isn't a time: {why}.")))
}

fn start_of(url: &Url) -> Result<Start, Mistake> {
    match (url.get(FROM), url.get(START).map(str::trim)) {
        (Some("oldest"), _) => Ok(Start::Oldest),
        (Some("offset"), None) => Err(Mistake::NoStart(
            "Enter an offset",
            "Each partition starts there. With -100, each starts 100 before its end. To read only one, search for \
             partition:3.",
        )),
        (Some("offset"), Some(text)) => {
            let mistake = |_| Mistake::Start("An offset is a whole number, as in 1200 or -100.".to_owned());
            text.replace(',', "").parse().map(Start::Offset).map_err(mistake)
        }
        (Some("time"), None) => Err(Mistake::NoStart(
            "Enter a time",
            "Give an age, as in 10m or 2h, or a time, as in 15:00 or 2026-01-31 12:00. A time is in the zone beside \
             the field, unless it ends with one such as +01:00.",
        )),
        (Some("time"), Some(text)) => zone::parse_start(text, url.get(ZONE))
            .map(Start::Time)
            .map_err(|why| Mistake::Start(format!("The start isn't a time: {why}."))),
        _ => Ok(Start::Newest),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wish(query: &str) -> Result<Wish, Mistake> {
        Wish::of(&Url::parse(&format!("/topic?name=a&{query}")))
    }

    #[test]
    fn a_later_page_keeps_the_times_and_the_total_of_the_first() {
        let first = wish("from=time&start=2h&until=1h").unwrap();
        let mut listing = Listing::default();
        listing.progress.push(crate::messages::read::Progress {
            partition: 0,
            position: 9,
            done: 9,
            left: 0,
            counted: 7,
        });
        let second = Wish::of(&first.next(&listing).unwrap().with(START, "3h")).unwrap();
        assert_eq!((second.start, &second.rules.times), (first.start, &first.rules.times));
        assert_eq!((second.origin.total, second.rules.counting), (Some(7), Counting::Never));
    }

    #[test]
    fn the_url_names_the_start() {
        for (query, start, is_live) in [
            ("from=&start=5&live=1", Start::Newest, true),
            ("at=5&live=1", Start::Newest, false),
            ("until=1h&live=1", Start::Newest, false),
            ("from=oldest&live=1", Start::Oldest, false),
            ("from=offset&start=1,200", Start::Offset(1200), false),
            ("from=time&start=1970-01-02", Start::Time(86_400_000), false),
        ] {
            assert_eq!(
                wish(query).map(|it| (it.start, it.is_live)),
                Ok((start, is_live)),
                "{query}"
            );
        }
        for query in [
            "from=offset",
            "from=time",
            "from=time&start=soon",
            "at=x",
            "at=5_x",
            "until=soon",
            "from=time&start=1h&until=2h",
            "q=key:",
        ] {
            wish(query).unwrap_err();
        }
    }
}
