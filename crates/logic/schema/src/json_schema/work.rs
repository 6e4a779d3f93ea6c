//! The limits of work and stack. A step is about one visit of a rule, or of a character by a part of a pattern.

/// The steps to compile a schema. They allow about 32 MB of automata for its patterns.
pub(super) const COMPILE_STEPS_MAX: usize = 8_000_000;
/// The memory that one step of compiling pays for.
pub(super) const STEP_BYTES: usize = 4;
/// The steps to compare two schemas.
pub(super) const COMPARE_STEPS_MAX: usize = 20_000_000;
/// Rules inside rules during a check, which is 8 for each level of the deepest record. They take about 1 MiB of stack.
const NESTING_MAX: usize = 800;

/// What each byte of a record adds to the steps of its check.
pub(super) const CHECK_STEPS_PER_BYTE: usize = 500;

/// The steps to check a record. They grow with its size, so that small records can't each take long.
pub(super) fn check_steps_max(record_bytes: usize) -> usize {
    (10_000 + CHECK_STEPS_PER_BYTE * record_bytes).min(50_000_000)
}

/// Why there is no answer. A comparison never counts it as a yes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Stop {
    #[error("the schema needs more steps than the limit allows")]
    Steps,
    #[error("the schema's references and combinations form a loop, or nest deeper than the limit allows")]
    Nesting,
    #[error("a pattern is too large, or has syntax that Klamm doesn't match, such as look-behind or a back-reference")]
    Pattern,
    #[error("the target of a reference is unknown, or depends on the way to it")]
    Reference,
}

/// What one call may still do.
pub(super) struct Work {
    pub(super) steps_max: usize,
    pub(super) steps_left: usize,
    /// The steps that patterns must leave, so that a check can finish without them.
    reserve: usize,
    nesting: usize,
}

impl Work {
    pub(super) fn new(steps: usize) -> Self {
        Self {
            steps_max: steps,
            steps_left: steps,
            reserve: steps / 10,
            nesting: 0,
        }
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Stop> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Stop::Steps)?;
        Ok(())
    }

    /// Pays for matching a pattern. A failure spends nothing.
    pub(super) fn spend_above_reserve(&mut self, steps: usize) -> Result<(), Stop> {
        if steps.saturating_add(self.reserve) > self.steps_left {
            return Err(Stop::Steps);
        }
        self.spend(steps)
    }

    /// Pays for copying a text, or for looking it up.
    pub(super) fn read(&mut self, text: &str) -> Result<(), Stop> {
        self.spend(1 + text.len() / 8)
    }

    /// Starts a recursive call. `levels` is its stack as a multiple of that of a check's call.
    pub(super) fn enter(&mut self, levels: usize) -> Result<(), Stop> {
        self.nesting += levels;
        if self.nesting > NESTING_MAX {
            return Err(Stop::Nesting);
        }
        self.spend(1)
    }

    pub(super) fn leave(&mut self, levels: usize) {
        self.nesting -= levels;
    }
}
