//! Kafka's images write each variable into a properties file, so Java's escapes apply to its value.

use config::Properties;

/// The value that a node reads from the line `key=text` of a properties file.
///
/// A line break without a backslash stays in the value, except at its end. In the original images it cuts the value
/// off, which no working configuration relies on.
pub(super) fn unescaped(text: &str) -> String {
    let text = text.replace("\r\n", "\n");
    let mut entry = "key=".to_owned();
    let mut is_escaped = false;
    for letter in text.trim_end_matches('\n').chars() {
        match letter {
            '\n' if !is_escaped => entry.push_str("\\n"),
            '\r' if !is_escaped => entry.push_str("\\r"),
            _ => entry.push(letter),
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    Properties::parse(&entry).remove("key").unwrap_or_default()
}

/// The text of a properties file with these entries.
pub(super) fn file_text(properties: &Properties) -> String {
    let line = |(key, value): (&str, &str)| {
        let value = value.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
        let before_blank = if value.starts_with([' ', '\t']) { "\\" } else { "" };
        format!("{key}={before_blank}{value}")
    };
    properties.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_in_a_properties_file() {
        for (text, expected) in [
            ("required \\\n   a=\"1\" \\\r\n b=\"2\";\n", "required a=\"1\" b=\"2\";"),
            // YAML's folded style turns the line breaks into blanks.
            ("required \\ a=\"1\";", "required  a=\"1\";"),
            (r"RULE:^CN=(\\w+)\\.a$/$1/", r"RULE:^CN=(\w+)\.a$/$1/"),
            (r"BEGIN\nkey\u00e4", "BEGIN\nkeyä"),
            ("a,\n b\\\\\n#c\n", "a,\n b\\\n#c"),
            ("=a", "=a"),
            ("", ""),
        ] {
            assert_eq!(unescaped(text), expected, "{text:?}");
        }
    }

    #[test]
    fn printed_properties_are_read_back_unchanged() {
        let properties: Properties = [("listeners", "A://:1,\r\nB://:2\\"), ("a", " b")]
            .into_iter()
            .collect();
        assert_eq!(Properties::parse(&file_text(&properties)), properties);
    }
}
