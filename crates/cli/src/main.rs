//! The `strongroom` binary: one file per command in `commands/`. The key process is the same file,
//! executed again as `strongroom hsm`.
mod cluster;
mod commands;
mod config;
mod config_paths;
mod console;
mod customer;
mod delivery;
mod documents;
mod envelope;
mod ephemeral;
mod files;
mod key_sets;
mod log_filter;
mod name_lookups;
mod object_backup;
mod operator;
mod ownership;
mod pkcs11;
mod pki_listeners;
mod progress;
mod rotation_functions;
mod s3_process;
mod secret_source;
mod seed;
mod server;
mod table;
mod webhooks;
mod xks_endpoints;
mod xks_proxy;

use std::io::Write;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use mimalloc::MiMalloc;
use strongroom_cli_common::{Failed, input, output, terminal, unseal_secret};
use strongroom_cloudhsm_cli as cloudhsm_cli;
use strongroom_hsm::arena::Heap;

use crate::commands::cloudhsm::LocalServer;

/// Wipes what it frees; in the key process it is the secret arena.
#[global_allocator]
static HEAP: Heap = Heap::over(&MiMalloc);

/// A self-hosted key management service and software HSM with the AWS KMS API
#[derive(Parser)]
#[command(
    name = "strongroom",
    version,
    propagate_version = true,
    arg_required_else_help = true
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Start a development server; its root key is not protected
    Dev(Box<commands::dev::Arguments>),
    /// Create a production data folder, its seal and a first account
    Init(commands::init::Arguments),
    /// Start a production server
    Serve(commands::serve::Arguments),
    /// Run the S3 gateway, which stores objects encrypted
    S3(commands::s3::Arguments),
    /// Run the KMS v2 plugin that encrypts Kubernetes Secrets
    Kubernetes(commands::kubernetes::Arguments),
    /// Unseal a server with its passphrase or shares
    Unseal(commands::unseal::Arguments),
    /// Erase a server's keys from memory until it is unsealed again
    Seal(commands::seal::Arguments),
    /// Encrypt the unseal secret under another KMS, for auto-unseal
    EncryptSecret(commands::encrypt_secret::Arguments),
    /// List, create and describe KMS keys
    Key(commands::key::Arguments),
    /// List, create and delete key aliases
    Alias(commands::alias::Arguments),
    /// Encrypt a file of any size under a KMS key
    Encrypt(commands::encrypt::Arguments),
    /// Decrypt a file
    Decrypt(commands::decrypt::Arguments),
    /// Create and list certificate authorities, and set up ACME
    Ca(commands::ca::Arguments),
    /// Print a token for reading secrets through the Vault listener
    VaultToken(commands::vault_token::Arguments),
    /// Show the status of a server
    Status(commands::status::Arguments),
    /// Manage accounts, their guardrails and strict audit
    Account(commands::account::Arguments),
    /// Show whether a principal may perform an action, and why
    Explain(commands::explain::Arguments),
    /// Back up a data folder without downtime, or verify a backup
    Backup(commands::backup::Arguments),
    /// Create a data folder from a backup
    Restore(commands::restore::Arguments),
    /// Check the store for a rollback, or accept a restored store
    Anchor(commands::anchor::Arguments),
    /// Rotate and retire domain keys, or confirm the system clock
    Domain(commands::domain::Arguments),
    /// Invite, remove and resume cluster nodes
    Node(commands::node::Arguments),
    /// Create the data folder of a new node from an invitation
    Join(commands::join::Arguments),
    /// Move the store of a stopped server between SQLite and etcd
    Move(commands::move_store::Arguments),
    /// Read and verify the audit log
    Audit(commands::audit::Arguments),
    /// Report the calls and keys of a period, and estimate their cost
    Usage(commands::usage::Arguments),
    /// Manage HSM users and keys with the commands of cloudhsm-cli
    Cloudhsm(cloudhsm_cli::Arguments<LocalServer>),
    /// Print a shell completion script
    Completions(commands::completions::Arguments),
    /// Print the manual, or write its pages to a folder
    Man(commands::man::Arguments),
}

fn main() -> ExitCode {
    // The key process, before anything else allocates or starts threads. Nobody starts it by hand, so it is no command.
    let is_started_as = |name: &str| {
        std::env::args_os()
            .nth(1)
            .is_some_and(|first| first == name)
    };
    if is_started_as("hsm") {
        return commands::hsm::run(&HEAP);
    }
    if is_started_as(secret_source::errand::COMMAND) {
        return secret_source::errand::run();
    }
    if cloudhsm_cli::is_invoked_as_cloudhsm_cli() {
        return cloudhsm_cli::run_standalone::<LocalServer>()
            .unwrap_or_else(|error| unparsed(&error));
    }
    let command = match input::parse_arguments::<Arguments>(std::env::args_os()) {
        Ok(arguments) => arguments.command,
        Err(error) => return unparsed(&error),
    };
    let result = match command {
        Command::Dev(arguments) => commands::dev::run(&arguments),
        Command::Init(arguments) => commands::init::run(&arguments),
        Command::Serve(arguments) => commands::serve::run(&arguments),
        Command::S3(arguments) => commands::s3::run(&arguments),
        Command::Kubernetes(arguments) => commands::kubernetes::run(&arguments),
        Command::Unseal(arguments) => commands::unseal::run(&arguments),
        Command::Seal(arguments) => commands::seal::run(&arguments),
        Command::EncryptSecret(arguments) => commands::encrypt_secret::run(&arguments),
        Command::Key(arguments) => commands::key::run(&arguments),
        Command::Alias(arguments) => commands::alias::run(&arguments),
        Command::Encrypt(arguments) => commands::encrypt::run(&arguments),
        Command::Decrypt(arguments) => commands::decrypt::run(&arguments),
        Command::Ca(arguments) => commands::ca::run(&arguments),
        Command::VaultToken(arguments) => commands::vault_token::run(&arguments),
        Command::Status(arguments) => commands::status::run(&arguments),
        Command::Account(arguments) => commands::account::run(&arguments),
        Command::Explain(arguments) => commands::explain::run(&arguments),
        Command::Backup(arguments) => commands::backup::run(&arguments),
        Command::Restore(arguments) => commands::restore::run(&arguments),
        Command::Anchor(arguments) => commands::anchor::run(&arguments),
        Command::Domain(arguments) => commands::domain::run(&arguments),
        Command::Node(arguments) => commands::node::run(&arguments),
        Command::Join(arguments) => commands::join::run(&arguments),
        Command::Move(arguments) => commands::move_store::run(&arguments),
        Command::Audit(arguments) => return commands::audit::run(&arguments),
        Command::Usage(arguments) => commands::usage::run(&arguments),
        Command::Cloudhsm(arguments) => return cloudhsm_cli::run(&arguments),
        Command::Completions(arguments) => commands::completions::run(&arguments),
        Command::Man(arguments) => commands::man::run(&arguments),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    }
}

/// Prints the help that was asked for, or what is wrong with the arguments.
fn unparsed(error: &clap::Error) -> ExitCode {
    if error.use_stderr() {
        // Nobody can be told that nobody can be told.
        let _untold = error.print();
        return u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from);
    }
    let printed = error.print().and_then(|()| std::io::stdout().flush());
    match output::written(printed) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&error, ExitCode::FAILURE),
    }
}

#[cfg(test)]
mod tests;
