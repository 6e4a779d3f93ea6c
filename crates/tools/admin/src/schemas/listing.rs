//! A schema in lines that people read, and the difference of two.

use schema::Format;
use serde::Serialize;

use super::subjects::Definition;

/// An array or object of at most this many tokens stays in one line, unless it holds an object.
const LINE_TOKENS_MAX: usize = 24;
/// The most levels of indentation.
const INDENT_MAX: usize = 40;
/// The most pairs of lines that are compared. With more, all lines between the first and the last change count as changed.
const PAIRS_MAX: usize = 4 << 20;

/// What has become of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Change {
    /// Both schemas have it.
    Kept,
    /// Only the old one has it.
    Removed,
    /// Only the new one has it.
    Added,
}

impl Change {
    /// The sign before the line.
    pub fn sign(self) -> char {
        match self {
            Self::Kept => ' ',
            Self::Removed => '-',
            Self::Added => '+',
        }
    }
}

/// The schema's text in lines. Registries store JSON in one line, so it is indented here, in its own order.
pub fn lines_of(definition: &Definition) -> Vec<String> {
    if definition.schema_type == Format::Protobuf.name() {
        return definition.schema.lines().map(str::to_owned).collect();
    }
    let tokens = tokens_of(&definition.schema);
    let (mut text, mut depth, mut inline) = (String::new(), 0_usize, 0_usize);
    let new_line = |depth: usize| format!("\n{}", "  ".repeat(depth.min(INDENT_MAX)));
    for (at, token) in tokens.iter().copied().enumerate() {
        if matches!(token, "}" | "]") && inline == 0 {
            depth = depth.saturating_sub(1);
            text.push_str(&new_line(depth));
        }
        text.push_str(token);
        match token {
            "{" | "[" if inline > 0 || (depth > 0 && closes_soon(&tokens[at + 1..])) => inline += 1,
            "{" | "[" => {
                depth += 1;
                text.push_str(&new_line(depth));
            }
            "}" | "]" => inline = inline.saturating_sub(1),
            "," if inline == 0 => text.push_str(&new_line(depth)),
            "," | ":" => text.push(' '),
            _ => {}
        }
    }
    text.lines().map(str::to_owned).collect()
}

/// JSON's punctuation, and the values between it.
fn tokens_of(json: &str) -> Vec<&str> {
    let (mut tokens, mut start, mut is_quoted, mut is_escaped) = (Vec::new(), 0, false, false);
    for (at, byte) in json.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            b'{' | b'}' | b'[' | b']' | b',' | b':' if !is_quoted => {
                tokens.extend([json[start..at].trim(), &json[at..=at]]);
                start = at + 1;
            }
            _ => {}
        }
    }
    tokens.push(json[start..].trim());
    tokens.retain(|token| !token.is_empty());
    tokens
}

fn closes_soon(tokens: &[&str]) -> bool {
    let mut depth = 0;
    for token in tokens.iter().take(LINE_TOKENS_MAX) {
        match *token {
            "{" => break,
            "[" => depth += 1,
            "]" | "}" if depth == 0 => return true,
            "]" => depth -= 1,
            _ => {}
        }
    }
    false
}

/// All lines of both schemas, with their references as comments. A comma at the end of a line is no change.
pub fn difference(old: &Definition, new: &Definition) -> Vec<(Change, String)> {
    let [old, new] = [old, new].map(|definition| {
        let references = definition.references.iter();
        let references = references.map(|it| format!("// {} is {}, version {}", it.name, it.subject, it.version));
        Vec::from_iter(references.chain(lines_of(definition)))
    });
    let same = |left: usize, right: usize| old[left].trim_end_matches(',') == new[right].trim_end_matches(',');
    let shorter = old.len().min(new.len());
    let head = (0..shorter).take_while(|at| same(*at, *at)).count();
    let tail = (1..=shorter - head)
        .take_while(|back| same(old.len() - back, new.len() - back))
        .count();
    let (rows, columns) = (old.len() - head - tail, new.len() - head - tail);
    // The length of the longest common subsequence from each pair of lines on.
    let mut common = Vec::new();
    if rows.saturating_mul(columns) <= PAIRS_MAX {
        common = vec![vec![0_u16; columns + 1]; rows + 1];
        for (row, column) in (0..rows)
            .rev()
            .flat_map(|row| (0..columns).rev().map(move |column| (row, column)))
        {
            common[row][column] = if same(head + row, head + column) {
                common[row + 1][column + 1] + 1
            } else {
                common[row + 1][column].max(common[row][column + 1])
            };
        }
    }
    let kept = |line: &String| (Change::Kept, line.clone());
    let mut lines = Vec::from_iter(new[..head].iter().map(kept));
    let (mut row, mut column) = (0, 0);
    while row < rows || column < columns {
        let has_choice = row < rows && column < columns && !common.is_empty();
        if has_choice && same(head + row, head + column) {
            lines.push(kept(&new[head + column]));
            (row, column) = (row + 1, column + 1);
        } else if row == rows || (has_choice && common[row][column + 1] > common[row + 1][column]) {
            lines.push((Change::Added, new[head + column].clone()));
            column += 1;
        } else {
            lines.push((Change::Removed, old[head + row].clone()));
            row += 1;
        }
    }
    lines.extend(new[head + columns..].iter().map(kept));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(format: Format, old: &str, new: &str) -> Vec<String> {
        let [old, new] = [old, new].map(|text| Definition {
            schema_type: format.name().to_owned(),
            references: Vec::new(),
            schema: text.to_owned(),
        });
        let lines = difference(&old, &new).into_iter();
        lines.map(|(change, line)| format!("{}{line}", change.sign())).collect()
    }

    #[test]
    fn a_new_field_is_one_new_line() {
        let old = r#"{"name":"ü{\",","fields":[{"name":"id"}]}"#;
        let new = r#"{ "name": "ü{\",", "fields": [{"name":"id"}, {"type":["null","int"],"default":null}] }"#;
        let expected = [
            " {",
            r#"   "name": "ü{\",","#,
            r#"   "fields": ["#,
            r#"     {"name": "id"},"#,
            r#"+    {"type": ["null", "int"], "default": null}"#,
            "   ]",
            " }",
        ];
        assert_eq!(shown(Format::Avro, old, new), expected);
    }

    #[test]
    fn lines_between_changes_are_kept_up_to_the_limit() {
        assert_eq!(
            shown(Format::Protobuf, "a\nb\nc", "x\r\nb\r\n"),
            ["-a", "+x", " b", "-c"]
        );
        assert_eq!(shown(Format::Protobuf, "", "a"), ["+a"]);
        let many = "b\n".repeat(3000);
        assert_eq!(shown(Format::Protobuf, &format!("a\n{many}a"), &many).len(), 6002);
    }
}
