//! The calls of KMS that both kinds of import make.
//!
//! Whoever may create keys can imitate an import. So material goes only into a key that this command
//! has just created, or one that provably has material of the source.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::transit::{DELETION_ALLOWED_TAG, DERIVED_TAG, MIN_DECRYPTION_VERSION_TAG};
use strongroom_http_client::RequestError;

use super::source::SourceKey;
use crate::api_client::{ApiClient, Asked};
use crate::commands::key::material::Material;
use crate::json::{blob, items, member, text};
use crate::{BoxError, output};

/// The error for a repeated import that could be from another key with the same name.
pub(super) const NO_COMMON_VERSION: &str = "the source offers none of the versions that are here, so it \
    may be another key; lower its min_decryption_version and min_encryption_version";

/// Returns the metadata of the key with `alias`, or fails if no import of `key` created it.
pub(super) fn find(
    api_client: &mut ApiClient,
    key: &SourceKey,
    alias: &str,
) -> Result<Option<Value>, BoxError> {
    let output = match api_client.try_call("DescribeKey", &json!({ "KeyId": alias })) {
        Ok(output) => output,
        Err(RequestError::Refused { code, .. }) if code == "NotFoundException" => return Ok(None),
        Err(error) => return Err(api_client.explained(&error, &Asked::about("DescribeKey", alias))),
    };
    let found = member(&output, "KeyMetadata");
    let identity = ["Description", "Origin", "KeySpec"].map(|name| text(found, name));
    if identity != [key.description.as_str(), "EXTERNAL", key.kind.spec] {
        return Err(format!("{alias} already names a key that was not imported from it").into());
    }
    // Importing material would enable a disabled key.
    match text(found, "KeyState") {
        "Enabled" | "PendingImport" => Ok(Some(found.clone())),
        state => Err(format!("{alias} is in the state {state}; enable it first").into()),
    }
}

/// Creates a key without material, and returns its ID. `tags` are added to the source's settings.
/// It takes the alias from the `former` key, which has no material of the source.
pub(super) fn create(
    api_client: &mut ApiClient,
    key: &SourceKey,
    alias: &str,
    former: Option<&str>,
    mut tags: Vec<Value>,
) -> Result<String, BoxError> {
    let flags = [
        (DERIVED_TAG, key.is_derived),
        (DELETION_ALLOWED_TAG, key.is_deletion_allowed),
    ];
    tags.extend(
        flags
            .iter()
            .filter(|(_, is_set)| *is_set)
            .map(|(name, _)| tag(name, true)),
    );
    let input = json!({
        "KeySpec": key.kind.spec,
        "KeyUsage": key.kind.usage,
        "Origin": "EXTERNAL",
        "Description": key.description,
        "Tags": tags,
    });
    let output = api_client.call(&Asked::of("CreateKey"), &input)?;
    let id = text(member(&output, "KeyMetadata"), "KeyId");
    let input = json!({ "AliasName": alias, "TargetKeyId": id });
    let operation = former.map_or("CreateAlias", |_| "UpdateAlias");
    call(api_client, operation, id, &input).map_err(|error| {
        format!("the empty key {id} was created, but may have no alias: {error}")
    })?;
    if let Some(former) = former {
        output::note(&format!(
            "{alias} now names a new key, because {former} has no material of the source; its \
             permissions do not move"
        ));
    }
    Ok(id.to_owned())
}

/// Returns whether the Vault port has added versions to a key that signs or computes HMACs. If the
/// caller may not ask, the server still refuses an alias that would hide them.
pub(super) fn is_rotated(api_client: &mut ApiClient, found: &Value) -> Result<bool, BoxError> {
    let (operation, id) = ("ListKeyRotations", text(found, "KeyId"));
    let input = json!({ "KeyId": id, "Limit": 1, "IncludeTransitVersions": true });
    match api_client.try_call(operation, &input) {
        Ok(output) => Ok(!items(&output, "Rotations").is_empty()),
        Err(RequestError::Refused { code, .. }) if code == "AccessDeniedException" => Ok(false),
        Err(error) => Err(api_client.explained(&error, &Asked::about(operation, id))),
    }
}

/// Returns the min_decryption_version of a key.
pub(super) fn minimum(api_client: &mut ApiClient, id: &str) -> Result<u32, BoxError> {
    number_in_tag(api_client, id, MIN_DECRYPTION_VERSION_TAG)
}

/// Returns the number in a tag, which is 1 without the tag.
pub(super) fn number_in_tag(
    api_client: &mut ApiClient,
    id: &str,
    name: &str,
) -> Result<u32, BoxError> {
    let output = call(api_client, "ListResourceTags", id, &json!({ "KeyId": id }))?;
    match items(&output, "Tags")
        .iter()
        .find(|tag| text(tag, "TagKey") == name)
    {
        None => Ok(1),
        Some(tag) => text(tag, "TagValue")
            .parse()
            .map_err(|_| format!("the tag {name} of the key {id} is not a number").into()),
    }
}

/// Raises the min_decryption_version of a key, and never lowers it.
pub(super) fn raise_minimum(
    api_client: &mut ApiClient,
    id: &str,
    version: u32,
) -> Result<(), BoxError> {
    if version > minimum(api_client, id)? {
        let input = json!({ "KeyId": id, "Tags": [tag(MIN_DECRYPTION_VERSION_TAG, version)] });
        call(api_client, "TagResource", id, &input)?;
    }
    Ok(())
}

pub(super) fn tag(name: &str, value: impl ToString) -> Value {
    json!({ "TagKey": name, "TagValue": value.to_string() })
}

pub(super) fn call(
    api_client: &mut ApiClient,
    operation: &str,
    id: &str,
    input: &Value,
) -> Result<Value, BoxError> {
    api_client.call(&Asked::about(operation, id), input)
}

/// A wrapping key, which serves all versions of one KMS key.
pub(super) struct Wrapping {
    id: String,
    parameters: Value,
}

impl Wrapping {
    /// Requests a wrapping key that fits `material`.
    pub(super) fn new(
        api_client: &mut ApiClient,
        id: &str,
        material: &Material,
    ) -> Result<Self, BoxError> {
        let input = json!({
            "KeyId": id,
            "WrappingAlgorithm": material.wrapping_algorithm(),
            "WrappingKeySpec": "RSA_3072",
        });
        Ok(Self {
            id: id.to_owned(),
            parameters: call(api_client, "GetParametersForImport", id, &input)?,
        })
    }

    /// Calls ImportKeyMaterial, with the further members `more`.
    pub(super) fn import(
        &self,
        api_client: &mut ApiClient,
        material: &Material,
        more: &[(&str, &str)],
    ) -> Result<(), BoxError> {
        let wrapped = material.wrap(&blob(&self.parameters, "PublicKey")?);
        let wrapped =
            STANDARD.encode(wrapped.ok_or("the server returned an unusable wrapping key")?);
        let members = [
            ("KeyId", self.id.as_str()),
            ("ImportToken", text(&self.parameters, "ImportToken")),
            ("EncryptedKeyMaterial", wrapped.as_str()),
            ("ExpirationModel", "KEY_MATERIAL_DOES_NOT_EXPIRE"),
        ];
        let input: Value = members.iter().chain(more).copied().collect();
        call(api_client, "ImportKeyMaterial", &self.id, &input).map(drop)
    }
}
