//! `key` and its subcommands.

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
    /// Generate a secret key
    #[command(subcommand)]
    GenerateSymmetric(generate::Symmetric),
    /// Generate an AES key for encrypt and decrypt, as in older tutorials
    Generate(generate::Generate),
    /// Generate a key pair
    #[command(subcommand)]
    GenerateAsymmetricPair(generate::Pair),
    /// Export a public key, or write a reference to a private key for OpenSSL
    GenerateFile(file::Arguments),
    /// Import a public key
    #[command(subcommand)]
    Import(change::Import),
    /// Delete a key
    Delete {
        #[command(flatten)]
        filter: Filter,
    },
    /// Share a key with another crypto user
    Share(sharing::Share),
    /// Stop sharing a key with a crypto user
    Unshare(sharing::Share),
    /// Copy a key to a cloned cluster
    Replicate(replicate::OfKey),
    /// Change an attribute of a key
    SetAttribute(change::SetAttribute),
    /// Export a key, encrypted under a wrapping key
    #[command(subcommand)]
    Wrap(wrap::Wrap),
    /// Import a wrapped key
    #[command(subcommand)]
    Unwrap(wrap::Unwrap),
}

/// Selects a key.
#[derive(clap::Args)]
pub(super) struct Filter {
    /// Selects the key: key-reference=0x…, or one or more attr.NAME=VALUE
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    filter: Vec<Condition>,
}

impl Filter {
    /// Returns the handle of the only matching key. Admins can select keys only by reference.
    pub(super) fn one(&self, connected: &Connected) -> Result<u64, Refused> {
        match self.filter.as_slice() {
            [Condition::Reference(key)] if connected.is_admin() => Ok(*key),
            _ if connected.is_admin() => {
                Err(Refused::new("Admins can select keys only by key-reference=0x…"))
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

/// A key in a response.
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

/// Formats a key's handle as AWS does.
pub(super) fn reference(handle: u64) -> String {
    format!("0x{handle:016x}")
}

impl Key {
    /// Describes a key with its attributes, users and quorum values.
    pub(super) fn whole(connected: &Connected, key: &Object) -> Result<Self, Refused> {
        Ok(Self {
            key_reference: reference(key.handle),
            key_info: Some(key_info(connected, key)?),
            attributes: attributes::show(Attributes::from_encoded(&key.attributes)),
        })
    }

    /// Describes a key in as much detail as the logged-in user may see.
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

    /// Describes a key for an admin, who sees only whether it is trusted.
    fn of_others(key: &api::Key) -> Self {
        Self {
            key_reference: reference(key.handle),
            key_info: None,
            attributes: Shown::trusted(key.is_trusted),
        }
    }

    /// Describes a key by its reference and label.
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
