//! What stands above the rows: the progress of a search, the state of live, and what the list lacks.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::list::{List, Phase};
use crate::messages::read::{Listing, Progress, Start};
use crate::messages::tail::ROWS_PER_SECOND;
use crate::messages::wish::{ALL, AT, LATE, Wish};
use crate::ui::{self, Tone, chart, format};

/// The most partitions whose progress is shown.
const BARS_MAX: usize = 96;
/// The most partitions that one note names.
const NAMED_MAX: usize = 12;
/// The most reasons for which partitions can't be read that get a note of their own.
const REASONS_MAX: usize = 3;

/// The figures of a search, which unfold to a bar for each partition.
pub(super) fn progress(list: &List<'_>) -> Markup {
    let listing = list.listing;
    let sum = |of: fn(&Progress) -> u64| listing.progress.iter().map(of).fold(0, u64::saturating_add);
    let whole = share(sum(|lane| lane.done), sum(|lane| lane.left));
    let is_stopped = list.is_paused();
    let mut lanes: Vec<&Progress> = listing.progress.iter().collect();
    if lanes.len() > BARS_MAX {
        lanes.sort_by_key(|lane| std::cmp::Reverse(lane.left));
    }
    html! {
        // A patch leaves an element open or closed, so the open one is another element.
        details.progress id=[is_stopped.then_some("search-paused")] open[is_stopped] {
            summary {
                strong { (headline(list)) }
                @if !lanes.is_empty() {
                    span.muted {
                        "Read " (format::plural(listing.scanned_records, "record")) ", "
                        (format::bytes(listing.scanned_bytes)) " in " (seconds(list))
                    }
                    span.share { (bar("All partitions", whole)) (percent(whole)) }
                }
            }
            ul {
                @for lane in lanes.iter().take(BARS_MAX) {
                    li {
                        span { "Partition " (lane.partition) }
                        span.muted { @if lane.left == 0 { "done" } @else { "at " (format::exact(lane.position)) } }
                        (bar(&format!("Partition {}", lane.partition), share(lane.done, lane.left)))
                    }
                }
                @if lanes.len() > BARS_MAX {
                    li.muted { "and " (format::exact(lanes.len() - BARS_MAX)) " with less left" }
                }
            }
        }
    }
}

/// The hits of all pages, and which of them this page has.
fn headline(list: &List<'_>) -> String {
    let (wish, listing) = (list.wish, list.listing);
    let (before, all) = (wish.origin.hits_before, wish.hits(listing));
    let hits = format::plural(all, if wish.rules.filter.is_search() { "hit" } else { "record" });
    let total = match list.phase {
        Phase::Waiting => return "Waiting for other searches".to_owned(),
        Phase::Reading => return format!("Searching: {hits}"),
        _ if list.is_paused() => return format!("Paused with {hits}"),
        _ if !wish.has_total(listing) => format!("{hits} or more"),
        _ if !listing.unchecked.is_empty() => format!("{hits} in what was read"),
        _ => hits,
    };
    match listing.hits() {
        here if here == 0 || here == all => total,
        here => {
            let (first, last) = (format::exact(before + 1), format::exact(before + here));
            format!("{total}, {first} to {last} on this page")
        }
    }
}

/// The status of a live list.
pub(in crate::messages) fn live_status(wish: &Wish, listing: &Listing, skipped: u64) -> Markup {
    html! {
        p.following {
            strong.running { "Live" }
            strong.held { "Holding still" }
            span.muted {
                @if skipped == 0 {
                    "New " @if wish.is_search() { "hits" } @else { "records" } " appear at the top."
                } @else if wish.is_search() {
                    (format::plural(skipped, "record")) " skipped: too many to search or to show."
                } @else {
                    (format::plural(skipped, "record")) " skipped: live shows at most " (ROWS_PER_SECOND) " a second."
                }
                @if wish.is_search() && listing.next().is_some() { " Stop live to search further back." }
            }
        }
        (notes(wish, listing))
    }
}

/// Says which records the list can't have (LISTING-3).
pub(super) fn notes(wish: &Wish, listing: &Listing) -> Markup {
    let mut by_reason: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (partition, reason) in &listing.troubles {
        let is_named = by_reason.len() < REASONS_MAX || by_reason.contains_key(reason.as_str());
        let reason = if is_named { reason.as_str() } else { "for other reasons" };
        by_reason.entry(reason).or_default().push(*partition);
    }
    let held_back = listing.held_back.values().copied().fold(0, u64::saturating_add);
    let unchecked = listing.unchecked.values().copied().fold(0, u64::saturating_add);
    html! {
        (understood(wish))
        @for (count, noun, needs_json) in wish.rules.filter.gaps(listing.unread) {
            (ui::note(Tone::Warning, html! {
                (format::plural(count, noun)) @if count == 1 { " is" } @else { " are" }
                @if needs_json { "n't JSON, so the search can't look at fields there. " }
                @else { " binary, so the search can miss numbers and names there. " }
                "A schema registry, or “Show as” among the options, may help."
            }))
        }
        @for (reason, partitions) in by_reason {
            (ui::note(Tone::Bad, html! {
                "The list lacks records of " (named(&partitions)) ": " (format::prose(reason.trim_end_matches('.'))) "."
            }))
        }
        @if let Some(label) = &listing.undecoded {
            (ui::note(Tone::Warning, html! {
                "Some records are shown and searched as bytes"
                @if let Some(id) = label.id { ". Schema " (id.to_string()) } ": "
                (format::prose(label.failure.as_deref().unwrap_or_default()))
            }))
        }
        @if unchecked > 0 {
            (ui::note(Tone::Warning, html! {
                "Reading ends where the timestamps have stayed after the end time. The " (format::plural(unchecked, "later offset"))
                " of " (named(&Vec::from_iter(listing.unchecked.keys().copied()))) " may have records that arrived late. "
                a href=(wish.url.without(AT).with(LATE, 1)) { "Read them too" }
            }))
        }
        @if held_back > 0 {
            (ui::note(Tone::Accent, html! {
                "An open transaction holds back the last " (format::plural(held_back, "offset")) " of "
                (named(&Vec::from_iter(listing.held_back.keys().copied()))) ". "
                a href=(wish.url.without(AT).with(ALL, 1)) { "Show uncommitted records" }
            }))
        }
    }
}

fn understood(wish: &Wish) -> Markup {
    let filter = &wish.rules.filter;
    html! {
        @if filter.is_search() {
            p.understood {
                span.muted { "Understood as: " } (format::name(&filter.meaning()))
                @if !filter.partitions.is_empty() { ", in " (named(&Vec::from_iter(filter.partitions.iter().copied()))) }
                ". "
                @if let Some(hint) = filter.hint() { span.muted { (format::prose(&format::name(&hint))) } }
            }
        }
        @if let Some(until) = wish.until() {
            p.understood.muted {
                "Records with a timestamp "
                @if let Start::Time(since) = wish.start { "from " (format::exact_time(since)) " " }
                "up to " (format::exact_time(until)) "."
            }
        }
    }
}

fn named(partitions: &[i32]) -> String {
    let numbers = Vec::from_iter(partitions.iter().take(NAMED_MAX).map(i32::to_string)).join(", ");
    match partitions.len() {
        1 => format!("partition {numbers}"),
        count if count <= NAMED_MAX => format!("partitions {numbers}"),
        count => format!("partitions {numbers} and {} more", format::exact(count - NAMED_MAX)),
    }
}

fn seconds(list: &List<'_>) -> String {
    match list.elapsed.as_millis() {
        ms @ ..1000 => format!("{ms} ms"),
        _ => format!("{:.1} s", list.elapsed.as_secs_f64()),
    }
}

fn share(done: u64, left: u64) -> f64 {
    if left == 0 {
        1.0
    } else {
        done as f64 / (done as f64 + left as f64)
    }
}

/// Rounds down, so that 100 % means all.
fn percent(share: f64) -> String {
    format!("{} %", (share * 100.0).floor())
}

fn bar(name: &str, share: f64) -> Markup {
    chart::bar(&format!("{name}: {} read", percent(share)), &[(share, Tone::Accent)])
}
