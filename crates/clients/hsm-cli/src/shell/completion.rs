//! Tab completion of commands, options and known values.

use clap::{Arg, Command, CommandFactory, ValueHint};
use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{Context, Helper, Result};

use super::Line;
use crate::attributes::NAMES;

#[cfg(test)]
mod tests;

/// The options whose values are filters.
const FILTERS: [&str; 4] = ["filter", "key_filter", "payload_filter", "wrapping_filter"];

/// The shell's command tree, for completion.
pub(super) struct Completion {
    commands: Command,
    files: FilenameCompleter,
}

impl Completion {
    pub(super) fn new() -> Self {
        let mut commands = Line::command();
        commands.build();
        Self {
            commands,
            files: FilenameCompleter::new(),
        }
    }

    /// Returns the candidates that can follow `words` and start with `prefix`, or `None` if a file
    /// name is expected.
    fn candidates(&self, words: &[String], prefix: &str) -> Option<Vec<String>> {
        let (mut command, mut option) = (&self.commands, None);
        for word in words {
            if let Some(inner) = command.find_subcommand(word) {
                (command, option) = (inner, None);
            } else if let Some(name) = word.strip_prefix("--") {
                option = command
                    .get_arguments()
                    .find(|candidate| candidate.get_long() == Some(name));
            }
        }
        let option = option.filter(|_| !prefix.starts_with('-'));
        let mut candidates = match option.filter(|option| option.get_action().takes_values()) {
            Some(option) if is_file(option) => return None,
            Some(option) => values(option),
            None => names(command),
        };
        candidates.retain(|word| word.starts_with(prefix));
        Some(candidates)
    }
}

fn is_file(option: &Arg) -> bool {
    option.get_value_hint() == ValueHint::AnyPath
}

fn values(option: &Arg) -> Vec<String> {
    if FILTERS.contains(&option.get_id().as_str()) {
        let attributes = NAMES.iter().map(|name| format!("attr.{name}="));
        return attributes.chain(["key-reference=".to_owned()]).collect();
    }
    let values = option.get_possible_values();
    values
        .iter()
        .map(|value| value.get_name().to_owned())
        .collect()
}

fn names(command: &Command) -> Vec<String> {
    let commands = command
        .get_subcommands()
        .map(|inner| inner.get_name().to_owned());
    let options = command.get_arguments().filter_map(Arg::get_long);
    commands
        .chain(options.map(|name| format!("--{name}")))
        .collect()
}

impl Completer for Completion {
    type Candidate = Pair;

    fn complete(&self, line: &str, at: usize, context: &Context<'_>) -> Result<(usize, Vec<Pair>)> {
        let typed = line.get(..at).unwrap_or_default();
        let start = typed
            .rfind(char::is_whitespace)
            .map_or(0, |space| space + 1);
        let (before, prefix) = typed.split_at(start);
        let Some(words) = shlex::split(before) else {
            return Ok((at, Vec::new()));
        };
        let Some(found) = self.candidates(&words, prefix) else {
            return self.files.complete(line, at, context);
        };
        let pairs = found.into_iter().map(|word| Pair {
            // A value follows `=` without a space.
            replacement: match word.ends_with('=') {
                true => word.clone(),
                false => format!("{word} "),
            },
            display: word,
        });
        Ok((start, pairs.collect()))
    }
}

impl Validator for Completion {
    /// A trailing backslash continues the line, as in the examples of AWS's guide.
    fn validate(&self, context: &mut ValidationContext<'_>) -> Result<ValidationResult> {
        Ok(match context.input().ends_with('\\') {
            true => ValidationResult::Incomplete,
            false => ValidationResult::Valid(None),
        })
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}

impl Helper for Completion {}
