//! Charts as SVG. They fill the width that they get, without script and without styles in attributes.
//!
//! The axis starts at zero, and a missing sample is a gap.

use std::fmt::Write as _;

use maud::{Markup, Render, html};

use super::{Tone, format};

/// The width and height of the plot's own coordinates.
const PLOT: f64 = 1000.0;
/// The pixels above the plot, for the top label.
const ABOVE: u16 = 18;
/// The pixels below the plot, for the times.
const BELOW: u16 = 20;

/// What a chart's values count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Records,
    RecordsPerSecond,
    Milliseconds,
}

impl Unit {
    fn show(self, value: f64) -> String {
        match self {
            Self::Records => format::short(value.round()),
            Self::RecordsPerSecond => format!("{}/s", format::short(value)),
            Self::Milliseconds => format::duration(value as i64),
        }
    }

    /// The round value at the top of the axis. Its half is round, too.
    fn top(self, largest: f64) -> f64 {
        let steps = [86_400_000.0, 3_600_000.0, 60_000.0, 1_000.0];
        let step = match self {
            Self::Milliseconds => steps.into_iter().find(|step| largest > *step).unwrap_or(1_000.0),
            Self::RecordsPerSecond if largest > 0.0 && largest < 1.0 => 0.1,
            Self::Records | Self::RecordsPerSecond => 1.0,
        };
        let half = (largest / step / 2.0).max(1.0);
        let magnitude = 10_f64.powf(half.log10().floor());
        2.0 * step * magnitude * (half / magnitude).ceil()
    }
}

/// A line over time, with the area below it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Chart<'a> {
    label: &'a str,
    unit: Unit,
    points: &'a [(i64, Option<f64>)],
    height: u16,
    /// The points up to this time come from another source, which the text names.
    earlier: Option<(i64, &'a str)>,
}

impl<'a> Chart<'a> {
    /// A chart of `points`, each a time in ms and a value, the oldest first. The last one counts as now.
    pub(crate) fn new(label: &'a str, unit: Unit, points: &'a [(i64, Option<f64>)]) -> Self {
        Self {
            label,
            unit,
            points,
            height: 160,
            earlier: None,
        }
    }

    /// Sets the height in pixels, with the labels.
    pub(crate) fn height(self, height: u16) -> Self {
        Self { height, ..self }
    }

    /// Labels the part up to `until_ms`, for example "by record time".
    pub(crate) fn earlier(mut self, until_ms: i64, label: &'a str) -> Self {
        self.earlier = Some((until_ms, label));
        self
    }
}

impl Render for Chart<'_> {
    fn render(&self) -> Markup {
        let first = self.points.first().map_or(0, |point| point.0);
        let span = self.points.last().map_or(0, |point| point.0 - first).max(1);
        let x = |ms: i64| ((ms - first) as f64 / span as f64).clamp(0.0, 1.0);
        let top = self.unit.top(largest(self.points.iter().map(|point| point.1)));
        let places = self.points.iter().map(|(ms, value)| Some((x(*ms), (*value)? / top)));
        let plot_height = self.height.saturating_sub(ABOVE + BELOW);
        let known = self.points.iter().filter_map(|(ms, value)| Some((*ms, (*value)?)));
        let cursor: Vec<_> = known
            .map(|(ms, value)| ((x(ms) * PLOT) as i32, ms, self.unit.show(value)))
            .collect();
        let latest = cursor.last().map_or("no samples yet", |point| point.2.as_str());
        let ago = |ms: i64| format!("{} ago", format::duration((ms + 500) / 1000 * 1000));
        html! {
            svg.chart width="100%" height=(self.height) role="img" aria-label={ (self.label) ": " (latest) }
                data-points=(serde_json::to_string(&cursor).unwrap_or_default()) {
                @for half in 0..3 {
                    @let y = ABOVE + plot_height * (2 - half) / 2;
                    line.grid x1="0" x2="100%" y1=(y) y2=(y) {}
                    text x="-8" y=(y + 4) text-anchor="end" {
                        @if half == 0 { "0" } @else { (self.unit.show(top * f64::from(half) / 2.0)) }
                    }
                }
                svg y=(ABOVE) width="100%" height=(plot_height) viewBox="0 0 1000 1000" preserveAspectRatio="none" {
                    (curve(places))
                }
                @if let Some((until, label)) = self.earlier.filter(|(until, _)| x(*until) > 0.35) {
                    @let at = format!("{:.1}%", x(until) * 100.0);
                    line.grid.border x1=(at) x2=(at) y1="2" y2=(ABOVE + plot_height) {}
                    text x=(at) dx="-6" y=(ABOVE - 5) text-anchor="end" { (label) }
                }
                @if self.points.len() > 1 {
                    text x="0" y=(self.height - 4) { (ago(span)) }
                    text x="50%" y=(self.height - 4) text-anchor="middle" { (ago(span / 2)) }
                    text x="100%" y=(self.height - 4) text-anchor="end" { "now" }
                }
            }
        }
    }
}

/// A small line without axes, for a row or a figure. The number beside it says what it shows.
pub(crate) fn sparkline(values: &[Option<f64>], tone: Tone) -> Markup {
    let top = largest(values.iter().copied());
    let last = values.len().saturating_sub(1).max(1) as f64;
    let place = |(index, value): (usize, &Option<f64>)| Some((index as f64 / last, (*value)? / top.max(0.01)));
    let tone = if top > 0.0 { tone.class() } else { "idle" };
    html! {
        svg.sparkline.(tone) viewBox="0 0 1000 1000" preserveAspectRatio="none" aria-hidden="true" {
            (curve(values.iter().enumerate().map(place)))
        }
    }
}

/// A horizontal bar. Each segment is a share of the whole from 0 to 1. A share above 0 is always visible.
pub(crate) fn bar(label: &str, segments: &[(f64, Tone)]) -> Markup {
    let shown = segments.iter().filter(|(share, _)| *share > 0.0);
    let placed = shown.scan(0.0_f64, |end, (share, tone)| {
        let width = share.clamp(0.01, 1.0);
        let start = end.min(1.0 - width);
        *end = start + width;
        Some((format!("{:.1}%", start * 100.0), format!("{:.1}%", width * 100.0), tone))
    });
    html! {
        svg.bar role="img" aria-label=(label) {
            title { (label) }
            @for (x, width, tone) in placed { rect class=(tone.class()) x=(x) width=(width) height="100%" {} }
        }
    }
}

fn largest(values: impl Iterator<Item = Option<f64>>) -> f64 {
    values.flatten().filter(|value| value.is_finite()).fold(0.0, f64::max)
}

/// The area and the line through places whose coordinates go from 0 to 1.
fn curve(places: impl Iterator<Item = Option<(f64, f64)>>) -> Markup {
    let scale = |(x, y): (f64, f64)| ((x * PLOT) as i32, ((1.0 - y.clamp(0.0, 1.0)) * PLOT) as i32);
    let places: Vec<_> = places.map(|place| place.map(scale)).collect();
    let (mut line, mut area) = (String::new(), String::new());
    for run in places.split(Option::is_none) {
        let (Some(Some((left, y))), Some(Some((right, _)))) = (run.first(), run.last()) else {
            continue;
        };
        // The first point comes twice, so that a single sample is drawn as a dot.
        let mut through = format!("M{left} {y}");
        for (x, y) in run.iter().flatten() {
            let _ = write!(through, " {x} {y}");
        }
        line.push_str(&through);
        let _ = write!(area, "{through} {right} {PLOT} {left} {PLOT}Z");
    }
    html! { path.area d=(area) {} path.line d=(line) {} }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_sample_is_a_gap() {
        let shown = sparkline(&[Some(2.0), Some(1.0), None, None, Some(0.0)], Tone::Accent).0;
        assert!(
            shown.contains(r#"class="line" d="M0 0 0 0 250 500M1000 1000 1000 1000""#),
            "{shown}"
        );
    }

    #[test]
    fn the_axis_ends_at_a_round_value_above_all_points() {
        assert_eq!(
            [0.0, 7.0, 130.0, 2_100.0].map(|it| Unit::Records.top(it)),
            [2.0, 8.0, 140.0, 4_000.0]
        );
        assert_eq!(Unit::Milliseconds.top(400_000.0), 480_000.0);
    }

    #[test]
    fn odd_values_give_no_odd_coordinates() {
        let points = [(5, Some(f64::NAN)), (5, Some(f64::INFINITY)), (5, Some(-1.0))];
        for points in [&points[..], &[]] {
            let shown = Chart::new("Lag", Unit::Records, points).render().0;
            let paths = shown.split("<path").skip(1).map(|path| path.split('>').next().unwrap());
            assert!(
                paths.collect::<String>().matches(['N', '-']).next().is_none(),
                "{shown}"
            );
        }
    }
}
