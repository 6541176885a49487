//! Creates a key with CreateKey and CreateAlias.

use strongroom_aws::json::Json;
use strongroom_aws::transit::{DERIVED_TAG, KEY_TYPES, KeyType, SYMMETRIC};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::locks::LockClass;
use strongroom_store::StoreError;

use super::encryption::plaintext;
use super::guards::{ALIAS, with_alias, with_outcome};
use super::key::{TransitKey, not_found};
use crate::client::{Client, member, number, object, parse, text};
use crate::error::Error;
use crate::parameters::Parameters;

/// Makes concurrent requests for one name create one key. It precedes every lock of a call.
const CREATION_LOCK: LockClass = LockClass("vault:transit-key");
/// The options that [`refuse_unsupported`] accepts only if they are off.
pub(super) const UNSUPPORTED: &[&str] = &[
    "allow_plaintext_backup",
    "auto_rotate_period",
    "convergent_encryption",
    "exportable",
];

/// Creates the key that `body` describes. As in Vault, an existing key stays as it is.
pub(super) async fn create(client: &Client<'_>, alias: &str, body: &Json<'_>) -> Result<(), Error> {
    let request = Parameters::new(body, &[&["type", "derived", "key_size"], UNSUPPORTED])?;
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
    create_missing(client, alias, kind, is_derived).await
}

/// Creates the missing key of `encrypt`. As in Vault, it is derived if the `first` item has a context.
pub(super) async fn create_to_encrypt<'k>(
    client: &Client<'_>,
    alias: &'k str,
    request: Parameters<'_>,
    first: Parameters<'_>,
) -> Result<TransitKey<'k>, Error> {
    let kind = key_type(request)?;
    if kind.spec != SYMMETRIC {
        return Err(Error::invalid("a key of this type does not encrypt"));
    }
    plaintext(first)?;
    let is_derived = first.base64("context")?.is_some();
    let lead = client
        .kms
        .lead()
        .ok_or(Failure::from(StoreError::NotLeader))?;
    create_missing(client, alias, kind, is_derived).await?;
    drop(lead);
    if let Some(nodes) = client.kms.nodes() {
        nodes.settle().await;
    }
    TransitKey::peek(client, alias)?.ok_or_else(not_found)
}

/// Refuses the options of [`UNSUPPORTED`] that are on.
pub(super) fn refuse_unsupported(request: Parameters<'_>) -> Result<(), Error> {
    let is_on = |name: &str| request.flag(name).map(|flag| flag == Some(true));
    if is_on("exportable")? || is_on("allow_plaintext_backup")? {
        return Err(not_exportable());
    }
    if is_on("convergent_encryption")? {
        return Err(convergent());
    }
    match request.get("auto_rotate_period") {
        None => Ok(()),
        Some(Json::Number(period) | Json::String(period))
            if matches!(&**period, "0" | "0s" | "") =>
        {
            Ok(())
        }
        Some(_) => Err(Error::invalid(
            "auto_rotate_period is not supported; set a schedule with `strongroom key rotate`",
        )),
    }
}

pub(super) fn convergent() -> Error {
    Error::invalid("convergent encryption is not supported; to look up a value, store its hmac")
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

async fn create_missing(
    client: &Client<'_>,
    alias: &str,
    kind: &KeyType,
    is_derived: bool,
) -> Result<(), Error> {
    let name = (client.caller.account, client.region.as_str(), alias);
    let _guard = client.kms.locks.write(CREATION_LOCK, &name).await;
    if TransitKey::peek(client, alias)?.is_some() {
        return Ok(());
    }
    let mut input = vec![
        ("KeySpec", text(kind.spec)),
        ("KeyUsage", text(kind.usage)),
        ("Description", text("Created through the Vault API")),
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
