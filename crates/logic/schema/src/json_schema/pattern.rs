//! Matches patterns with the engine of `regex` that never backtracks. A match pays for its worst case in advance.

use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::nfa::thompson::{NFA, WhichCaptures};
use regex_syntax::hir::{Hir, HirKind, Look};

use super::pattern_syntax::{self, Unparsed};
use super::work::{CHECK_STEPS_PER_BYTE, STEP_BYTES, Stop, Work};

/// The memory of one automaton, as in `regex`. It has a copy of `x` for each repetition of `x{1,255}`.
const AUTOMATON_BYTES_MAX: usize = 10 << 20;
/// A text below one of these lengths reaches only so many copies.
const LENGTHS: [usize; 4] = [25, 100, 400, usize::MAX];

#[derive(Debug)]
pub(super) struct Pattern {
    pub(super) source: String,
    pub(super) parts: Result<Vec<Part>, Unparsed>,
}

/// The pattern itself, or a look-ahead at its start.
#[derive(Debug)]
pub(super) struct Part {
    engine: PikeVM,
    must_match: bool,
    /// For each of [`LENGTHS`].
    steps_per_byte: [usize; 4],
}

impl Pattern {
    pub(super) fn new(source: &str, work: &mut Work) -> Result<Self, Stop> {
        let parts = pattern_syntax::parse(source, work).and_then(|parts| {
            parts
                .iter()
                .map(|(term, must_match)| Part::new(term, *must_match, work))
                .collect()
        });
        match parts {
            Err(Unparsed::Limit(stop)) => Err(stop),
            parts => Ok(Self {
                source: source.to_owned(),
                parts,
            }),
        }
    }

    /// Whether a long text can need more steps than its record has.
    pub(super) fn is_expensive(&self) -> bool {
        let steps = self
            .parts
            .iter()
            .flatten()
            .map(|part| part.steps_per_byte[LENGTHS.len() - 1]);
        steps.fold(0, usize::saturating_add) > CHECK_STEPS_PER_BYTE * 4 / 5
    }

    /// Whether the pattern matches any part of the text.
    pub(super) fn matches(&self, text: &str, work: &mut Work) -> Result<bool, Stop> {
        for Part {
            engine,
            must_match,
            steps_per_byte,
        } in self.parts.as_ref().or(Err(Stop::Pattern))?
        {
            work.spend_above_reserve(10 + engine.get_nfa().states().len() / 32)?;
            let steps_per_byte = steps_per_byte[LENGTHS.partition_point(|length| *length <= text.len())];
            work.spend_above_reserve(steps_per_byte.saturating_mul(text.len() + 1))?;
            if engine.is_match(&mut engine.create_cache(), text) != *must_match {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Part {
    fn new(term: &Hir, must_match: bool, work: &mut Work) -> Result<Self, Unparsed> {
        let config = NFA::config()
            .utf8(false)
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(AUTOMATON_BYTES_MAX.min(work.steps_max.saturating_mul(STEP_BYTES))));
        let automaton = NFA::compiler().configure(config).build_from_hir(term);
        let bytes = automaton.as_ref().map_or(AUTOMATON_BYTES_MAX, NFA::memory_usage);
        work.spend(1000 + bytes / STEP_BYTES).map_err(Unparsed::Limit)?;
        let engine = automaton
            .ok()
            .and_then(|automaton| PikeVM::new_from_nfa(automaton).ok());
        Ok(Self {
            engine: engine.ok_or(Unparsed::Unsupported)?,
            must_match,
            steps_per_byte: LENGTHS.map(|length| width(term, length, false)),
        })
    }
}

/// The places in a term at which the engine can be at once. A run of characters that has only one start has only one.
fn width(term: &Hir, length: usize, mut has_one_start: bool) -> usize {
    match term.kind() {
        HirKind::Literal(bytes) if !has_one_start => bytes.0.len(),
        HirKind::Capture(group) => width(&group.sub, length, has_one_start),
        HirKind::Repetition(repetition) if !has_one_start || !repetition.sub.kind().subs().is_empty() => {
            let reached = if repetition.sub.properties().minimum_len() > Some(0) {
                length
            } else {
                usize::MAX
            };
            let copies = repetition.max.unwrap_or(repetition.min).max(1);
            width(&repetition.sub, length, false)
                .saturating_mul(reached.min(copies as usize))
                .saturating_add(1)
        }
        HirKind::Alternation(terms) => terms
            .iter()
            .fold(1, |sum, term| sum.saturating_add(width(term, length, has_one_start))),
        HirKind::Concat(terms) => terms.iter().fold(0, |sum, term| {
            let width = width(term, length, has_one_start);
            has_one_start &= term.kind().subs().is_empty();
            has_one_start |= matches!(term.kind(), HirKind::Look(Look::Start));
            sum.saturating_add(width)
        }),
        _ => 1,
    }
}
