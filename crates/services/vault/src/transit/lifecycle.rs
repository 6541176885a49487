//! Rotates, configures and deletes a key. Tags hold its configuration.

use strongroom_aws::json::Json;
use strongroom_aws::transit::{
    self, DEFAULT_MOUNT, DELETION_ALLOWED_TAG, MIN_DECRYPTION_VERSION_TAG,
};
use strongroom_core::request::json;
use strongroom_service_kms::transit::RotateTransit;

use super::creation::refuse_unsupported;
use super::guards::{ALIAS, with_alias};
use super::key::{TransitKey, not_found};
use crate::client::{Client, object, text};
use crate::error::Error;
use crate::kv;
use crate::parameters::Names;
use crate::response::Response;

const SETTINGS: Names = &[
    "allow_plaintext_backup",
    "auto_rotate_period",
    "deletion_allowed",
    "exportable",
    "min_decryption_version",
    "min_encryption_version",
];

/// Adds a version with RotateKeyOnDemand.
pub(super) async fn rotate(client: &Client<'_>, alias: &str, body: &Json<'_>) -> Result<(), Error> {
    let known = &["external_key_ref", "managed_key_id", "managed_key_name"];
    refuse_unsupported(client.parameters(body, known, &["name"])?)?;
    let key = existing(client, alias).await?;
    let input = vec![("KeyId", text(&key.key.arn))];
    client
        .call_kms("RotateKeyOnDemand", Some(json::<RotateTransit>), input)
        .await?;
    Ok(())
}

/// Changes the settings with TagResource.
pub(super) async fn configure(
    client: &Client<'_>,
    alias: &str,
    body: &Json<'_>,
) -> Result<(), Error> {
    let request = client.parameters(body, SETTINGS, &["name"])?;
    refuse_unsupported(request)?;
    if request.number("min_encryption_version")?.unwrap_or(0) != 0 {
        return Err(Error::invalid(
            "min_encryption_version must be 0; only the latest version encrypts",
        ));
    }
    let key = existing(client, alias).await?;
    let mut tags = Vec::new();
    if let Some(is_allowed) = request.flag("deletion_allowed")? {
        tags.push(tag(DELETION_ALLOWED_TAG, is_allowed.to_string()));
    }
    if let Some(version) = request.number("min_decryption_version")? {
        let latest = key.settings.latest_version;
        if version > latest {
            return Err(Error::invalid(format!(
                "cannot set min decryption version of {version}, latest key version is {latest}"
            )));
        }
        tags.push(tag(MIN_DECRYPTION_VERSION_TAG, version.max(1).to_string()));
    }
    if !tags.is_empty() {
        let input = vec![("KeyId", text(&key.key.arn)), ("Tags", Json::Array(tags))];
        client.call_kms("TagResource", None, input).await?;
    }
    Ok(())
}

/// Schedules the deletion of the key. It keeps its alias until another key asks for it.
pub(super) async fn delete(
    client: &Client<'_>,
    name: &str,
    alias: &str,
) -> Result<Response, Error> {
    let key = existing(client, alias).await?;
    // `bao kv delete` sends this request too, if the mount has the type `transit`.
    if transit::alias(DEFAULT_MOUNT, name).as_deref() == Some(alias)
        && kv::exists(client, &format!("{DEFAULT_MOUNT}/keys/{name}"))?
    {
        return Err(Error::invalid(
            "a secret has this path too, so nothing was deleted; use `strongroom secret delete` or \
             `strongroom key delete`",
        ));
    }
    if !key.settings.is_deletion_allowed {
        return Err(Error::invalid(
            "deletion is not allowed for this key; set deletion_allowed in its config",
        ));
    }
    if key.settings.first_version > 1 {
        return Err(Error::invalid(
            "each imported version of this key is a KMS key; delete them with `strongroom key delete`",
        ));
    }
    let input = vec![("KeyId", text(&key.key.arn)), (ALIAS, text(alias))];
    client
        .call_kms("ScheduleKeyDeletion", Some(with_alias), input)
        .await?;
    Ok(Response::empty())
}

async fn existing<'k>(client: &Client<'_>, alias: &'k str) -> Result<TransitKey<'k>, Error> {
    TransitKey::describe(client, alias)
        .await?
        .filter(|key| !key.is_deleted())
        .ok_or_else(not_found)
}

fn tag(key: &'static str, value: String) -> Json<'static> {
    object(vec![
        ("TagKey", text(key)),
        ("TagValue", Json::String(value.into())),
    ])
}
