//! Reads a pattern in the syntax of ECMA 262, which JSON Schema prescribes, and Java's `\A`, `\z` and leading `(?i)`.
//! The syntax of `regex` gives `\d`, `\w`, `.`, `{`, `[[]` and `[+--]` other meanings, and its parser has no limit of work.

use regex_syntax::hir::{Capture, Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind, Look, Repetition};

use super::work::{Stop, Work};

/// Groups inside groups.
const GROUPS_MAX: usize = 24;
const DIGITS: &[(u32, u32)] = &[(0x30, 0x39)];
const WORD: &[(u32, u32)] = &[(0x30, 0x39), (0x41, 0x5a), (0x5f, 0x5f), (0x61, 0x7a)];
const LINE_ENDS: &[(u32, u32)] = &[(0xa, 0xa), (0xd, 0xd), (0x2028, 0x2029)];
/// Java's names for classes of ASCII.
const JAVA_CLASSES: &str = "Alnum Alpha Blank Cntrl Digit Graph Lower Print Punct Space Upper XDigit";
const SPACES: &str = r"[\t-\r\p{Zs}\u2028\u2029\ufeff]";

/// Code points, from the first to the last of each range.
type Ranges = Vec<(u32, u32)>;

/// Why a pattern can't be matched.
#[derive(Debug)]
pub(super) enum Unparsed {
    Invalid,
    Unsupported,
    Limit(Stop),
}

/// Returns terms, and whether a text must match each or must not. `^(?!a)b` is `^b` and not `^a`.
pub(super) fn parse(source: &str, work: &mut Work) -> Result<Vec<(Hir, bool)>, Unparsed> {
    work.spend(32 * source.len()).map_err(Unparsed::Limit)?;
    let (mut parser, mut parts) = (
        Parser {
            rest: source,
            ignores_case: false,
            work,
        },
        Vec::new(),
    );
    parser.ignores_case = parser.skip("(?i)");
    let at_start = |term| Hir::concat(vec![Hir::look(Look::Start), term]);
    if (parser.rest.starts_with("^(?=") || parser.rest.starts_with("^(?!")) && parser.skip("^") {
        while let Some(opening) = ["(?=", "(?!"].into_iter().find(|opening| parser.skip(opening)) {
            parts.push((at_start(parser.group(1)?), opening == "(?="));
        }
        if parser.rest.starts_with(['*', '+', '?', '{']) {
            return Err(Unparsed::Unsupported);
        }
        parts.push((at_start(parser.sequence(0)?), true));
    } else {
        parts.push((parser.alternatives(0)?, true));
    }
    match parser.rest.chars().next() {
        None => Ok(parts),
        Some('|') => Err(Unparsed::Unsupported),
        Some(_) => Err(Unparsed::Invalid),
    }
}

struct Parser<'a> {
    rest: &'a str,
    ignores_case: bool,
    work: &'a mut Work,
}

impl<'a> Parser<'a> {
    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn take(&mut self) -> Result<char, Unparsed> {
        let next = self.rest.chars().next().ok_or(Unparsed::Invalid)?;
        self.rest = &self.rest[next.len_utf8()..];
        Ok(next)
    }

    fn until(&mut self, end: char) -> Result<&'a str, Unparsed> {
        let (taken, rest) = self.rest.split_once(end).ok_or(Unparsed::Invalid)?;
        self.rest = rest;
        Ok(taken)
    }

    fn alternatives(&mut self, depth: usize) -> Result<Hir, Unparsed> {
        let mut alternatives = Vec::new();
        while alternatives.is_empty() || self.skip("|") {
            // The group keeps `Hir` from merging the alternatives, which takes quadratic time.
            let sub = Box::new(self.sequence(depth)?);
            alternatives.push(Hir::capture(Capture {
                index: 1,
                name: None,
                sub,
            }));
        }
        Ok(Hir::alternation(alternatives))
    }

    fn sequence(&mut self, depth: usize) -> Result<Hir, Unparsed> {
        let mut terms = Vec::new();
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            let term = self.atom(depth)?;
            terms.push(self.repeated(term)?);
        }
        Ok(Hir::concat(terms))
    }

    fn repeated(&mut self, term: Hir) -> Result<Hir, Unparsed> {
        let signs = [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))];
        let counts = signs
            .into_iter()
            .find_map(|(sign, counts)| self.skip(sign).then_some(counts));
        match counts.or_else(|| self.counts()) {
            None => Ok(term),
            Some((min, Some(max))) if min > max => Err(Unparsed::Invalid),
            Some(_) if self.skip("+") => Err(Unparsed::Unsupported),
            Some((min, max)) => {
                let greedy = !self.skip("?");
                Ok(Hir::repetition(Repetition {
                    min,
                    max,
                    greedy,
                    sub: Box::new(term),
                }))
            }
        }
    }

    /// `{2}`, `{2,}` or `{2,5}`. Any other brace stands for itself.
    fn counts(&mut self) -> Option<(u32, Option<u32>)> {
        let inside = self.rest.strip_prefix('{')?;
        let (counts, rest) = inside.split_at(inside.find(|next| !matches!(next, '0'..='9' | ','))?);
        let (min, max) = counts.split_once(',').unwrap_or((counts, counts));
        let counts = (min.parse().ok()?, max.parse().ok());
        self.rest = rest.strip_prefix('}')?;
        Some(counts)
    }

    fn atom(&mut self, depth: usize) -> Result<Hir, Unparsed> {
        Ok(match self.take()? {
            '^' => Hir::look(Look::Start),
            '$' => Hir::look(Look::End),
            '.' => self.character(LINE_ENDS.to_vec(), false),
            '(' if depth == GROUPS_MAX => return Err(Unparsed::Unsupported),
            '(' => self.group(depth + 1)?,
            '[' => self.class()?,
            '*' | '+' | '?' => return Err(Unparsed::Invalid),
            '\\' if self.skip("A") => Hir::look(Look::Start),
            '\\' if self.skip("z") => Hir::look(Look::End),
            '\\' if self.skip("b") => Hir::look(Look::WordAscii),
            '\\' if self.skip("B") => Hir::look(Look::WordAsciiNegate),
            '\\' => self.escape().map(|ranges| self.character(ranges, true))?,
            other => self.character(only(other.into()), true),
        })
    }

    fn group(&mut self, depth: usize) -> Result<Hir, Unparsed> {
        if self.skip("?") && !self.skip(":") {
            if !(self.skip("<") || self.skip("P<")) || self.rest.starts_with(['=', '!']) {
                return Err(Unparsed::Unsupported);
            }
            self.until('>')?;
        }
        let term = self.alternatives(depth)?;
        self.until(')').map(|_| term)
    }

    /// One character that is in the ranges, or one that isn't.
    fn character(&self, mut ranges: Ranges, is_inside: bool) -> Hir {
        if self.ignores_case {
            let letters = ('A'..='Z').chain('a'..='z').map(u32::from);
            let named = letters.filter(|code| ranges.iter().any(|range| (range.0..=range.1).contains(code)));
            ranges.extend(Vec::from_iter(named.flat_map(|code| only(code ^ 0x20))));
        }
        let mut class = ClassUnicode::new(ranges.into_iter().filter_map(|(first, last)| {
            // Surrogates aren't characters.
            let [first, last] = [first, last].map(|code| char::from_u32(code.min(char::MAX.into())));
            let (first, last) = (first.unwrap_or('\u{e000}'), last.unwrap_or('\u{d7ff}'));
            (first <= last).then(|| ClassUnicodeRange::new(first, last))
        }));
        if !is_inside {
            class.negate();
        }
        Hir::class(Class::Unicode(class))
    }

    fn class(&mut self) -> Result<Hir, Unparsed> {
        let (is_inside, mut ranges) = (!self.skip("^"), Ranges::new());
        while !self.skip("]") {
            let first = self.member()?;
            if self.rest.starts_with("-]") || !self.skip("-") {
                ranges.extend(first);
                continue;
            }
            let last = self.member()?;
            match (&first[..], &last[..]) {
                ([from], [to]) if from.0 == from.1 && to.0 == to.1 => {
                    ranges.push((from.0 <= to.0).then_some((from.0, to.0)).ok_or(Unparsed::Invalid)?);
                }
                _ => ranges.extend([first, only('-'.into()), last].concat()),
            }
        }
        Ok(self.character(ranges, is_inside))
    }

    fn member(&mut self) -> Result<Ranges, Unparsed> {
        match self.take()? {
            '\\' => self.escape(),
            // An intersection in Java, and two characters elsewhere.
            '&' if self.rest.starts_with("&[") => Err(Unparsed::Unsupported),
            other => Ok(only(other.into())),
        }
    }

    fn escape(&mut self) -> Result<Ranges, Unparsed> {
        let letter = self.take()?;
        let ranges = match letter {
            'd' | 'D' => DIGITS.to_vec(),
            'w' | 'W' => WORD.to_vec(),
            's' | 'S' => self.unicode(SPACES)?,
            'p' | 'P' if self.skip("{") => {
                let name = self.until('}')?;
                self.unicode(&if JAVA_CLASSES.split(' ').any(|class| class == name) {
                    format!("[[:{}:]]", name.to_lowercase())
                } else {
                    format!(r"\p{{{name}}}")
                })?
            }
            '0' if !self.rest.starts_with(|next: char| next.is_ascii_digit()) => only(0),
            'b' => only(8),
            't' => only(9),
            'n' => only(10),
            'v' => only(11),
            'f' => only(12),
            'r' => only(13),
            'c' => only(u32::from(self.take()?) % 32),
            'x' | 'u' if self.skip("{") => {
                only(u32::from_str_radix(self.until('}')?, 16).or(Err(Unparsed::Unsupported))?)
            }
            'x' => only(self.hex(2)?),
            'u' => only(match self.hex(4)? {
                high @ 0xd800..0xdc00 if self.skip(r"\u") => 0x10000 + ((high & 0x3ff) << 10) + (self.hex(4)? & 0x3ff),
                code => code,
            }),
            _ if letter.is_ascii_alphanumeric() => return Err(Unparsed::Unsupported),
            _ => only(letter.into()),
        };
        Ok(if letter.is_ascii_uppercase() {
            all_but(&ranges)
        } else {
            ranges
        })
    }

    fn hex(&mut self, digits: usize) -> Result<u32, Unparsed> {
        (0..digits).try_fold(0, |code, _| {
            Ok(code * 16 + self.take()?.to_digit(16).ok_or(Unparsed::Unsupported)?)
        })
    }

    /// Looks a class up in Unicode's tables.
    fn unicode(&mut self, class: &str) -> Result<Ranges, Unparsed> {
        let Ok(HirKind::Class(Class::Unicode(class))) = regex_syntax::parse(class).map(|class| class.into_kind())
        else {
            return Err(Unparsed::Unsupported);
        };
        self.work
            .spend(200 + 2 * class.ranges().len())
            .map_err(Unparsed::Limit)?;
        Ok(class
            .iter()
            .map(|range| (range.start().into(), range.end().into()))
            .collect())
    }
}

fn only(code: u32) -> Ranges {
    vec![(code, code)]
}

/// The ranges must ascend.
fn all_but(ranges: &[(u32, u32)]) -> Ranges {
    let starts = [0].into_iter().chain(ranges.iter().map(|range| range.1 + 1));
    let gaps = starts.zip(ranges.iter().map(|range| range.0).chain([u32::MAX]));
    gaps.filter(|(start, end)| start < end)
        .map(|(start, end)| (start, end - 1))
        .collect()
}
