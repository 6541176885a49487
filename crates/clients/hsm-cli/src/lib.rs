//! `strongroom cloudhsm`, also available as `cloudhsm-cli`: manages the users and keys of an HSM
//! cluster with the commands and output of AWS's CloudHSM CLI. Each command prints one JSON
//! document. Single commands and the interactive shell run the same code.

mod approvals;
mod arguments;
mod attributes;
mod backup;
mod causes;
mod classic;
mod cluster;
mod configure;
mod connection;
mod credentials;
mod crypto;
mod error_messages;
mod file_encryption;
mod files;
mod filter;
mod hashes;
mod key;
mod key_info;
mod login;
mod mtls;
mod quorum;
mod replicate;
mod requests;
mod response;
mod session;
mod setup;
mod shell;
mod template;
mod tokens;
mod user;
mod user_info;

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use strongroom_cli_common::{BoxError, input, output, public_keys, terminal};

pub use self::backup::BackupServer;
use self::response::{CommandError, CommandResult, Response};
use self::session::Session;

const PROGRAM: &str = "cloudhsm-cli";
/// The exit code of a command that prints an error response.
const EXIT_FAILED: u8 = 1;

/// Manage the users and keys of an HSM cluster
#[derive(clap::Args)]
pub struct Arguments<S: BackupServer> {
    /// The ID or name of the cluster; required if several are configured
    #[arg(long, global = true, value_name = "CLUSTER_ID")]
    cluster_id: Option<String>,
    #[command(subcommand)]
    command: TopCommand<S>,
}

#[derive(clap::Subcommand)]
enum TopCommand<S: BackupServer> {
    /// Create a cluster that is ready for use, with an admin, a crypto user and the client's file
    Setup(setup::Arguments<S>),
    /// Start an interactive shell, or read commands from a pipe
    Interactive,
    /// Run the commands of AWS's older tool for users
    #[command(name = classic::MANAGEMENT)]
    Management(classic::ManagementArguments),
    /// Run the commands of AWS's older tool for keys
    #[command(name = classic::KEY_MANAGEMENT)]
    KeyManagement(classic::KeyManagementArguments),
    /// Configure the clusters that this machine uses
    Configure(configure::Arguments),
    /// Back up a cluster now through the local server, in addition to its daily backup
    Backup(S),
    #[command(flatten)]
    Command(Command),
}

/// The commands that also run in the shell.
#[derive(clap::Subcommand)]
enum Command {
    /// Activate and manage a cluster
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Log in to a cluster
    Login(login::Arguments),
    /// Log out of a cluster
    Logout,
    /// List, create and delete users, and change their credentials
    #[command(subcommand)]
    User(user::Command),
    /// Generate, list, change, share and wrap keys
    #[command(subcommand)]
    Key(key::Command),
    /// Create and verify signatures
    #[command(subcommand)]
    Crypto(crypto::Command),
    /// Manage quorum authentication (M of N approval)
    #[command(subcommand)]
    Quorum(quorum::Command),
    /// Encrypt a file with an AES key, as in older tutorials
    Encrypt(file_encryption::Arguments),
    /// Decrypt a file that was written by encrypt
    Decrypt(file_encryption::Arguments),
}

/// Manage the users and keys of an HSM cluster
#[derive(Parser)]
#[command(name = PROGRAM, version, arg_required_else_help = true)]
struct Standalone<S: BackupServer> {
    #[command(flatten)]
    arguments: Arguments<S>,
}

/// Returns whether the program was invoked as `cloudhsm-cli`, or as one of the classic tools.
pub fn is_invoked_as_cloudhsm_cli() -> bool {
    invoked_name().is_some()
}

fn invoked_name() -> Option<&'static str> {
    let program = PathBuf::from(std::env::args_os().next()?);
    let mut names = [PROGRAM, classic::MANAGEMENT, classic::KEY_MANAGEMENT].into_iter();
    names.find(|name| program.file_name() == Some(OsStr::new(name)))
}

/// Parses the command line as that of `cloudhsm-cli` and runs it.
pub fn run_standalone<S: BackupServer>() -> Result<ExitCode, clap::Error> {
    // The name of a classic tool is also that of its subcommand.
    let tool = invoked_name().filter(|name| *name != PROGRAM);
    let names = [PROGRAM].into_iter().chain(tool).map(OsString::from);
    input::parse_arguments::<Standalone<S>>(names.chain(std::env::args_os().skip(1)))
        .map(|standalone| run(&standalone.arguments))
}

/// Runs the command, and returns its exit code.
pub fn run<S: BackupServer>(arguments: &Arguments<S>) -> ExitCode {
    let session = || Session::open(arguments.cluster_id.clone());
    match &arguments.command {
        TopCommand::Management(tool) => tool.run(arguments.cluster_id.clone()),
        TopCommand::KeyManagement(tool) => tool.run(arguments.cluster_id.clone()),
        TopCommand::Setup(_) if arguments.cluster_id.is_some() => report(Err(CommandError::new(
            "The server chooses the ID of a new cluster: use --name instead of --cluster-id",
        ))),
        TopCommand::Setup(arguments) => report(arguments.run()),
        TopCommand::Configure(arguments) => report(arguments.run()),
        TopCommand::Backup(server) => report(backup::run(server, arguments.cluster_id.clone())),
        TopCommand::Command(command) => {
            report(session().and_then(|mut session| execute(command, &mut session)))
        }
        TopCommand::Interactive => match session().map(|mut session| shell::run(&mut session)) {
            Ok(Ok(code)) => code,
            Ok(Err(error)) => output::exit_code(&*error, ExitCode::FAILURE),
            Err(error) => report(Err(error)),
        },
    }
}

/// Prints the response of a single command and returns its exit code.
fn report(result: CommandResult) -> ExitCode {
    let (response, code) = match result {
        Ok(response) => (response, ExitCode::SUCCESS),
        Err(error) => (Response::error(&error), ExitCode::from(EXIT_FAILED)),
    };
    match output::print(response.text()) {
        Ok(()) => code,
        Err(error) => output::exit_code(&error, ExitCode::FAILURE),
    }
}

fn execute(command: &Command, session: &mut Session) -> CommandResult {
    let result = match command {
        Command::Cluster(command) => command.run(session),
        Command::Login(arguments) => arguments.run(session),
        Command::Logout => login::log_out(session),
        Command::User(command) => command.run(session),
        Command::Key(command) => command.run(session),
        Command::Crypto(command) => command.run(session),
        Command::Quorum(command) => command.run(session),
        Command::Encrypt(arguments) => arguments.encrypt(session),
        Command::Decrypt(arguments) => arguments.decrypt(session),
    };
    result.or_else(CommandError::into_result)
}
