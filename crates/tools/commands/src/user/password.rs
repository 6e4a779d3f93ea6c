//! Reads a new password. It is never passed on the command line, where other users of the machine could see it.

use std::io::{self, BufRead, IsTerminal as _};

use admin::printable::printable;
use anyhow::{Context as _, Result, ensure};
use sasl::Secret;
use terminal::clients::InputLines;

/// The size limit of the input. A longer input can't be a password.
const INPUT_BYTES_MAX: u64 = 4_096;

/// On a terminal, prompts for the password twice. Otherwise standard input must contain the password as its only line.
pub(super) fn read_password(user: &str) -> Result<Secret> {
    if !io::stdin().is_terminal() {
        return only_line(io::stdin().lock());
    }
    let ask = |prompt: &str| {
        rpassword::prompt_password(prompt)
            .map(Secret::new)
            .context("can't read the password")
    };
    let password = ask(&format!("New password for {}: ", printable(user)))?;
    ensure!(password == ask("The same password again: ")?, "the passwords differ");
    Ok(password)
}

fn only_line(input: impl BufRead) -> Result<Secret> {
    let mut input = input.take(INPUT_BYTES_MAX);
    let mut lines = InputLines::new(&mut input);
    let (_, line) = lines.next_line()?.context("standard input has no password")?;
    ensure!(
        lines.next_line()?.is_none(),
        "standard input has more than one line: give only the password"
    );
    ensure!(
        input.limit() > 0,
        "a password must be shorter than {INPUT_BYTES_MAX} bytes"
    );
    String::from_utf8(line)
        .ok()
        .map(Secret::new)
        .context("the password isn't UTF-8")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_one_line_with_its_blanks() {
        for input in [" ä b ", " ä b \n", "\u{feff} ä b \r\n"] {
            assert_eq!(only_line(input.as_bytes()).unwrap().expose(), " ä b ");
        }
        for input in [b"".as_slice(), b"a\nb\n", b"a\xff", &[b'a'; 5_000]] {
            only_line(input).unwrap_err();
        }
    }
}
