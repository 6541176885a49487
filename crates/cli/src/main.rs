//! The `strongroom` binary: one file per command in `commands/`. The key process is the same file,
//! executed again as `strongroom hsm`.
mod admin_env;
mod base_url;
mod certificate_files;
mod commands;
mod config;
mod console;
mod custodians;
mod data_folder;
mod ephemeral;
mod findings;
mod joining;
mod kmip_process;
mod local_ca;
mod log_filter;
mod object_backup;
mod operator;
mod owner;
mod ownership;
mod pkcs11;
mod ports;
mod proof;
mod s3_process;
mod seed;
mod server;
mod share_texts;
mod supervision;
mod terminal;
mod unseal_secret;

use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use mimalloc::MiMalloc;
use strongroom_cli_common::{BoxError, advice, input, output};
use strongroom_commands::commands::Command as ClientCommand;
use strongroom_commands::{
    api_client, confirmation, envelope, files, help, json, name_lookups, package, progress,
    settings_file, table, uncopied,
};
use strongroom_hsm_cli as cloudhsm_cli;
use strongroom_key_process::arena::Heap;

use crate::commands::cloudhsm::LocalServer;
use crate::help::GroupCommands;

/// Wipes what it frees; in the key process it is the secret arena.
#[global_allocator]
static HEAP: Heap = Heap::over(&MiMalloc);

/// A self-hosted key management service and software HSM with the AWS KMS API
#[derive(Parser)]
#[command(
    name = "strongroom",
    version,
    long_version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("STRONGROOM_ORIGIN"), ")"),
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
    Client(ClientCommand),
    /// Manage the machines whose disks unlock at boot with clevis
    #[command(after_help = help::examples(&[
        "strongroom disk add web-1 --allow 192.0.2.0/24",
        "strongroom disk list",
        "strongroom disk disable web-1",
    ]))]
    Disk(commands::disk::Arguments),
    /// Manage HSM users and keys with the commands of cloudhsm-cli
    ///
    /// STRONGROOM_PKCS11 names the client configuration. Single commands log in with CLOUDHSM_ROLE
    /// and CLOUDHSM_PIN (username:password).
    #[command(after_help = help::examples(&[
        "strongroom cloudhsm user list",
        "strongroom cloudhsm key generate-symmetric aes --label files --key-length-bytes 32",
        "strongroom cloudhsm interactive",
    ]))]
    Cloudhsm(cloudhsm_cli::Arguments<LocalServer>),
    /// Start a development server; its root key is not protected
    ///
    /// The server needs no configuration and accepts the credentials test/test. Anyone who can read
    /// its data folder can use every key, so never use it in production.
    #[command(after_help = help::examples(&[
        "strongroom dev",
        "strongroom dev --ephemeral --listen 127.0.0.1:0 --json",
    ]))]
    Dev(Box<commands::dev::Arguments>),
    /// Set up a production server with TLS and an administrator
    ///
    /// Writes a configuration, a certificate, a data folder and admin.env. On a terminal it asks
    /// questions, unless you pass --secret-file, --shares or --share-to. It overwrites nothing, and
    /// you can repeat an interrupted run.
    #[command(after_help = help::examples(&[
        "strongroom setup --name kms.example.com",
        "strongroom setup --folder kms --name kms.example.com --secret-file passphrase",
        "strongroom setup --name kms.example.com --shares 5 --threshold 3 --tpm",
        "strongroom setup --name kms.example.com --threshold 2 --share-to alice.pub --share-to bob.pub --share-to carol.pub",
    ]))]
    Setup(Box<commands::setup::Arguments>),
    /// Create a production data folder, its seal and a first account
    #[command(after_help = help::examples(&[
        "strongroom init --config strongroom.toml",
        "strongroom init --config strongroom.toml --shares 5 --threshold 3",
    ]))]
    Init(commands::init::Arguments),
    /// Start a production server
    ///
    /// The data folder must come from `strongroom init`. The server starts sealed: run `strongroom
    /// unseal`, or configure auto-unseal in the [seal] table.
    #[command(after_help = help::examples(&["strongroom serve --config strongroom.toml"]))]
    Serve(commands::serve::Arguments),
    /// Check a configuration before a restart or a reload
    #[command(after_help = help::examples(&["strongroom config check --config strongroom.toml"]))]
    Config(commands::config::Arguments),
    /// Renew the certificate from setup, or change its host names
    #[command(after_help = help::examples(&[
        "strongroom tls renew",
        "strongroom tls extend-ca kms.example.org",
        "strongroom tls renew --add-name kms.example.org --remove-name kms.example.com",
    ]))]
    Tls(commands::tls::Arguments),
    /// Trust the tokens of a Kubernetes cluster or GitHub Actions
    #[command(after_help = help::examples(&[
        "strongroom provider add --context staging",
        "strongroom provider add --github",
        "strongroom provider add --issuer https://k8s.example.com --keys jwks.json",
        "strongroom provider list",
    ]))]
    Provider(commands::provider::Arguments),
    /// Unseal a server with its passphrase or shares
    #[command(after_help = help::examples(&[
        "strongroom unseal --config strongroom.toml",
        "strongroom unseal --config strongroom.toml --secret-file shares.txt",
    ]))]
    Unseal(commands::unseal::Arguments),
    /// Erase a server's keys from memory until a person unseals it
    ///
    /// That takes a passphrase or shares: neither a restart nor auto-unseal opens the server.
    #[command(after_help = help::examples(&["strongroom seal --config strongroom.toml"]))]
    Seal(commands::seal::Arguments),
    /// Erase the keys of a stopped server, to retire its machine
    #[command(after_help = help::examples(&["strongroom zeroize --config strongroom.toml"]))]
    Zeroize(commands::zeroize::Arguments),
    /// Change the passphrase, shares or hardware for unsealing
    #[command(after_help = help::examples(&[
        "strongroom slot add second --passphrase --config strongroom.toml",
        "strongroom slot test second --config strongroom.toml",
        "strongroom slot remove initial --config strongroom.toml",
        "strongroom slot add officers --threshold 2 --share-to alice.pub --share-to bob.pub --share-to carol.pub --config strongroom.toml",
        "strongroom slot add tpm --tpm --pcrs 7 --config strongroom.toml",
    ]))]
    Slot(commands::slot::Arguments),
    /// Encrypt the unseal secret under another KMS, for auto-unseal
    EncryptSecret(commands::encrypt_secret::Arguments),
    /// Show the status of a server
    #[command(after_help = help::examples(&[
        "strongroom status",
        "strongroom status --config strongroom.toml --json",
        "strongroom status --config strongroom.toml --check",
    ]))]
    Status(commands::status::Arguments),
    /// Send a test message to the configured webhooks
    #[command(after_help = help::examples(&["strongroom webhook test --config strongroom.toml"]))]
    Webhook(commands::webhook::Arguments),
    /// Show the state of an upgrade, or finalize it
    ///
    /// A new program keeps the formats of the previous one until you finalize the upgrade, so you
    /// can roll back until then.
    #[command(after_help = help::examples(&[
        "strongroom upgrade status --config strongroom.toml",
        "strongroom upgrade finalize --config strongroom.toml",
    ]))]
    Upgrade(commands::upgrade::Arguments),
    /// Manage accounts, their guardrails and strict audit
    #[command(after_help = help::examples(&[
        "strongroom account create --config strongroom.toml --id 111122223333",
        "strongroom account list --config strongroom.toml",
        "strongroom account reset-root 111122223333 --config strongroom.toml --reason lost",
    ]))]
    Account(commands::account::Arguments),
    /// Show whether a principal may perform an action, and why
    #[command(after_help = help::examples(&[
        "strongroom explain --principal 000000000000 --action kms:Decrypt --resource alias/files",
        "strongroom explain --request 0b9c6f0e-5c1d-4a7e-9f43-2d8a7b1e6c55",
    ]))]
    Explain(commands::explain::Arguments),
    /// Rotate and retire domain keys, or confirm the system clock
    Domain(commands::domain::Arguments),
    /// Read, verify and prune the audit log
    #[command(after_help = help::examples(&[
        "strongroom audit list --json",
        "strongroom audit list --key orders --format csv --output orders.csv",
        "strongroom audit checkpoint > checkpoints.txt",
        "strongroom audit verify --checkpoint checkpoints.txt",
        "strongroom audit prune --before 2026-01-01",
    ]))]
    Audit(commands::audit::Arguments),
    /// Report the calls and keys of a period, and estimate their cost
    #[command(after_help = help::examples(&[
        "strongroom usage",
        "strongroom usage --from 2026-01-01 --by account --format csv",
    ]))]
    Usage(commands::usage::Arguments),
    /// Create, list or verify backups, or recover one key or secret
    #[command(after_help = help::examples(&[
        "strongroom backup create nightly.backup --config strongroom.toml",
        "strongroom backup list --config strongroom.toml",
        "strongroom backup verify nightly.backup",
        "strongroom backup verify nightly.backup --secret-file passphrase",
        "strongroom backup recover alias/orders --from nightly.backup --reason mistake",
    ]))]
    Backup(commands::backup::Arguments),
    /// Bring a lost server back from its backups, or rehearse that
    #[command(after_help = help::examples(&[
        "strongroom recover --config strongroom.toml",
        "strongroom recover --drill --secret-file passphrase --config strongroom.toml",
    ]))]
    Recover(commands::recover::Arguments),
    /// Create a data folder from a backup
    ///
    /// Unlike other commands, it never defaults to the package's configuration: pass --config.
    #[command(after_help = help::examples(&[
        "strongroom restore nightly.backup --config strongroom.toml",
        "strongroom restore --until end --config strongroom.toml",
        "strongroom restore --until 2026-12-01T12:00:00Z --config strongroom.toml",
        "strongroom restore --standby --config strongroom.toml",
    ]))]
    Restore(commands::restore::Arguments),
    /// Check the store for a rollback, or accept a restored store
    #[command(after_help = help::examples(&[
        "strongroom anchor show --config strongroom.toml",
        "strongroom anchor accept --config strongroom.toml --backup 2026-12-01T12:00:00Z",
    ]))]
    Anchor(commands::anchor::Arguments),
    /// End the hold of a restored server
    ///
    /// A restored server serves calls, but destroys nothing and changes no other system by itself.
    /// This command lists the work that is waiting, and asks before it resumes. Deletions that are
    /// due get a new waiting period of 30 days. Never resume a test copy.
    #[command(after_help = help::examples(&[
        "strongroom resume --config strongroom.toml --dry-run",
        "strongroom resume --config strongroom.toml --yes",
    ]))]
    Resume(commands::resume::Arguments),
    /// Make a standby the main server
    ///
    /// It applies the rest of the backup journal, shows the lag, and ends the journal, so that the
    /// former main server stops answering calls. It then resumes the server.
    #[command(after_help = help::examples(&[
        "strongroom promote --config strongroom.toml --dry-run",
        "strongroom promote --config strongroom.toml --yes",
    ]))]
    Promote(commands::promote::Arguments),
    /// Invite, remove and resume cluster nodes
    Node(commands::node::Arguments),
    /// Create the data folder of a new node from an invitation
    Join(commands::join::Arguments),
    /// Move the store of a stopped server between SQLite and etcd
    Move(commands::move_store::Arguments),
    /// Run the S3 gateway, which stores objects encrypted
    ///
    /// The gateway runs beside a server, and keeps objects in a folder or in another S3 store.
    #[command(after_help = help::examples(&[
        "strongroom s3 --service data/s3.sock --folder objects",
    ]))]
    S3(commands::s3::Arguments),
    /// Run the KMIP gateway, or manage its clients and objects
    ///
    /// The gateway runs beside a server, and serves keys to databases and storage systems.
    #[command(after_help = help::examples(&[
        "strongroom kmip --service data/kmip.sock --certificate tls/kmip.pem --key tls/kmip.key",
        "strongroom kmip enroll orders-db --server-ca ca.pem --output orders-db",
        "strongroom kmip renew orders-db --server-ca ca.pem --output orders-db-2",
    ]))]
    Kmip(Box<commands::kmip::Arguments>),
    /// Run the KMS v2 plugin that encrypts Kubernetes Secrets
    Kubernetes(commands::kubernetes::Arguments),
}

impl Command {
    /// Returns whether it calls a server over the network, for a person or a script.
    fn is_api_client(&self) -> bool {
        matches!(
            self,
            Self::Client(_) | Self::Audit(_) | Self::Disk(_) | Self::Explain(_) | Self::Kmip(_)
        )
    }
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
    if supervision::RELOADING_COMMANDS
        .into_iter()
        .any(is_started_as)
    {
        supervision::defer_reloads();
    }
    // mimalloc turns huge pages off for the process, which the programs of `strongroom run` would inherit.
    // It asks for none itself in any case.
    let _unsupported = rustix::thread::disable_transparent_huge_pages(false);
    name_lookups::stay_inside();
    if is_started_as(config::secret_source::errand::COMMAND) {
        return config::secret_source::errand::run();
    }
    if is_started_as(commands::pause::COMMAND) {
        return commands::pause::run();
    }
    if cloudhsm_cli::is_invoked_as_cloudhsm_cli() {
        return cloudhsm_cli::run_standalone::<LocalServer>()
            .map_or_else(|error| output::unparsed(&error), uncopied::conclude);
    }
    let command = match input::parse_arguments::<Arguments>(std::env::args_os()) {
        Ok(arguments) => arguments.command,
        Err(error) => return output::unparsed(&error),
    };
    if command.is_api_client() {
        strongroom_commands::apply_proxy_variables();
    }
    let result = match command {
        Command::Client(command) => return command.run(Arguments::command),
        Command::Dev(arguments) => commands::dev::run(&arguments),
        Command::Setup(arguments) => commands::setup::run(*arguments),
        Command::Init(arguments) => commands::init::run(&arguments),
        Command::Serve(arguments) => commands::serve::run(&arguments),
        Command::Config(arguments) => commands::config::run(&arguments),
        Command::Tls(arguments) => commands::tls::run(&arguments),
        Command::Provider(arguments) => commands::provider::run(&arguments),
        Command::S3(arguments) => commands::s3::run(&arguments),
        Command::Kmip(arguments) => commands::kmip::run(&arguments),
        Command::Kubernetes(arguments) => commands::kubernetes::run(&arguments),
        Command::Unseal(arguments) => commands::unseal::run(&arguments),
        Command::Seal(arguments) => commands::seal::run(&arguments),
        Command::Zeroize(arguments) => commands::zeroize::run(&arguments),
        Command::Slot(arguments) => commands::slot::run(&arguments),
        Command::EncryptSecret(arguments) => commands::encrypt_secret::run(&arguments),
        Command::Disk(arguments) => commands::disk::run(&arguments),
        Command::Status(arguments) => commands::status::run(&arguments),
        Command::Webhook(arguments) => commands::webhook::run(&arguments),
        Command::Account(arguments) => commands::account::run(&arguments),
        Command::Explain(arguments) => commands::explain::run(&arguments),
        Command::Backup(arguments) => commands::backup::run(&arguments),
        Command::Recover(arguments) => commands::recover::run(&arguments),
        Command::Restore(arguments) => commands::restore::run(&arguments),
        Command::Promote(arguments) => commands::promote::run(&arguments),
        Command::Resume(arguments) => commands::resume::run(&arguments),
        Command::Upgrade(arguments) => commands::upgrade::run(&arguments),
        Command::Anchor(arguments) => commands::anchor::run(&arguments),
        Command::Domain(arguments) => commands::domain::run(&arguments),
        Command::Node(arguments) => commands::node::run(&arguments),
        Command::Join(arguments) => commands::join::run(&arguments),
        Command::Move(arguments) => commands::move_store::run(&arguments),
        Command::Audit(arguments) => return uncopied::conclude(commands::audit::run(&arguments)),
        Command::Usage(arguments) => commands::usage::run(&arguments),
        Command::Cloudhsm(arguments) => return uncopied::conclude(cloudhsm_cli::run(&arguments)),
    };
    uncopied::conclude(match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => output::exit_code(&*error, ExitCode::FAILURE),
    })
}

#[cfg(test)]
mod tests;
