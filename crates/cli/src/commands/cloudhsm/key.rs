//! `key`: a file for each thing that is done with keys.

mod change;
mod file;
mod generate;
mod list;
mod sharing;
mod wrap;

use serde::Serialize;
use strongroom_hsm_api::application::{self as api, Object};
use strongroom_hsm_api::attribute::{self as cka, Attributes};

use super::answer::{Outcome, Refused};
use super::attributes::{self, Shown};
use super::filter::{self, Condition};
use super::replicate;
use super::session::{Connected, Session};

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// List your keys, those shared with you, and all public keys
    List(list::Arguments),
    /// Make a secret key
    #[command(subcommand)]
    GenerateSymmetric(generate::Symmetric),
    /// Make an AES key that encrypts, in the form of older tutorials
    Generate(generate::Generate),
    /// Make a key pair
    #[command(subcommand)]
    GenerateAsymmetricPair(generate::Pair),
    /// Make a file of a public key, or one that names a private key to OpenSSL
    GenerateFile(file::Arguments),
    /// Import a public key
    #[command(subcommand)]
    Import(change::Import),
    /// Delete a key
    Delete {
        #[command(flatten)]
        filter: Filter,
    },
    /// Let another crypto user use a key
    Share(sharing::Share),
    /// End that
    Unshare(sharing::Share),
    /// Copy a key to another cluster that comes from the same backup
    Replicate(replicate::OfKey),
    /// Change an attribute of a key
    SetAttribute(change::SetAttribute),
    /// Wrap a key with another one, so that it can leave the HSM
    #[command(subcommand)]
    Wrap(wrap::Wrap),
    /// Make a key of a wrapped one
    #[command(subcommand)]
    Unwrap(wrap::Unwrap),
}

/// Which key.
#[derive(clap::Args)]
pub(super) struct Filter {
    /// Which key: key-reference=0x…, or attr.NAME=VALUE as often as needed
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    filter: Vec<Condition>,
}

impl Filter {
    /// The only key that fits. Admins know keys by their references alone.
    pub(super) fn one(&self, connected: &Connected) -> Result<u64, Refused> {
        match self.filter.as_slice() {
            [Condition::Reference(key)] if connected.is_admin() => Ok(*key),
            _ if connected.is_admin() => {
                Err(Refused::new("Admins name keys by key-reference=0x… alone"))
            }
            filter => Ok(filter::find_one(&connected.hsm, filter)?.handle),
        }
    }
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        match self {
            Self::List(arguments) => arguments.run(session),
            Self::GenerateSymmetric(command) => command.run(session),
            Self::Generate(arguments) => arguments.run(session),
            Self::GenerateAsymmetricPair(command) => command.run(session),
            Self::GenerateFile(arguments) => arguments.run(session),
            Self::Import(command) => command.run(session),
            Self::Delete { filter } => change::delete(session, filter),
            Self::Share(arguments) => arguments.share(session),
            Self::Unshare(arguments) => arguments.unshare(session),
            Self::Replicate(arguments) => arguments.run(session),
            Self::SetAttribute(arguments) => arguments.run(session),
            Self::Wrap(command) => command.run(session),
            Self::Unwrap(command) => command.run(session),
        }
    }
}

/// A key as it is shown.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Key {
    key_reference: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_info: Option<KeyInfo>,
    attributes: Shown,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyInfo {
    key_owners: Vec<KeyUser>,
    shared_users: Vec<KeyUser>,
    key_quorum_values: KeyQuorumValues,
    cluster_coverage: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyUser {
    username: String,
    key_coverage: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct KeyQuorumValues {
    manage_key_quorum_value: u8,
    use_key_quorum_value: u8,
}

/// The handle of a key, as AWS writes it.
pub(super) fn reference(handle: u64) -> String {
    format!("0x{handle:016x}")
}

impl Key {
    /// All that is known of a key.
    pub(super) fn whole(connected: &Connected, key: &Object) -> Result<Self, Refused> {
        Ok(Self {
            key_reference: reference(key.handle),
            key_info: Some(key_info(connected, key)?),
            attributes: attributes::show(Attributes::from_encoded(&key.attributes)),
        })
    }

    /// All that whoever is logged in may know of a key.
    pub(super) fn for_user(connected: &Connected, key: &Object) -> Result<Self, Refused> {
        if !connected.is_admin() {
            return Self::whole(connected, key);
        }
        let trusted = Attributes::from_encoded(&key.attributes).flag(cka::TRUSTED);
        Ok(Self::of_others(&api::Key {
            handle: key.handle,
            is_trusted: trusted == Some(true),
        }))
    }

    /// What admins see.
    fn of_others(key: &api::Key) -> Self {
        Self {
            key_reference: reference(key.handle),
            key_info: None,
            attributes: Shown::trusted(key.is_trusted),
        }
    }

    /// What a list has of it.
    fn brief(key: &Object) -> Self {
        Self {
            key_reference: reference(key.handle),
            key_info: None,
            attributes: attributes::show(Attributes::from_encoded(&key.attributes)).label(),
        }
    }
}

fn key_info(connected: &Connected, key: &Object) -> Result<KeyInfo, Refused> {
    let access = connected.call(&api::GetAccess { key: key.handle })?;
    let user = |username| KeyUser {
        username,
        key_coverage: "full",
    };
    Ok(KeyInfo {
        key_owners: vec![user(access.owner)],
        shared_users: access.shared_with.0.into_iter().map(user).collect(),
        key_quorum_values: KeyQuorumValues {
            manage_key_quorum_value: access.manage_quorum,
            use_key_quorum_value: access.use_quorum,
        },
        cluster_coverage: "full",
    })
}
