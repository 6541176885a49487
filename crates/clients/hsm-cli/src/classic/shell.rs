//! Runs the commands of a tool from a terminal, a pipe or `singlecmd`. Lines are split at white
//! space and know no quoting, so that a password may contain any other character.

use std::io::{self, BufRead, IsTerminal};

use super::context::Context;
use super::options::Options;
use super::status::{Failure, Outcome, Status};
use super::users;
use crate::{output, terminal};

/// The command that `singlecmd` accepts in front of another.
pub(super) const LOGIN: &str = "loginHSM";

/// One of the two tools.
pub(super) struct Tool {
    pub(super) prompt: &'static str,
    pub(super) commands: &'static [Command],
    /// The commands of AWS's tool that this one lacks, with what to use instead.
    pub(super) replacements: &'static [(&'static [&'static str], &'static str)],
}

/// A command of a tool.
pub(super) struct Command {
    pub(super) name: &'static str,
    /// The arguments, as `help` shows them and [`Options::parse`] reads them.
    pub(super) usage: &'static str,
    /// The function that `key_mgmt_util` names in the status line, such as `Cfm3Sign`.
    pub(super) function: Option<&'static str>,
    pub(super) run: fn(&mut Context, &Options<'_>) -> Outcome,
}

impl Tool {
    /// Runs commands until `quit`, `exit` or the end of input. Returns whether all succeeded.
    pub(super) fn run_shell(&self, context: &mut Context) -> io::Result<bool> {
        let is_terminal = io::stdin().is_terminal();
        let mut has_succeeded = true;
        loop {
            output::print(self.prompt)?;
            // A pipe does not echo the line break.
            let is_at_end = io::stdin().lock().fill_buf()?.is_empty();
            if is_at_end || !is_terminal {
                output::print("\n")?;
            }
            if is_at_end {
                return Ok(has_succeeded);
            }
            let line =
                terminal::read_line().map_err(|error| io::Error::other(error.to_string()))?;
            let words: Vec<&str> = line.expose().split_whitespace().collect();
            if matches!(words.as_slice(), ["quit" | "exit"]) {
                return Ok(has_succeeded);
            }
            if let Err(failure) = self.run_command(context, &words)? {
                has_succeeded = false;
                if failure.ends_input && !is_terminal {
                    return Ok(false);
                }
            }
        }
    }

    /// Runs one command, after the login that may precede it. Returns whether both succeeded.
    pub(super) fn run_single(&self, context: &mut Context, words: &[&str]) -> io::Result<bool> {
        let following = match (words, self.find(LOGIN)) {
            ([LOGIN, arguments @ ..], Some(login)) => {
                Options::parse(login.usage, arguments).map_or(0, |(_, rest)| rest.len())
            }
            _ => 0,
        };
        let (first, second) = words.split_at(words.len() - following);
        Ok(self.run_command(context, first)?.is_ok() && self.run_command(context, second)?.is_ok())
    }

    /// Runs a command and prints its result. The outer error is that of standard output.
    fn run_command(
        &self,
        context: &mut Context,
        words: &[&str],
    ) -> io::Result<Result<(), Failure>> {
        let command = words.first().and_then(|name| self.find(name));
        let function = command.and_then(|command| command.function);
        let outcome = match (command, words) {
            (_, []) => Ok(String::new()),
            (None, ["help"]) => Ok(self.commands.iter().map(Command::help).collect()),
            (None, ["help", name]) => {
                let found = self.find(name).map(Command::help);
                found.ok_or_else(|| self.unknown(name))
            }
            (None, [name, ..]) => Err(self.unknown(name)),
            (Some(command), [_, "-h"]) => Ok(command.help()),
            (Some(command), [_, arguments @ ..]) => command.execute(context, arguments),
        };
        let failure = match outcome {
            Ok(text) => return output::print(&text).map(Ok),
            Err(failure) => failure,
        };
        let Failure { status, cause, .. } = &failure;
        output::print(&match (function, command) {
            (Some(function), _) => format!("\n\t{function} returned: {status}\n\t{cause}\n\n"),
            (None, Some(Command { name, .. })) => {
                let summary = failure.summary.unwrap_or(status.text());
                format!("{name} failed: {summary}\n{cause}\n")
            }
            (None, None) => format!("{}\n{cause}\n", status.text()),
        })?;
        Ok(Err(failure))
    }

    fn find(&self, name: &str) -> Option<&'static Command> {
        self.commands.iter().find(|command| command.name == name)
    }

    /// An unknown word is not repeated: it can be a password that a script meant for a prompt.
    fn unknown(&self, name: &str) -> Failure {
        let mut replacements = self.replacements.iter();
        match replacements.find(|(names, _)| names.contains(&name)) {
            Some((_, advice)) => Failure::new(format!("{name} is not supported: {advice}")),
            None => Failure::new("Unknown command: see help"),
        }
    }
}

impl Command {
    fn help(&self) -> String {
        format!("{}\n", [self.name, self.usage].join(" ").trim_end())
    }

    fn execute(&self, context: &mut Context, arguments: &[&str]) -> Outcome {
        // A script must not continue as the previous user, even after a malformed login.
        if self.name == LOGIN {
            users::log_out(context)?;
        }
        let with_usage =
            |cause: &str| Failure::new(format!("{cause}. Usage: {}", self.help().trim_end()));
        let options = match Options::parse(self.usage, arguments) {
            Ok((options, [])) => options,
            Ok(_) => return Err(with_usage("There are too many arguments")),
            Err(failure) => return Err(with_usage(&failure.cause)),
        };
        let Some(function) = self.function else {
            return (self.run)(context, &options);
        };
        // Counted first, so that no error can follow a change that has happened.
        let nodes = context.servers()?.len();
        let text = (self.run)(context, &options)?;
        let success = Status::Success;
        let states: String = (0..nodes)
            .map(|node| {
                format!(
                    "\tNode id {node} and err state 0x00000000 : {}\n",
                    success.text()
                )
            })
            .collect();
        Ok(format!(
            "\n\t{function} returned: {success}\n\n{text}\n\tCluster Error Status\n{states}\n"
        ))
    }
}
