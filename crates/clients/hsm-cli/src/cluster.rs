//! `cluster`: activation, HSM information, the lockout policy and zeroization.

use clap::ValueEnum;
use serde::Serialize;
use strongroom_hsm_client::Endpoint;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::mode::Mode;

use super::approvals::Approval;
use super::credentials::{self, Password};
use super::mtls;
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// Activate the cluster by setting the first password of the user admin
    Activate {
        /// The password; prompted for if omitted. Other users of this machine can see it in the
        /// process list
        #[arg(long, allow_hyphen_values = true, value_parser = Password::read)]
        password: Option<Password>,
    },
    /// List the HSMs of the cluster
    HsmInfo,
    /// Manage mutual TLS between clients and the cluster
    #[command(subcommand)]
    Mtls(mtls::Command),
    /// Show or change the response to five failed admin logins
    LockoutPolicy {
        /// The new policy
        #[arg(long, value_enum)]
        set: Option<LockoutPolicy>,
        #[command(flatten)]
        approval: Approval,
    },
    /// Erase and stop the HSM that you are connected to. The cluster's other HSMs, backups and
    /// audit log are kept
    Zeroize {
        /// Confirm that the HSM is to be erased
        #[arg(long, required = true)]
        confirm: bool,
        #[command(flatten)]
        approval: Approval,
    },
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum LockoutPolicy {
    /// Lock the admin
    Lock,
    /// Lock the admin, and erase the HSM that received the last attempt
    Zeroize,
}

impl From<LockoutPolicy> for api::LockoutPolicy {
    fn from(policy: LockoutPolicy) -> Self {
        match policy {
            LockoutPolicy::Lock => Self::Lock,
            LockoutPolicy::Zeroize => Self::Zeroize,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Policy {
    lockout_policy: &'static str,
}

#[derive(Serialize)]
struct Hsms {
    hsms: Vec<HsmInfo>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct HsmInfo {
    vendor: &'static str,
    model: &'static str,
    serial_number: String,
    hardware_version_major: &'static str,
    hardware_version_minor: &'static str,
    firmware_version_major: &'static str,
    firmware_version_minor: &'static str,
    firmware_build_number: &'static str,
    firmware_id: &'static str,
    fips_state: &'static str,
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::Activate { password } => activate(session, password.as_ref()),
            Self::HsmInfo => hsm_info(session),
            Self::Mtls(command) => command.run(session),
            Self::LockoutPolicy { set, approval } => lockout_policy(session, *set, approval),
            Self::Zeroize { approval, .. } => {
                let connection = session.logged_in()?;
                approval.call(connection, &api::Zeroize {})?;
                Response::message("HSM zeroized successfully")
            }
        }
    }
}

fn activate(session: &mut Session, password: Option<&Password>) -> CommandResult {
    let connection = session.cluster()?;
    let password = credentials::new_password(password)?;
    connection.call(&api::Activate {
        password: password.expose().as_bytes(),
    })?;
    connection.greeting.is_activated = true;
    Response::success(&"Cluster activation successful")
}

fn lockout_policy(
    session: &mut Session,
    set: Option<LockoutPolicy>,
    approval: &Approval,
) -> CommandResult {
    if set.is_none() && approval.is_requested() {
        return Err(CommandError::new("--request needs a change: add --set"));
    }
    if let Some(policy) = set {
        let connection = session.logged_in()?;
        approval.call(
            connection,
            &api::SetLockoutPolicy {
                policy: policy.into(),
            },
        )?;
    }
    let policies = session.cluster()?.call(&api::GetPolicies {})?;
    Response::success(&Policy {
        lockout_policy: match policies.lockout {
            api::LockoutPolicy::Lock => "lock",
            api::LockoutPolicy::Zeroize => "zeroize",
        },
    })
}

fn hsm_info(session: &mut Session) -> CommandResult {
    let connection = session.cluster()?;
    let fips_state = match connection.mode()? {
        Mode::Unrestricted => "0 [non-FIPS mode with single factor authentication]",
        Mode::Fips => "2 [FIPS mode with single factor authentication]",
    };
    let all = connection.hsm.greet_all();
    let mut serials: Vec<_> = all
        .iter()
        .map(|(endpoint, greeting)| serial_number(endpoint, greeting))
        .collect();
    serials.sort();
    let hsms = serials.into_iter().map(|serial_number| HsmInfo {
        vendor: "Strongroom",
        model: "Software HSM",
        serial_number,
        // There is no hardware, so report the program's version.
        hardware_version_major: env!("CARGO_PKG_VERSION_MAJOR"),
        hardware_version_minor: env!("CARGO_PKG_VERSION_MINOR"),
        firmware_version_major: env!("CARGO_PKG_VERSION_MAJOR"),
        firmware_version_minor: env!("CARGO_PKG_VERSION_MINOR"),
        firmware_build_number: env!("CARGO_PKG_VERSION_PATCH"),
        firmware_id: concat!("strongroom-", env!("CARGO_PKG_VERSION")),
        fips_state,
    });
    Response::success(&Hsms {
        hsms: hsms.collect(),
    })
}

/// Returns the HSM's ID if its socket is named after it, and otherwise the cluster's serial number.
fn serial_number(endpoint: &Endpoint, greeting: &api::Greeting) -> String {
    let id = match endpoint {
        Endpoint::Socket(path) => path.file_stem().and_then(|name| name.to_str()),
        Endpoint::Address { .. } => None,
    };
    let id = id.filter(|id| id.starts_with("hsm-"));
    id.unwrap_or(&greeting.serial).to_owned()
}
