//! Creates a key with CreateKey and CreateAlias.

use strongroom_aws::json::Json;
use strongroom_aws::transit::{self, DEFAULT_MOUNT, DERIVED_TAG, KEY_TYPES, KeyType, SYMMETRIC};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::locks::LockClass;
use strongroom_store::StoreError;

use super::encryption::plaintext;
use super::guards::{ALIAS, with_alias, with_outcome};
use super::key::{TransitKey, not_found};
use crate::client::{Client, member, number, object, parse, text};
use crate::error::Error;
use crate::parameters::{Names, Parameters};

/// Makes concurrent requests for one name create one key. It precedes every lock of a call.
const CREATION_LOCK: LockClass = LockClass("vault:transit-key");
const OPTIONS: Names = &[
    "allow_plaintext_backup",
    "auto_rotate_period",
    "context",
    "convergent_encryption",
    "derived",
    "exportable",
    "external_key_ref",
    "key_size",
    "managed_key_id",
    "managed_key_name",
    "type",
];
/// Clients may repeat the key's name and configuration, which Vault ignores here. The last is the
/// spelling of Terraform's provider.
const EXTRAS: Names = &[
    "name",
    "deletion_allowed",
    "min_decryption_version",
    "min_encryption_version",
    "min_encryption_versoin",
];

/// Creates the key that `body` describes. As in Vault, an existing key stays as it is, and a deleted
/// one loses its name.
pub(super) async fn create(
    client: &Client<'_>,
    name: &str,
    alias: &str,
    body: &Json<'_>,
) -> Result<(), Error> {
    let request = client.parameters(body, OPTIONS, &["name"])?;
    if transit::alias(DEFAULT_MOUNT, name).as_deref() != Some(alias)
        && is_secret(request, body, name)?
    {
        return Err(Error::invalid(
            "this looks like a secret for KV version 1, which is not served; to create a transit key, send only its options",
        ));
    }
    refuse_unsupported(request)?;
    let (kind, is_derived) = (key_type(request)?, request.flag("derived")? == Some(true));
    if is_derived && kind.spec != SYMMETRIC {
        return Err(Error::invalid("only a key that encrypts can be derived"));
    }
    if !matches!(
        (request.number("key_size")?, kind.name),
        (None | Some(0), _) | (Some(32), "hmac")
    ) {
        return Err(Error::invalid(
            "key_size must be 32, and only for the type hmac",
        ));
    }
    create_missing(client, alias, kind, is_derived, TransitKey::is_deleted).await
}

/// Returns whether `body` has the fields of a secret. Ignoring them would report it as stored.
fn is_secret(request: Parameters<'_>, body: &Json<'_>, name: &str) -> Result<bool, Error> {
    Ok(request.is_foreign(EXTRAS)
        || member(body, "name").is_some_and(|sent| sent != name)
        || request.is_set("context") && request.flag("derived")? != Some(true))
}

/// Creates the missing key of `encrypt`. As in Vault, it is derived if the `first` item has a context.
pub(super) async fn create_to_encrypt<'k>(
    client: &Client<'_>,
    alias: &'k str,
    request: Parameters<'_>,
    first: Parameters<'_>,
) -> Result<TransitKey<'k>, Error> {
    refuse_unsupported(request)?;
    let kind = key_type(request)?;
    if kind.spec != SYMMETRIC {
        return Err(Error::invalid("a key of this type does not encrypt"));
    }
    plaintext(first)?;
    let is_derived = first.base64("context")?.is_some();
    let lead = client
        .core
        .lead()
        .ok_or(Failure::from(StoreError::NotLeader))?;
    create_missing(client, alias, kind, is_derived, |_| false).await?;
    drop(lead);
    if let Some(nodes) = client.core.nodes() {
        nodes.settle().await;
    }
    TransitKey::peek(client, alias)?.ok_or_else(not_found)
}

/// Refuses the options that only Vault honours, unless they are off.
pub(super) fn refuse_unsupported(request: Parameters<'_>) -> Result<(), Error> {
    let is_on = |name: &str| request.flag(name).map(|flag| flag == Some(true));
    if is_on("exportable")? || is_on("allow_plaintext_backup")? {
        return Err(not_exportable());
    }
    if is_on("convergent_encryption")? {
        return Err(Error::invalid(
            "convergent encryption is not supported; to look up a value, store its hmac",
        ));
    }
    let external = ["external_key_ref", "managed_key_id", "managed_key_name"];
    if let Some(name) = external.into_iter().find(|name| request.is_set(name)) {
        return Err(Error::invalid(format!(
            "{name} is not supported; create the key in a custom key store of KMS"
        )));
    }
    match request.is_set("auto_rotate_period") {
        true => Err(Error::invalid(
            "auto_rotate_period is not supported; set a schedule with `strongroom key rotate`",
        )),
        false => Ok(()),
    }
}

fn not_exportable() -> Error {
    Error::invalid("keys cannot be exportable; to get a key for your own use, call datakey")
}

fn key_type(request: Parameters<'_>) -> Result<&'static KeyType, Error> {
    let name = request.option("type")?.unwrap_or("aes256-gcm96");
    KEY_TYPES
        .iter()
        .find(|kind| kind.name == name)
        .ok_or_else(|| {
            let names: Vec<&str> = KEY_TYPES.iter().map(|kind| kind.name).collect();
            Error::invalid(format!("type must be one of {}", names.join(", ")))
        })
}

/// Creates a key, unless one that may not be replaced has the alias.
async fn create_missing<'k>(
    client: &Client<'_>,
    alias: &'k str,
    kind: &KeyType,
    is_derived: bool,
    may_replace: fn(&TransitKey<'k>) -> bool,
) -> Result<(), Error> {
    let name = (client.caller.account, client.region.as_str(), alias);
    let _guard = client.core.locks.write(CREATION_LOCK, &name).await;
    if TransitKey::peek(client, alias)?.is_some_and(|old| !may_replace(&old)) {
        return Ok(());
    }
    let mut input = vec![
        ("KeySpec", text(kind.spec)),
        ("KeyUsage", text(kind.usage)),
        ("Description", text(transit::CREATED_DESCRIPTION)),
        (ALIAS, text(alias)),
    ];
    if is_derived {
        let tag = object(vec![
            ("TagKey", text(DERIVED_TAG)),
            ("TagValue", text("true")),
        ]);
        input.push(("Tags", Json::Array(vec![tag])));
    }
    let output = client
        .call_kms("CreateKey", Some(with_alias), input)
        .await?;
    let output = parse(&output)?;
    let id = output
        .get("KeyMetadata")
        .and_then(|key| member(key, "KeyId"));
    let id = id.ok_or(Cause::Encoding("the response of CreateKey"))?;
    let input = vec![(ALIAS, text(alias)), ("TargetKeyId", text(id))];
    match client.call_kms("CreateAlias", None, input).await {
        Ok(_) => Ok(()),
        // After any other failure the alias may exist, and the key may already be in use.
        Err(failure @ Failure::Refused(_)) => {
            let input = vec![("KeyId", text(id)), ("PendingWindowInDays", number(7))];
            let outcome = match client.call_kms("ScheduleKeyDeletion", None, input).await {
                Ok(_) => "is scheduled for deletion",
                Err(_) => "remains; remove it with `strongroom key delete`",
            };
            Err(with_outcome(failure, &format!("the new key {id} {outcome}")).into())
        }
        Err(failure) => Err(failure.into()),
    }
}
