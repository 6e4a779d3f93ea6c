//! `cargo xtask sim`: runs many seeds on all cores, with progress and a summary.
//!
//! Each core runs chunks of seeds, each chunk in a process of its own. Simulated nodes leak memory through reference
//! cycles, and only the end of the child process frees it.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use sim::Scenario;

/// The number of seeds that one child process runs.
const CHUNK: u64 = 50;
/// Without a terminal, progress is printed after this many seeds.
const TELL_EVERY: u64 = 500;
const USAGE: &str = "usage: sim [--ordinary] [--keeping] [--transactions] [--queues] [--ordered] [--streams] \
    [--mirror] [--clocks] [--bucket] [--balance] [--reach] [--overload] [--trust] [--schemas] [--audit] [--combined] \
    [--seeds N] [--first F] [--jobs J]";

/// The clients and faults of a run.
#[derive(Clone, Copy)]
struct Workload {
    flag: &'static str,
    scenario: fn(u64) -> Scenario,
    /// The test that repeats one seed.
    test: &'static str,
}

/// Without a flag, the first two run.
const WORKLOADS: [Workload; 16] = [
    Workload {
        flag: "--ordinary",
        scenario: Scenario::from_seed,
        test: "one_seed",
    },
    Workload {
        flag: "--keeping",
        scenario: Scenario::with_keeping,
        test: "one_keeping_seed",
    },
    Workload {
        flag: "--transactions",
        scenario: Scenario::with_transactions,
        test: "one_transaction_seed",
    },
    Workload {
        flag: "--queues",
        scenario: Scenario::with_queues,
        test: "one_queue_seed",
    },
    Workload {
        flag: "--ordered",
        scenario: Scenario::with_order,
        test: "one_ordered_seed",
    },
    Workload {
        flag: "--streams",
        scenario: Scenario::with_streams,
        test: "one_streams_seed",
    },
    Workload {
        flag: "--clocks",
        scenario: Scenario::with_clocks,
        test: "one_clocks_seed",
    },
    Workload {
        flag: "--mirror",
        scenario: Scenario::with_mirror,
        test: "one_mirror_seed",
    },
    Workload {
        flag: "--bucket",
        scenario: Scenario::with_bucket,
        test: "one_bucket_seed",
    },
    Workload {
        flag: "--balance",
        scenario: Scenario::with_balance,
        test: "one_balance_seed",
    },
    Workload {
        flag: "--reach",
        scenario: Scenario::with_reach,
        test: "one_reach_seed",
    },
    Workload {
        flag: "--overload",
        scenario: Scenario::with_overload,
        test: "one_overload_seed",
    },
    Workload {
        flag: "--trust",
        scenario: Scenario::with_trust,
        test: "one_trust_seed",
    },
    Workload {
        flag: "--schemas",
        scenario: Scenario::with_schemas,
        test: "one_schemas_seed",
    },
    Workload {
        flag: "--audit",
        scenario: Scenario::with_audit,
        test: "one_audit_seed",
    },
    Workload {
        flag: "--combined",
        scenario: Scenario::combined,
        test: "one_combined_seed",
    },
];

struct Arguments {
    seeds: u64,
    first: u64,
    jobs: usize,
    workloads: Vec<Workload>,
    /// Whether this is a child process, which runs its seeds and writes a line for each.
    chunk: bool,
}

fn arguments() -> Result<Arguments, String> {
    let mut parsed = Arguments {
        seeds: 300,
        first: 1,
        jobs: thread::available_parallelism().map_or(1, usize::from),
        workloads: Vec::new(),
        chunk: false,
    };
    let mut words = std::env::args().skip(1);
    while let Some(word) = words.next() {
        let mut number = || {
            let value = words.next().ok_or_else(|| format!("{word} needs a number; {USAGE}"))?;
            value.parse::<u64>().map_err(|error| format!("{word} {value}: {error}"))
        };
        match word.as_str() {
            "--seeds" => parsed.seeds = number()?,
            "--first" => parsed.first = number()?,
            "--jobs" => parsed.jobs = usize::try_from(number()?).unwrap_or(1).max(1),
            "--chunk" => parsed.chunk = true,
            other => match WORKLOADS.iter().find(|workload| workload.flag == other) {
                Some(workload) => parsed.workloads.push(*workload),
                None => return Err(format!("unknown argument {other}; {USAGE}")),
            },
        }
    }
    if parsed.workloads.is_empty() {
        parsed.workloads.extend(&WORKLOADS[..2]);
    }
    Ok(parsed)
}

#[derive(Default)]
struct Sums {
    seeds: u64,
    virtual_ms: u64,
    events: u64,
    acked: u64,
    consumed: u64,
    commits: u64,
    aborts: u64,
    faults: BTreeMap<String, u64>,
    pairs: BTreeMap<String, u64>,
    broken: Vec<String>,
}

impl Sums {
    fn add(&mut self, line: &str) -> Option<()> {
        let mut fields = line.splitn(11, '\t');
        let seed = fields.next()?;
        let mut number = || fields.next()?.parse::<u64>().ok();
        let (virtual_ms, events, acked, consumed) = (number()?, number()?, number()?, number()?);
        self.commits += number()?;
        self.aborts += number()?;
        for sums in [&mut self.faults, &mut self.pairs] {
            for entry in fields.next()?.split(',').filter(|entry| !entry.is_empty()) {
                let (kind, count) = entry.split_once('=')?;
                *sums.entry(kind.to_owned()).or_default() += count.parse::<u64>().ok()?;
            }
        }
        let promise = fields.next()?;
        if promise != "-" {
            let broken = format!("seed {seed} breaks {promise}: {}", fields.next().unwrap_or_default());
            // The summary repeats it, but may be half an hour away.
            let _ = writeln!(io::stderr(), "\n{broken}");
            self.broken.push(broken);
        }
        self.seeds += 1;
        self.virtual_ms += virtual_ms;
        self.events += events;
        self.acked += acked;
        self.consumed += consumed;
        Some(())
    }
}

fn main() -> ExitCode {
    let done = arguments().and_then(|arguments| {
        let mut is_kept = true;
        for workload in &arguments.workloads {
            if arguments.chunk {
                let mut out = io::stdout().lock();
                sim::campaign(workload.scenario, arguments.first, arguments.seeds, &mut out)
                    .map_err(|error| error.to_string())?;
            } else {
                is_kept &= all(&arguments, workload)?;
            }
        }
        Ok(is_kept)
    });
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            let _ = writeln!(io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn all(arguments: &Arguments, workload: &Workload) -> Result<bool, String> {
    let started = Instant::now();
    let (next, end) = (AtomicU64::new(arguments.first), arguments.first + arguments.seeds);
    let sums = Mutex::new(Sums::default());
    let worker = || -> Result<(), String> {
        loop {
            let first = next.fetch_add(CHUNK, Ordering::Relaxed);
            if first >= end {
                return Ok(());
            }
            chunk(first, CHUNK.min(end - first), &sums, arguments, workload)?;
        }
    };
    let outcomes: Vec<Result<(), String>> = thread::scope(|threads| {
        let workers: Vec<_> = (0..arguments.jobs).map(|_| threads.spawn(worker)).collect();
        let ends = workers.into_iter().map(|worker| worker.join());
        ends.map(|end| end.unwrap_or_else(|_| Err("a worker panicked".to_owned())))
            .collect()
    });
    let sums = sums.into_inner().map_err(|error| error.to_string())?;
    tell(&sums, started, workload);
    outcomes.into_iter().collect::<Result<(), String>>()?;
    Ok(sums.broken.is_empty())
}

fn chunk(first: u64, count: u64, sums: &Mutex<Sums>, arguments: &Arguments, workload: &Workload) -> Result<(), String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut child = Command::new(program)
        .args(["--chunk", "--first", &first.to_string(), "--seeds", &count.to_string()])
        .arg(workload.flag)
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| format!("a chunk of seeds could not be started: {error}"))?;
    let mut lines = 0;
    if let Some(out) = child.stdout.take() {
        for line in BufReader::new(out).lines() {
            let line = line.map_err(|error| error.to_string())?;
            let mut sums = sums.lock().map_err(|error| error.to_string())?;
            sums.add(&line).ok_or_else(|| format!("invalid line: {line}"))?;
            lines += 1;
            progress(&sums, arguments.seeds);
        }
    }
    let status = child.wait().map_err(|error| error.to_string())?;
    if lines < count {
        return Err(format!(
            "the process of seeds {first} to {} ended at seed {}: {status}",
            first + count - 1,
            first + lines
        ));
    }
    Ok(())
}

fn progress(sums: &Sums, of: u64) {
    let mut terminal = io::stderr().lock();
    let shows = terminal.is_terminal();
    if shows || sums.seeds.is_multiple_of(TELL_EVERY) {
        let (start, end) = if shows { ("\r", "") } else { ("", "\n") };
        let _ = write!(
            terminal,
            "{start}{} of {of} seeds, {} records acknowledged, {} broken{end}",
            sums.seeds,
            sums.acked,
            sums.broken.len()
        );
    }
}

fn tell(sums: &Sums, started: Instant, workload: &Workload) {
    let mut out = io::stdout().lock();
    let _ = writeln!(
        out,
        "\n{} seeds with {} in {:.0} s: {:.1} h of cluster time, {} events, {} records acknowledged, {} read",
        sums.seeds,
        workload.flag,
        started.elapsed().as_secs_f64(),
        sums.virtual_ms as f64 / 3_600_000.0,
        sums.events,
        sums.acked,
        sums.consumed
    );
    if sums.commits > 0 {
        let _ = writeln!(out, "transactions: {} committed, {} aborted", sums.commits, sums.aborts);
    }
    let faults: Vec<String> = sums
        .faults
        .iter()
        .map(|(kind, count)| format!("{count} {kind}"))
        .collect();
    let _ = writeln!(out, "faults: {}", faults.join(", "));
    for (pair, count) in &sums.pairs {
        let _ = writeln!(out, "{count:>7} topics with {pair}");
    }
    for broken in &sums.broken {
        let _ = writeln!(out, "{broken}");
    }
    if !sums.broken.is_empty() {
        let test = workload.test;
        let _ = writeln!(
            out,
            "run one again with KLAMM_SIM_SEED=… cargo test -p sim {test} -- --nocapture"
        );
    }
}
