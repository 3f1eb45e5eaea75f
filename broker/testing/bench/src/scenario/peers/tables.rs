//! The figures of a comparison, and their tables.

use super::{RABBITMQ, Row};
use crate::contender::Sample;
use crate::contender::delivery::Deliveries;
use crate::report::{Section, grouped, spread};
use crate::stats::Series;

const ARRIVAL_ROWS: [&str; 4] = [
    "random arrivals: send, p50",
    "random arrivals: send, p99",
    "send to waiting consumer, p50",
    "send to waiting consumer, p99",
];

/// The rounds of one contender.
#[derive(Default)]
pub(super) struct Column {
    name: String,
    samples: [Vec<Sample>; Row::ALL.len()],
    arrivals_ms: Vec<[f64; ARRIVAL_ROWS.len()]>,
}

impl Column {
    pub(super) fn new(name: String) -> Self {
        Self { name, ..Self::default() }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn add(&mut self, load: Row, sample: Sample) {
        self.samples[load as usize].push(sample);
    }

    pub(super) fn add_deliveries(&mut self, Deliveries { mut acknowledged, mut received }: Deliveries) {
        self.arrivals_ms.push([
            acknowledged.per_mille(500),
            acknowledged.per_mille(990),
            received.per_mille(500),
            received.per_mille(990),
        ]);
    }

    pub(super) fn rate(&self, load: Row) -> f64 {
        median(self.rates(load))
    }

    fn rates(&self, load: Row) -> Vec<f64> {
        self.samples[load as usize].iter().map(|sample| sample.round.rate()).collect()
    }

    fn arrivals(&self, row: usize) -> Vec<f64> {
        self.arrivals_ms.iter().map(|round| round[row]).collect()
    }
}

/// The result of a comparison.
pub(super) struct Tables {
    pub(super) title: String,
    pub(super) columns: Vec<Column>,
    /// The columns above and below the line of each ratio.
    pub(super) pairs: Vec<(usize, usize)>,
    pub(super) loads: Vec<Row>,
    pub(super) arrivals: u32,
    pub(super) connections: usize,
    pub(super) rounds: usize,
    pub(super) sync_ms: f64,
}

impl Tables {
    pub(super) fn rates(&self) -> Section {
        let mut how = format!(
            "Durable messages of 1 KiB a second on {} connections, and the p99 of one repetition; medians of {} rounds.",
            self.connections, self.rounds
        );
        if self.columns.iter().any(|column| column.name.starts_with(RABBITMQ)) {
            how.extend(self.loads.iter().filter_map(|load| load.caveat()).flat_map(|caveat| [" ", caveat]));
        }
        let mut section = self.by_contender(&self.title, how);
        for &load in &self.loads {
            let cell = |column: &Column| {
                let p99 = median(column.samples[load as usize].iter().map(|sample| sample.p99_ms));
                format!("{} ({p99:.1} ms)", grouped(column.rate(load)))
            };
            section.named_row(load.name(), self.columns.iter().map(cell));
        }
        section
    }

    pub(super) fn latencies(&self) -> Section {
        let mut how =
            format!("Milliseconds, and in brackets syncs of {:.2} ms; medians of the rounds.", self.sync_ms);
        if self.arrivals > 0 {
            how += &format!(" Random arrivals: {} a second.", self.arrivals);
        }
        let mut section = self.by_contender("Latencies", how);
        let cell = |ms: f64| format!("{ms:.2} ({:.2})", ms / self.sync_ms);
        for &load in &self.loads {
            let means = self.columns.iter().map(|column| mean_ms(load, self.connections, column.rate(load)));
            section.named_row(&format!("{}, mean", load.name()), means.map(cell));
        }
        for (row, name) in self.arrival_rows() {
            let rounds = self.columns.iter().map(|column| column.arrivals(row));
            section
                .named_row(name, rounds.map(|ms| if ms.is_empty() { "–".into() } else { cell(median(ms)) }));
        }
        section
    }

    pub(super) fn ratios(&self) -> Section {
        let how = "Ratios within each pass: median, smallest and largest. A row with a percentile compares latencies, any other rates.";
        let mut section = Section::new("Ratios", how.into(), &[""]);
        let pairs = || self.pairs.iter().map(|(above, below)| (&self.columns[*above], &self.columns[*below]));
        section.columns.extend(pairs().map(|(above, below)| format!("{} / {}", above.name, below.name)));
        for &load in &self.loads {
            section.named_row(
                load.name(),
                pairs().map(|(above, below)| ratio(&above.rates(load), &below.rates(load))),
            );
        }
        for (row, name) in self.arrival_rows() {
            section.named_row(
                name,
                pairs().map(|(above, below)| ratio(&above.arrivals(row), &below.arrivals(row))),
            );
        }
        section
    }

    fn arrival_rows(&self) -> impl Iterator<Item = (usize, &'static str)> {
        ARRIVAL_ROWS.into_iter().enumerate().filter(|_| self.arrivals > 0)
    }

    fn by_contender(&self, title: &str, how: String) -> Section {
        let mut section = Section::new(title, how, &[""]);
        section.columns.extend(self.columns.iter().map(|column| column.name.clone()));
        section
    }
}

/// The mean time of one repetition by Little's law: in a closed loop, each connection always has one under way.
pub(super) fn mean_ms(load: Row, connections: usize, rate: f64) -> f64 {
    1e3 * (connections * load.load().batch()) as f64 / rate
}

fn median(figures: impl IntoIterator<Item = f64>) -> f64 {
    figures.into_iter().collect::<Series>().median()
}

fn ratio(above: &[f64], below: &[f64]) -> String {
    if above.is_empty() || below.is_empty() {
        return "–".into();
    }
    spread(&above.iter().zip(below).map(|(above, below)| above / below).collect(), 2)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::load::Round;

    fn sample(messages: u64) -> Sample {
        let round =
            Round { messages, seconds: 1.0, cpu_seconds: 0.0, generator_seconds: 0.0, written_bytes: 0 };
        Sample { round, p99_ms: 0.0 }
    }

    fn column(messages: u64, received_ms: Option<u64>) -> Column {
        let mut column = Column::default();
        column.add(Row::Batches, sample(messages));
        if let Some(ms) = received_ms {
            let mut deliveries = Deliveries::default();
            deliveries.received.add(Duration::from_millis(ms));
            column.add_deliveries(deliveries);
        }
        column
    }

    #[test]
    fn each_cycle_has_its_row_and_says_what_rabbitmq_awaits() {
        let rates = |name: &str| {
            let loads = vec![Row::CycleUnawaited, Row::CycleAwaited];
            let mut column = Column::new(name.into());
            column.add(loads[0], sample(300));
            column.add(loads[1], sample(200));
            let (title, columns, pairs) = (String::new(), vec![column], Vec::new());
            Tables { title, columns, pairs, loads, arrivals: 0, connections: 8, rounds: 1, sync_ms: 1.0 }
                .rates()
        };
        assert_eq!(
            rates("CMQ").rows,
            [["cycle, delete not awaited", "300 (0.0 ms)"], ["cycle, delete awaited", "200 (0.0 ms)"]]
        );
        assert!(!rates("CMQ").to_string().contains(RABBITMQ));
        assert!(rates("RabbitMQ 4.2.5").to_string().contains("the confirm of an empty message"));
    }

    #[test]
    fn latencies_are_given_in_syncs_and_as_ratios() {
        let tables = Tables {
            title: String::new(),
            columns: vec![column(16_000, Some(10)), column(32_000, Some(4)), column(8000, None)],
            pairs: vec![(1, 0), (2, 1)],
            loads: vec![Row::Batches],
            arrivals: 100,
            connections: 8,
            rounds: 1,
            sync_ms: 2.5,
        };
        let (latencies, ratios) = (tables.latencies().rows, tables.ratios().rows);
        assert_eq!(latencies[0][1..], ["5.00 (2.00)", "2.50 (1.00)", "10.00 (4.00)"]);
        assert_eq!(latencies[3], ["send to waiting consumer, p50", "10.00 (4.00)", "4.00 (1.60)", "–"]);
        assert_eq!(ratios[0][1..], ["2.00 (2.00 – 2.00)", "0.25 (0.25 – 0.25)"]);
        assert_eq!(ratios[3][1..], ["0.40 (0.40 – 0.40)", "–"]);
    }
}
