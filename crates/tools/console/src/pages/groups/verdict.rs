//! What the overview says about the groups.

use admin::groups::Cause;
use maud::{Markup, html};

use super::cells::lag_time;
use super::list::link;
use crate::sampler::Snapshot;
use crate::sampler::groups::Group;
use crate::ui::{self, Tone, format};
use crate::url::Url;

/// The overview names this many groups.
const NAMED_MAX: usize = 4;

/// The groups that need care, by the kind of their cause.
fn troubled(snapshot: &Snapshot) -> Vec<(&Group, &Cause)> {
    let groups = snapshot.groups.iter().flatten().flat_map(|sample| &sample.all);
    let mut troubled = Vec::from_iter(groups.filter_map(|group| Some((group, group.diagnosis.needs_care()?))));
    troubled.sort_by_key(|(_, cause)| cause.kind);
    troubled
}

/// The stopped groups. The one that has stopped last comes first, so that abandoned groups don't hide a crash.
pub(crate) fn stopped(snapshot: &Snapshot) -> Vec<&Group> {
    let groups = snapshot.groups.iter().flatten().flat_map(|sample| &sample.all);
    let mut stopped = Vec::from_iter(groups.filter(|group| group.is_stopped()));
    stopped.sort_by_key(|group| group.lag);
    stopped
}

/// The sentence for a cluster whose brokers are well. `None` if its groups are well or only stopped.
pub(crate) fn verdict(snapshot: &Snapshot) -> Option<(Tone, String)> {
    let but = |tone: Tone, text: &str| Some((tone, format!("The brokers are healthy, but {text}.")));
    let is_behind = |group: &Group| !group.is_stopped() && (group.diagnosis.is_behind || group.trend.is_bad());
    match (troubled(snapshot).len(), &snapshot.groups) {
        (1, _) => but(Tone::Warning, "1 group has a problem"),
        (count @ 2.., _) => but(Tone::Warning, &format!("{} groups have problems", format::exact(count))),
        (_, Some(Ok(sample))) if sample.is_described && sample.problem.is_none() => {
            match sample.all.iter().filter(|group| is_behind(group)).count() {
                0 => None,
                1 => but(Tone::Plain, "1 group is behind"),
                count => but(Tone::Plain, &format!("{} groups are behind", format::exact(count))),
            }
        }
        _ => but(Tone::Plain, "not all groups are checked yet"),
    }
}

/// One line with links to the groups that need care, and one for the stopped groups.
pub(crate) fn needing_care(snapshot: &Snapshot) -> Markup {
    let troubled = troubled(snapshot).into_iter();
    let troubled = troubled.map(|(group, cause)| html! { (link(group, "")) " (" (cause.kind.label()) ")" });
    let stopped = stopped(snapshot).into_iter();
    let stopped = stopped.map(|group| html! { (link(group, "")) " (" (format::or_dash(group.lag.map(lag_time))) ")" });
    html! {
        (line(Tone::Warning, "Groups: ", troubled))
        (line(Tone::Plain, "Stopped, with records waiting: ", stopped))
    }
}

fn line(tone: Tone, label: &str, groups: impl ExactSizeIterator<Item = Markup>) -> Markup {
    let count = groups.len();
    let line = html! {
        (label)
        @for (index, group) in groups.take(NAMED_MAX).enumerate() { @if index > 0 { ", " } (group) }
        @if count > NAMED_MAX {
            " and " a href=(Url::parse("/groups?sort=trend")) { (format::exact(count - NAMED_MAX)) " more" }
        }
    };
    html! { @if count > 0 { (ui::note(tone, line)) } }
}
