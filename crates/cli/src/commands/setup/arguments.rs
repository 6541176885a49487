//! The options of `strongroom setup`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{ArgGroup, value_parser};
use strongroom_base::id::AccountId;
use strongroom_commands::Masking;
use strongroom_tpm::Pcrs;

use crate::input;
use crate::local_ca::parse_name;

#[derive(clap::Args)]
#[command(group(ArgGroup::new("split").args(["shares", "share_to"])))]
pub(crate) struct Arguments {
    /// The folder for the configuration and, without the package, the data [default:
    /// /etc/strongroom if the package is installed]
    #[arg(long, value_name = "DIR")]
    pub(super) folder: Option<PathBuf>,
    /// The host name or IP address that clients use; repeat it for further names
    #[arg(long = "name", value_name = "HOST", value_parser = parse_name)]
    pub(super) names: Vec<String>,
    /// The address of the API [default: 0.0.0.0:4599]
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    pub(super) listen: Option<SocketAddr>,
    /// The address of the web console [default: a free port below the API's]
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    pub(super) console: Option<SocketAddr>,
    /// The address for metrics [default: 127.0.0.1, a free port above the API's]
    #[arg(long, value_name = "ADDR", value_parser = input::listen)]
    pub(super) metrics: Option<SocketAddr>,
    /// Copy this PEM certificate chain instead of creating one
    #[arg(long, value_name = "FILE", requires = "key")]
    pub(super) certificate: Option<PathBuf>,
    /// The private key of the certificate
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub(super) key: Option<PathBuf>,
    /// The root certificate of its CA, unless the system trusts it or the chain contains it
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub(super) ca: Option<PathBuf>,
    /// The folder for the journal and daily backups, on another disk [default: beside the data
    /// folder, which the server reports as a health condition]
    #[arg(long, value_name = "DIR")]
    pub(super) backup_folder: Option<PathBuf>,
    /// Report conditions and security events to this URL, such as one of Slack, Teams or ntfy, or
    /// smtp://HOST?from=ADDRESS&to=ADDRESS for e-mail
    #[arg(long, value_name = "URL")]
    pub(super) webhook: Option<String>,
    /// Read the webhook's bearer token, PagerDuty's integration key or the SMTP password from this file
    #[arg(long, value_name = "FILE", requires = "webhook")]
    pub(super) webhook_token_file: Option<PathBuf>,
    /// Read the passphrase from this file (- for standard input) instead of prompting
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shares", "share_to", "threshold"])]
    pub(super) secret_file: Option<PathBuf>,
    /// Seal with this many shares instead of a passphrase, and print them all
    #[arg(long, value_name = "N", requires = "threshold", value_parser = value_parser!(u8).range(2..=16))]
    pub(super) shares: Option<u8>,
    /// Encrypt a share to this age recipient, or to the one in this file; repeat it for each custodian
    #[arg(long, value_name = "RECIPIENT", requires = "threshold")]
    pub(super) share_to: Vec<String>,
    /// The number of shares required to unseal
    #[arg(long, value_name = "M", requires = "split", value_parser = value_parser!(u8).range(2..=16))]
    pub(super) threshold: Option<u8>,
    /// Unseal at each start with a copy of the passphrase; whoever reads the disk can use every key
    #[arg(long, conflicts_with_all = ["shares", "share_to", "threshold", "tpm", "pcrs", "tpm_device"])]
    pub(super) auto_unseal: bool,
    /// Unseal at each start with this machine's TPM 2.0
    #[arg(long)]
    pub(super) tpm: bool,
    /// Bind the TPM slot to the present values of these PCRs, such as 7 or 0,2,7
    #[arg(long, value_name = "LIST", requires = "tpm")]
    pub(super) pcrs: Option<Pcrs>,
    /// The TPM's device [default: /dev/tpmrm0]
    #[arg(long, value_name = "FILE", requires = "tpm")]
    pub(super) tpm_device: Option<PathBuf>,
    /// The 12-digit ID of the administrator's account; random by default
    #[arg(long, value_name = "ID", value_parser = strongroom_base::input::account_id)]
    pub(super) account: Option<AccountId>,
    #[command(flatten)]
    pub(super) masking: Masking,
}
