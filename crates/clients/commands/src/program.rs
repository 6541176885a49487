//! The command line of the client-only program.

use std::ffi::OsString;
use std::process::ExitCode;
use std::{panic, thread};

use clap::error::{ContextKind, ErrorKind};
use clap::{CommandFactory, Parser, Subcommand};

use crate::commands::{self, audit, explain};
use crate::help::{self, GroupCommands};
use crate::{input, name_lookups, output};

/// The parts of `audit` and `explain` that need a data folder.
const LOCAL_FORMS: [&str; 7] = [
    "verify",
    "checkpoint",
    "key",
    "prune",
    "accept-gaps",
    "--config",
    "--data",
];
/// The exit status of clap for a wrong command line.
const USAGE: u8 = 2;
/// As on Linux and macOS. MSVC gives the main thread 1 MiB, of which the unoptimized parser of the
/// command line alone takes half.
const STACK_BYTES: usize = 8 << 20;

/// The client of Strongroom, a self-hosted key management service
#[derive(Parser)]
#[command(
    name = "strongroom",
    bin_name = "strongroom",
    version,
    long_version = concat!(env!("CARGO_PKG_VERSION"), " (client)"),
    propagate_version = true,
    arg_required_else_help = true,
    group_commands()
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Shared(Box<commands::Command>),
    /// Show whether a principal may perform an action, and why
    Explain(Box<explain::Arguments>),
    /// Search the audit log
    #[command(subcommand)]
    Audit(Audit),
}

#[derive(Subcommand)]
enum Audit {
    /// Print the audit records, one per line
    ///
    /// A record must match all filters. The command searches the last 90 days of your account in one
    /// Region, newest first, which needs cloudtrail:LookupEvents.
    List(Box<audit::list::Arguments>),
}

/// Runs the command of this process's arguments.
pub fn run() -> ExitCode {
    name_lookups::stay_inside();
    strongroom_credentials::remedies::note_client_only();
    if !cfg!(windows) {
        return dispatch();
    }
    match thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(dispatch)
    {
        Ok(thread) => thread
            .join()
            .unwrap_or_else(|cause| panic::resume_unwind(cause)),
        Err(error) => output::exit_code(&error, ExitCode::FAILURE),
    }
}

fn dispatch() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    let command = match input::parse_arguments::<Arguments>(&words) {
        Ok(arguments) => arguments.command,
        Err(error) => return refuse(&error, &words),
    };
    crate::apply_proxy_variables();
    let result = match command {
        Command::Shared(command) => return command.run(Arguments::command),
        Command::Explain(arguments) => explain::run(&arguments),
        Command::Audit(Audit::List(arguments)) => audit::list::run(&arguments),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    }
}

fn refuse(error: &clap::Error, words: &[OsString]) -> ExitCode {
    let Some(name) = server_only(error, words) else {
        return output::unparsed(error);
    };
    output::note(&format!(
        "strongroom: this program is only the client, and `{name}` is part of the server's program\n  \
         run it on the server, or install the package `strongroom` on Linux"
    ));
    USAGE.into()
}

/// Returns the refused command or option, if the server's program has it.
fn server_only(error: &clap::Error, words: &[OsString]) -> Option<String> {
    let refused = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand)?.to_string(),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg)?.to_string(),
        _ => return None,
    };
    let skipped = match words.get(1).and_then(|word| word.to_str()) {
        Some("--profile") => 3,
        Some(word) if word.starts_with("--profile=") => 2,
        _ => 1,
    };
    let command = words.iter().skip(skipped).find(|word| *word != "help")?;
    if command == "audit" || command == "explain" {
        return LOCAL_FORMS
            .contains(&refused.as_str())
            .then(|| format!("{} {refused}", command.display()));
    }
    let is_missing = Arguments::command().find_subcommand(command).is_none();
    (is_missing && help::all_commands().any(|name| name == refused)).then_some(refused)
}
