//! Draws the parts that all charts share: the time axis and the injected faults.

use std::fmt::Write as _;

use history::Phase;

/// The width of a chart.
pub(super) const WIDTH: f64 = 1000.0;
/// The left margin, for the labels of the vertical axis.
pub(super) const LEFT: f64 = 64.0;
/// The right margin.
const RIGHT: f64 = 12.0;
/// The top margin, which shows the number of each fault.
pub(super) const TOP: f64 = 18.0;
/// The bottom margin, for the labels of the time axis.
pub(super) const BOTTOM: f64 = 22.0;
/// The approximate number of ticks on the time axis.
const MARKS: f64 = 10.0;
/// The minimum distance between two fault numbers on a chart. A fault's number is omitted if it would be closer to the
/// previous one.
const NUMBER_WIDTH: f64 = 14.0;

/// The time axis.
#[derive(Debug, Clone, Copy)]
pub(super) struct Frame {
    end_us: u64,
    height: f64,
}

impl Frame {
    /// Creates a time axis from 0 to `end_us`. `height` is the height of the plot area.
    pub(super) fn new(end_us: u64, height: f64) -> Self {
        Self {
            end_us: end_us.max(1),
            height,
        }
    }

    /// The horizontal position of a time.
    pub(super) fn x(&self, us: u64) -> f64 {
        let part = us.min(self.end_us) as f64 / self.end_us as f64;
        LEFT + part * (WIDTH - LEFT - RIGHT)
    }

    /// The y coordinate of the plot area's lower edge.
    pub(super) fn base(&self) -> f64 {
        TOP + self.height
    }

    /// Starts the SVG image, and draws the faults as bands in the background.
    pub(super) fn open(&self, title: &str, faults: &[Phase]) -> String {
        let height = self.base() + BOTTOM;
        let mut svg = format!(
            "<svg viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" aria-label=\"{}\">\n",
            escape(title)
        );
        let mut last_number = f64::MIN;
        for phase in faults {
            self.band(&mut svg, phase, &mut last_number);
        }
        svg
    }

    /// Ends the SVG image, and adds the labels of the time axis.
    pub(super) fn close(&self, svg: &mut String) {
        let base = self.base();
        let seconds = self.end_us as f64 / 1e6;
        let step = round_step(seconds / MARKS);
        let mut mark = 0.0;
        while mark <= seconds {
            let x = self.x((mark * 1e6) as u64);
            let _ = writeln!(
                svg,
                "<line class=\"axis\" x1=\"{x:.1}\" y1=\"{base:.1}\" x2=\"{x:.1}\" y2=\"{:.1}\"/>\
                 <text class=\"middle\" x=\"{x:.1}\" y=\"{:.1}\">{} s</text>",
                base + 4.0,
                base + 17.0,
                number(mark)
            );
            mark += step;
        }
        let _ = writeln!(
            svg,
            "<line class=\"axis\" x1=\"{LEFT}\" y1=\"{base:.1}\" x2=\"{:.1}\" y2=\"{base:.1}\"/>\n</svg>",
            WIDTH - RIGHT
        );
    }

    fn band(&self, svg: &mut String, phase: &Phase, last_number: &mut f64) {
        let ended = phase.ended_us.unwrap_or(self.end_us);
        let whole = phase.whole_us.unwrap_or(ended).max(ended);
        let (from, to, until) = (self.x(phase.began_us), self.x(ended), self.x(whole));
        let title = escape(&format!("fault {}: {}", phase.fault, phase.name));
        // Give the fault's band a minimum width, so that a short fault is still visible.
        let (width, rest) = ((to - from).max(1.5), (until - to).max(0.0));
        let _ = writeln!(
            svg,
            "<rect class=\"fault\" x=\"{from:.1}\" y=\"{TOP}\" width=\"{width:.1}\" height=\"{h:.1}\">\
             <title>{title}</title></rect>\
             <rect class=\"healing\" x=\"{to:.1}\" y=\"{TOP}\" width=\"{rest:.1}\" height=\"{h:.1}\"/>",
            h = self.height
        );
        if from - *last_number >= NUMBER_WIDTH {
            *last_number = from;
            let _ = writeln!(
                svg,
                "<text class=\"middle\" x=\"{:.1}\" y=\"{:.1}\">{}<title>{title}</title></text>",
                from + width / 2.0,
                TOP - 5.0,
                phase.fault
            );
        }
    }
}

/// The smallest of 1, 2, 5, 10, 20, … that is at least `least`.
pub(super) fn round_step(least: f64) -> f64 {
    let mut step = 1.0;
    for factor in [2.0, 2.5, 2.0].iter().cycle().take(60) {
        if step >= least {
            break;
        }
        step *= factor;
    }
    step
}

/// Formats a number, with a decimal place only if it isn't whole.
pub(super) fn number(value: f64) -> String {
    if value.fract().abs() < 1e-9 {
        format!("{value:.0}")
    } else {
        format!("{value:.1}")
    }
}

/// Escapes text for HTML.
pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_round_and_markup_is_text() {
        let steps: Vec<f64> = [0.3, 1.1, 2.1, 7.0, 12.0, 36.0, 99.0].map(round_step).to_vec();
        assert_eq!(steps, [1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0]);
        assert_eq!(escape("<a href=\"x\">&"), "&lt;a href=&quot;x&quot;&gt;&amp;");
        assert_eq!(number(2.0), "2");
        assert_eq!(number(2.5), "2.5");
    }
}
