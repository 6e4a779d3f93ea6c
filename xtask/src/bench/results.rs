//! The benchmark's measured values, by system (Kafka or Klamm), metric and repetition.

use std::collections::BTreeMap;

use super::nodes::System;
use super::rows::{ROWS, Row};
use crate::columns::{columns, thousands};

/// The key of the number of cores that other processes used during a run.
pub(super) const OTHERS: &str = "others";
/// The key of the compilers' share of the nodes' CPU time during a run.
pub(super) const COMPILING: &str = "compiling";

/// The values of one run, with their keys.
pub(super) type Figures = Vec<(&'static str, f64)>;
type StoredRun = BTreeMap<String, f64>;

/// The lowest value, the median and the highest value.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Spread {
    pub(super) min: f64,
    pub(super) median: f64,
    pub(super) max: f64,
}

impl Spread {
    /// The spread of these values. `None` without values.
    pub(super) fn of(values: &[f64]) -> Option<Self> {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let middle = sorted.len() / 2;
        let upper = *sorted.get(middle)?;
        let median = if sorted.len().is_multiple_of(2) {
            (upper + sorted.get(middle.checked_sub(1)?)?) / 2.0
        } else {
            upper
        };
        Some(Self {
            min: *sorted.first()?,
            median,
            max: *sorted.last()?,
        })
    }

    /// The text `median (lowest–highest)`, or a single value.
    pub(super) fn text(&self) -> String {
        let [min, median, max] = [self.min, self.median, self.max].map(number);
        if min == max {
            median
        } else {
            format!("{median} ({min}–{max})")
        }
    }
}

/// The runs in their order, by the names of the system and the measurement.
#[derive(Debug, Default)]
pub(super) struct Results(pub(super) BTreeMap<String, BTreeMap<String, Vec<StoredRun>>>);

impl Results {
    /// Adds a run.
    pub(super) fn add(&mut self, system: System, measurement: &str, figures: &[(&str, f64)]) {
        let run = figures.iter().map(|(key, value)| ((*key).to_owned(), *value));
        let of_system = self.0.entry(system.name().to_owned()).or_default();
        of_system.entry(measurement.to_owned()).or_default().push(run.collect());
    }

    /// Removes all runs of these measurements.
    pub(super) fn forget(&mut self, system: System, measurements: &[&str]) {
        if let Some(of_system) = self.0.get_mut(system.name()) {
            of_system.retain(|name, _| !measurements.contains(&name.as_str()));
        }
    }

    pub(super) fn runs(&self, system: System, measurement: &str) -> &[StoredRun] {
        let runs = self.0.get(system.name()).and_then(|all| all.get(measurement));
        runs.map_or(&[], Vec::as_slice)
    }

    /// The lowest, median and highest value of a figure across the runs.
    pub(super) fn spread(&self, system: System, measurement: &str, key: &str) -> Option<Spread> {
        let values = self
            .runs(system, measurement)
            .iter()
            .filter_map(|run| run.get(key).copied());
        Spread::of(&values.collect::<Vec<_>>())
    }

    /// The table of all measured figures, for the terminal.
    pub(super) fn table(&self) -> String {
        let rows: Vec<Vec<String>> = ROWS.iter().filter_map(|row| self.cells(row)).collect();
        columns(
            &["figure", "name", "Apache Kafka", "Klamm", "Klamm / Kafka", OTHERS],
            &rows,
        )
    }

    fn cells(&self, row: &Row) -> Option<Vec<String>> {
        let both = |key| [System::Kafka, System::Klamm].map(|system| self.spread(system, row.measurement, key));
        let [kafka, klamm] = both(row.key);
        kafka.or(klamm)?;
        let others = both(OTHERS).into_iter().flatten().map(|cores| cores.max);
        let cells = [
            Some(row.name.to_owned()),
            Some(row.measurement.to_owned()),
            kafka.as_ref().map(Spread::text),
            klamm.as_ref().map(Spread::text),
            klamm.zip(kafka).map(|(klamm, kafka)| ratio(&klamm, &kafka)),
            others.reduce(f64::max).map(|cores| format!("{cores:.2}")),
        ];
        Some(cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())).to_vec())
    }
}

/// The ratio of two medians.
pub(super) fn ratio(of: &Spread, to: &Spread) -> String {
    match of.median / to.median {
        ratio if !ratio.is_finite() => "-".to_owned(),
        ratio if (0.1..1.0).contains(&ratio) => format!("{ratio:.2}"),
        ratio => number(ratio),
    }
}

/// A number with three significant digits.
pub(super) fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 999.5 => thousands(value.round() as u64),
        size if size >= 99.95 => format!("{value:.0}"),
        size if size >= 9.995 => format!("{value:.1}"),
        size if size >= 1.0 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spread_is_least_middle_and_most() {
        assert_eq!(Spread::of(&[]), None);
        let spread = |min, median, max| Some(Spread { min, median, max });
        assert_eq!(Spread::of(&[3.0]), spread(3.0, 3.0, 3.0));
        assert_eq!(Spread::of(&[3.0, 1.0, 2.0]), spread(1.0, 2.0, 3.0));
        assert_eq!(Spread::of(&[4.0, 1.0, 2.0, 3.0]), spread(1.0, 2.5, 4.0));
        assert_eq!(Spread::of(&[3.0, 1.0, 2.0]).unwrap().text(), "2.00 (1.00–3.00)");
        assert_eq!(Spread::of(&[12345.6]).unwrap().text(), "12,346");
    }

    #[test]
    fn the_ratio_is_that_of_the_medians_and_needs_both_systems() {
        let mut results = Results::default();
        for (kafka, klamm) in [(100.0, 300.0), (50.0, 400.0), (120.0, 310.0)] {
            results.add(System::Kafka, "consume", &[("mb", kafka), (OTHERS, 0.25)]);
            results.add(System::Klamm, "consume", &[("mb", klamm)]);
        }
        let row = ROWS.iter().find(|row| row.measurement == "consume").unwrap();
        assert_eq!(
            results.cells(row).unwrap()[2..],
            ["100 (50.0–120)", "310 (300–400)", "3.10", "0.25"]
        );
        results.forget(System::Kafka, &["consume"]);
        assert_eq!(results.cells(row).unwrap()[2..], ["-", "310 (300–400)", "-", "-"]);
        assert_eq!(results.table().lines().count(), 2);
    }
}
