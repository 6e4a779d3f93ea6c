"""The report of a run: one HTML file without scripts, in which all charts share the time axis."""

import math
from html import escape
from typing import NamedTuple

from lab import MB
from plan import DISK_BYTES, MEMORY_BYTES
from series import Series
from story import Period, Span, Story, clock
from write_waits import REFILL

WIDTH, HEIGHT, LEFT, TOP, BOTTOM = 1000, 150, 50, 8, 20
# Okabe and Ito's colours, which colour-blind readers can tell apart.
COLOURS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7"]
TICK_SECONDS = [60, 120, 300, 600, 1800, 3600, 4 * 3600, 12 * 3600, 86400, 7 * 86400]
STYLE = """
body { font: 15px/1.45 system-ui, sans-serif; color: #1b1f24; max-width: 1040px; margin: 2em auto; padding: 0 1em }
h3 { font-size: 15px; margin: 1.2em 0 0 } h3 span { font-weight: 400; margin-left: 1em }
svg { width: 100% } text { font-size: 11px; fill: #57606a } line { stroke: #d8dee4 } path { fill: none; stroke-width: 1.2 }
.fault { fill: #cf222e; opacity: .13 } .load { fill: #9a6700; opacity: .5 } .failed { color: #cf222e } .passed { color: #1a7f37 }
li { white-space: pre-wrap; overflow-wrap: anywhere } td, th { text-align: left; padding: 0 2em 0 0 }
"""


class Chart(NamedTuple):
    key: str
    title: str
    # Rates show their mean, and everything else its highest value.
    shows_mean: bool = False
    is_logarithmic: bool = False


CHARTS = [
    Chart("throughput", "Throughput of the Java clients, MB/s", shows_mean=True),
    Chart("latency", "Time until the acknowledgement, ms", is_logarithmic=True),
    Chart("waits", "Longest time without progress, s"),
    Chart("memory", f"Memory without the page cache, MB of {MEMORY_BYTES // MB}"),
    Chart("disk", f"Disk use, MB of {DISK_BYTES // MB:,}"),
    Chart("writes", "Writes to the disk, MB/s", shows_mean=True),
    Chart("files", "Open files"),
    Chart("threads", "Threads"),
]


class Axes:
    def __init__(self, chart: Chart, seconds: float, highest: float) -> None:
        self._chart = chart
        self.seconds = max(seconds, 1)
        power = math.floor(math.log10(max(highest, 1)))
        if chart.is_logarithmic:
            self.ticks = [10.0**exponent for exponent in range(power + 2)]
        else:
            step = next(factor * 10.0**power for factor in (0.25, 0.5, 1, 2, 2.5) if 4 * factor * 10**power >= highest)
            self.ticks = [step * count for count in range(5)]

    def x(self, time: float) -> float:
        return round(LEFT + (WIDTH - LEFT) * min(time / self.seconds, 1), 1)

    def y(self, value: float) -> float:
        top = self.ticks[-1]
        share = math.log(max(value, 1), top) if self._chart.is_logarithmic else value / top
        return round(TOP + (HEIGHT - TOP - BOTTOM) * (1 - share), 1)

    def grid(self) -> str:
        step = next((it for it in TICK_SECONDS if self.seconds / it <= 12), TICK_SECONDS[-1])
        times = [f'<text x="{self.x(it)}" y="{HEIGHT - 4}">{clock(it)}</text>' for it in range(0, int(self.seconds * 0.95) + 1, step)]
        lines = [f'<line x1="{LEFT}" x2="{WIDTH}" y1="{self.y(it)}" y2="{self.y(it)}"/>' for it in self.ticks]
        values = [f'<text x="{LEFT - 5}" y="{self.y(it) + 4}" text-anchor="end">{it:,.10g}</text>' for it in self.ticks]
        return "".join(times + lines + values)

    def band(self, span: Span) -> str:
        kind, top, height = ("fault", TOP, HEIGHT - TOP - BOTTOM) if span.is_fault else ("load", HEIGHT - BOTTOM, 4)
        place = f'x="{self.x(span.begin)}" y="{top}" width="{max(self.x(span.end) - self.x(span.begin), 1):.1f}" height="{height}"'
        return f'<rect class="{kind}" {place}><title>{escape(span.name)}</title></rect>'

    def curve(self, series: Series, colour: str) -> str:
        steps, previous = [], -math.inf
        for point in series.points:
            # A gap, as while a node is down, interrupts the curve.
            pen = "L" if point.time - previous <= 3 * series.seconds_per_point else "M"
            steps.append(f"{pen}{self.x(point.time)} {self.y(point.mean() if self._chart.shows_mean else point.highest)}")
            previous = point.time
        return f'<path stroke="{colour}" d="{"".join(steps)}"/>'


def figure(story: Story, chart: Chart) -> str:
    curves = {curve.name: series for curve, series in sorted(story.curves.items()) if curve.chart == chart.key}
    values = (point.mean() if chart.shows_mean else point.highest for series in curves.values() for point in series.points)
    axes = Axes(chart, story.now(), max(values, default=1))
    legend = "".join(f'<span style="color:{colour}">━ {name}</span>' for name, colour in zip(curves, COLOURS, strict=False))
    drawn = [axes.grid(), *map(axes.band, story.spans), *map(axes.curve, curves.values(), COLOURS, strict=False)]
    return f'<h3>{chart.title}{legend}</h3><svg viewBox="0 0 {WIDTH} {HEIGHT}" role="img" aria-label="{chart.title}">{"".join(drawn)}</svg>'


def longest_waits(story: Story) -> str:
    """A table with a row for each kind of fault, and a column for each phase of the load."""
    waits = dict(story.longest_waits)
    phases = sorted({period.phase for period in waits})
    rows = [f"<tr><th>{''.join(f'<th>{phase}' for phase in phases)}"]
    for event in sorted({period.event for period in waits}):
        cells = (waits.get(Period(event, phase)) for phase in phases)
        rows.append(f"<tr><td>{escape(event)}{''.join('<td>' if it is None else f'<td>{it:.1f} s' for it in cells)}")
    return f"<table>{''.join(rows)}</table>"


def page(story: Story) -> str:
    plan, verdict = story.plan, "failed" if story.failures else "passed"
    limits = f"{MEMORY_BYTES // MB} MB, {plan.cores:g} cores, and a disk of {DISK_BYTES >> 30} GB at {plan.disk_rate() / MB:g} MB/s"
    failures = [f'<li class="failed">{clock(it.time)} {escape(it.text)}</li>' for it in story.failures]
    results = [f"<li>{escape(it)}</li>" for it in story.results]
    faults = [
        f"<tr><td>{clock(it.begin)}<td>{escape(it.name)}<td>{'never' if math.isinf(it.end) else f'{it.end - it.begin:.0f} s'}"
        for it in story.spans
        if it.name not in ("peak", "replay", REFILL)
    ]
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Soak test: {verdict}</title>
<style>{STYLE}</style>
<h1>The soak test has <span class="{verdict}">{verdict}</span></h1>
<p>It ran for {clock(story.now())}. Each of the three nodes had {limits}.</p>
<ul>{"".join(failures + results)}</ul>
<h2>Over time</h2>
<p>A red area is a fault, until all replicas are in sync again.
A bar on the time axis is a peak, a replay, a refill, an erasure or an undelete.</p>
{"".join(figure(story, chart) for chart in CHARTS)}
<h2>Longest wait of a write, by fault and load</h2>
{longest_waits(story)}
<h2>Faults and tasks</h2>
<table><tr><th>Time<th>What<th>Recovered after{"".join(faults)}</table>
</html>
"""
