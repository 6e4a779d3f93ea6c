//! `sasl.kerberos.principal.to.local.rules`, as Kafka's `KerberosShortNamer` applies them.

use config::{JavaRegex, Substitution};

use crate::{Principal, Refusal};

const FORM: &str = "expected DEFAULT or RULE:[COUNT:FORMAT](PATTERN)s/PATTERN/REPLACEMENT/[g][/L|/U]";

/// The rules that turn a principal into a user's name.
#[derive(Debug)]
pub struct LocalNames(Vec<Rule>);

#[derive(Debug)]
struct Rule {
    /// The number of components that the principal must have. `DEFAULT` takes any.
    count: Option<usize>,
    /// The realm that the principal must have. Only `DEFAULT` has one.
    realm: Option<String>,
    /// The text to match. `$0` is the realm, and `$1` and `$2` are the components.
    format: String,
    filter: Option<JavaRegex>,
    substitution: Option<Substitution>,
    /// How many matches are replaced.
    replacements_max: usize,
    case: fn(&str) -> String,
}

impl LocalNames {
    /// Parses the rules. `DEFAULT` gives the principals of `default_realm` their first component.
    ///
    /// # Errors
    /// The first rule that is invalid.
    pub fn parse(rules: &[String], default_realm: &str) -> Result<Self, String> {
        let parse = |rule: &String| Rule::parse(rule, default_realm).map_err(|problem| format!("{rule}: {problem}"));
        rules.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// The result of the first rule that applies.
    ///
    /// # Errors
    /// No rule applies, or its result isn't a simple name.
    pub fn of(&self, client: &Principal) -> Result<String, Refusal> {
        // A separator inside a component would let one principal look like another to the patterns.
        let is_simple =
            |text: &String| !text.is_empty() && !text.contains(|c: char| "/@".contains(c) || c.is_control());
        let is_plain = client.components.len() <= 2 && client.components.iter().chain([&client.realm]).all(is_simple);
        let name = is_plain.then(|| self.0.iter().find_map(|rule| rule.apply(client)));
        let name = name.flatten().filter(is_simple);
        name.ok_or_else(|| Refusal::NoLocalName(client.clone()))
    }
}

impl Rule {
    fn parse(text: &str, default_realm: &str) -> Result<Self, String> {
        let mut rule = Self {
            count: None,
            realm: None,
            format: "$1".to_owned(),
            filter: None,
            substitution: None,
            replacements_max: 1,
            case: str::to_owned,
        };
        if text == "DEFAULT" {
            rule.realm = Some(default_realm.to_owned());
            return Ok(rule);
        }
        let (count, rest) = text
            .strip_prefix("RULE:[")
            .and_then(|it| it.split_once(':'))
            .ok_or(FORM)?;
        let (format, mut rest) = rest.split_once(']').ok_or(FORM)?;
        let count: usize = count.parse().map_err(|_| FORM)?;
        if expand(format, |number| (number <= count).then_some("")).is_none() {
            return Err(format!("each $ in {format} needs a number from 0 to {count}"));
        }
        (rule.count, rule.format) = (Some(count), format.to_owned());
        if let Some((filter, after)) = rest.strip_prefix('(').and_then(|it| it.split_once(')')) {
            (rule.filter, rest) = (Some(JavaRegex::new(filter)?), after);
        }
        if let Some((pattern, after)) = rest.strip_prefix("s/").and_then(|it| it.split_once('/')) {
            let (replacement, after) = after.split_once('/').ok_or(FORM)?;
            (rule.substitution, rest) = (Some(JavaRegex::new(pattern)?.replaced_by(replacement)?), after);
            if let Some(after) = rest.strip_prefix('g') {
                (rule.replacements_max, rest) = (usize::MAX, after);
            }
        }
        match rest.strip_prefix('/').unwrap_or(rest) {
            "" => {}
            "L" => rule.case = str::to_lowercase,
            "U" => rule.case = str::to_uppercase,
            _ => return Err(FORM.to_owned()),
        }
        Ok(rule)
    }

    fn apply(&self, client: &Principal) -> Option<String> {
        if self.count.is_some_and(|count| count != client.components.len())
            || self.realm.as_ref().is_some_and(|realm| *realm != client.realm)
        {
            return None;
        }
        let part = |number| [&client.realm].into_iter().chain(&client.components).nth(number);
        let text = expand(&self.format, |number| part(number).map(String::as_str))?;
        if self.filter.as_ref().is_some_and(|filter| !filter.matches(&text)) {
            return None;
        }
        let replaced = self
            .substitution
            .as_ref()
            .map(|it| it.apply(&text, self.replacements_max));
        Some((self.case)(&replaced.unwrap_or(text)))
    }
}

/// Replaces each `$NUMBER`. `None` if a number is missing or has no value.
fn expand<'a>(format: &str, value: impl Fn(usize) -> Option<&'a str>) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let after = piece.trim_start_matches(|c: char| c.is_ascii_digit());
        text.push_str(value(piece.strip_suffix(after)?.parse().ok()?)?);
        text.push_str(after);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rules: &str) -> Result<LocalNames, String> {
        LocalNames::parse(&Vec::from_iter(rules.split(',').map(str::to_owned)), "HOME")
    }

    #[test]
    fn the_first_rule_that_applies_gives_the_name() {
        let names = parse(
            r"RULE:[1:$1@$0](.*@AD\.CORP)s/@.*///L,RULE:[2:$1%$2](app%.*)s/(\w+)%(\w)/$2.$1/U,RULE:[1:$1](a-.*)s/-//g,RULE:[1:$1](b-.*)s/-//,RULE:[1:$1@$0](raw@.*),DEFAULT",
        )
        .unwrap();
        for (principal, expected) in [
            ("Alice@AD.CORP", Some("alice")),
            ("app/xy@OTHER", Some("X.APPY")),
            ("a-b-c@HOME", Some("abc")),
            ("b-c-d@HOME", Some("bc-d")),
            ("kafka/host@HOME", Some("kafka")),
            ("raw@HOME", None),
            ("alice@OTHER", None),
            ("admin@x@AD.CORP", None),
            ("a/b/c@HOME", None),
            ("line\nbreak@HOME", None),
        ] {
            let name = names.of(&Principal::parse(principal, None).unwrap());
            assert_eq!(name.ok().as_deref(), expected, "{principal}");
        }
    }

    #[test]
    fn an_invalid_rule_is_named() {
        for rule in [
            "default",
            "RULE:[1:$2]",
            "RULE:[1:$]",
            "RULE:[x:$1]",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]([)",
        ] {
            assert!(parse(rule).unwrap_err().starts_with(rule), "{rule}");
        }
    }
}
