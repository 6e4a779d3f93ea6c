//! Writes the tables and charts of docs/reference/figures.md.
//!
//! A table replaces the lines between `<!-- NAME -->` and `<!-- /NAME -->`. The page's other text is written by hand.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::Context as _;

use super::nodes::System;
use super::plot::{Pair, Scale, bars};
use super::results::{COMPILING, Results, Spread};
use super::tables::{THROUGHPUT, figures, tables};

const PAGE: &str = "docs/reference/figures.md";
/// The folder of the charts, beside the page.
const FOLDER: &str = "figures";

/// Writes the page and its pictures.
pub(super) fn write_page(root: &Path, machine: &[(String, String)], results: &Results) -> anyhow::Result<()> {
    let old = fs::read_to_string(root.join(PAGE)).with_context(|| format!("can't read {PAGE}"))?;
    fs::write(root.join(PAGE), page(old, machine, results)?).with_context(|| format!("can't write {PAGE}"))?;
    let folder = root.join(PAGE).with_file_name(FOLDER);
    fs::create_dir_all(&folder)?;
    for (name, picture) in pictures(results) {
        let path = folder.join(name);
        fs::write(&path, picture).with_context(|| format!("can't write {}", path.display()))?;
    }
    eprintln!("written: {PAGE}");
    Ok(())
}

fn page(mut text: String, machine: &[(String, String)], results: &Results) -> anyhow::Result<String> {
    for table in tables() {
        text = replace(&text, table.name, &table.markdown(results)?)?;
    }
    let mut facts = "| | |\n| --- | --- |\n".to_owned();
    for (name, value) in machine {
        let _ = writeln!(facts, "| {name} | {} |", cell(value));
    }
    replace(&text, "machine", &(facts + conditions(results).as_str()))
}

/// The rows that say how many runs the figures have, and how warm the JVMs were.
fn conditions(results: &Results) -> String {
    let measurements: BTreeSet<_> = figures().map(|(system, name, _)| (system, name)).collect();
    let counts: BTreeSet<usize> = measurements
        .iter()
        .map(|(system, name)| results.runs(*system, name).len())
        .filter(|runs| *runs > 0)
        .collect();
    let counts: Vec<String> = counts.iter().map(usize::to_string).collect();
    let mut rows = format!("| runs of each figure | {} |\n", counts.join(" or "));
    let percents: Vec<f64> = measurements
        .iter()
        .filter(|(system, _)| *system == System::Kafka)
        .filter_map(|(system, name)| Some(100.0 * results.spread(*system, name, COMPILING)?.median))
        .collect();
    if let Some(Spread { min, median, max }) = Spread::of(&percents) {
        let _ = writeln!(
            rows,
            "| compiling, % of the JVMs' CPU in a measurement | {median:.0} ({min:.0}–{max:.0}) |"
        );
    }
    rows
}

fn replace(text: &str, name: &str, lines: &str) -> anyhow::Result<String> {
    let (begin, end) = (format!("<!-- {name} -->\n"), format!("<!-- /{name} -->"));
    let missing = || format!("{PAGE} has no place for the table {name}");
    let (before, rest) = text.split_once(&begin).with_context(missing)?;
    let (_, after) = rest.split_once(&end).with_context(missing)?;
    Ok(format!("{before}{begin}{lines}{end}{after}"))
}

/// Escapes text for a table cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn pictures(results: &Results) -> Vec<(&'static str, String)> {
    let throughput = THROUGHPUT.map(|(name, measurement)| (name, measurement, "mb"));
    let throughput = pairs(results, &throughput);
    let latency = |title: &str, measurement: &'static str| {
        let percentiles = [
            ("p50", "p50"),
            ("p90", "p90"),
            ("p99", "p99"),
            ("p99.9", "p999"),
            ("longest", "max"),
        ];
        let figures = percentiles.map(|(name, key)| (name, measurement, key));
        bars(title, "ms", Scale::Logarithmic, &pairs(results, &figures))
    };
    vec![
        (
            "throughput.svg",
            bars(
                "Throughput of 1 KiB records, acks=all, three replicas",
                "MB/s",
                Scale::Linear,
                &throughput,
            ),
        ),
        (
            "latency.svg",
            latency("Acknowledgement at 2,000 records/s, linger 0", "latency"),
        ),
        (
            "end-to-end.svg",
            latency("From writing to reading, one record at a time", "end-to-end"),
        ),
    ]
}

/// Returns Kafka's and Klamm's results for each of `figures` that was measured on both systems.
fn pairs(results: &Results, figures: &[(&str, &'static str, &'static str)]) -> Vec<Pair> {
    let pair = |(name, measurement, key): &(&str, &'static str, &'static str)| {
        Some(Pair {
            name: (*name).to_owned(),
            kafka: results.spread(System::Kafka, measurement, key)?,
            klamm: results.spread(System::Klamm, measurement, key)?,
        })
    };
    figures.iter().filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::rows::{ROWS, measurements};

    fn written() -> String {
        fs::read_to_string(Path::new("..").join(PAGE)).unwrap()
    }

    fn three_runs_of_everything() -> Results {
        let mut results = Results::default();
        for name in measurements() {
            let keys = ROWS.iter().filter(|row| row.measurement == name).map(|row| row.key);
            let run = |value: f64| keys.clone().map(|key| (key, value)).collect::<Vec<_>>();
            for value in [2.0, 3.0, 4.0] {
                results.add(System::Kafka, name, &run(2.0 * value));
                results.add(System::Klamm, name, &run(value));
            }
        }
        results
    }

    #[test]
    fn the_page_gets_its_tables_and_pictures_and_keeps_its_text() {
        let (machine, results) = (
            [("processor".to_owned(), "a | b".to_owned())],
            three_runs_of_everything(),
        );
        let text = page(written(), &machine, &results).unwrap();
        assert!(
            text.contains("| consume | 6.00 (4.00–8.00) | 3.00 (2.00–4.00) | 0.50 |"),
            "{text}"
        );
        assert!(text.contains("| processor | a \\| b |\n| runs of each figure | 3 |"));
        let is_prose = |line: &&str| !line.starts_with('|');
        assert!(text.lines().filter(is_prose).eq(written().lines().filter(is_prose)));
        assert_eq!(page(text.clone(), &machine, &results).unwrap(), text);
        for (name, picture) in pictures(&results) {
            assert!(text.contains(&format!("({FOLDER}/{name})")), "{name}");
            assert!(picture.matches("class=\"spread\"").count() >= 10, "{name}");
        }
    }

    #[test]
    fn a_missing_measurement_is_named() {
        let mut results = three_runs_of_everything();
        results.forget(System::Kafka, &["discard"]);
        let error = page(written(), &[], &results).unwrap_err();
        assert_eq!(
            error.to_string(),
            "the page needs the measurement discard of Apache Kafka"
        );
    }
}
