//! Finds one key, secret or parameter in a backup. This runs in the operator's command, so the server needs
//! no access to the backup. Key material and secret values stay encrypted.

use std::ops::ControlFlow;
use std::path::Path;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strongroom_base::hex;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::{KeyName, alias_arn};
use strongroom_core::storage::records::{KeyRecord, Millis, Record, Stored};
use strongroom_core::storage::repository::{AliasName, Repository};
use strongroom_core::storage::scan;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::command::BackupKeys;
use strongroom_key_protocol::wire::List;
use strongroom_service_secretsmanager::from_backup::SavedSecret;
use strongroom_service_secretsmanager::records::secrets::SecretRecord;
use strongroom_service_ssm::from_backup::SavedParameter;
use strongroom_service_ssm::name::relative;
use strongroom_service_ssm::queries::PARAMETERS;
use strongroom_service_ssm::records::ParameterRecord;
use strongroom_store::{Cursor, Table};

use super::key::SavedKey;
use crate::trial::{Trial, read_seal};
use strongroom_server::server::StartError;

/// In hexadecimal, this fits in a line of the admin socket.
const EXTRACT_BYTES_MAX: usize = 7 * 1024 * 1024;
/// With their index and the key's aliases, so many materials fit in one commit.
const MATERIALS_MAX: usize = 150;
/// Leaves room for the proof in a command of the key process.
const KEYS_BYTES_MAX: usize = 56 * 1024;
/// The most resources of one type that an ambiguous name lists.
const MATCHES_MAX: usize = 20;

/// A key, secret or parameter, and the backup that it comes from.
#[derive(Clone, Encode, Decode)]
pub struct Extract {
    #[n(0)]
    pub(super) item: Item,
    #[n(1)]
    pub(super) made: Millis,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub(super) domain: [u8; 16],
    #[cbor(n(3), with = "minicbor::bytes")]
    seal: Vec<u8>,
}

#[derive(Clone, Encode, Decode)]
pub(super) enum Item {
    #[n(0)]
    Key(#[n(0)] Box<SavedKey>),
    #[n(1)]
    Secret(#[n(0)] Box<SavedSecret>),
    #[n(2)]
    Parameter(#[n(0)] Box<SavedParameter>),
}

impl Record for Extract {}

impl Extract {
    /// Returns the keys, secrets and parameters called `name` among the `records` of the backup in `data`.
    pub async fn find(
        trial: &Trial,
        data: &Path,
        records: &Repository,
        made: Millis,
        name: &str,
    ) -> Result<Vec<Self>, StartError> {
        let seal = read_seal(data).map_err(|error| StartError::Domain(error.into()))?;
        let items = find_items(records, name)
            .await
            .map_err(StartError::Records)?;
        let extract = |item| Self {
            item,
            made,
            domain: trial.status().domain,
            seal: seal.clone(),
        };
        Ok(items.into_iter().map(extract).collect())
    }

    /// Returns the ARN of the key, secret or parameter.
    pub fn arn(&self) -> String {
        match &self.item {
            Item::Key(key) => KeyName::of(&key.record).arn(),
            Item::Secret(secret) => secret.record.arn(),
            Item::Parameter(parameter) => parameter.record.name.arn(),
        }
    }

    /// Returns whether it exceeds what one request can recover.
    pub fn is_too_large(&self) -> bool {
        let tokens = self.tokens();
        tokens.len() > MATERIALS_MAX
            || self.seal.len() + tokens.concat().len() > KEYS_BYTES_MAX
            || self.to_bytes().len() > EXTRACT_BYTES_MAX
    }

    /// Returns the subject of the proof for `request`, which contains this extract.
    pub fn keys(&self, request: &str) -> BackupKeys {
        BackupKeys {
            request: sha256(&[request.as_bytes()]),
            seal: self.seal.clone(),
            tokens: List(self.tokens()),
        }
    }

    fn tokens(&self) -> Vec<Vec<u8>> {
        let Item::Key(key) = &self.item else {
            return Vec::new();
        };
        key.record
            .materials
            .iter()
            .filter_map(|material| material.token.clone())
            .collect()
    }
}

impl Serialize for Extract {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(&self.to_bytes()))
    }
}

impl<'d> Deserialize<'d> for Extract {
    fn deserialize<D: Deserializer<'d>>(deserializer: D) -> Result<Self, D::Error> {
        hex::decode(&String::deserialize(deserializer)?)
            .and_then(|bytes| Self::from_bytes(&bytes).ok())
            .filter(|extract| !extract.is_too_large())
            .ok_or_else(|| serde::de::Error::custom("invalid extract"))
    }
}

async fn find_items(records: &Repository, name: &str) -> Result<Vec<Item>, Failure> {
    let is_key = |key: &KeyRecord| {
        key.id.as_str() == name || KeyName::of(key).arn() == name || has_alias(records, key, name)
    };
    let is_secret = |secret: &SecretRecord| secret.name == name || secret.arn() == name;
    let mut items = Vec::new();
    for key in matching(records, Table::Keys, is_key).await? {
        items.push(Item::Key(Box::new(SavedKey::read(records, key.record)?)));
    }
    for secret in matching(records, Table::Secrets, is_secret).await? {
        items.push(Item::Secret(Box::new(SavedSecret::read(records, secret)?)));
    }
    let is_parameter =
        |found: &ParameterRecord| found.name.path == relative(name) || found.name.arn() == name;
    for found in matching(records, PARAMETERS, is_parameter).await? {
        items.push(Item::Parameter(Box::new(SavedParameter::read(
            records,
            found.record,
        )?)));
    }
    Ok(items)
}

/// Returns whether `name` is the name or ARN of a readable alias of `key`.
fn has_alias(records: &Repository, key: &KeyRecord, name: &str) -> bool {
    let name = name
        .strip_prefix(&alias_arn(&key.region, &key.account, ""))
        .unwrap_or(name);
    let alias = AliasName {
        account: key.account,
        region: key.region.clone(),
        name: name.to_owned(),
    };
    name.starts_with("alias/")
        && matches!(records.alias(&alias), Ok(Some(alias)) if alias.record.target == key.id)
}

/// Skips damaged records, so that they do not prevent the recovery of others.
async fn matching<R: Record>(
    records: &Repository,
    table: Table,
    is_wanted: impl Fn(&R) -> bool,
) -> Result<Vec<Stored<R>>, Failure> {
    let read = |after: Option<&Cursor>, limit| {
        Ok(records
            .list_readable::<R>(table, &[], after, limit)?
            .with_versions())
    };
    let mut found = Vec::new();
    scan::each(None, read, |stored| {
        if found.len() < MATCHES_MAX && is_wanted(&stored.record) {
            found.push(stored);
        }
        ControlFlow::Continue(())
    })
    .await?;
    Ok(found)
}
