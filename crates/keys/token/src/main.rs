//! `strongroom-token` loads a vendor's PKCS#11 module and serves one token to the Strongroom
//! server, which is statically linked and must survive the module's crashes. It holds the PIN.
//!
//! If the module hangs or crashes, the program ends, and its service manager starts it again.

mod backoff;
mod check;
mod commands;
mod decryption;
mod exit;
mod failure_log;
mod fault;
mod gcm;
mod generation;
mod kms_keys;
mod listener;
mod login;
mod objects;
mod offers;
mod pin_file;
mod resume;
mod return_codes;
mod sealing;
mod settings;
mod signing;
mod specs;
mod token;
mod watchdog;

use std::error::Error;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{env, io, thread};

use clap::{Parser, value_parser};
use cryptoki::context::Pkcs11;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::User;
use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{DumpableBehavior, Resource, Rlimit, set_dumpable_behavior, setrlimit};
use strongroom_base::service_manager;
use strongroom_token_api::seal::DEFAULT_SOCKET;
use strongroom_token_api::uri::Uri;

use crate::login::Module;
use crate::pin_file::PinFile;
use crate::settings::Settings;
use crate::token::Token;
use crate::watchdog::Watchdog;

type BoxError = Box<dyn Error>;

/// Serve one PKCS#11 token to the Strongroom server
///
/// Without --pin-file or --pin-credential, only slots with --ask-pin can use the token.
#[derive(Parser)]
#[command(
    version,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true
)]
struct CommandLine {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    arguments: Option<Arguments>,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Show what the token of a running strongroom-token can do
    ///
    /// Generates, uses and destroys one key of each kind, and tests the offered keys. The exit
    /// status is 1 after an error, but not for a feature that the token lacks.
    Check(check::Arguments),
    /// End the pause after a failed login, and log in now
    ///
    /// Check the PIN first: the token may count a wrong one, and lock itself.
    Resume(resume::Arguments),
}

#[derive(clap::Args)]
struct Arguments {
    /// The vendor's PKCS#11 module
    #[arg(long, value_name = "FILE")]
    module: PathBuf,
    /// The token, such as pkcs11:token=LABEL
    #[arg(long, value_name = "URI")]
    token: String,
    /// A file that contains the user PIN, and that other users cannot read
    #[arg(long, value_name = "FILE")]
    pin_file: Option<PathBuf>,
    /// A systemd credential that contains the user PIN
    #[arg(long, value_name = "NAME", conflicts_with = "pin_file")]
    pin_credential: Option<String>,
    /// The socket to listen on
    #[arg(long, value_name = "PATH", default_value = DEFAULT_SOCKET)]
    socket: PathBuf,
    /// The name or ID of the server's user. Only this user and root are admitted
    #[arg(long, value_name = "USER", default_value = "strongroom")]
    allow_user: String,
    /// The folder that remembers a rejected PIN across restarts
    #[arg(
        long,
        value_name = "FOLDER",
        default_value = "/var/lib/strongroom-token"
    )]
    state: PathBuf,
    /// The maximum number of sessions, and thus of concurrent operations
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = value_parser!(u16).range(1..=256))]
    sessions: u16,
    /// Exit if the module hangs for this long. Key generation may take 30 times as long
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = value_parser!(u32).range(1..=600))]
    timeout: u32,
    /// The longest pause after a failed login that may have counted as a wrong PIN
    #[arg(long, value_name = "MINUTES", default_value_t = 1440, value_parser = value_parser!(u32).range(1..=525_600))]
    login_pause_max: u32,
    /// Let an account adopt an existing key with `create-key --xks-key-id NAME`; may be repeated
    #[arg(long, value_name = "ACCOUNT/REGION/NAME=URI")]
    offer: Vec<String>,
    /// Generate and accept keys that can be exported under a wrapping key, as some backups require
    #[arg(long)]
    allow_wrapped_export: bool,
}

fn main() -> ExitCode {
    let CommandLine { command, arguments } = CommandLine::parse();
    let result = match (command, arguments) {
        (Some(Command::Check(arguments)), _) => check::run(&arguments),
        (Some(Command::Resume(arguments)), _) => resume::run(&arguments),
        (None, Some(arguments)) => return serve(&arguments),
        (None, None) => Err("pass --module and --token".into()),
    };
    let Err(error) = result else {
        return ExitCode::SUCCESS;
    };
    let _reported = writeln!(io::stderr(), "strongroom-token: {error}");
    ExitCode::FAILURE
}

fn serve(arguments: &Arguments) -> ExitCode {
    let log = tracing_subscriber::fmt().with_target(false);
    log.with_writer(io::stderr).init();
    let Err(error) = run(arguments);
    tracing::error!("{error}");
    ExitCode::FAILURE
}

fn run(arguments: &Arguments) -> Result<std::convert::Infallible, BoxError> {
    protect_memory()?;
    // Blocked before any thread exists, so that the module's threads inherit the mask.
    let signals = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
    signals.thread_block()?;
    // There is nothing to reload, and the default action would end the program.
    SigSet::from(Signal::SIGHUP).thread_block()?;

    let selector = Uri::of_token(&arguments.token).map_err(|error| format!("--token: {error}"))?;
    let settings = Settings {
        allows_wrapped_export: arguments.allow_wrapped_export,
        offers: settings::parse_offers(&arguments.offer)?,
    };
    let user = user_id(&arguments.allow_user)?;
    let pin_file = pin_file(arguments)?;
    let watchdog = Watchdog::start(arguments.timeout)?;
    let library = watchdog.watch(|| Pkcs11::new(&arguments.module));
    let library = library.map_err(|error| {
        format!("cannot load the module: {error}; pass the path of a PKCS#11 library to --module")
    })?;
    let module = Module::new(library, selector, usize::from(arguments.sessions));
    let token = Arc::new(Token::new(module, pin_file, watchdog, settings));

    listener::start(&arguments.socket, user, Arc::clone(&token))?;
    tracing::info!(socket = ?arguments.socket, user, "listening");
    if let Err(error) = service_manager::notify_ready() {
        tracing::warn!(%error, "cannot report readiness to the socket in NOTIFY_SOCKET");
    }
    // Logging in at once shows a wrong PIN or URI in the log. The pool logs the outcome.
    let checked = Arc::clone(&token);
    thread::Builder::new().spawn(move || checked.check())?;

    signals.wait()?;
    token.close(|| exit::at_once())
}

/// Keeps the PIN and plaintexts from core dumps, debuggers and swap.
fn protect_memory() -> io::Result<()> {
    let limit = |value| Rlimit {
        current: value,
        maximum: value,
    };
    setrlimit(Resource::Core, limit(Some(0)))?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    // Under a finite limit, allocations would fail once it is reached.
    let flags = MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT;
    if let Err(error) = setrlimit(Resource::Memlock, limit(None)).and_then(|()| mlockall(flags)) {
        tracing::warn!(%error, "cannot lock memory, so the PIN may reach swap; set RLIMIT_MEMLOCK to unlimited");
    }
    Ok(())
}

fn user_id(user: &str) -> Result<u32, BoxError> {
    if let Ok(id) = user.parse() {
        return Ok(id);
    }
    let found = User::from_name(user)?.ok_or_else(|| {
        format!(
            "there is no user {user:?}; pass the name or ID of the server's user to --allow-user"
        )
    })?;
    Ok(found.uid.as_raw())
}

fn pin_file(arguments: &Arguments) -> Result<Option<PinFile>, BoxError> {
    let path = match (&arguments.pin_file, &arguments.pin_credential) {
        (Some(path), _) => path.clone(),
        (None, Some(name)) => {
            let folder = env::var_os("CREDENTIALS_DIRECTORY").ok_or(
                "systemd provided no credentials; add LoadCredentialEncrypted= or LoadCredential= \
                 to the service unit",
            )?;
            PathBuf::from(folder).join(name)
        }
        (None, None) => return Ok(None),
    };
    Ok(Some(PinFile::open(
        path,
        &arguments.state,
        arguments.login_pause_max,
    )?))
}

/// Locks a mutex whose data is consistent even after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
