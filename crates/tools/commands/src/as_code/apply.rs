//! `klamm apply`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use admin::as_code::{Prepared, prepare};
use admin::mirrors::counted;
use admin::printable::printable;
use admin::text_files::decode_text;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::Args;
use desired::{Files, Problem, Risk};
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note};
use terminal::progress::Progress;
use terminal::size::plain_value;

use super::difference::{Shown, consequence, option, text};
use crate::question::ask;

/// The exit code of `--dry-run` if there is a difference.
const DIFFERS: u8 = 3;
const FILE_BYTES_MAX: u64 = 64 << 20;
/// An error counts any further problems.
const PROBLEMS_SHOWN: usize = 50;

/// `klamm apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// YAML files as `klamm export` prints them, or - for standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also delete what the files claim and don't list
    #[arg(long)]
    prune: bool,
    /// Check and show the difference, and exit with 3 if there is one
    #[arg(long)]
    dry_run: bool,
    /// Don't ask. A change that is marked with ! also needs its --accept option
    #[arg(short, long)]
    yes: bool,
    /// Accept deleted topics, fewer than three replicas, and settings that delete records
    #[arg(long)]
    accept_lost_records: bool,
    /// Accept changes that lift a DENY, or leave a resource open to everyone
    #[arg(long)]
    accept_open_access: bool,
    /// Accept changes that may take your own or the nodes' access to the cluster
    #[arg(long)]
    accept_lockout: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ApplyArgs {
    /// Shows the difference, asks, and changes the cluster.
    pub async fn run(self) -> Result<ExitCode> {
        let mut files = Files::new(plain_value);
        for path in &self.files {
            let text = read(path).with_context(|| format!("can't read {}", path.display()))?;
            files.read(&path.display().to_string(), &text);
        }
        refuse(&files.problems)?;
        ensure!(
            !self.prune || files.has_claims(),
            "--prune deletes only below a file's claims, and no file has any: add a line such as `claims: [payments.*]`"
        );
        let mut prepared = prepare(&self.connection, &files, self.prune).await?;
        refuse(&prepared.plan.problems)?;
        self.show(&prepared)?;
        let count = prepared.plan.steps.len();
        if count == 0 {
            return Ok(ExitCode::SUCCESS);
        } else if self.dry_run {
            return Ok(ExitCode::from(DIFFERS));
        }
        self.get_consent(&prepared)?;
        if !self.yes {
            let fresh = prepare(&self.connection, &files, self.prune).await?;
            refuse(&fresh.plan.problems)?;
            ensure!(
                fresh.is_same(&prepared),
                "nothing was changed, because the cluster has changed since the question: run the command again"
            );
            prepared = fresh;
        }
        prepared.run(&self.connection, &mut Progress::begin()).await?;
        note(&format!("applied {}", counted(count, "change")));
        Ok(ExitCode::SUCCESS)
    }

    fn show(&self, prepared: &Prepared) -> Result<()> {
        let shown = Vec::from_iter(prepared.plan.steps.iter().map(Shown::of));
        // Elsewhere a closed pipe ends a command with success. Here that would claim that the cluster matches.
        let written = self.output.write(&shown, |shown| text(shown));
        written.map_err(|error| anyhow!("nothing was changed, because the difference can't be printed: {error}"))?;
        for text in &prepared.notes {
            note(&printable(text));
        }
        if prepared.plan.unpruned > 0 {
            let items = counted(prepared.plan.unpruned, "item");
            note(&format!(
                "note: --prune would delete {items} that the files claim and don't list"
            ));
        }
        Ok(())
    }

    fn get_consent(&self, prepared: &Prepared) -> Result<()> {
        let steps = &prepared.plan.steps;
        let mut risks = BTreeSet::from_iter(steps.iter().flat_map(|step| &step.risks).map(|it| it.risk));
        risks.retain(|risk| match risk {
            Risk::LostRecords => !self.accept_lost_records,
            Risk::OpenAccess => !self.accept_open_access,
            Risk::Lockout => !self.accept_lockout,
        });
        let options = String::from_iter(risks.iter().map(|risk| format!(" {}", option(*risk))));
        if self.yes {
            ensure!(
                risks.is_empty(),
                "nothing was changed, because the changes marked with ! need their own consent: add{options}"
            );
            return Ok(());
        }
        let all = format!(
            "Apply {} to {}?",
            counted(steps.len(), "change"),
            self.connection.bootstrap()
        );
        let marked = risks
            .iter()
            .map(|risk| format!("Also accept the changes marked \"! {}\"?", consequence(*risk)));
        for question in [all].into_iter().chain(marked) {
            match ask(&question)? {
                Some(true) => {}
                Some(false) => bail!("nothing was changed"),
                None => bail!("nothing was changed, because there is no terminal to ask on: add --yes{options}"),
            }
        }
        Ok(())
    }
}

fn read(path: &Path) -> Result<String> {
    let source: Box<dyn Read> = if path == "-" {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };
    let mut bytes = Vec::new();
    source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() as u64 <= FILE_BYTES_MAX,
        "it has more than {} MiB: split it",
        FILE_BYTES_MAX >> 20
    );
    Ok(decode_text(&bytes)?)
}

fn refuse(problems: &[Problem]) -> Result<()> {
    let mut lines = Vec::from_iter(problems.iter().take(PROBLEMS_SHOWN).map(ToString::to_string));
    if problems.len() > PROBLEMS_SHOWN {
        lines.push(format!("and {} more", problems.len() - PROBLEMS_SHOWN));
    }
    ensure!(lines.is_empty(), "nothing was changed:\n{}", lines.join("\n"));
    Ok(())
}
