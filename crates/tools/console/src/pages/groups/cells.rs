//! A group's state, lag and trend, each small enough for a cell.

use admin::groups::{CauseKind, ListedGroup};
use maud::{Markup, html};

use crate::sampler::groups::{History, Lag, Precision, Trend};
use crate::ui::{self, Tone, chart, format};

/// A sparkline covers the sampled time within these limits.
const SPARKLINE_MIN_MS: i64 = 2_000;
const SPARKLINE_MAX_MS: i64 = 300_000;
const SPARKLINE_POINTS: i64 = 20;

/// The lag in time: `4 min`, `≈ 4 min` for an estimate, `≥ 4 min` for a lower bound.
pub(crate) fn lag_time(lag: Lag) -> Markup {
    let (sign, source) = match lag.precision {
        Precision::Exact => ("", "The age of the next unread record"),
        Precision::About => ("≈ ", "Estimated from sampled offsets"),
        Precision::AtLeast => ("≥ ", "A lower bound"),
    };
    html! {
        @if lag == Lag::UNKNOWN {
            span.muted title="There is no committed offset, or the partition is offline" { "–" }
        } @else if lag.records == 0 {
            span.muted { "none" }
        } @else {
            span title={ (source) ". The lag is " (format::plural(lag.records, "record")) "." } {
                @match (lag.age_ms, lag.precision) {
                    (0..1_000, Precision::AtLeast) => span.muted { "unknown" },
                    (0..1_000, _) => "< 1 s",
                    (age_ms, _) => { (sign) (duration(age_ms)) },
                }
            }
        }
    }
}

/// The lag in records.
pub(in crate::pages) fn lag_records(lag: Lag) -> Markup {
    match lag.records {
        _ if lag == Lag::UNKNOWN => html! { span.muted { "–" } },
        0 => html! { span.muted { "0" } },
        records => format::count(i64::try_from(records).unwrap_or(i64::MAX)),
    }
}

/// The trend in words.
pub(in crate::pages) fn trend(trend: Trend) -> Markup {
    let text = match trend {
        Trend::Unknown => return html! { span.muted title="A trend needs a few commits" { "–" } },
        Trend::Idle => "idle".to_owned(),
        Trend::KeepsUp => "keeps up".to_owned(),
        Trend::CatchesUp { in_ms } => format!("catches up in {}", duration(in_ms.max(1_000))),
        Trend::Steady => "stays behind".to_owned(),
        Trend::FallsBehind => "falling behind".to_owned(),
        Trend::Held(cause) => cause.label().to_owned(),
        Trend::Stalled { for_ms: 0..5_000, .. } => "stalled".to_owned(),
        Trend::Stalled { for_ms, is_lower_bound } => {
            let sign = if is_lower_bound { "≥ " } else { "" };
            format!("stalled for {sign}{}", duration(for_ms))
        }
    };
    let tone = tone(trend);
    html! { span.trend.(tone.class()) { @if tone >= Tone::Warning { (tone.icon()) } (text) } }
}

/// The lag in records over the last minutes.
pub(super) fn sparkline(history: &History, trend: Trend) -> Markup {
    let span_ms = history.sampled_ms().clamp(SPARKLINE_MIN_MS, SPARKLINE_MAX_MS);
    let series = history.series(span_ms, SPARKLINE_POINTS, Lag::known_records);
    let values: Vec<_> = series.into_iter().map(|(_, value)| value).collect();
    chart::sparkline(&values, tone(trend).max(Tone::Accent))
}

/// Kafka's name for the group's state.
pub(in crate::pages) fn state(group: &ListedGroup) -> Markup {
    let tone = match group.state.as_str() {
        "Stable" => Tone::Good,
        "NotReady" => Tone::Warning,
        _ if group.is_empty() => Tone::Plain,
        _ => Tone::Accent,
    };
    ui::badge(tone, format::name(&group.state))
}

/// The group's type. A classic group of other clients than consumers also has its protocol, as in `classic (connect)`.
pub(in crate::pages) fn kind(group: &ListedGroup) -> String {
    let (kind, protocol) = (format::name(&group.kind), format::name(&group.protocol));
    if kind == "classic" && !["", "consumer"].contains(&protocol.as_ref()) {
        format!("{kind} ({protocol})")
    } else {
        kind.into_owned()
    }
}

/// A length of time from a lag or a setting.
pub(in crate::pages) fn duration(ms: u64) -> String {
    format::duration(i64::try_from(ms).unwrap_or(i64::MAX))
}

fn tone(trend: Trend) -> Tone {
    match trend {
        Trend::Unknown | Trend::Idle | Trend::KeepsUp | Trend::Steady | Trend::Held(CauseKind::NoMembers) => {
            Tone::Plain
        }
        Trend::CatchesUp { .. } => Tone::Good,
        Trend::FallsBehind | Trend::Stalled { .. } | Trend::Held(_) => Tone::Warning,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The markup without its tags.
    fn text(markup: &Markup) -> String {
        markup.0.split(['<', '>']).step_by(2).map(str::trim).collect()
    }

    #[test]
    fn an_estimate_and_a_lower_bound_never_look_exact() {
        for (age_ms, records, precision, expected) in [
            (240_000, 7, Precision::Exact, "4 min"),
            (240_000, 7, Precision::About, "≈ 4 min"),
            (240_000, 7, Precision::AtLeast, "≥ 4 min"),
            (300, 7, Precision::About, "&lt; 1 s"),
            (300, 7, Precision::AtLeast, "unknown"),
            (0, 0, Precision::Exact, "none"),
            (0, 0, Precision::AtLeast, "–"),
        ] {
            let lag = Lag {
                age_ms,
                records,
                precision,
            };
            assert_eq!(text(&lag_time(lag)), expected);
        }
    }

    #[test]
    fn a_stall_that_began_before_the_samples_is_a_lower_bound() {
        let stalled = |for_ms, is_lower_bound| text(&trend(Trend::Stalled { for_ms, is_lower_bound }));
        assert_eq!(stalled(720_000, false), "stalled for 12 min");
        assert_eq!(stalled(720_000, true), "stalled for ≥ 12 min");
        assert_eq!(stalled(0, true), "stalled");
    }
}
