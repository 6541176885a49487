//! Writes the metadata of Vault's KV engine. `custom_metadata` is no tags: it takes more characters,
//! and no policy can depend on it.

use std::collections::BTreeMap;

use strongroom_aws::json::Json;
use strongroom_aws::secretsmanager::TagResourceRequest;
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_core::storage::records::TagRecord;

use super::change::lock;
use super::deleted_versions::is_removed;
use super::records::secrets::SecretRecord;
use super::rules::{invalid_parameter, not_found, require_manageable};
use super::tags::{self, TagResource};
use super::vault_settings::{DROP_OLDEST, NEWEST};
use super::versions::KEEP_VERSIONS_TAG;

/// The input member of CreateSecret and [`Configure`] with the whole custom metadata.
pub const CUSTOM_METADATA: &str = "CustomMetadata";
/// The input member that makes [`Configure`] merge the custom metadata, where null removes a key.
pub const IS_PATCH: &str = "IsPatch";

/// The input member with which an import gives a new version the number that it has in Vault.
const VERSION_NUMBER: &str = "VersionNumber";
/// Leaves a billion numbers for later writes, which responses carry in an `i32`.
const VERSION_NUMBER_MAX: u32 = 1_000_000_000;

/// The limits of Vault: the number of keys, and the bytes of a key and of a value.
const KEYS_MAX: usize = 64;
const KEY_BYTES_MAX: usize = 128;
const VALUE_BYTES_MAX: usize = 512;

/// A handler of TagResource that also sets the custom metadata, and accepts a deleted secret, as
/// Vault clients write the metadata before the value.
pub struct Configure;

impl Operation for Configure {
    type Input = TagResourceRequest;
    type Output = NoOutput;

    fn targets(input: &TagResourceRequest) -> Vec<Target<'_>> {
        TagResource::targets(input)
    }

    fn condition_keys<'i>(input: &'i TagResourceRequest, index: usize, keys: &mut Keys<'i>) {
        TagResource::condition_keys(input, index, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let (_guard, request, secret) = lock(request).await?;
        if secret.record.primary.is_some() {
            require_manageable(&secret.record)?;
        }
        if is_on(call, IS_PATCH) && is_removed(&secret.record) {
            return Err(not_found("The secret is deleted."));
        }
        tags::apply(&request, &secret, |record| {
            tags::add(record, &input.tags)?;
            tags::require_honoured(record, &input.tags)?;
            set_custom(call, record)
        })
        .await
    }
}

/// Gives a new secret what CreateSecret's input has beyond AWS's members.
pub(super) fn begin(call: &Call<'_>, record: &mut SecretRecord) -> Result<(), Failure> {
    if is_on(call, DROP_OLDEST)
        && let Some(tag) = record
            .tags
            .iter_mut()
            .find(|tag| tag.key == KEEP_VERSIONS_TAG)
    {
        NEWEST.clone_into(&mut tag.value);
    }
    set_custom(call, record)
}

/// Skips the numbers before the one that the call asks for. They count as destroyed versions.
pub(super) fn skip_numbers(call: &Call<'_>, record: &mut SecretRecord) -> Result<(), Failure> {
    let asked: Option<u32> = match member(call, VERSION_NUMBER) {
        None | Some(Json::Null) => return Ok(()),
        Some(Json::Number(number)) => number.parse().ok(),
        Some(_) => None,
    };
    let is_free = |number: &u32| *number > record.last_number && *number <= VERSION_NUMBER_MAX;
    let number = asked.filter(is_free).ok_or_else(|| {
        invalid_parameter(format!(
            "{VERSION_NUMBER} must exceed the number of every earlier version, and be at most \
             {VERSION_NUMBER_MAX}."
        ))
    })?;
    record.last_number = number - 1;
    Ok(())
}

fn set_custom(call: &Call<'_>, record: &mut SecretRecord) -> Result<(), Failure> {
    let members = match member(call, CUSTOM_METADATA) {
        None => return Ok(()),
        Some(Json::Null) => {
            record.custom_metadata = None;
            return Ok(());
        }
        Some(Json::Object(members)) => members,
        Some(_) => return Err(invalid_parameter("custom_metadata must be an object")),
    };
    let is_patch = is_on(call, IS_PATCH);
    let kept = record.custom_metadata.take().filter(|_| is_patch);
    let kept = kept.into_iter().flatten();
    let mut all: BTreeMap<String, String> = kept.map(|pair| (pair.key, pair.value)).collect();
    for (key, value) in members {
        let value = match value {
            Json::Null if is_patch => {
                all.remove(&**key);
                continue;
            }
            Json::String(text) | Json::Number(text) => text.to_string(),
            // Vault converts it so.
            Json::Bool(flag) => u8::from(*flag).to_string(),
            Json::Null | Json::Array(_) | Json::Object(_) => return Err(invalid_custom()),
        };
        if !is_valid(key, KEY_BYTES_MAX) || !is_valid(&value, VALUE_BYTES_MAX) {
            return Err(invalid_custom());
        }
        all.insert(key.to_string(), value);
    }
    if all.len() > KEYS_MAX {
        return Err(invalid_custom());
    }
    if !all.is_empty() {
        let pairs = all.into_iter().map(|(key, value)| TagRecord { key, value });
        record.custom_metadata = Some(pairs.collect());
    }
    Ok(())
}

fn is_valid(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && !text.contains(char::is_control)
}

fn invalid_custom() -> Failure {
    invalid_parameter(format!(
        "custom_metadata has up to {KEYS_MAX} keys of 1 to {KEY_BYTES_MAX} bytes, whose values are \
         strings of 1 to {VALUE_BYTES_MAX} bytes, all without control characters"
    ))
}

fn is_on(call: &Call<'_>, name: &str) -> bool {
    member(call, name) == Some(&Json::Bool(true))
}

fn member<'c>(call: &'c Call<'_>, name: &str) -> Option<&'c Json<'c>> {
    match &call.input {
        Input::Json(input) => input.get(name),
        Input::Cbor(_) | Input::Form(_) => None,
    }
}
