//! The commands that messages, findings and advice print for a POSIX shell.
//!
//! A [`Command`] says what to do, and in which Region. The program that shows it to a person knows
//! how that person reaches the server, and adds those options with a [`Target`].
//!
//! In a sentence, backticks mark a command for this server: "run `strongroom unseal`". A command for
//! another server is between single quotes, and stays as it is: "run 'strongroom status' on the leader".

use std::collections::BTreeMap;
use std::fmt;

/// The option that names the API of a server.
pub const ENDPOINT_URL: &str = "endpoint-url";
/// The option that names a profile of the AWS CLI.
pub const PROFILE: &str = "profile";
/// The option that names the certificates to trust.
pub const CA: &str = "ca";
/// The option that names a Region.
pub const REGION: &str = "region";
/// The option that names the configuration file of a server on this machine.
pub const CONFIG: &str = "config";
/// The option that names the data folder of a server on this machine.
pub const DATA: &str = "data";

/// The options of a command that calls the API.
const API_OPTIONS: [&str; 4] = [ENDPOINT_URL, PROFILE, CA, REGION];
/// A command with one of these options needs no further ones.
const COMPLETE: [&str; 5] = [ENDPOINT_URL, PROFILE, CONFIG, DATA, "help"];
/// The server does not know the address of its S3 gateway. Without the variable, the shell refuses
/// the command, which would otherwise go to AWS.
const S3_ENDPOINT: &str = r#""${AWS_ENDPOINT_URL_S3:?must name the S3 gateway}""#;

/// Returns `text` as one word in which a shell expands nothing.
pub fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-+@%:,".contains(letter);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

/// A command line. Its values are quoted, so a caller may have chosen them. Its words and the
/// names of its options are not.
#[derive(Clone, Debug)]
#[must_use]
pub struct Command(String);

impl Command {
    /// Begins a command of the AWS CLI, such as `kms enable-key`.
    pub fn aws(words: &str, region: impl fmt::Display) -> Self {
        Self(format!("aws {words}")).option(REGION, region)
    }

    /// Begins a command of this program, such as `key enable`. If it concerns a resource that it
    /// does not name by its ARN, it needs the option [`REGION`].
    pub fn strongroom(words: &str) -> Self {
        Self(format!("strongroom {words}"))
    }

    /// Adds a positional argument. One that can begin with a hyphen must follow `flag("")`.
    pub fn argument(self, value: impl fmt::Display) -> Self {
        Self(format!("{self} {}", quoted(&value.to_string())))
    }

    /// Adds an option without a value.
    pub fn flag(self, name: &str) -> Self {
        Self(format!("{self} --{name}"))
    }

    /// Adds an option with its value.
    pub fn option(self, name: &str, value: impl fmt::Display) -> Self {
        Self(format!("{self}{}", option(name, &value.to_string())))
    }

    /// Appends a command that runs if this one succeeds.
    pub fn and_then(self, next: &Self) -> Self {
        Self(format!("{self} && {next}"))
    }
}

impl fmt::Display for Command {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

fn option(name: &str, value: &str) -> String {
    // As a word of its own, such a value would be read as another option.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!(" --{name}{separator}{}", quoted(value))
}

/// A server, as the options that select it.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// The names and values of those options.
    pub options: Vec<(&'static str, String)>,
    /// The long options of each command of this program, by its words, such as `key enable`.
    pub grammar: BTreeMap<String, Vec<String>>,
}

impl Target {
    /// Returns this target without the option `name`.
    #[must_use]
    pub fn without(&self, name: &str) -> Self {
        let mut target = self.clone();
        target.options.retain(|(known, _)| *known != name);
        target
    }

    /// Directs each command in `text` to this server, unless it names a server already. A command
    /// begins a line, or follows a backtick, a colon, `&&` or `$(`.
    pub fn direct(&self, text: &str) -> String {
        let (mut directed, mut rest) = (String::new(), text);
        while let Some(letter) = rest.chars().next() {
            if !begins_command(&directed, rest) {
                directed.push(letter);
                (_, rest) = rest.split_at(letter.len_utf8());
                continue;
            }
            let outline = outline(rest);
            let (command, after) = rest.split_at(outline.len());
            // Options must precede `--` and a comment.
            let end = [" -- ", " #"].iter().filter_map(|mark| outline.find(mark));
            let (words, _) = outline.split_at(end.min().unwrap_or(outline.len()));
            let (head, tail) = command.split_at(words.trim_end().len());
            directed += head;
            directed.extend(self.missing_options(&Vec::from_iter(words.split_whitespace())));
            directed += tail;
            rest = after;
        }
        directed
    }

    fn missing_options(&self, words: &[&str]) -> Vec<String> {
        let has = |name: &str| {
            let mut given = words.iter().filter_map(|word| word.strip_prefix("--"));
            given.any(|word| word.split('=').next() == Some(name))
        };
        if COMPLETE.into_iter().any(has) {
            return Vec::new();
        }
        let has_region = has(REGION) || words.iter().copied().any(is_regional_arn);
        let options = self.options.iter();
        let options = options.filter(|(name, _)| !(*name == REGION && has_region));
        let is_for_api = |name: &str| API_OPTIONS.contains(&name);
        match words {
            ["strongroom", words @ ..] => {
                let accepts = |name: &str| self.accepted(words).iter().any(|it| it == name);
                // A command that has both a local and a remote form refuses the options of both.
                let uses_api =
                    accepts(ENDPOINT_URL) && self.options.iter().any(|(name, _)| is_for_api(name));
                options
                    .filter(|(name, _)| is_for_api(name) == uses_api && accepts(name))
                    .map(|(name, value)| option(name, value))
                    .collect()
            }
            ["aws", service, _, ..] => options
                .filter(|(name, _)| is_for_api(name))
                .map(|(name, value)| match (*name, *service) {
                    (ENDPOINT_URL, "s3api") => format!(" --{ENDPOINT_URL} {S3_ENDPOINT}"),
                    (CA, _) => option("ca-bundle", value),
                    _ => option(name, value),
                })
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the options of the command with which `words` begin.
    fn accepted(&self, words: &[&str]) -> &[String] {
        let mut beginnings = (1..=words.len()).rev().filter_map(|end| words.get(..end));
        let found = beginnings.find_map(|beginning| self.grammar.get(&beginning.join(" ")));
        found.map(Vec::as_slice).unwrap_or_default()
    }
}

fn begins_command(before: &str, text: &str) -> bool {
    (text.starts_with("strongroom ") || text.starts_with("aws "))
        && (before.trim_end_matches(' ').ends_with('\n')
            || before.trim_end_matches(' ').is_empty()
            || ["`", ": ", "&& ", "$("]
                .iter()
                .any(|mark| before.ends_with(mark)))
}

/// Returns the command with which `text` begins, with an underscore for each quoted byte.
fn outline(text: &str) -> String {
    let (mut outline, mut is_quoted) = (String::new(), false);
    for letter in text.chars() {
        match letter {
            '\'' if is_quoted || !outline.ends_with('\\') => {
                is_quoted = !is_quoted;
                outline.push('_');
            }
            _ if is_quoted => outline += &"_".repeat(letter.len_utf8()),
            '`' | '\n' | '&' | '|' | ';' | ')' | '>' => break,
            _ => outline.push(letter),
        }
    }
    outline
}

fn is_regional_arn(word: &str) -> bool {
    word.starts_with("arn:") && word.split(':').nth(3).is_some_and(|it| !it.is_empty())
}

#[cfg(test)]
mod tests;
